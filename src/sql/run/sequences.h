#pragma once

#include <string>

#include "runtime/task.h"
#include "sql/error.h"

namespace coterie::sql {

class Database;
struct SessionState;

/// Says where a sequence is (catalog::SequenceState), at once and outside of any transaction.
/// Errors: as ErrorOf.
runtime::Task<SqlStatus> StoreSequence(Database* database, std::string key, std::string state);

/// A statement has ended: numbers that it took ahead of its rows are the next ones again, if nobody
/// else has taken any since. Otherwise they are never given, as those of a failed statement are.
/// Sequences with CACHE keep theirs for the session's next statement.
runtime::Task<void> ReturnSequenceNumbers(SessionState* session);

}  // namespace coterie::sql
