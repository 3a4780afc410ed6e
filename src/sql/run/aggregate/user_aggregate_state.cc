#include "sql/run/aggregate/user_aggregate_state.h"

#include <algorithm>
#include <utility>

namespace coterie::sql {

using runtime::Task;

void UserAggregateState::Queue(std::span<const Datum> arguments) {
  if (aggregate_.strict && std::ranges::any_of(arguments, &Datum::is_null)) return;
  Row& row = queued_.emplace_back();
  row.reserve(arguments.size() + 1);
  row.emplace_back();
  row.insert(row.end(), arguments.begin(), arguments.end());
}

Task<SqlStatus> UserAggregateState::Apply(Execution* x) {
  Batch rows = std::exchange(queued_, {});
  Row next;
  count_ += rows.size();
  for (Row& row : rows) {
    if (aggregate_.strict && std::exchange(unset_, false) && row.size() > 1) {
      state_ = std::move(row[1]);
      continue;
    }
    row[0] = std::move(state_);
    const Frame frame{.row = &row};
    if (!x->TryInTurn(aggregate_.transition, frame, &next))
      COT_CO_TRY(co_await x->Compute(&aggregate_.transition, frame, &next));
    state_ = std::move(next[0]);
    if (state_.is_null() && !aggregate_.inverse.empty())
      co_return Refuse("22004", "moving-aggregate transition function must not return null");
    row.clear();  // every earlier state would stay in memory
  }
  bytes_ = BytesOf(state_);
  co_return SqlStatus();
}

Task<SqlResult<bool>> UserAggregateState::Remove(Execution* x, Row arguments) {
  if (aggregate_.strict && std::ranges::any_of(arguments, &Datum::is_null)) co_return true;
  if (count_ == 0) co_return false;  // a FILTER has changed its mind
  if (--count_ == 0) {
    state_ = aggregate_.initial;
    unset_ = state_.is_null();
    co_return true;
  }
  arguments.insert(arguments.begin(), std::move(state_));
  Row out;
  COT_CO_TRY(co_await x->Compute(&aggregate_.inverse, Frame{.row = &arguments}, &out));
  state_ = std::move(out[0]);
  co_return !state_.is_null();
}

Task<SqlResult<Datum>> UserAggregateState::Finish(Execution* x) const {
  if (aggregate_.result.empty()) co_return state_;
  const Row row = {state_};
  Row out;
  COT_CO_TRY(co_await x->Compute(&aggregate_.result, Frame{.row = &row}, &out));
  co_return std::move(out[0]);
}

}  // namespace coterie::sql
