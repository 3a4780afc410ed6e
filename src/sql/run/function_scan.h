#pragma once

#include <cstddef>

#include "sql/plan/expression.h"

namespace coterie::sql {

/// For a call in FROM: over how many places a FunctionScan spreads the fields of each result.
/// 0: a result takes one place, even if it is composite.
std::size_t SpreadFieldsOf(const Expr& call);

}  // namespace coterie::sql
