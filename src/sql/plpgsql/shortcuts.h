#pragma once

#include "sql/plan/expression.h"

namespace coterie::sql::plpgsql {

/// Evaluates what loops and triggers mostly do, several times faster than Evaluate: reading a
/// variable, a field or an element, integer arithmetic, and comparisons of integers and short
/// texts. False: use Evaluate. That is so for any other expression, and for NULL operands and
/// errors.
bool EvaluateDirectly(const Expr& expression, const Row& variables, Datum* out);

}  // namespace coterie::sql::plpgsql
