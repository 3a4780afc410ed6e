#pragma once

#include "sql/catalog/catalog.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

struct SessionState;

/// The rows of pg_sequences. Errors: as ErrorOf.
runtime::Task<SqlResult<Batch>> SequenceRows(const Table* table, Execution* execution);

/// The row of SequenceAsTable. Errors: as ErrorOf.
runtime::Task<SqlResult<Batch>> SequenceStateRow(const Table* table, Execution* execution);

/// A statement has ended: numbers that it took ahead of its rows are the next ones again, if nobody
/// else has taken any since. Otherwise they are never given, as those of a failed statement are.
/// Sequences with CACHE keep theirs for the session's next statement.
runtime::Task<void> ReturnSequenceNumbers(SessionState* session);

}  // namespace coterie::sql
