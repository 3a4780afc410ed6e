#include <algorithm>
#include <deque>
#include <utility>

#include "base/knob.h"
#include "sql/catalog/layout.h"
#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/key_spans.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/table_stream.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "txn/only_values.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// As many as are wanted, if that is few and none may be filtered out; else ever more.
class Pages {
 public:
  explicit Pages(const TableScan& plan) : all_count_(plan.condition.empty()) {}
  static constexpr Knob kFirst{"sql.first_page_rows", 64};
  static constexpr Knob kMost{"sql.page_rows", 1000, 2};
  std::uint32_t Next(std::size_t want) {
    if (want < kBatchRows.value() && all_count_) return static_cast<std::uint32_t>(want);
    rows_ = std::min(std::max(rows_ * 2, static_cast<std::uint32_t>(kFirst.value())),
                     static_cast<std::uint32_t>(kMost.value()));
    return rows_;
  }

 private:
  const bool all_count_;
  std::uint32_t rows_ = 0;
};

/// Many rows, in the order of the table's keys.
class StreamCursor final : public Cursor {
 public:
  StreamCursor(const TableScan& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        outer_(frame.outer),
        pages_(plan),
        stream_(plan, x, frame, std::vector<bool>(static_cast<std::size_t>(plan.columns), true)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch rows;
    while (rows.empty()) {
      const std::uint32_t page = pages_.Next(want);
      const bool many = page == Pages::kMost.value();
      COT_CO_ASSIGN(const bool more, co_await stream_.Fill(many ? txn::kOnlyValues : page));
      if (!more) break;
      std::size_t seen = 0;
      for (;; ++seen) {
        COT_CO_ASSIGN(const bool found, stream_.Next());
        if (!found) break;
        if (!plan_.condition.empty()) {
          const Frame frame{.row = &stream_.row(), .outer = outer_};
          if (!x_.TryInTurn(plan_.condition, frame, &holds_))
            COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &holds_));
          if (holds_[0].is_null() || !holds_[0].boolean()) continue;
        }
        rows.push_back(stream_.Take());
      }
      if (x_.Count(seen)) COT_CO_TRY(co_await x_.Rest());
    }
    co_return rows;
  }

 private:
  const TableScan& plan_;
  Execution& x_;
  const Frame* const outer_;
  Pages pages_;
  TableStream stream_;
  Row holds_;
};

