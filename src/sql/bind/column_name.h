#pragma once

#include <string>

#include "sql/expr/expression.h"
#include "sql/parse/tree.h"

namespace coterie::sql {

/// What the column of an expression is called that was given no name: as the column, function or
/// construct in it. "?column?": there is none.
std::string NameFor(const Node* expression);
/// The name of an item of a select list, which was bound to `value`.
std::string NameOfTarget(const PgQuery__ResTarget& target, const Expr& value);

}  // namespace coterie::sql
