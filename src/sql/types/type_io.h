#pragma once

#include <span>
#include <string_view>

#include "sql/types/datum.h"

// Drivers choose a type's codec by the functions that pg_type names for it. Those functions exist
// here only as names and numbers.

namespace coterie::sql {

/// pg_type's typinput, typoutput, typreceive and typsend; 0: the type has none.
struct TypeIo {
  Oid input = 0;
  Oid output = 0;
  Oid receive = 0;
  Oid send = 0;
};
/// Of any type.
TypeIo TypeIoOf(Oid type);

struct IoFunction {
  Oid oid;
  std::string_view name;
  Oid result;
  Oid argument;  ///< the first one
};
std::span<const IoFunction> AllIoFunctions();

}  // namespace coterie::sql
