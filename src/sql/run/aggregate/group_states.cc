#include "sql/run/aggregate/group_states.h"

#include <utility>

#include "sql/types/scan/key_index.h"
#include "sql/types/scan/scan_page.h"

namespace coterie::sql {

using runtime::Task;

namespace {

Oid ArgumentTypeOf(const AggregateCall& call) {
  return call.arguments.empty() ? 0 : call.arguments[0]->type;
}

}  // namespace

GroupStates::GroupStates(const Group& plan, Execution& x, const Frame& frame, SpillFile& budget)
    : plan_(plan),
      x_(x),
      frame_(frame),
      budget_(budget),
      memory_(x),
      width_(plan.passed_places.size() + plan.keys.size()) {
  for (const AggregateCall& call : plan.aggregates)
    foldings_.push_back(FoldingOf(*call.call.aggregate, ArgumentTypeOf(call)));
}

void GroupStates::AppendKept(const Row& row, const Row& keys, Row& out) const {
  for (const int place : plan_.passed_places) out.push_back(row[static_cast<std::size_t>(place)]);
  out.insert(out.end(), keys.begin(), keys.end());
}

SqlStatus GroupStates::Begin(std::span<Datum> kept, std::size_t set, std::size_t key_bytes) {
  constexpr std::size_t kAggregateBytes = 128;
  for (Datum& value : kept) {
    if (value.is_text() || value.is_array()) COT_TRY(memory_.Take(value));
    kept_.push_back(std::move(value));
  }
  for (const AggregateCall& call : plan_.aggregates) running_.emplace_back(call, x_);
  sets_.push_back(static_cast<std::uint32_t>(set));
  return memory_.Take(key_bytes + KeyIndex::kBytesPerKey + width_ * sizeof(Datum) +
                      kAggregateBytes * plan_.aggregates.size());
}

SqlStatus GroupStates::Add(std::size_t group, const GroupArguments& arguments) {
  const std::size_t count = plan_.aggregates.size();
  x_.Spend((1 + count) * Execution::kStepWork);
  std::string_view folded = arguments.folded.value_or("");
  for (std::size_t i = 0; i < count; ++i) {
    if (arguments.folded) {
      const std::optional<FoldKind> kind = foldings_[i];
      if (!kind) return UnreadablePage();
      COT_ASSIGN(const Folded part, TakeFolded(*kind, ArgumentTypeOf(plan_.aggregates[i]), folded));
      COT_TRY(running_[group * count + i].Take(part));
    } else if (arguments.calls[i].counts) {
      COT_TRY(AddTo(group, i, arguments.calls[i].values));
    }
  }
  return {};
}

SqlStatus GroupStates::AddTo(std::size_t group, std::size_t aggregate,
                             std::span<const Datum> values) {
  RunningAggregate& running = running_[group * plan_.aggregates.size() + aggregate];
  if (!running.keeps_values() || !budget_.IsDue(memory_.bytes())) {
    const bool was_queued = running.has_queued();
    COT_TRY(running.Add(values, memory_));
    if (!was_queued && running.has_queued()) queued_.push_back(&running);
    return {};
  }
  deferred_.resize(plan_.aggregates.size());
  std::unique_ptr<Sorter>& sorter = deferred_[aggregate];
  if (sorter == nullptr) {
    sorter =
        std::make_unique<Sorter>(x_, RunningAggregate::DeferredOrder(plan_.aggregates[aggregate]));
  }
  return running.Defer(values, group, sorter.get());
}

Task<SqlStatus> GroupStates::Write() {
  for (RunningAggregate* const running : queued_)
    COT_CO_TRY(co_await running->Apply(&x_, &memory_));
  queued_.clear();
  for (const std::unique_ptr<Sorter>& sorter : deferred_) {
    if (sorter != nullptr) COT_CO_TRY(co_await sorter->Write());
  }
  co_return SqlStatus();
}

bool GroupStates::IsComplete(std::size_t group) const {
  const std::size_t count = plan_.aggregates.size();
  for (std::size_t i = 0; i < count; ++i) {
    if (!running_[group * count + i].is_complete()) return false;
  }
  return true;
}

Task<SqlStatus> GroupStates::Complete(std::size_t group) {
  const std::size_t count = plan_.aggregates.size();
  for (std::size_t i = 0; i < count; ++i) {
    RunningAggregate& running = running_[group * count + i];
    if (running.is_complete()) continue;
    Sorter* const deferred = deferred_.empty() ? nullptr : deferred_[i].get();
    COT_CO_TRY(co_await running.Complete(&x_, group, deferred));
  }
  co_return SqlStatus();
}

SqlResult<Row> GroupStates::Finish(std::size_t group) {
  Row row = *frame_.row;
  const auto at = [&row](int place) -> Datum& { return row[static_cast<std::size_t>(place)]; };
  std::size_t next = group * width_;
  for (const int place : plan_.passed_places) at(place) = std::move(kept_[next++]);
  const std::vector<bool>& set = plan_.sets[sets_[group]];
  for (std::size_t i = 0; i < plan_.keys.size(); ++i, ++next) {
    at(plan_.first_key_place + static_cast<int>(i)) = set[i] ? std::move(kept_[next]) : Datum();
    // A subquery looks at the column itself, not at the key.
    const Expr& key = *plan_.keys[i];
    if (!set[i] && key.kind == Expr::Kind::kSlot && key.place.depth == 0)
      at(key.place.slot) = Datum();
  }
  for (const GroupingCall& grouping : plan_.groupings) {
    std::int64_t missing = 0;
    for (const std::size_t key : grouping.keys) missing = missing * 2 + (set[key] ? 0 : 1);
    at(grouping.place) = Datum(missing);
  }
  const std::size_t count = plan_.aggregates.size();
  for (std::size_t i = 0; i < count; ++i) {
    COT_ASSIGN(at(plan_.aggregates[i].place), running_[group * count + i].Finish());
  }
  return row;
}

void GroupStates::RemoveLast() {
  queued_.clear();
  for (std::size_t i = 0; i < width_; ++i) kept_.pop_back();
  for (std::size_t i = 0; i < plan_.aggregates.size(); ++i) running_.pop_back();
  sets_.pop_back();
  if (!sets_.empty()) return;
  deferred_.clear();
  memory_.GiveAll();
}

}  // namespace coterie::sql
