#pragma once

#include <optional>

#include "sql/plan/expression.h"

namespace coterie::sql::indexing {

/// Every text that matches a pattern is at least `start` and less than `end`.
struct PatternBounds {
  ExprPtr start;
  ExprPtr end;
};

/// For a call of LIKE, ILIKE, ~ or starts_with: expressions over its pattern, so that a parameter
/// gives bounds too. Nullopt: it is another call, its pattern has columns, or it is a constant that
/// does not begin with fixed text.
std::optional<PatternBounds> BoundsOfPattern(const Expr& call);

}  // namespace coterie::sql::indexing
