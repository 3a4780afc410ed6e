#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "sql/run/aggregate/group_input.h"
#include "sql/run/aggregate/running_aggregate.h"
#include "sql/run/spill/spill_file.h"
#include "sql/types/row_fold.h"

namespace coterie::sql {

/// The groups of a Group step that are in memory, numbered from 0: what is kept of their first
/// rows, and their aggregates. Errors: 53200, and those of the aggregates and of Sorter.
class GroupStates {
 public:
  /// As OpenPlan. `budget` says when memory is short, and outlives it.
  GroupStates(const Group& plan, Execution& x, const Frame& frame, SpillFile& budget);

  std::size_t size() const { return sets_.size(); }
  std::size_t bytes() const { return memory_.bytes(); }

  /// Appends what a group keeps of its first row and its keys.
  void AppendKept(const Row& row, const Row& keys, Row& out) const;
  /// Begins a group with those values, which it moves. `key_bytes`: charged with it.
  SqlStatus Begin(std::span<Datum> kept, std::size_t set, std::size_t key_bytes);
  /// Await Write after each batch of rows.
  SqlStatus Add(std::size_t group, const GroupArguments& arguments);
  runtime::Task<SqlStatus> Write();

  /// False: await Complete before Finish.
  bool IsComplete(std::size_t group) const;
  /// Requires: all earlier groups are complete, and no row is added any more.
  runtime::Task<SqlStatus> Complete(std::size_t group);
  /// Its wide row. Once for each group.
  SqlResult<Row> Finish(std::size_t group);

  /// Removes the last group, and after the only one all that is left. Requires: there is one, and
  /// all are complete.
  void RemoveLast();

 private:
  SqlStatus AddTo(std::size_t group, std::size_t aggregate, std::span<const Datum> values);

  const Group& plan_;
  Execution& x_;
  const Frame frame_;
  SpillFile& budget_;
  Memory memory_;
  const std::size_t width_;                        // of what a group keeps
  std::vector<std::optional<FoldKind>> foldings_;  // by aggregate
  std::deque<Datum> kept_;
  std::deque<RunningAggregate> running_;
  std::vector<RunningAggregate*> queued_;  // that have rows for Write to apply
  std::vector<std::uint32_t> sets_;
  std::vector<std::unique_ptr<Sorter>> deferred_;  // by aggregate: see RunningAggregate::Defer
};

}  // namespace coterie::sql
