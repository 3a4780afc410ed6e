#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"

/// Locks the rows that a statement has found, under whatever keys they have by now, and evaluates
/// the statement's conditions on their latest versions [PG15 §13.2.1].
namespace coterie::sql {

struct RowLock {
  txn::RowOrigin origin{};  ///< its whole key follows the row
  bool was_read = true;     ///< false: the statement knows only the key, which may hold no row
  bool is_held = false;     ///< false: the row is gone, or SKIP LOCKED has passed it
  bool has_moved = false;
  /// Nullopt although it is held: the transaction has removed it itself, or it was not traced.
  std::optional<std::string> stored{};
};

/// Locks rows in the target's mode. Errors: those of LockKeys; 40001, a row has moved to another
/// partition, or above read committed has left its key.
runtime::Task<SqlStatus> FollowAndLock(Execution* execution, const RowLockTarget* target,
                                       std::span<RowLock> locks);
/// The same for the target's row in each of the wide rows, which get the new keys.
runtime::Task<SqlResult<std::vector<RowLock>>> LockFoundRows(Execution* execution,
                                                             const RowLockTarget* target,
                                                             std::vector<Row*> rows);

enum class LatestRow : std::uint8_t { kSame, kChanged, kGone };
/// Puts the locked version into the wide row. Requires: the transaction has not written the row
/// since the snapshot. Error: 40001, above read committed it is not the version that was found.
runtime::Task<SqlResult<LatestRow>> TakeLatestRow(Execution* execution, const RowLockTarget* target,
                                                  RowLock* lock, Row* wide);
/// Whether the statement still wants a wide row that has changed. The rows of tables that are not
/// locked stay as they were found, unless an outer join no longer matches them.
runtime::Task<SqlResult<bool>> RecheckRow(Execution* execution, const LockRows* plan,
                                          const Frame* outer, Row* wide);

/// Whether the error says that a row has moved to another partition.
bool IsPartitionMove(const SqlError& error);

}  // namespace coterie::sql
