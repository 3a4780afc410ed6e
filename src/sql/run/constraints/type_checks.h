#pragma once

#include "runtime/task.h"
#include "sql/plan/expression.h"

namespace coterie::sql {

/// Evaluates an Expr::kCheck. Errors, through `x`: 23502, 23514, and those of the conditions.
Datum EvaluateCheck(const Expr& check, const Frame& frame, Execution& x);
/// Answers the question that EvaluateCheck asks if a condition may wait or the value is large.
runtime::Task<SqlResult<Datum>> ResolveCheck(const Expr* check, Datum value, Execution* x);

}  // namespace coterie::sql
