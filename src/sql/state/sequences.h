#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/time.h"
#include "runtime/task.h"
#include "sql/error.h"

namespace coterie::sql {

class Database;
struct Table;

/// For the transaction that reads or changes the state of a sequence.
inline constexpr Duration kSequenceTimeout = 30s;

/// Says where a sequence is (catalog::SequenceState), at once and outside of any transaction.
/// Errors: as ErrorOf.
runtime::Task<SqlStatus> StoreSequence(Database* database, std::string key, std::string state);

/// The value that a sequence stands at. One that was never used is stored at its start first, so
/// that a later START leaves it there. Errors: as ErrorOf.
runtime::Task<SqlResult<std::int64_t>> PinSequence(Database* database, const Table* sequence);

/// A sequence as FROM sees it: a system table of one row, without an oid.
std::shared_ptr<const Table> SequenceAsTable(const Table& sequence);

}  // namespace coterie::sql
