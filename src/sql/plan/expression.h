#pragma once

#include <functional>
#include "sql/expr/expression.h"

// Expressions in relation to the rows of the queries around them.

namespace coterie::sql {

/// The row that an expression is about, and those of the queries around its own. All that a query
/// joins has places in one wide row: a column is where it is whatever the order of the joins.
struct Frame {
  const Row* row;
  const Frame* outer = nullptr;
};

/// Calls `visit` with every place that it looks at, depth 0 being its own query's row.
void ForEachPlace(const Expr& expression, const std::function<void(Place)>& visit);

/// The same, seen from `depth` queries further in.
ExprPtr Deepened(const ExprPtr& expression, int depth);

}  // namespace coterie::sql
