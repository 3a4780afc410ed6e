#include <utility>

#include "sql/plan/table_scan.h"
#include "sql/run/open_plan.h"
#include "sql/run/scan/inverted_scan.h"
#include "sql/run/scan/row_fetcher.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/run/scan/span_reader.h"
#include "sql/run/scan/stream_scan.h"
#include "sql/run/scan/vector_scan.h"
#include "sql/run/step_cursors.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Rows that a secondary index finds, that are asked for by their keys, or that are prefetched.
class IndexScanCursor final : public Cursor {
 public:
  IndexScanCursor(const TableScan& plan, Execution& x, const Frame& frame, bool prefetches)
      : plan_(plan),
        x_(x),
        frame_(frame),
        pages_(plan.limited, !plan.condition.empty() || !plan.entry_condition.empty()),
        reader_(plan, x, SpanReader::Mode::kScan),
        fetcher_(plan, x, frame.outer, {}),
        prefetches_(prefetches) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) {
      COT_CO_ASSIGN(std::vector<KeySpan> spans, co_await SpansOf(&plan_, &x_, frame_));
      if (prefetches_) COT_CO_TRY(co_await TakePrefetched(want, &spans));
      if (spans.size() == 1 && spans[0].single) {  // the commonest case needs no reader
        std::vector<std::string> keys = {spans[0].begin};
        COT_CO_ASSIGN(auto values, co_await x_.work.GetMany(std::move(keys), &x_.snapshot));
        CountScan(x_.session, plan_, /*scans=*/1, values[0] ? 1 : 0);
        if (values[0]) AddOnlyRecord(spans[0].begin, std::move(*values[0]));
      } else {
        for (KeySpan& span : spans) reader_.Add(std::move(span), /*tag=*/0);
      }
    }
    if (stream_ != nullptr) co_return co_await stream_->Next(want);
    RowFetcher::Rows found;
    while (found.rows.empty() && !(fetcher_.done() && reader_.done())) {
      if (fetcher_.done()) {
        std::vector<FoundRecord> records;
        COT_CO_TRY(co_await reader_.Read(pages_.Next(want), &records));
        fetcher_.Add(std::move(records));
      }
      COT_CO_TRY(co_await fetcher_.Next(std::span(frame_.row, 1), &found));
    }
    co_return std::move(found.rows);
  }

 private:
  /// Leaves in `spans` what is still to be read.
  Task<SqlStatus> TakePrefetched(std::size_t want, std::vector<KeySpan>* spans) {
    std::optional<ScanPrefetcher::Page> page;
    if (spans->size() == 1 && x_.prefetcher != nullptr) {
      const std::size_t records = PageSizes(pages_).Next(want);
      COT_CO_ASSIGN(page, co_await x_.prefetcher->Take(&plan_, frame_, spans->data(), records));
    }
    if (!page) {
      stream_ = OpenStreamScan(plan_, x_, frame_);
      if (stream_ != nullptr) spans->clear();
      co_return SqlStatus();
    }
    KeySpan& span = spans->front();
    if (!page->next.empty()) (plan_.reverse ? span.end : span.begin) = page->next;
    span.single = false;
    if (page->next.empty() || span.begin >= span.end) spans->clear();
    fetcher_.Add(std::move(*page));
    co_return SqlStatus();
  }

  void AddOnlyRecord(std::string_view key, std::string value) {
    std::vector<FoundRecord> records(1);
    if (plan_.key_place >= 0 && !plan_.is_secondary())
      records[0].row_key = key.substr(plan_.table->prefix.size());
    records[0].value = std::move(value);
    fetcher_.Add(std::move(records));
  }

  const TableScan& plan_;
  Execution& x_;
  const Frame frame_;
  PageSizes pages_;
  SpanReader reader_;
  RowFetcher fetcher_;
  const bool prefetches_;
  std::unique_ptr<Cursor>
      stream_;  // instead of those, for a span of the table that was not prefetched
  bool begun_ = false;
};

class IndexUnionCursor final : public Cursor {
 public:
  IndexUnionCursor(const IndexUnion& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    for (; next_ < plan_.scans.size(); ++next_) {
      if (scan_ == nullptr) scan_ = OpenPlan(*plan_.scans[next_], x_, frame_);
      COT_CO_ASSIGN(Batch rows, co_await scan_->Next(want));
      if (!rows.empty()) co_return rows;
      scan_.reset();
    }
    co_return Batch();
  }

 private:
  const IndexUnion& plan_;
  Execution& x_;
  const Frame frame_;
  std::size_t next_ = 0;
  std::unique_ptr<Cursor> scan_;
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const TableScan& plan, Execution& execution, const Frame& frame) {
  if (plan.nearest) return OpenVectorScan(plan, execution, frame);
  if (plan.inverted) return OpenInvertedScan(plan, execution, frame);
  const bool prefetches = ScanPrefetcher::Admits(plan, execution, frame);
  if (!prefetches) {
    if (std::unique_ptr<Cursor> stream = OpenStreamScan(plan, execution, frame)) return stream;
  }
  return std::make_unique<IndexScanCursor>(plan, execution, frame, prefetches);
}

std::unique_ptr<Cursor> OpenStep(const IndexUnion& plan, Execution& execution, const Frame& frame) {
  return std::make_unique<IndexUnionCursor>(plan, execution, frame);
}

}  // namespace coterie::sql
