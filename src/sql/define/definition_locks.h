#pragma once

#include "sql/parse/tree.h"
#include "sql/state/locks/lock_request.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// The locks that PostgreSQL takes on the relations which a schema change names, in its order. What
/// else the change needs follows from its effect (state/locks/catalog_change.h). Unknown names, and
/// relations that the user may not change, are left to the statement, which reports them.
LockList LocksOfDefinition(SessionState& session, const Node& statement);

/// Whether it has the option CONCURRENTLY, with which other sessions must not queue behind it.
bool IsConcurrentDefinition(const Node& statement);

}  // namespace coterie::sql
