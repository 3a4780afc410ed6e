#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/sort_prefix.h"
#include "sql/run/spill/spill_file.h"

namespace coterie::sql {

/// A stable external sort. It sorts runs that are short enough for one turn, and merges them as
/// rows are taken. When memory is short, the runs are merged into one on disk. Runs on disk whose
/// blocks do not fit in memory together are merged in several passes. Errors: 53200, and those of
/// SpillFile.
class Sorter {
 public:
  /// `execution` outlives it.
  Sorter(Execution& execution, std::vector<SortKey> keys)
      : x_(execution),
        keys_(std::move(keys)),
        memory_(execution),
        merge_memory_(execution),
        file_(execution) {}

  /// Only the first `count` rows are wanted, and they are few. Requires: nothing was added.
  void KeepFirst(std::size_t count) { most_ = count; }
  /// Await Write after each batch of rows. Requires: no row was taken.
  SqlStatus Add(Row row);
  runtime::Task<SqlStatus> Write();

  /// The next rows in order; none: there are no more.
  runtime::Task<SqlResult<Batch>> Next(std::size_t want);
  /// The same one by one; null: there are no more. Valid until Pop.
  runtime::Task<SqlResult<Row*>> Peek();
  void Pop() { ++peeked_at_; }

 private:
  static constexpr Knob kRunRows{"sql.sort_run_rows", 1000, 2};
  struct Run {
    Batch rows;
    std::size_t at = 0;
    SpillFile::Run* rest = nullptr;  ///< what follows `rows`; null: nothing
  };

  /// The next row of a run.
  struct Head {
    SortPrefix prefix;
    std::size_t run;
  };

  void CloseRun();
  void BeginMerge();
  Head HeadOf(std::size_t run) const;
  bool IsLater(const Head& a, const Head& b) const;
  runtime::Task<SqlResult<Batch>> Merge(std::size_t want);
  /// Merges all of runs_ into a run on disk.
  runtime::Task<SqlStatus> MergeInto(SpillFile::Run* merged);
  runtime::Task<SqlStatus> OpenRun(SpillFile::Run* spilled);
  runtime::Task<SqlStatus> OpenSpilled();

  Execution& x_;
  const std::vector<SortKey> keys_;
  Memory memory_;
  Memory merge_memory_;  // a block of each run on disk that is being merged
  SpillFile file_;
  Batch open_;  // not sorted yet
  std::vector<SpillFile::Run> spilled_;
  std::vector<Run> runs_;
  std::vector<Head> heads_;  // a heap of the runs that have rows
  std::size_t most_ = 0;     // 0: all
  bool merges_ = false;
  bool has_wide_rows_ = false;  // so batches are limited by their bytes
  Batch peeked_;
  std::size_t peeked_at_ = 0;
};

}  // namespace coterie::sql
