#include "sql/plan/append.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "sql/run/execution.h"
#include "sql/run/open_plan.h"
#include "sql/run/reached_tables.h"
#include "sql/run/row_order.h"
#include "sql/run/scan/append.h"
#include "sql/run/step_cursors.h"

namespace coterie::sql {

using runtime::Task;

Task<SqlResult<std::vector<std::size_t>>> MembersToRead(const Append* plan, Execution* x,
                                                        Frame frame) {
  std::vector<std::size_t> members;
  std::vector<int> steps;
  if (plan->steps.empty()) {
    members.resize(plan->members.size());
    std::iota(members.begin(), members.end(), std::size_t{0});
  } else {
    steps.push_back(0);
  }
  for (Row values; !steps.empty();) {
    const PruningStep& step = plan->steps[static_cast<std::size_t>(steps.back())];
    steps.pop_back();
    if (!x->TryInTurn(step.keys.bounds.values, frame, &values))
      COT_CO_TRY(co_await x->Compute(&step.keys.bounds.values, frame, &values));
    for (const int partition : step.PartitionsFor(values, x->call.style.time_zone)) {
      const PruningStep::Child& child = step.children[static_cast<std::size_t>(partition)];
      if (child.member >= 0) members.push_back(static_cast<std::size_t>(child.member));
      if (child.step >= 0) steps.push_back(child.step);
    }
  }
  std::ranges::sort(members);
  for (const std::size_t member : members) {
    const Table* const table = plan->members[member].table.get();
    if (!HasTableLock(*x, table->oid(), TableLockMode::kAccessShare))
      COT_CO_TRY(co_await LockUnchangedTable(x, plan->table->oid(), table, {}));
  }
  if (plan->reverse) std::ranges::reverse(members);
  co_return members;
}

namespace {

void SetTableOid(const Append& plan, std::size_t member, Batch* rows) {
  if (plan.oid_place < 0) return;
  const Datum oid(std::int64_t{plan.members[member].table->oid()});
  for (Row& row : *rows) row[static_cast<std::size_t>(plan.oid_place)] = oid;
}

class AppendCursor final : public Cursor {
 public:
  AppendCursor(const Append& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) {
      COT_CO_ASSIGN(members_, co_await MembersToRead(&plan_, &x_, frame_));
    }
    for (; next_ < members_.size(); ++next_) {
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      if (scan_ == nullptr) scan_ = OpenPlan(plan_.ScanOf(members_[next_]), x_, frame_);
      COT_CO_ASSIGN(Batch rows, co_await scan_->Next(want));
      SetTableOid(plan_, members_[next_], &rows);
      if (!rows.empty()) co_return rows;
      scan_.reset();
    }
    co_return Batch();
  }

 private:
  const Append& plan_;
  Execution& x_;
  const Frame frame_;
  bool begun_ = false;
  std::vector<std::size_t> members_;
  std::size_t next_ = 0;
  std::unique_ptr<Cursor> scan_;
};

class MergeAppendCursor final : public Cursor {
 public:
  MergeAppendCursor(const Append& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), memory_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Begin());
    const auto comes_later = [this](const Input* a, const Input* b) {
      return CompareRows(plan_.merge_keys, a->rows[a->at], b->rows[b->at]) > 0;
    };
    while (!drained_.empty()) {
      Input* const input = drained_.back();
      drained_.pop_back();
      COT_CO_TRY(co_await Fill(input, want));
      if (input->rows.empty()) continue;
      heap_.push_back(input);
      std::ranges::push_heap(heap_, comes_later);
    }
    Batch out;
    while (out.size() < want && !heap_.empty() && drained_.empty()) {
      std::ranges::pop_heap(heap_, comes_later);
      Input* const first = heap_.back();
      out.push_back(std::move(first->rows[first->at++]));
      if (first->at < first->rows.size()) {
        std::ranges::push_heap(heap_, comes_later);
      } else {
        drained_.push_back(first);
        heap_.pop_back();
      }
    }
    if (x_.Count(out.size())) COT_CO_TRY(co_await x_.Rest());
    co_return out;
  }

 private:
  struct Input {
    std::size_t member = 0;
    std::unique_ptr<Cursor> scan{};
    Batch rows{};
    std::size_t at = 0;
    std::size_t bytes = 0;
  };

  Task<SqlStatus> Begin() {
    COT_CO_ASSIGN(const auto members, co_await MembersToRead(&plan_, &x_, frame_));
    inputs_.resize(members.size());
    for (std::size_t i = 0; i < members.size(); ++i) {
      inputs_[i].member = members[i];
      drained_.push_back(&inputs_[i]);
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> Fill(Input* input, std::size_t want) {
    if (input->scan == nullptr) input->scan = OpenPlan(plan_.ScanOf(input->member), x_, frame_);
    const std::size_t share = std::max<std::size_t>(kBatchRows.value() / inputs_.size(), 16);
    COT_CO_ASSIGN(input->rows, co_await input->scan->Next(std::min(want, share)));
    SetTableOid(plan_, input->member, &input->rows);
    input->at = 0;
    if (input->rows.empty()) input->scan.reset();
    bytes_ -= std::exchange(input->bytes, 0);
    for (const Row& row : input->rows) {
      for (const Datum& value : row) input->bytes += sizeof(Datum) + BytesOf(value);
    }
    bytes_ += input->bytes;
    if (!memory_.Resize(bytes_)) COT_CO_TRY(co_await x_.Reserve(0));
    co_return SqlStatus();
  }

  const Append& plan_;
  Execution& x_;
  const Frame frame_;
  BufferMemory memory_;
  std::size_t bytes_ = 0;  // of all inputs' rows
  bool begun_ = false;
  std::vector<Input> inputs_;
  std::vector<Input*> heap_;     // those that have rows, the one with the first row on top
  std::vector<Input*> drained_;  // those whose next row has to be read
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const Append& plan, Execution& execution, const Frame& frame) {
  if (plan.merge_keys.empty()) return std::make_unique<AppendCursor>(plan, execution, frame);
  return std::make_unique<MergeAppendCursor>(plan, execution, frame);
}

}  // namespace coterie::sql
