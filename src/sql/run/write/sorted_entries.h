#pragma once

#include <string_view>

#include "sql/run/execution.h"
#include "sql/run/spill/entry_sorter.h"

namespace coterie::sql {

/// Collects a statement's changes to index entries, and writes them in key order, so that they
/// reach the shards as blocks. No key may get two different changes, and the indexes must not be
/// read before Write.
/// Errors: those of EntrySorter and Work::Flush.
class SortedEntries {
 public:
  /// `execution` outlives it.
  explicit SortedEntries(Execution& execution) : x_(execution), sorter_(execution, 1) {}

  void Remove(std::string_view key) { sorter_.Add(0, key, {}); }
  /// Requires: `value` is not empty.
  void Put(std::string_view key, std::string_view value) { sorter_.Add(0, key, value); }
  /// Whether so many were added that Settle is to be awaited.
  bool is_unsettled() const { return sorter_.is_unsettled(); }
  /// Keeps its memory bounded. If the disk has no room to spill, it writes what it holds.
  runtime::Task<SqlStatus> Settle();
  /// Writes all that were added.
  runtime::Task<SqlStatus> Write();

 private:
  Execution& x_;
  EntrySorter sorter_;
};

}  // namespace coterie::sql
