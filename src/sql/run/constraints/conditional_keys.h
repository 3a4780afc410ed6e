#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "runtime/task.h"
#include "sql/catalog/catalog.h"
#include "sql/error.h"
#include "sql/run/execution.h"

namespace coterie::sql {

struct SessionState;

/// The unique keys that an INSERT, which is its whole transaction, has written without looking them
/// up (Work::PutIfAbsent). A duplicate makes its commit fail with 40001.
class ConditionalKeys {
 public:
  struct Key {
    std::string key;
    const catalog::Index* index = nullptr;  ///< of the table
    std::size_t row = 0;
  };

  bool empty() const { return keys_.empty(); }
  /// `keys`: in the order in which duplicates are reported. Requires: it is empty.
  void Set(TablePtr table, Batch rows, std::vector<Key> keys);
  /// The error for a statement that has failed with `error`: 23505 if one of the keys exists, which
  /// a lookup would have found first, and otherwise `error`. It is empty afterwards.
  runtime::Task<SqlError> Explain(SessionState* session, SqlError error);

 private:
  TablePtr table_;
  Batch rows_;
  std::vector<Key> keys_;
};

}  // namespace coterie::sql
