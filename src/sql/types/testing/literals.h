#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "sql/types/function.h"

namespace coterie::sql::testing {

/// Texts of a type's values that are worth trying; none for types that have no literals.
std::span<const std::string_view> LiteralsOf(Oid type);
/// The same for values at the limits of the type, and texts that mean something to some function.
std::span<const std::string_view> ExtremesOf(Oid type);

struct RangeTypes {
  Oid element, range, multirange;
};
RangeTypes DrawRangeTypes(Random& random);

std::vector<Type> AllTypesWithExtensions();
/// The functions of all extensions that need no session.
std::vector<const Function*> PureExtensionFunctions();

}  // namespace coterie::sql::testing
