#pragma once

#include <string_view>

#include "sql/run/execution.h"
#include "sql/run/spill/entry_sorter.h"

namespace coterie::sql {

/// Collects the index entries of deleted rows, and removes them in key order: a shard checks and
/// stores neighbouring keys several times as fast. The indexes must not be read before Write.
/// Errors: those of EntrySorter and Work::Flush.
class RemovedEntries {
 public:
  /// `execution` outlives it.
  explicit RemovedEntries(Execution& execution) : x_(execution), sorter_(execution, 1) {}

  void Add(std::string_view key) { sorter_.Add(0, key, {}); }
  /// Whether so many were added that Settle is to be awaited.
  bool is_unsettled() const { return sorter_.is_unsettled(); }
  /// Keeps its memory bounded. If the disk has no room to spill, it removes what it holds.
  runtime::Task<SqlStatus> Settle();
  /// Removes all that were added.
  runtime::Task<SqlStatus> Write();

 private:
  Execution& x_;
  EntrySorter sorter_;
};

}  // namespace coterie::sql
