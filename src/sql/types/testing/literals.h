#pragma once

#include <span>
#include <string_view>

#include "sql/types/type.h"

namespace coterie::sql::testing {

/// Texts of a type's values that are worth trying; none for types that have no literals.
std::span<const std::string_view> LiteralsOf(Oid type);
/// The same for values at the limits of the type, and texts that mean something to some function.
std::span<const std::string_view> ExtremesOf(Oid type);

}  // namespace coterie::sql::testing
