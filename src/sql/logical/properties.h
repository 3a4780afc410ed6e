#pragma once

#include <optional>

#include "sql/logical/node.h"

/// What is known of the rows of a logical plan without running it.
namespace coterie::sql::logical {

/// Adds conditions that hold for all of its rows.
void AddKnownConditions(const Node& node, Exprs* out);

/// `inner = outer`, of which only `inner` looks at some columns, and it at no others.
struct Equality {
  ExprPtr inner;
  ExprPtr outer;
  Oid type;
};
/// nullopt: the condition is no such, or volatile.
std::optional<Equality> SplitEquality(const Expr& condition, const ColumnSet& inner);

/// Those of the columns that one of the conditions equates with a value from outside of them.
ColumnSet EquatedColumns(const Exprs& conditions, const ColumnSet& columns);

/// Whether no two of its rows have the same values, other than NULL, in the columns.
bool IsUniqueOn(const Node& node, ColumnSet columns);

}  // namespace coterie::sql::logical
