#pragma once

#include <cstddef>
#include <span>

#include "sql/expr/user_aggregate.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// A user's aggregate over one group or window frame [PG15 §38.12]. Its functions may have to wait,
/// so rows are queued and then applied together.
class UserAggregateState {
 public:
  /// `aggregate` outlives it.
  explicit UserAggregateState(const UserAggregate& aggregate)
      : aggregate_(aggregate), state_(aggregate.initial), unset_(aggregate.initial.is_null()) {}

  void Queue(std::span<const Datum> arguments);
  bool has_queued() const { return !queued_.empty(); }
  /// Calls the transition function for the queued rows. Errors: those of the function.
  runtime::Task<SqlStatus> Apply(Execution* x);
  /// Takes the earliest row out again. False: begin with a new state. Requires: the aggregate has
  /// an inverse function, and no row is queued.
  runtime::Task<SqlResult<bool>> Remove(Execution* x, Row arguments);
  /// The result so far. More rows may follow. Requires: none is queued.
  runtime::Task<SqlResult<Datum>> Finish(Execution* x) const;
  /// Of the state, as of the last Apply.
  std::size_t bytes() const { return bytes_; }

 private:
  const UserAggregate& aggregate_;
  Datum state_;
  bool unset_;             // it had no initial value, and a strict function has seen no row yet
  Batch queued_;           // each row has a place for the state, and then the arguments
  std::size_t count_ = 0;  // of the rows in the state
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
