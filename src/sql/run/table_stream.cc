#include "sql/run/table_stream.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/large_rows.h"
#include "sql/run/row_version.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/state/session_state.h"
#include "sql/state/statistics/statistics_cache.h"
#include "sql/types/scan/scan_page.h"
#include "sql/types/small_numeric.h"
#include "sql/types/stored_row.h"
#include "txn/only_values.h"

namespace coterie::sql {

using runtime::Task;

bool TableStream::Takes(const TableScan& plan) {
  const bool by_key = plan.index == nullptr || plan.index->primary();
  return by_key && !plan.unique && !plan.covered;
}

TableStream::TableStream(const TableScan& plan, const Group* group, Execution& x,
                         const Frame& frame)
    : plan_(plan), group_(group), x_(x), frame_(frame), row_(*frame.row) {
  columns_.reserve(plan.places.size());
  for (std::size_t i = 0; i < plan.places.size(); ++i) {
    const Oid type = plan.table->types[i];
    columns_.push_back({.type = type, .form = FormOf(type), .place = plan.places[i]});
  }
}

void TableStream::Push() {
  // Runtime filters that let most rows through cost more than they save.
  static constexpr Knob kTrialRows("sql.runtime_filter_trial_rows", 20'000, 16);
  const std::uint64_t read = pager_->rows_read() - read_before_filters_;
  const std::uint64_t sent = pager_->rows_sent() - sent_before_filters_;
  if (filters_ != nullptr && read >= kTrialRows.value() && sent > read / 4 * 3)
    drops_filters_ = true;
  const auto* const filters = drops_filters_ ? nullptr : RuntimeFilter::PublishedFor(plan_, x_);
  if (pushed_ != nullptr && !pushed_->provisional && filters == filters_) return;
  if (std::exchange(filters_, filters) != filters) {
    read_before_filters_ = pager_->rows_read();
    sent_before_filters_ = pager_->rows_sent();
  }
  pushed_ = PushScan(plan_, group_, filters, x_, frame_);
}

Task<SqlResult<bool>> TableStream::Fill(std::size_t want) {
  if (!pager_) {
    COT_CO_ASSIGN(std::vector<KeySpan> spans, co_await SpansOf(&plan_, &x_, frame_));
    CountScan(x_.session, plan_, spans.size(), /*records=*/0);
    const bool sorted = group_ != nullptr && group_->sorted;
    pager_.emplace(x_, std::move(spans),
                   TablePager::Options{.reverse = plan_.reverse,
                                       .ordered = plan_.ordered || sorted,
                                       .limited = MayStopEarly(plan_, group_),
                                       .keys = plan_.key_place >= 0});
  }
  if (large_ == Large::kFound) {
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &large_row_, columns_.size()));
    large_ = exists ? Large::kLoaded : Large::kNone;
    co_return true;
  }
  // Pages that are at hand, or empty, must not keep the reactor or delay a cancellation.
  constexpr std::size_t kRowsPerPage = 100;
  for (;;) {
    if (x_.Count(kRowsPerPage)) COT_CO_TRY(co_await x_.Rest());
    if (std::optional<TablePager::Page> page = pager_->Take()) {
      page_ = std::move(*page);
      item_ = 0;
      co_return true;
    }
    if (pager_->done()) {
      if (plan_.bounds.empty() && !x_.session.statistics.HasWritten(*plan_.table))
        x_.session.database.statistics().NoteCount(*plan_.table, pager_->rows_read());
      co_return false;
    }
    Push();
    if (x_.locking_scan == &plan_) pager_->LockPages(x_.scan_lock);
    const std::uint64_t read_before = pager_->rows_read();
    COT_CO_TRY(co_await pager_->Read(want, pushed_));
    CountScan(x_.session, plan_, /*scans=*/0, pager_->rows_read() - read_before);
  }
}

SqlResult<bool> TableStream::Next() {
  tested_ = false;
  folded_.reset();
  rows_ = 1;
  if (large_ == Large::kFound) return false;
  if (std::exchange(large_, Large::kNone) == Large::kLoaded) {
    COT_TRY(ReadStored(std::exchange(large_row_, {})));
    return true;
  }
  while (rest_.empty()) {
    if (item_ == page_.items.size()) return false;
    const txn::Item& item = page_.items[item_++];
    if (item.key().size() > txn::kScanned.size()) {
      COT_TRY(SetKey(item.key()));
      return ReadWhole(item.value());
    }
    COT_TRY(BeginItem());
  }
  if (has_records_) return ReadRecord();
  const auto stored = GetLengthPrefixed(rest_);
  if (!stored) return UnreadablePage();
  return ReadWhole(*stored);
}

