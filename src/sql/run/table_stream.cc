#include "sql/run/table_stream.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "sql/catalog/layout.h"
#include "sql/run/large_rows.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/stored_row.h"
#include "txn/only_values.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::string_view kNull("\0", 1);
constexpr Knob kSpansAtOnce("sql.folded_spans",
                            16);  // that are folded: each answers 256 KiB at most

std::unexpected<SqlError> Unreadable() {
  return Refuse("XX001", "a page of a table cannot be read");
}

}  // namespace

bool TableStream::Takes(const TableScan& plan) {
  const bool by_key = plan.index == nullptr || plan.index->primary();
  return by_key && !plan.unique && !plan.covered && !plan.reverse && plan.key_place < 0;
}

TableStream::TableStream(const TableScan& plan, Execution& x, const Frame& frame,
                         std::vector<bool> wanted)
    : plan_(plan), x_(x), frame_(frame), read_(wanted.size()), row_(*frame.row) {
  wanted.resize(static_cast<std::size_t>(plan.columns));
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    const Oid type = plan.table->types[i];
    Column& column = columns_.emplace_back(
        Column{.type = type, .form = FormOf(type), .wanted = wanted[i], .missing = {}});
    AppendValue(type, plan.table->missing[i], column.missing);
  }
}

/// Finds out where the rows are; those that are folded in each shard by itself.
Task<SqlStatus> TableStream::Begin() {
  COT_CO_ASSIGN(spans_, co_await SpansOf(&plan_, &x_, frame_));
  if (fold_ == nullptr) co_return SqlStatus();
  std::vector<KeySpan> parts;
  for (KeySpan& span : spans_) {
    COT_CO_ASSIGN(std::vector<std::string> borders, x_.work.BordersIn(span.begin, span.end));
    for (std::string& border : borders) {
      parts.push_back({.begin = std::exchange(span.begin, border), .end = std::move(border)});
    }
    parts.push_back(std::move(span));
  }
  spans_ = std::move(parts);
  co_return SqlStatus();
}

Task<SqlResult<bool>> TableStream::Fill(std::uint32_t limit) {
  if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Begin());
  if (large_ == Large::kFound) {
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &large_row_, columns_.size()));
    large_ = exists ? Large::kLoaded : Large::kRead;
    co_return true;
  }
  items_.clear();
  item_ = 0;
  while (at_ < spans_.size()) {
    const std::size_t most = fold_ == nullptr ? 1 : kSpansAtOnce.value();
    std::vector<txn::ScanPart> parts;
    std::vector<std::size_t> places;
    for (std::size_t i = at_; i < spans_.size() && parts.size() < most; ++i) {
      const KeySpan& span = spans_[i];
      if (span.begin.empty()) continue;  // it was read
      parts.push_back({.begin = span.begin, .end = span.end, .limit = limit, .fold = fold_});
      places.push_back(i);
    }
    COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await x_.work.ScanMany(std::move(parts)));
    for (std::size_t i = 0; i < pages.size(); ++i) {
      spans_[places[i]].begin = std::move(pages[i].next);
      std::ranges::move(pages[i].items, std::back_inserter(items_));
    }
    while (at_ < spans_.size() && spans_[at_].begin.empty()) ++at_;
    if (!items_.empty()) co_return true;
  }
  const Bounds& bounds = plan_.bounds;
  const bool whole = plan_.index == nullptr && bounds.equal.empty() && bounds.any == nullptr &&
                     bounds.low == nullptr && bounds.high == nullptr &&
                     (fold_ == nullptr || fold_->tests().empty());
  if (whole) x_.session.database.NoteRows(plan_.table->stored.storage(), seen_);
  co_return false;
}

SqlResult<bool> TableStream::Next() {
  if (large_ == Large::kLoaded) {
    large_ = Large::kRead;
    value_ = large_row_;
    COT_TRY(Read(/*all=*/false));
    return true;
  }
  if (large_ == Large::kRead) {
    large_ = Large::kNone;
    std::string().swap(large_row_);
  }
  if (values_.empty()) {
    if (item_ == items_.size()) return false;
    const txn::Item& item = items_[item_++];
    folds_ = item.key() == txn::kFolded;
    folded_ = {};
    (item.key().empty() || folds_ ? values_ : value_) = item.value();
  }
  if (!values_.empty()) {
    const auto value = GetLengthPrefixed(values_);
    const auto folded = folds_ ? GetLengthPrefixed(values_) : std::string_view();
    if (!value || !folded) return Unreadable();
    value_ = *value;
    folded_ = *folded;
  }
  const std::uint64_t rows = folded_.empty() ? 1 : GetVarint(folded_).value_or(1);
  seen_ += rows;
  if (IsLargeRow(value_)) {
    std::optional<std::string> head = HeadOfLargeRow(value_, columns_.size());
    large_ = head ? Large::kRead : Large::kFound;
    large_row_ = head ? std::move(*head) : std::string(value_);
    if (!head) return false;
    value_ = large_row_;
  }
  COT_TRY(Read(/*all=*/false));
  return true;
}

SqlStatus TableStream::Complete() {
  x_.row_bytes = std::max(value_.size(), x_.row_bytes - x_.row_bytes / 16);
  return Read(/*all=*/true);
}

Row TableStream::Take() {
  x_.row_bytes = std::max(value_.size(), x_.row_bytes - x_.row_bytes / 16);
  return std::exchange(row_, *frame_.row);
}

SqlStatus TableStream::Read(bool all) {
  COT_ASSIGN(StoredValues stored, OpenValues(plan_.table->types.size(), value_));
  std::string_view& bytes = stored.bytes;
  const std::size_t end = all ? columns_.size() : read_;
  Datum* out = row_.data() + plan_.places.first;
  for (std::size_t i = 0; i < end; ++i, ++out) {
    Column& column = columns_[i];
    const bool wanted = all || column.wanted;
    if (i >= stored.count) {
      if (wanted) *out = plan_.table->missing[i];
      column.stored = column.missing;
    } else if (stored.IsNull(i)) {
      if (wanted) *out = Datum();
      column.stored = kNull;
    } else {
      const char* const begin = bytes.data();
      std::int64_t integer = 0;
      if (!wanted) {
        if (!PassOverStored(column.type, column.form, bytes)) return Unreadable();
      } else if (column.form == Form::kInteger && TakeStoredInteger(bytes, &integer)) {
        *out = Datum(integer);
      } else {
        COT_ASSIGN(*out, TakeValue(column.type, bytes));
      }
      column.stored = {begin, static_cast<std::size_t>(bytes.data() - begin)};
    }
  }
  return {};
}

}  // namespace coterie::sql
