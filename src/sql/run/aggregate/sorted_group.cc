#include "sql/run/aggregate/sorted_group.h"

#include <algorithm>
#include <string>
#include <utility>

#include "sql/run/aggregate/group_input.h"
#include "sql/run/aggregate/group_states.h"

namespace coterie::sql {

namespace {

class SortedGroupCursor final : public Cursor {
 public:
  SortedGroupCursor(const Group& plan, Execution& x, const Frame& frame)
      : x_(x), input_(plan, x, frame), budget_(x), states_(plan, x, frame, budget_) {}

  runtime::Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    want = std::min(want, kBatchRows.value());
    for (std::size_t bytes = 0; !ended_ && out.size() < want && !x_.EndsBatch(bytes);) {
      COT_CO_ASSIGN(bool found, input_.TryAdvance());
      if (!found) {
        COT_CO_TRY(co_await states_.Write());
        // A group is known to be whole only with the first row of the next.
        const std::size_t rows = want == kBatchRows.value() ? want : want - out.size() + 1;
        COT_CO_ASSIGN(found, co_await input_.Advance(std::max(rows, rows_in_group_)));
      }
      ended_ = !found;
      if (found) input_.EncodeKey(0, key_);
      if (states_.size() > 0 && (ended_ || key_ != group_key_)) {
        if (!states_.IsComplete(0)) COT_CO_TRY(co_await states_.Complete(0));
        COT_CO_ASSIGN(out.emplace_back(), states_.Finish(0));
        bytes += states_.bytes();
        states_.RemoveLast();
      }
      if (found) COT_CO_TRY(Add());
    }
    co_return out;
  }

 private:
  SqlStatus Add() {
    if (states_.size() == 0) {
      group_key_.swap(key_);
      rows_in_group_ = 0;
      kept_.clear();
      states_.AppendKept(input_.row(), input_.keys(), kept_);
      COT_TRY(states_.Begin(kept_, 0, group_key_.size()));
    }
    rows_in_group_ = std::min(rows_in_group_ + 1, kBatchRows.value());
    return states_.Add(0, input_.arguments());
  }

  Execution& x_;
  GroupInput input_;
  SpillFile budget_;  // nothing is written to it
  GroupStates states_;
  std::string key_;  // of the row
  std::string group_key_;
  Row kept_;
  std::size_t rows_in_group_ = 0;  // a long group is read in growing batches
  bool ended_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenSortedGroup(const Group& plan, Execution& x, const Frame& frame) {
  return std::make_unique<SortedGroupCursor>(plan, x, frame);
}

}  // namespace coterie::sql
