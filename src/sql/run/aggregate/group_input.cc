#include "sql/run/aggregate/group_input.h"

#include <algorithm>
#include <utility>

#include "sql/plan/append.h"
#include "sql/run/open_plan.h"
#include "sql/run/profile.h"
#include "sql/run/scan/append.h"
#include "sql/run/scan/scan_prefetcher.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Whether the shards can aggregate each of its tables by itself.
bool StreamsEachMember(const Append& append) {
  return append.merge_keys.empty() && append.oid_place < 0 &&
         std::ranges::all_of(
             append.patterns,
             [](const PlanPtr& pattern) {
               const auto* const scan = dynamic_cast<const TableScan*>(pattern.get());
               return scan != nullptr && TableStream::Takes(*scan);
             });
}

}  // namespace

GroupInput::GroupInput(const Group& plan, Execution& x, const Frame& frame)
    : plan_(plan), x_(x), frame_(frame), current_(frame) {
  arguments_.calls.resize(plan.aggregates.size());
  const auto* const append = dynamic_cast<const Append*>(plan.inner.get());
  if (append != nullptr && !plan.sorted && x.profile == nullptr && StreamsEachMember(*append)) {
    append_ = append;
    return;
  }
  scan_ = dynamic_cast<const TableScan*>(plan.inner.get());
  if (scan_ == nullptr || !TableStream::Takes(*scan_) || HasRepeatedSubquery(scan_->condition) ||
      ScanPrefetcher::Admits(*scan_, x, frame)) {
    inner_ = OpenPlan(*plan.inner, x, frame);
    return;
  }
  stream_ = std::make_unique<TableStream>(*scan_, &plan, x, frame);
  current_.row = &stream_->row();
  StepMeter(x, *scan_).AddLoops(1);
}

SqlResult<bool> GroupInput::NextRow() {
  if (stream_ == nullptr) {
    if (at_ == batch_.size()) return false;
    current_.row = &batch_[at_++];
    stage_ = Stage::kToCompute;
    return true;
  }
  COT_ASSIGN(const bool found, stream_->Next());
  if (!found) return false;
  arguments_.folded = stream_->folded();
  stage_ = Stage::kToTest;
  return true;
}

void GroupInput::OnTested() {
  const bool passes = stream_->condition().empty() || holds();
  stage_ = passes ? Stage::kToCompute : Stage::kDone;
  if (passes && x_.profile != nullptr) StepMeter(x_, *scan_).AddRows(stream_->rows());
}

SqlResult<bool> GroupInput::TryAdvance() {
  for (;;) {
    if (stage_ == Stage::kDone) {
      if (x_.Count(1)) return false;
      COT_ASSIGN(const bool found, NextRow());
      is_drained_ = !found;
      if (!found) return false;
    }
    if (stage_ == Stage::kToTest) {
      if (!TryEvaluate(stream_->condition(), &holds_)) return false;
      OnTested();
    }
    if (stage_ != Stage::kToCompute) continue;
    if (!TryCompute()) return false;
    stage_ = Stage::kDone;
    return true;
  }
}

Task<SqlResult<bool>> GroupInput::FillFromMembers(std::size_t want) {
  if (!members_) {
    COT_CO_ASSIGN(members_, co_await MembersToRead(append_, &x_, frame_));
  }
  for (;;) {
    if (stream_ != nullptr) {
      COT_CO_ASSIGN(const bool more, co_await stream_->Fill(want));
      if (more) co_return true;
    }
    if (next_member_ == members_->size()) co_return false;
    scan_ = &dynamic_cast<const TableScan&>(append_->ScanOf((*members_)[next_member_++]));
    stream_ = std::make_unique<TableStream>(*scan_, &plan_, x_, frame_);
    current_.row = &stream_->row();
  }
}

Task<SqlResult<bool>> GroupInput::Fill(std::size_t want) {
  if (append_ != nullptr) co_return co_await FillFromMembers(want);
  if (stream_ != nullptr) {
    const StepMeter meter(x_, *scan_);
    co_return co_await stream_->Fill(want);
  }
  batch_.clear();
  at_ = 0;
  COT_CO_ASSIGN(batch_, co_await inner_->Next(want));
  co_return !batch_.empty();
}

Task<SqlResult<bool>> GroupInput::Advance(std::size_t want) {
  for (;;) {
    if (x_.Count(0)) COT_CO_TRY(co_await x_.Rest());
    if (stage_ == Stage::kToTest) {
      COT_CO_TRY(co_await x_.Compute(&stream_->condition(), current_, &holds_));
      OnTested();
    }
    if (stage_ == Stage::kToCompute) {
      COT_CO_TRY(co_await Compute());
      stage_ = Stage::kDone;
      co_return true;
    }
    if (std::exchange(is_drained_, false)) {
      COT_CO_ASSIGN(const bool more, co_await Fill(want));
      if (!more) co_return false;
    }
    COT_CO_ASSIGN(const bool found, TryAdvance());
    if (found) co_return true;
  }
}

bool GroupInput::TryEvaluate(const std::vector<ExprPtr>& expressions, Row* out) {
  const auto is_column = [](const ExprPtr& e) {
    return e->kind == Expr::Kind::kSlot && e->place.depth == 0;
  };
  if (!std::ranges::all_of(expressions, is_column)) return x_.TryInTurn(expressions, current_, out);
  out->resize(expressions.size());
  for (std::size_t i = 0; i < expressions.size(); ++i) {
    const Datum& value = row()[static_cast<std::size_t>(expressions[i]->place.slot)];
    if (value.sharers() > 0) return x_.TryInTurn(expressions, current_, out);  // which charges it
    (*out)[i] = value;
  }
  return true;
}

bool GroupInput::TryCompute() {
  if (!TryEvaluate(plan_.keys, &keys_)) return false;
  for (std::size_t i = 0; i < arguments_.calls.size() && !arguments_.folded; ++i) {
    const AggregateCall& call = plan_.aggregates[i];
    GroupArguments::OfCall& given = arguments_.calls[i];
    if (!call.filter.empty() && !TryEvaluate(call.filter, &holds_)) return false;
    given.counts = call.filter.empty() || holds();
    if (given.counts && !TryEvaluate(call.arguments, &given.values)) return false;
  }
  return true;
}

Task<SqlStatus> GroupInput::Compute() {
  COT_CO_TRY(co_await x_.Compute(&plan_.keys, current_, &keys_));
  for (std::size_t i = 0; i < arguments_.calls.size() && !arguments_.folded; ++i) {
    const AggregateCall& call = plan_.aggregates[i];
    GroupArguments::OfCall& given = arguments_.calls[i];
    COT_CO_TRY(co_await x_.Compute(&call.filter, current_, &holds_));
    given.counts = call.filter.empty() || holds();
    if (given.counts) COT_CO_TRY(co_await x_.Compute(&call.arguments, current_, &given.values));
  }
  co_return SqlStatus();
}

void GroupInput::EncodeKey(std::size_t set, std::string& out) const {
  out.clear();
  if (plan_.sets.size() > 1) out = {static_cast<char>(set >> 8), static_cast<char>(set)};
  for (std::size_t i = 0; i < keys_.size(); ++i) {
    if (!plan_.sets[set][i]) continue;
    // Only equality counts here, and an integer is shorter as a row stores it.
    const Oid type = plan_.keys[i]->type;
    if (type == type_oid::kInt4 || type == type_oid::kInt8) {
      AppendValue(type, keys_[i], out);
    } else {
      AppendKey(type, keys_[i], false, out);
    }
  }
}

}  // namespace coterie::sql
