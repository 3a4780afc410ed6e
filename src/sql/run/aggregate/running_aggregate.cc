#include "sql/run/aggregate/running_aggregate.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "sql/run/row_order.h"

namespace coterie::sql {

using runtime::Task;

RunningAggregate::RunningAggregate(const AggregateCall& call, Execution& x) : call_(&call) {
  if (call.user != nullptr) {
    user_ = std::make_unique<User>(UserAggregateState(*call.user));
  } else {
    state_ = call.call.aggregate->begin(call.call.arguments, x.call);
  }
  if (call.distinct || !call.order.empty()) kept_ = std::make_unique<Kept>();
}

SqlStatus RunningAggregate::Add(std::span<const Datum> values, Memory& memory) {
  if (call_->distinct) {
    const auto [at, fresh] = kept_->seen.insert(DistinctKeyOf(values));
    if (!fresh) return {};
    COT_TRY(memory.Take(at->size() + 64));
  }
  if (!call_->order.empty()) {
    COT_TRY(memory.Take(kept_->rows.emplace_back(values.begin(), values.end())));
    return {};
  }
  return Accumulate(values, memory);
}

std::vector<SortKey> RunningAggregate::DeferredOrder(const AggregateCall& call) {
  const auto count = static_cast<int>(call.arguments.size());
  std::vector<SortKey> keys = {{.column = count, .type = type_oid::kInt8}};
  keys.insert(keys.end(), call.order.begin(), call.order.end());
  if (call.distinct) keys.push_back({.column = count + 1, .type = type_oid::kBytea});
  return keys;
}

SqlStatus RunningAggregate::Defer(std::span<const Datum> values, std::size_t group,
                                  Sorter* deferred) {
  std::string key = call_->distinct ? DistinctKeyOf(values) : "";
  if (kept_->seen.contains(key)) return {};
  Row row;
  row.reserve(values.size() + 2);
  row.assign(values.begin(), values.end());
  row.emplace_back(static_cast<std::int64_t>(group));
  row.emplace_back(std::move(key));
  kept_->defers = true;
  return deferred->Add(std::move(row));
}

SqlStatus RunningAggregate::Accumulate(std::span<const Datum> values, Memory& memory) {
  if (user_ != nullptr) {
    user_->state.Queue(values.first(call_->own));
    return {};
  }
  COT_TRY(state_->Add(values.first(call_->own)));
  const bool large = call_->own > 0 && values[call_->own - 1].sharers() + values[0].sharers() > 0;
  if (++added_ % 64 != 0 && !large) return {};
  const std::size_t was = std::exchange(bytes_, state_->bytes());
  return bytes_ > was ? memory.Take(bytes_ - was) : SqlStatus();
}

Task<SqlStatus> RunningAggregate::Apply(Execution* x, Memory* memory) {
  COT_CO_TRY(co_await user_->state.Apply(x));
  const std::size_t was = std::exchange(bytes_, std::max(bytes_, user_->state.bytes()));
  co_return memory->Take(bytes_ - was);
}

Task<SqlStatus> RunningAggregate::Complete(Execution* x, std::size_t group, Sorter* deferred) {
  return user_ != nullptr ? CompleteUser(x, group, deferred) : AddKept(x, group, deferred);
}

Task<SqlStatus> RunningAggregate::CompleteUser(Execution* x, std::size_t group, Sorter* deferred) {
  if (has_kept()) COT_CO_TRY(co_await AddKept(x, group, deferred));
  COT_CO_TRY(co_await user_->state.Apply(x));
  COT_CO_ASSIGN(user_->result, co_await user_->state.Finish(x));
  co_return SqlStatus();
}

Task<SqlStatus> RunningAggregate::AddKept(Execution* x, std::size_t group, Sorter* deferred) {
  COT_CO_TRY(co_await SortKept(x));
  const std::size_t count = call_->arguments.size();
  Memory memory(*x);
  Datum last_key;
  for (std::size_t at = 0; kept_->defers || at < kept_->rows.size();) {
    if (x->Count(1)) COT_CO_TRY(co_await x->Rest());
    if (has_queued()) COT_CO_TRY(co_await Apply(x, &memory));
    Row* next = nullptr;
    if (kept_->defers) {
      COT_CO_ASSIGN(next, co_await deferred->Peek());
      kept_->defers = next != nullptr && std::cmp_equal((*next)[count].integer(), group);
      if (!kept_->defers) continue;
    }
    if (!kept_->defers ||
        (at < kept_->rows.size() && CompareRows(call_->order, kept_->rows[at], *next) <= 0)) {
      COT_CO_TRY(Accumulate(std::exchange(kept_->rows[at++], {}), memory));
      continue;
    }
    if (!call_->distinct || last_key.is_null() || last_key.text() != next->back().text())
      COT_CO_TRY(Accumulate(*next, memory));
    last_key = std::move(next->back());
    deferred->Pop();
  }
  kept_->rows.clear();
  co_return SqlStatus();
}

std::string RunningAggregate::DistinctKeyOf(std::span<const Datum> values) const {
  std::string key;
  for (std::size_t i = 0; i < call_->own; ++i) {
    const std::size_t at = call_->distinct_by.empty() ? i : call_->distinct_by[i];
    AppendKey(call_->arguments[at]->type, values[at], false, key);
  }
  return key;
}

// Runs are sorted and merged between yields.
Task<SqlStatus> RunningAggregate::SortKept(Execution* x) {
  static constexpr Knob kRunRows("sql.aggregate_run_rows", 1000, 2);
  const auto before = [this](const Row& a, const Row& b) {
    return CompareRows(call_->order, a, b) < 0;
  };
  const auto at = [this](std::size_t i) {
    return kept_->rows.begin() + static_cast<std::ptrdiff_t>(std::min(i, kept_->rows.size()));
  };
  for (std::size_t run = kRunRows.value(); run == kRunRows.value() || run / 2 < kept_->rows.size();
       run *= 2) {
    for (std::size_t i = 0; i < kept_->rows.size(); i += run) {
      Batch merged;
      if (run == kRunRows.value()) {
        merged.assign(std::make_move_iterator(at(i)), std::make_move_iterator(at(i + run)));
        SortRows(call_->order, &merged);
      }
      for (auto a = at(i), b = at(i + run / 2); at(i + merged.size()) < at(i + run);) {
        const bool right = a == at(i + run / 2) || (b != at(i + run) && before(*b, *a));
        merged.push_back(std::move(right ? *b++ : *a++));
        if (x->Count(1)) COT_CO_TRY(co_await x->Rest());
      }
      if (run == kRunRows.value() && x->Count(merged.size())) COT_CO_TRY(co_await x->Rest());
      std::ranges::move(merged, at(i));
    }
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
