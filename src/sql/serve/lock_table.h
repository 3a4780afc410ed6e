#pragma once

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// Runs LOCK TABLE (state/locks/README.md). Errors: 25P01, 42P01, 42501, 42809, 55P03, 40001,
/// 0A000.
runtime::Task<SqlStatus> LockTable(SqlSession* session, StatementPtr statement);

/// Before format version 12, for ALTER TABLE or CREATE INDEX on a table that statements lock. Taken
/// only at the commit, the lock could wait for a writer that waits for the change. Errors: as
/// TableLocks::Take.
runtime::Task<SqlStatus> LockAlteredTable(SqlSession* session, const Node* statement);

}  // namespace coterie::sql
