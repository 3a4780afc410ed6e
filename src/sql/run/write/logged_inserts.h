#pragma once

#include <span>
#include <string>

#include "sql/catalog/catalog.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Whether an outbox follows the table, or a partitioned table above it.
bool LogsInserts(const Execution& x, const TablePtr& table);

/// Adds rows that a statement has just inserted to the insert log (catalog/insert_log.h).
runtime::Task<SqlStatus> LogInserts(Execution* x, TablePtr table, std::span<const Row> rows);

/// Writes a row of InsertLogTable. Its key is unique, so it needs no lock.
runtime::Task<SqlStatus> PutLogRecord(Execution* x, std::string key, const Row* record);

}  // namespace coterie::sql
