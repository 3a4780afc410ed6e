#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Batches the unique checks of the single rows that AFTER row triggers insert, which would cost a
/// request each. Such a row is written at once, and Verify later looks up its keys as they were
/// before. No handler can tell the difference: a row within a younger savepoint is checked as
/// usual, so a violation ends the whole statement in any case.
class PostponedKeys {
 public:
  /// It is SessionState::postponed_keys while it lives. `execution` outlives it.
  explicit PostponedKeys(Execution& execution);
  PostponedKeys(const PostponedKeys&) = delete;
  PostponedKeys& operator=(const PostponedKeys&) = delete;
  ~PostponedKeys();

  struct Key {
    std::string key;
    const catalog::Index* index = nullptr;  ///< that it must be new in; null: it is only locked
  };
  /// Takes the keys of a row of `table` that is about to be written. False: the caller checks them.
  runtime::Task<SqlResult<bool>> Take(const TablePtr* table, const Row* row, std::vector<Key> keys);
  bool is_due() const { return rows_.size() >= kBatchRows.value() || bytes_ >= kBytesMax; }
  /// Must come before the statement ends. Errors: 23505, those of locks.
  runtime::Task<SqlStatus> Verify();

 private:
  static constexpr std::size_t kBytesMax = 256U << 10;
  struct PostponedRow {
    TablePtr table;
    Row row;
    std::vector<Key> keys;
  };
  runtime::Task<SqlStatus> VerifyRows(const std::vector<PostponedRow>* rows);

  Execution& x_;
  PostponedKeys* const outer_;
  const std::size_t savepoint_depth_;
  Snapshot before_;  // of all the rows
  std::vector<PostponedRow> rows_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
