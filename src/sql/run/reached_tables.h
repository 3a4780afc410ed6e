#pragma once

#include "sql/run/execution.h"
#include "sql/state/locks/statement_locks.h"

// Locks on the tables that a statement reaches only as it runs: partitions, sequences, and the
// tables of foreign keys whose columns a trigger has set. Errors: 55P03, 57014, 40P01, 40001.

namespace coterie::sql {

/// Whether the transaction has the lock, or needs none.
bool HasTableLock(const Execution& x, Oid table, TableLockMode mode);

/// Locks `table`, which is `root` or below it. If the table has changed since the statement was
/// bound, the session's catalog then has the new definition.
runtime::Task<SqlStatus> LockReachedTable(Execution* x, Oid root, Oid table, RowAccess access);

/// The same for a statement that cannot follow such a change.
runtime::Task<SqlStatus> LockUnchangedTable(Execution* x, Oid root, const Table* table,
                                            RowAccess access);

}  // namespace coterie::sql
