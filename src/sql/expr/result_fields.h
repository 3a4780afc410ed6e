#pragma once

#include <cstddef>
#include <span>
#include "sql/expr/expression.h"

namespace coterie::sql {

/// For a call in FROM: over how many places a FunctionScan spreads the fields of each result.
/// 0: a result takes one place, even if it is composite.
std::size_t SpreadFieldsOf(const Expr& call);

/// For a record that stands for the columns of a result. Error: 42804, it has other types.
SqlStatus CheckReturnedFields(const Array& record, std::span<const Oid> types);

}  // namespace coterie::sql
