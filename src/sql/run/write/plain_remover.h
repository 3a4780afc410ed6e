#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"
#include "sql/run/write/entry_encoding.h"

namespace coterie::sql {

class SortedEntries;

/// TableWriter::Remove for the rows of a large DELETE that need no lock, lookup or check. It never
/// waits, and reuses its buffers.
class PlainRemover {
 public:
  /// Requires: nothing observes the rows of `plan` or refers to them.
  static bool Suits(const Modify& plan, const Execution& execution);
  /// All outlive it. `entries` is null only if the table has no index.
  PlainRemover(const Modify& plan, Execution& execution, SortedEntries* entries);

  /// `row`: of the plan's input. `needs_page_lock`: unless its page has locked it, it may have
  /// changed. False: the row is left to the TableWriter.
  SqlResult<bool> TryRemove(const Row& row, bool needs_page_lock);
  /// Adds the rows since the last call to the table's statistics.
  void CountRows();

 private:
  const Modify& plan_;
  Execution& x_;
  SortedEntries* const entries_;
  std::vector<EntryEncoder> encoders_;  // one for each index
  Row values_;
  std::string key_;
  std::int64_t rows_ = 0;
};

}  // namespace coterie::sql
