#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/sorter.h"
#include "sql/types/folded.h"

namespace coterie::sql {

/// One aggregate over one group.
class RunningAggregate {
 public:
  RunningAggregate(const AggregateCall& call, Execution& x);

  SqlStatus Add(std::span<const Datum> values, Memory& memory);
  /// Whether Add keeps the values, for DISTINCT or ORDER BY.
  bool keeps_values() const { return kept_ != nullptr; }
  /// How Defer's rows are sorted: the arguments are followed by the group and the distinct key.
  static std::vector<SortKey> DeferredOrder(const AggregateCall& call);
  /// Instead of Add, once memory is short. `deferred` has the call's values of all groups.
  /// Requires: keeps_values().
  SqlStatus Defer(std::span<const Datum> values, std::size_t group, Sorter* deferred);
  /// What the leader of a shard has made of some rows. Requires: FoldingOf knows the aggregate.
  SqlStatus Take(const Folded& part) {
    return static_cast<FoldingAccumulator&>(*state_).Take(part);
  }

  bool is_complete() const { return kept_ == nullptr || (kept_->rows.empty() && !kept_->defers); }
  /// Adds the values that were kept or deferred, in order. Requires: it is not complete, and
  /// earlier groups are.
  runtime::Task<SqlStatus> Complete(Execution* x, std::size_t group, Sorter* deferred);
  /// Requires: is_complete().
  SqlResult<Datum> Finish() const { return state_->Finish(); }

 private:
  struct Kept {
    std::set<std::string> seen{};
    Batch rows{};
    bool defers = false;
  };
  SqlStatus Accumulate(std::span<const Datum> values, Memory& memory);
  std::string DistinctKeyOf(std::span<const Datum> values) const;
  runtime::Task<SqlStatus> SortKept(Execution* x);

  const AggregateCall* call_;
  std::unique_ptr<Accumulator> state_;
  std::unique_ptr<Kept> kept_;
  std::size_t added_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
