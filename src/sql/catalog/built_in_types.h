#pragma once

#include <string_view>

#include "sql/catalog/names.h"

namespace coterie::sql {

/// The built-in type that a name without a schema means; null: none. Unlike in PostgreSQL, a user's
/// enum hides a type that format version 10 lacks, such as `money`: programs and stored definitions
/// of that version name their enums so.
const Type* FindUnqualifiedBuiltInType(std::string_view name, const CatalogNames& names);

}  // namespace coterie::sql
