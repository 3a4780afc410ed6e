#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "runtime/task.h"
#include "sql/error.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

class Database;
struct SessionState;
struct Table;

/// Says where a sequence is (catalog::SequenceState), at once and outside of any transaction.
/// Errors: as ErrorOf.
runtime::Task<SqlStatus> StoreSequence(Database* database, std::string key, std::string state);

/// The value that a sequence stands at. One that was never used is stored at its start first, so
/// that a later START leaves it there. Errors: as ErrorOf.
runtime::Task<SqlResult<std::int64_t>> PinSequence(Database* database, const Table* sequence);

/// The rows of pg_sequences. Errors: as ErrorOf.
runtime::Task<SqlResult<Batch>> SequenceRows(const Table* table, Execution* execution);

/// A sequence as FROM sees it: a system table of one row, without an oid.
std::shared_ptr<const Table> SequenceAsTable(const Table& sequence);
/// The row of such a table. Errors: as ErrorOf.
runtime::Task<SqlResult<Batch>> SequenceStateRow(const Table* table, Execution* execution);

/// A statement has ended: numbers that it took ahead of its rows are the next ones again, if nobody
/// else has taken any since. Otherwise they are never given, as those of a failed statement are.
/// Sequences with CACHE keep theirs for the session's next statement.
runtime::Task<void> ReturnSequenceNumbers(SessionState* session);

}  // namespace coterie::sql
