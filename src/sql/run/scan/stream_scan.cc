#include "sql/run/scan/stream_scan.h"

#include <algorithm>
#include <utility>

#include "sql/run/execution.h"
#include "sql/run/scan/scan_prefetcher.h"
#include "sql/run/table_stream.h"

namespace coterie::sql {

namespace {

class StreamScanCursor final : public Cursor {
 public:
  StreamScanCursor(const TableScan& plan, Execution& x, const Frame& frame)
      : x_(x), outer_(frame.outer), stream_(plan, nullptr, x, frame) {}

  runtime::Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch rows;
    const std::size_t most = std::min(want, kBatchRows.value());
    while (rows.size() < most) {
      COT_CO_ASSIGN(const bool found, stream_.Next());
      if (!found) {
        if (!rows.empty()) break;
        COT_CO_ASSIGN(const bool more, co_await stream_.Fill(want));
        if (!more) break;
        continue;
      }
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      if (const Condition& condition = stream_.condition(); !condition.empty()) {
        const Frame frame{.row = &stream_.row(), .outer = outer_};
        if (!x_.TryInTurn(condition, frame, &holds_))
          COT_CO_TRY(co_await x_.Compute(&condition, frame, &holds_));
        if (holds_[0].is_null() || !holds_[0].boolean()) continue;
      }
      if (rows.size() == 4) rows.reserve(most);
      rows.push_back(stream_.Take());
    }
    co_return rows;
  }

 private:
  Execution& x_;
  const Frame* const outer_;
  TableStream stream_;
  Row holds_;
};

/// Takes several rows before it tests them, so that the reads of their subqueries can be batched.
class PrefetchingStreamCursor final : public Cursor {
 public:
  PrefetchingStreamCursor(const TableScan& plan, Execution& x, const Frame& frame)
      : x_(x), outer_(frame.outer), stream_(plan, nullptr, x, frame) {}

  runtime::Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    const std::size_t most = std::min(want, kBatchRows.value());
    while (out.size() < most) {
      if (at_ == rows_.size()) COT_CO_TRY(TakeRows(std::max(most, tested_)));
      if (rows_.empty()) {
        if (!out.empty()) break;
        COT_CO_ASSIGN(const bool more, co_await stream_.Fill(want));
        if (!more) break;
        continue;
      }
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      const Condition& condition = *conditions_[at_];
      Row& row = rows_[at_++];
      ++tested_;
      const Frame frame{.row = &row, .outer = outer_};
      if (!x_.TryInTurn(condition, frame, &holds_)) {
        const ScanPrefetcher::Scope scope(prefetcher_, row, std::span(rows_).subspan(at_));
        COT_CO_TRY(co_await x_.Compute(&condition, frame, &holds_));
      }
      if (condition.empty() || (!holds_[0].is_null() && holds_[0].boolean()))
        out.push_back(std::move(row));
    }
    co_return out;
  }

 private:
  SqlStatus TakeRows(std::size_t count) {
    rows_.clear();
    conditions_.clear();
    at_ = 0;
    while (rows_.size() < std::min(count, kBatchRows.value())) {
      COT_ASSIGN(const bool found, stream_.Next());
      if (!found) break;
      conditions_.push_back(&stream_.condition());
      rows_.push_back(stream_.Take());
    }
    return {};
  }

  Execution& x_;
  const Frame* const outer_;
  TableStream stream_;
  ScanPrefetcher prefetcher_{x_};
  Batch rows_;
  std::vector<const Condition*> conditions_;  // of each; valid until the stream is filled
  std::size_t at_ = 0;
  std::size_t tested_ = 0;
  Row holds_;
};

}  // namespace

std::unique_ptr<Cursor> OpenStreamScan(const TableScan& plan, Execution& x, const Frame& frame) {
  if (!TableStream::Takes(plan)) return nullptr;
  if (HasRepeatedSubquery(plan.condition))
    return std::make_unique<PrefetchingStreamCursor>(plan, x, frame);
  return std::make_unique<StreamScanCursor>(plan, x, frame);
}

}  // namespace coterie::sql
