#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "sql/plan/nodes.h"
#include "sql/run/aggregate/user_aggregate_state.h"
#include "sql/run/execution.h"
#include "sql/run/spill/sorter.h"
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

  /// Whether a user's aggregate has rows that wait for Apply.
  bool has_queued() const { return user_ != nullptr && user_->state.has_queued(); }
  runtime::Task<SqlStatus> Apply(Execution* x, Memory* memory);

  bool is_complete() const { return user_ != nullptr ? user_->result.has_value() : !has_kept(); }
  /// Adds the values that were kept or deferred, in order. Requires: it is not complete, and
  /// earlier groups are.
  runtime::Task<SqlStatus> Complete(Execution* x, std::size_t group, Sorter* deferred);
  /// Requires: is_complete().
  SqlResult<Datum> Finish() const { return user_ != nullptr ? *user_->result : state_->Finish(); }

 private:
  struct Kept {
    std::set<std::string> seen{};
    Batch rows{};
    bool defers = false;
  };
  struct User {
    UserAggregateState state;
    std::optional<Datum> result{};
  };
  bool has_kept() const { return kept_ != nullptr && (!kept_->rows.empty() || kept_->defers); }
  runtime::Task<SqlStatus> AddKept(Execution* x, std::size_t group, Sorter* deferred);
  runtime::Task<SqlStatus> CompleteUser(Execution* x, std::size_t group, Sorter* deferred);
  SqlStatus Accumulate(std::span<const Datum> values, Memory& memory);
  std::string DistinctKeyOf(std::span<const Datum> values) const;
  runtime::Task<SqlStatus> SortKept(Execution* x);

  const AggregateCall* call_;
  std::unique_ptr<Accumulator> state_;  // one of these two
  std::unique_ptr<User> user_;
  std::unique_ptr<Kept> kept_;
  std::size_t added_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