SqlStatus TableStream::BeginItem() {
  const txn::Item& item = page_.items[item_ - 1];
  rest_ = item.value();
  has_records_ = !item.key().empty();
  if (!has_records_) return {};
  COT_ASSIGN(const ScanPageHead head, TakeScanPageHead(rest_));
  x_.row_bytes = std::max<std::size_t>(head.row_bytes_max, x_.row_bytes / 2);
  return {};
}

SqlResult<bool> TableStream::ReadRecord() {
  const auto kind = static_cast<ScanRecord>(rest_.front());
  rest_.remove_prefix(1);
  if (plan_.key_place >= 0) COT_TRY(SetKey(GetLengthPrefixed(rest_).value_or("")));
  if (kind == ScanRecord::kWhole) {
    const auto stored = GetLengthPrefixed(rest_);
    if (!stored) return UnreadablePage();
    tested_ = COT_SQL_MUTANT(kTrustsWholeRows);
    return ReadWhole(*stored);
  }
  tested_ = true;
  for (const std::size_t column : page_.pushed->columns) {
    if (!ReadValue(columns_[column], rest_)) return UnreadablePage();
  }
  if (kind == ScanRecord::kPassed) return true;
  std::string_view folded = GetLengthPrefixed(rest_).value_or("");
  const auto rows = GetVarint(folded);
  if (kind != ScanRecord::kGroup || group_ == nullptr || !rows) return UnreadablePage();
  rows_ = *rows;
  folded_ = folded;
  return true;
}

SqlResult<bool> TableStream::ReadWhole(std::string_view stored) {
  if (!IsLargeRow(stored)) {
    COT_TRY(ReadStored(stored));
    return true;
  }
  if (const std::optional<std::string> head = HeadOfLargeRow(stored, columns_.size())) {
    COT_TRY(ReadStored(*head));
    return true;
  }
  large_ = Large::kFound;
  large_row_ = stored;
  return false;
}

SqlStatus TableStream::ReadStored(std::string_view stored) {
  x_.row_bytes = std::max(stored.size(), x_.row_bytes - x_.row_bytes / 16);
  COT_ASSIGN(StoredValues values, OpenValues(plan_.table->types.size(), stored));
  for (std::size_t i = 0; i < columns_.size(); ++i) {
    const Column& column = columns_[i];
    if (i < values.count && !values.IsNull(i)) {
      const bool sound = column.place < 0 ? PassOverStored(column.type, column.form, values.bytes)
                                          : ReadValue(column, values.bytes);
      if (!sound) return UnreadablePage();
    } else if (column.place >= 0) {
      row_[static_cast<std::size_t>(column.place)] =
          i < values.count ? Datum() : plan_.table->missing[i];
    }
  }
  if (plan_.version_place >= 0) {
    COT_ASSIGN(row_[static_cast<std::size_t>(plan_.version_place)],
               VersionOfRow(*plan_.table, stored));
  }
  return {};
}

bool TableStream::ReadValue(const Column& column, std::string_view& bytes) {
  Datum& out = row_[static_cast<std::size_t>(column.place)];
  std::int64_t integer = 0;
  if (column.form == Form::kInteger && TakeStoredInteger(bytes, &integer)) {
    out.SetInteger(integer);
    return true;
  }
  const std::size_t head = bytes.empty() ? 0 : static_cast<unsigned char>(bytes[0]);
  if (head > 0 && head < 0x80 && head <= bytes.size()) {
    const std::string_view text = bytes.substr(1, head - 1);
    if (column.form == Form::kText || column.form == Form::kPaddedText ||
        (column.form == Form::kNumeric && SmallNumericAt(text))) {
      out.SetText(text);
      bytes.remove_prefix(head);
      return true;
    }
  }
  SqlResult<Datum> value = TakeValue(column.type, bytes);
  if (value) out = std::move(*value);
  return value.has_value();
}

SqlStatus TableStream::SetKey(std::string_view key) {
  if (plan_.key_place < 0) return {};
  if (!key.starts_with(plan_.table->prefix)) return UnreadablePage();
  key.remove_prefix(plan_.table->prefix.size());
  row_[static_cast<std::size_t>(plan_.key_place)] = Datum::Text(key);
  return {};
}

Row TableStream::Take() { return std::exchange(row_, *frame_.row); }

}  // namespace coterie::sql
