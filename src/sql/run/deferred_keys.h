#pragma once

#include "sql/parse/tree.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

/// Whether SET CONSTRAINTS may defer the key. Version 9 stored only INITIALLY DEFERRED.
inline bool IsDeferrable(const catalog::ForeignKey& key) {
  return key.deferrable() || key.deferred();
}

/// Whether the session's transaction checks the key at its end, not after each statement.
bool IsDeferred(const catalog::ForeignKey& key, const SessionState& session);

/// Sets the modes for the rest of the transaction. Errors: 42704, 42809 (not deferrable), 3F000.
SqlStatus SetConstraints(const PgQuery__ConstraintsSetStmt& statement, SessionState* session);

/// Repeats the checks that failed and were put off: `all` of them, or those of keys that are not
/// deferred any more. Error: 23503.
runtime::Task<SqlStatus> CheckDeferredKeys(SessionState* session, Work* work, bool all);

}  // namespace coterie::sql