/// Rows that an index finds, that are asked for one by one, or whose keys are wanted.
class TableCursor final : public Cursor {
 public:
  TableCursor(const TableScan& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), pages_(plan) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) {
      COT_CO_ASSIGN(spans_, co_await SpansOf(&plan_, &x_, frame_));
    }
    const bool by_entries = plan_.index != nullptr && !plan_.index->primary();
    while (at_ < spans_.size() || !waiting_.empty()) {
      std::vector<txn::Item> items;
      if (waiting_.empty()) {
        COT_CO_ASSIGN(items, co_await Read(pages_.Next(want)));
      }
      Batch rows;
      rows.reserve(items.size());
      if (!waiting_.empty()) {
        COT_CO_TRY(co_await AddWaiting(&rows));
      } else if (by_entries && !plan_.covered) {
        COT_CO_TRY(co_await AddRowsOf(&items, &rows));
      } else {
        for (const txn::Item& item : items)
          COT_CO_TRY(by_entries ? AddCovered(item, &rows)
                                : AddRow(item.key(), item.value(), &rows));
      }
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, frame_.outer, &rows));
      if (!rows.empty()) co_return rows;
    }
    co_return Batch();
  }

 private:
  /// The next of what is in the spans, some `limit` items at most.
  Task<SqlResult<std::vector<txn::Item>>> Read(std::uint32_t limit) {
    KeySpan& span = spans_[at_];
    if (span.single) co_return co_await ReadSingle(std::min<std::size_t>(limit, RowsAtOnce(x_)));
    if (plan_.reverse) {
      std::vector<txn::ScanPart> parts(1);
      parts[0] = {.begin = span.begin, .end = span.end, .limit = limit, .reverse = true};
      COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await x_.work.ScanMany(std::move(parts)));
      span.end = std::move(pages[0].next);
      if (span.end.empty()) ++at_;
      co_return std::move(pages[0].items);
    }
    COT_CO_ASSIGN(std::vector<txn::Item> items, co_await x_.work.Scan(span.begin, span.end, limit));
    if (items.size() < limit) {
      ++at_;
    } else {
      span.begin = items.back().key() + '\0';
    }
    co_return items;
  }

  /// The only keys that the next spans can have. One is single if all are.
  Task<SqlResult<std::vector<txn::Item>>> ReadSingle(std::size_t count) {
    std::vector<std::string> keys;
    for (; at_ < spans_.size() && keys.size() < count; ++at_) keys.push_back(spans_[at_].begin);
    COT_CO_ASSIGN(auto values, co_await x_.work.GetMany(keys));
    std::vector<txn::Item> items;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (!values[i]) continue;
      txn::Item& item = items.emplace_back();
      item.set_key(std::move(keys[i]));
      item.set_value(std::move(*values[i]));
    }
    co_return items;
  }

  SqlStatus AddRow(std::string_view key, std::string_view value, Batch* rows) {
    if (waiting_.empty() && !IsLargeRow(value)) return DecodeRow(key, value, rows);
    waiting_.emplace_back(key, value);
    return {};
  }

  Task<SqlStatus> AddWaiting(Batch* rows) {
    for (std::size_t bytes = 0; !waiting_.empty() && bytes < kBatchBytes.value();
         waiting_.pop_front()) {
      auto& [key, value] = waiting_.front();
      const auto columns = static_cast<std::size_t>(plan_.columns);
      COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &value, columns));
      if (exists) COT_CO_TRY(DecodeRow(key, value, rows));
      bytes += value.size();
    }
    co_return SqlStatus();
  }

  SqlStatus DecodeRow(std::string_view key, std::string_view value, Batch* rows) {
    Row& row = rows->emplace_back(*frame_.row);
    COT_TRY(ReadRow(plan_, value, x_, row));
    if (plan_.key_place >= 0) {
      row[static_cast<std::size_t>(plan_.key_place)] =
          Datum::Text(key.substr(plan_.table->prefix.size()));
    }
    return {};
  }

  /// The rows that entries of an index are of.
  Task<SqlStatus> AddRowsOf(const std::vector<txn::Item>* entries, Batch* rows) {
    for (std::size_t next = 0; next < entries->size();) {
      std::vector<std::string> keys;
      const std::size_t end = std::min(entries->size(), next + RowsAtOnce(x_));
      for (; next < end; ++next) {
        COT_CO_ASSIGN(const IndexEntry entry, DecodeEntry((*entries)[next].value()));
        keys.push_back(plan_.table->prefix + std::string(entry.row_key));
      }
      COT_CO_ASSIGN(const auto found, co_await x_.work.GetMany(keys));
      for (std::size_t i = 0; i < keys.size(); ++i) {
        // At read committed the row may have gone since the entry was read.
        if (!found[i] && x_.work.isolation() == txn::Isolation::kReadCommitted) continue;
        if (!found[i]) co_return Refuse("XX002", "an index entry has no row");
        COT_CO_TRY(AddRow(keys[i], *found[i], rows));
      }
    }
    co_return SqlStatus();
  }

  SqlStatus AddCovered(const txn::Item& item, Batch* rows) {
    COT_ASSIGN(const IndexEntry entry, DecodeEntry(item.value()));
    const catalog::Index& index = *plan_.index;
    std::vector<int> columns;
    std::vector<Oid> types;
    for (const catalog::IndexPart& part : index.parts()) {
      columns.push_back(static_cast<int>(part.column()) - 1);
    }
    for (const std::uint32_t column : index.include()) {
      columns.push_back(static_cast<int>(column) - 1);
    }
    for (const int column : columns)
      types.push_back(plan_.table->types[static_cast<std::size_t>(column)]);
    Row values(types.size());
    COT_TRY(DecodeValues(types, entry.values, values));
    Row& row = rows->emplace_back(*frame_.row);
    for (std::size_t i = 0; i < columns.size(); ++i) {
      row[static_cast<std::size_t>(plan_.places.first + columns[i])] = std::move(values[i]);
    }
    if (plan_.key_place >= 0) {
      row[static_cast<std::size_t>(plan_.key_place)] = Datum::Text(entry.row_key);
    }
    return {};
  }

  const TableScan& plan_;
  Execution& x_;
  const Frame frame_;
  Pages pages_;
  std::vector<KeySpan> spans_;
  std::size_t at_ = 0;
  std::deque<std::pair<std::string, std::string>> waiting_;  // rows from the first large one on
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> TableScan::OpenCursor(Execution& execution, const Frame& frame) const {
  if (TableStream::Takes(*this)) return std::make_unique<StreamCursor>(*this, execution, frame);
  return std::make_unique<TableCursor>(*this, execution, frame);
}

}  // namespace coterie::sql
