#pragma once

#include "sql/expr/expression.h"
#include "sql/types/patterns.h"

namespace coterie::sql {

/// The function that `call` needs for its pattern to be of that dialect.
const Function* FunctionInDialect(const Expr& call, RegexDialect dialect);

/// `||`, quote_literal and quote_nullable cast a value to text, which for a boolean or an address
/// is not its output form. Adds that cast to such a call.
void AddOperandTextCast(Expr* call, const ObjectNames* names);

}  // namespace coterie::sql
