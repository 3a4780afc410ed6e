#pragma once

#include <vector>

#include "runtime/task.h"
#include "sql/parse/tree.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

/// The triggers of TRUNCATE. They fire outside of its Definer, since they may change the catalog.
namespace coterie::sql {

/// Returns the truncated tables that have TRUNCATE triggers.
runtime::Task<SqlResult<std::vector<Oid>>> FireBeforeTruncate(
    SessionState* session, Work* work, const PgQuery__TruncateStmt* statement);
runtime::Task<SqlStatus> FireAfterTruncate(SessionState* session, Work* work,
                                           std::vector<Oid> tables);

}  // namespace coterie::sql
