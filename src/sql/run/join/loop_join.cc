#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/input_demand.h"
#include "sql/run/join/lookup_join.h"
#include "sql/run/open_plan.h"
#include "sql/run/scan/scan_prefetcher.h"
#include "sql/run/step_cursors.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// An inner or a left join.
class LoopCursor final : public Cursor {
 public:
  LoopCursor(const LoopJoin& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), outer_(frame.outer), left_(OpenPlan(*plan.left, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    // The right side stops charging for its rows when it ends, so few are gathered across ends.
    for (std::size_t bytes = 0; out.size() < want && !x_.EndsBatch(bytes);) {
      if (right_ == nullptr) {
        if (at_ == rows_.size()) {
          at_ = 0;
          COT_CO_ASSIGN(rows_, co_await left_->Next(want));
          if (rows_.empty()) break;
        }
        if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
        matched_ = false;
      }
      const ScanPrefetcher::Scope scope(prefetcher_, rows_[at_], std::span(rows_).subspan(at_ + 1));
      if (right_ == nullptr)
        right_ = OpenPlan(*plan_.right, x_, Frame{.row = &rows_[at_], .outer = outer_});
      COT_CO_ASSIGN(Batch found, co_await right_->Next(want - out.size()));
      if (found.empty()) {
        right_.reset();
        if (plan_.kind == JoinKind::kLeft && !matched_) out.push_back(std::move(rows_[at_]));
        ++at_;
        continue;
      }
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, outer_, &found));
      matched_ = matched_ || !found.empty();
      for (const Row& row : found) {
        for (const Datum& value : row) {
          if (value.sharers() == 1) bytes += BytesOf(value);
        }
      }
      std::ranges::move(found, std::back_inserter(out));
    }
    co_return out;
  }

 private:
  const LoopJoin& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> left_;
  Batch rows_;
  std::size_t at_ = 0;
  ScanPrefetcher prefetcher_{x_};
  std::unique_ptr<Cursor> right_;
  bool matched_ = false;
};

/// A semi-join or an anti-join, which reads the right side only up to the first match.
class SemiLoopCursor final : public Cursor {
 public:
  SemiLoopCursor(const LoopJoin& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), outer_(frame.outer), left_(OpenPlan(*plan.left, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    while (out.size() < want) {
      if (at_ == rows_.size()) {
        if (!out.empty()) break;
        at_ = 0;
        COT_CO_ASSIGN(rows_, co_await left_->Next(demand_.For(want)));
        if (rows_.empty()) break;
      }
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      Row& row = rows_[at_++];
      const ScanPrefetcher::Scope scope(prefetcher_, row, std::span(rows_).subspan(at_));
      COT_CO_ASSIGN(const bool matches, co_await HasMatch(&row));
      const bool stays = matches == (plan_.kind == JoinKind::kSemi);
      if (stays) out.push_back(std::move(row));
      demand_.Note(1, stays ? 1 : 0);
    }
    co_return out;
  }

 private:
  Task<SqlResult<bool>> HasMatch(const Row* row) {
    const std::unique_ptr<Cursor> right =
        OpenPlan(*plan_.right, x_, Frame{.row = row, .outer = outer_});
    for (std::size_t ask = 1;; ask = std::min(4 * ask, kBatchRows.value())) {
      COT_CO_ASSIGN(const Batch found, co_await right->Next(ask));
      if (found.empty() || plan_.condition.empty()) co_return !found.empty();
      if (x_.Count(found.size())) COT_CO_TRY(co_await x_.Rest());
      for (const Row& joined : found) {
        const Frame frame{.row = &joined, .outer = outer_};
        if (!x_.TryInTurn(plan_.condition, frame, &holds_)) {
          COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &holds_));
        }
        if (!holds_[0].is_null() && holds_[0].boolean()) co_return true;
      }
    }
  }

  const LoopJoin& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> left_;
  InputDemand demand_;
  Batch rows_;
  std::size_t at_ = 0;
  Row holds_;
  ScanPrefetcher prefetcher_{x_};
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const LoopJoin& plan, Execution& execution, const Frame& frame) {
  if (std::unique_ptr<Cursor> lookups = OpenLookupJoin(plan, execution, frame)) return lookups;
  if (plan.kind == JoinKind::kSemi || plan.kind == JoinKind::kAnti)
    return std::make_unique<SemiLoopCursor>(plan, execution, frame);
  return std::make_unique<LoopCursor>(plan, execution, frame);
}

}  // namespace coterie::sql
