#include "sql/run/join/lookup_join.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/run/open_plan.h"
#include "sql/run/profile.h"
#include "sql/run/scan/row_fetcher.h"
#include "sql/run/scan/span_reader.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A batch takes no more left rows once they have so many spans.
constexpr Knob kLookupSpans("sql.lookup_spans", 2000);

/// Takes a batch of left rows, and tags the spans of each with its number in the batch.
class LookupJoinCursor final : public Cursor {
 public:
  LookupJoinCursor(const LoopJoin& plan, const TableScan& scan, Execution& x, const Frame& frame)
      : plan_(plan),
        scan_(scan),
        x_(x),
        outer_(frame.outer),
        probes_(plan.kind == JoinKind::kSemi || plan.kind == JoinKind::kAnti),
        left_(OpenPlan(*plan.left, x, frame)),
        reader_(scan, x, probes_ ? SpanReader::Mode::kProbe : SpanReader::Mode::kJoin),
        fetcher_(scan, x, frame.outer, {.condition = &plan.condition, .first_match = probes_}) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    while (out.empty()) {
      if (settled_ == batch_.size()) {
        COT_CO_TRY(co_await BeginBatch(want));
        if (batch_.empty()) break;
      }
      COT_CO_TRY(co_await JoinSome(want, &out));
    }
    co_return out;
  }

 private:
  Task<SqlStatus> BeginBatch(std::size_t want) {
    batch_.clear();
    reader_.BeginBatch();
    settled_ = 0;
    const std::size_t count = std::min(left_pages_.Next(want), RowsAtOnce(x_));
    if (next_waiting_ == waiting_.size()) {
      next_waiting_ = 0;
      COT_CO_ASSIGN(waiting_, co_await left_->Next(count));
    }
    StepMeter meter(x_, scan_);
    while (next_waiting_ < waiting_.size() && batch_.size() < count &&
           reader_.size() < kLookupSpans.value()) {
      Row& row = waiting_[next_waiting_++];
      const Frame frame{.row = &row, .outer = outer_};
      if (!x_.TryInTurn(scan_.bounds.values, frame, &values_))
        COT_CO_TRY(co_await x_.Compute(&scan_.bounds.values, frame, &values_));
      for (KeySpan& span : SpansFor(scan_, values_, x_.call.style.time_zone))
        reader_.Add(std::move(span), batch_.size());
      batch_.push_back(std::move(row));
    }
    meter.AddLoops(batch_.size());
    matched_.assign(batch_.size(), false);
    if (x_.Count(batch_.size() + reader_.size())) COT_CO_TRY(co_await x_.Rest());
    co_return SqlStatus();
  }

  Task<SqlStatus> JoinSome(std::size_t want, Batch* out) {
    StepMeter meter(x_, scan_);
    if (fetcher_.done() && !reader_.done()) {
      std::vector<FoundRecord> records;
      COT_CO_TRY(co_await reader_.Read(right_pages_.Next(want), &records));
      fetcher_.Add(std::move(records));
    }
    RowFetcher::Rows found;
    COT_CO_TRY(co_await fetcher_.Next(batch_, &found));
    meter.AddRows(found.scanned);
    for (std::size_t i = 0; i < found.tags.size(); ++i) {
      matched_[found.tags[i]] = true;
      if (probes_) continue;
      Settle(found.tags[i], out);
      out->push_back(std::move(found.rows[i]));
    }
    if (probes_) reader_.Drop(matched_);
    Settle(std::min({fetcher_.next_tag(), reader_.next_tag(), batch_.size()}), out);
    co_return SqlStatus();
  }

  /// The left rows before `end` have no more matches. Gives those that are results by themselves.
  void Settle(std::size_t end, Batch* out) {
    for (; settled_ < end; ++settled_) {
      const bool matched = matched_[settled_];
      if (plan_.kind == JoinKind::kSemi ? matched : plan_.kind != JoinKind::kInner && !matched)
        out->push_back(std::move(batch_[settled_]));
    }
  }

  const LoopJoin& plan_;
  const TableScan& scan_;
  Execution& x_;
  const Frame* const outer_;
  const bool probes_;  // one match decides
  const std::unique_ptr<Cursor> left_;
  SpanReader reader_;
  RowFetcher fetcher_;
  PageSizes left_pages_{/*limited=*/false, /*filtered=*/false};
  PageSizes right_pages_{/*limited=*/false, /*filtered=*/true};
  Batch waiting_;  // left rows for later batches
  std::size_t next_waiting_ = 0;
  Batch batch_;
  std::vector<bool> matched_;
  std::size_t settled_ = 0;
  Row values_;
};

}  // namespace

std::unique_ptr<Cursor> OpenLookupJoin(const LoopJoin& plan, Execution& execution,
                                       const Frame& frame) {
  const auto* const scan = dynamic_cast<const TableScan*>(plan.right.get());
  if (scan == nullptr || !scan->has_spans()) return nullptr;
  return std::make_unique<LookupJoinCursor>(plan, *scan, execution, frame);
}

}  // namespace coterie::sql
