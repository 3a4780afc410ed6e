#pragma once

#include "sql/parse/tree.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/state/trigger_data.h"
#include "sql/state/work.h"

/// The checks of foreign keys and unique constraints, and the constraint triggers, that a
/// transaction puts off. Their events spill to disk, and follow savepoints
/// (state/deferred_state.h).
namespace coterie::sql {

/// Whether SET CONSTRAINTS may defer the key. Version 9 stored only INITIALLY DEFERRED.
inline bool IsDeferrable(const catalog::ForeignKey& key) {
  return key.deferrable() || key.deferred();
}

/// Whether the session's transaction checks the constraint at its end, not after each statement.
bool IsDeferred(const catalog::ForeignKey& key, const SessionState& session);
bool IsDeferred(const catalog::Index& index, const SessionState& session);
bool IsDeferred(const catalog::Trigger& trigger, const SessionState& session);

/// Sets the modes for the rest of the transaction. Errors: 42704, 42809 (not deferrable), 3F000.
SqlStatus SetConstraints(const PgQuery__ConstraintsSetStmt& statement, SessionState* session);

/// Keeps an event of a table's constraint for later. `values`: what RecheckForeignKey or
/// CheckUniqueValues takes.
runtime::Task<SqlStatus> DeferCheck(Execution* execution, Oid table, Oid constraint, Row values);
runtime::Task<SqlStatus> DeferTrigger(Execution* execution, const TriggerData* data);

/// Handles the events that were put off, in their order: `all` of them, or those of constraints
/// that are not deferred any more. Errors: 23503, 23505, those of triggers.
runtime::Task<SqlStatus> CheckDeferredKeys(SessionState* session, Work* work, bool all);

/// After a change of the catalog. Error: 55006, it has changed what deferred events are about.
SqlStatus CheckPendingEvents(const SessionState& session, const Catalog& before);

}  // namespace coterie::sql
