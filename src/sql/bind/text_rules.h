#pragma once

#include "sql/expr/expression.h"
#include "sql/state/session_state.h"
#include "sql/types/patterns.h"

// Format version 12 changed the meaning of some regular expressions. Indexes, partition keys,
// generated columns, checks and maintained views keep the meaning that their rows were stored with.

namespace coterie::sql {

/// Whether the session is binding a stored definition from before version 12.
bool HasVersion11TextRules(const SessionState& session);

/// The function that `call` needs for its pattern to be of that dialect.
const Function* FunctionInDialect(const Expr& call, RegexDialect dialect);

/// `||`, quote_literal and quote_nullable cast a value to text, which for a boolean or an address
/// is not its output form. Adds that cast to such a call. Version 11 took the output form.
void AddOperandTextCast(Expr* call, const ObjectNames* names);

/// `expression` as version 11 computes it. Requires: it has no subqueries.
ExprPtr WithVersion11Patterns(const ExprPtr& expression);

}  // namespace coterie::sql
