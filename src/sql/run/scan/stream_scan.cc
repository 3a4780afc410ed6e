#include "sql/run/scan/stream_scan.h"

#include <algorithm>
#include <utility>

#include "sql/run/execution.h"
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

}  // namespace

std::unique_ptr<Cursor> OpenStreamScan(const TableScan& plan, Execution& x, const Frame& frame) {
  if (!TableStream::Takes(plan)) return nullptr;
  return std::make_unique<StreamScanCursor>(plan, x, frame);
}

}  // namespace coterie::sql
