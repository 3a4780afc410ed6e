#pragma once

#include "sql/catalog/catalog.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Whether the transaction writes the table's changes to the change log (catalog/change_log.h).
/// The answer stays the same from its first write to the table on.
bool LogsChanges(const Execution& x, const TablePtr& table);

/// Adds a change that was just made. `before` null: an insert. `after` null: a delete.
runtime::Task<SqlStatus> LogChange(Execution* x, const Table* table, const Row* before,
                                   const Row* after);

}  // namespace coterie::sql
