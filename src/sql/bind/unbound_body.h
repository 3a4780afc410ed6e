#pragma once

#include "sql/bind/scope.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// With check_function_bodies off, a function's body may name objects that do not exist yet, or
/// not along the current search_path: a restore creates functions, and the views and defaults that
/// call them, in that state. Returns a query of the function's result types that fails with
/// `error` when it runs. Error: `error`, if it is to be reported now.
SqlResult<Query> DeferBodyError(const catalog::Function& function, SqlError error,
                                const SessionState& session, ColumnIds* ids);

}  // namespace coterie::sql
