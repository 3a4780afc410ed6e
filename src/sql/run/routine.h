#pragma once

#include "sql/expr/routine_call.h"
#include "sql/run/execution.h"
#include "sql/run/spill/row_store.h"

namespace coterie::sql {

/// One call of a routine. All that it points to outlives the call.
struct Invocation {
  const RoutineCall* call = nullptr;
  Row arguments{};  ///< one for each of call->types
  SessionState* session = nullptr;
  /// The statement that calls a function. Null for a procedure, which may end the transaction.
  Execution* caller = nullptr;
  /// Gets the rows of a set-returning function. Each has a value for each of call->columns, or one
  /// value if there are none.
  RowStore* rows = nullptr;
  /// False: a procedure may commit and roll back.
  bool atomic = true;
};

/// Runs a routine of any language, with its SET clauses and as its owner if it is SECURITY DEFINER.
/// A strict one is not run for a NULL. Returns a value of call->result: a record with the fields
/// call->columns if there are any. A set-returning function returns NULL.
runtime::Task<SqlResult<Datum>> CallRoutine(Invocation invocation);
/// The same for a call that is `quantified`.
runtime::Task<SqlResult<Datum>> CallForElements(const RoutineCall* call, Row arguments,
                                                Execution* caller);

/// Awaits `body`, which has not begun, with the function's SET clauses and user. Both are restored
/// however it ends. For calls that do not go through CallRoutine, such as those of triggers.
runtime::Task<SqlResult<Datum>> RunAsRoutine(SessionState* session,
                                             const catalog::Function* function,
                                             runtime::Task<SqlResult<Datum>> body);

/// A record of call.result with these values as its fields. Requires: one for each call.columns.
Datum RecordOfResult(const RoutineCall& call, Row fields);

}  // namespace coterie::sql
