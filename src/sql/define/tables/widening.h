#pragma once

#include <string_view>

#include "sql/expr/expression.h"
#include "sql/types/type.h"

/// Which changes of a column's type leave the stored bytes as they are.
namespace coterie::sql {

/// Whether `value` gives every value of the column `at`, whose type is `was`, unchanged and without
/// an error. `zone` is the session's time zone.
bool KeepsStoredValues(const Expr& value, int at, TypeRef was, std::string_view zone,
                       const ObjectNames& names);

/// Whether such values also have the same keys as either type.
bool KeepsStoredKeys(Oid was, Oid is, const ObjectNames& names);

}  // namespace coterie::sql
