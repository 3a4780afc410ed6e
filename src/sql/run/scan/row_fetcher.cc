#include "sql/run/scan/row_fetcher.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/run/join/runtime_filter.h"
#include "sql/run/large_rows.h"
#include "sql/run/row_version.h"
#include "sql/scoped_assign.h"
#include "sql/state/work.h"
#include "sql/types/stored_row.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Takes value `i` off the front of `stored`, into `row` unless its place is -1.
SqlStatus TakeStoredInto(StoredValues& stored, std::size_t i, Oid type, int place, Row& row) {
  if (place < 0) {
    if (stored.IsNull(i) || PassOverStored(type, FormOf(type), stored.bytes)) return {};
    return Refuse("XX001", "a record of the database cannot be read");
  }
  Datum& out = row[static_cast<std::size_t>(place)];
  if (stored.IsNull(i)) {
    out = Datum();
  } else {
    COT_ASSIGN(out, TakeValue(type, stored.bytes));
  }
  return {};
}

}  // namespace

RowFetcher::RowFetcher(const TableScan& plan, Execution& execution, const Frame* outer, Join join)
    : plan_(plan), x_(execution), outer_(outer), join_(join), memory_(execution) {}

void RowFetcher::Add(std::vector<FoundRecord> records, std::string_view last_certain) {
  last_certain_ = last_certain;
  entries_.clear();
  records_.clear();
  (plan_.is_secondary() && !plan_.covered ? entries_ : records_) = std::move(records);
  next_entry_ = next_record_ = 0;
  row_tag_ = matched_tag_ = SpanReader::kNoTag;
}

void RowFetcher::Add(ScanPrefetcher::Page page) {
  Add(std::move(page.records));
  if (page.has_rows) records_.swap(entries_);
}

std::size_t RowFetcher::next_tag() const {
  if (next_record_ < records_.size()) return records_[next_record_].tag;
  return next_entry_ < entries_.size() ? entries_[next_entry_].tag : SpanReader::kNoTag;
}

Task<SqlStatus> RowFetcher::Next(std::span<const Row> bases, Rows* out) {
  if (next_record_ == records_.size() && !done()) COT_CO_TRY(co_await FetchRows(bases));
  const std::size_t first = next_record_;
  const RuntimeFilter::Key* const filters = RuntimeFilter::PublishedFor(plan_, x_);
  for (std::size_t bytes = 0; next_record_ < records_.size() && !x_.EndsBatch(bytes);) {
    FoundRecord record = std::move(records_[next_record_++]);
    if (record.tag == matched_tag_) continue;
    if (!plan_.covered && IsLargeRow(record.value)) {
      COT_CO_ASSIGN(const bool exists,
                    co_await LoadLargeRow(&x_, &record.value, plan_.places.size()));
      if (!exists) continue;
    }
    bytes += record.value.size();
    const bool rechecks = !plan_.recheck.empty() && record.row_key > last_certain_;
    BeginRow(bases, record.tag);
    COT_CO_TRY(plan_.covered ? DecodeIndexEntry(record.value) : DecodeRow(record));
    if (filters != nullptr && !RuntimeFilter::Passes(filters, row_)) continue;
    // It comes first, because it may be what keeps the other conditions from failing.
    if (rechecks) {
      if (!TryTest(plan_.recheck))
        COT_CO_TRY(co_await x_.Compute(&plan_.recheck, frame(), &holds_));
      if (!passed()) continue;
    }
    if (!plan_.condition.empty()) {
      if (!TryTest(plan_.condition)) COT_CO_TRY(co_await Test(&plan_.condition, bases));
      if (!passed()) continue;
    }
    ++out->scanned;
    if (join_.condition != nullptr && !join_.condition->empty()) {
      if (!TryTest(*join_.condition)) COT_CO_TRY(co_await Test(join_.condition, bases));
      if (!passed()) continue;
    }
    if (join_.condition != nullptr) out->tags.push_back(record.tag);
    if (plan_.nearest) out->keys.push_back(std::move(record.row_key));
    if (join_.first_match) {
      matched_tag_ = record.tag;
    } else {
      out->rows.push_back(std::exchange(row_, {}));
      row_tag_ = SpanReader::kNoTag;
    }
  }
  following_.clear();
  following_end_ = 0;
  if (x_.Count(next_record_ - first + 1)) COT_CO_TRY(co_await x_.Rest());
  co_return SqlStatus();
}

Task<SqlStatus> RowFetcher::FetchRows(std::span<const Row> bases) {
  records_.clear();
  next_record_ = 0;
  const std::size_t end = std::min(entries_.size(), next_entry_ + RowsAtOnce(x_));
  for (; next_entry_ < end; ++next_entry_) {
    const FoundRecord& found = entries_[next_entry_];
    if (found.tag == matched_tag_) continue;
    if (!plan_.entry_condition.empty()) {
      BeginRow(bases, found.tag);
      COT_CO_TRY(DecodeIndexEntry(found.value));
      if (!TryTest(plan_.entry_condition))
        COT_CO_TRY(co_await x_.Compute(&plan_.entry_condition, frame(), &holds_));
      if (!passed()) continue;
    }
    COT_CO_ASSIGN(const IndexEntry entry, DecodeEntry(found.value));
    records_.push_back({.tag = found.tag, .row_key = std::string(entry.row_key), .value = {}});
  }
  co_return co_await GetRows();
}

Task<SqlStatus> RowFetcher::GetRows() {
  constexpr std::size_t kCachedRowOverheadBytes = 96;
  // Most joins fetch each row once, so the cache stays small until one of its rows comes again.
  static constexpr Knob kTrialRows("sql.lookup_cache_trial_rows", 2000, 2);
  const auto is_cached = [this](const FoundRecord& one) { return cache_.contains(one.row_key); };
  const bool caches =
      join_.condition != nullptr && (has_cache_hits_ || cache_.size() < kTrialRows.value() ||
                                     std::ranges::any_of(records_, is_cached));
  if (cache_bytes_ > kLookupCacheBytes.value() || x_.IsPressed(cache_bytes_)) {
    cache_.clear();
    cache_bytes_ = 0;
  }
  std::vector<std::string> keys;
  std::vector<std::optional<std::string>*> cached, missing;  // for each record, and for each key
  for (const FoundRecord& record : records_) {
    if (caches) {
      const auto [entry, is_new] = cache_.try_emplace(record.row_key);
      cached.push_back(&entry->second);
      has_cache_hits_ = has_cache_hits_ || !is_new;
      if (!is_new) continue;
      missing.push_back(&entry->second);
    }
    keys.push_back(plan_.table->prefix + record.row_key);
  }
  COT_CO_ASSIGN(auto values, co_await x_.work.GetMany(std::move(keys), &x_.snapshot));
  for (std::size_t i = 0; i < missing.size(); ++i) {
    cache_bytes_ += kCachedRowOverheadBytes + (values[i] ? values[i]->size() : 0);
    *missing[i] = std::move(values[i]);
  }
  // Since an entry was read, this transaction may have removed its row, or locked it after another
  // did.
  const bool may_go =
      plan_.inverted || plan_.nearest || x_.work.has_written() || x_.work.has_locked();
  for (std::size_t i = 0; i < records_.size(); ++i) {
    std::optional<std::string>& value = caches ? *cached[i] : values[i];
    if (!value && !may_go) co_return Refuse("XX002", "an index entry has no row");
    if (!value) {
      records_[i].tag = SpanReader::kNoTag;
    } else {
      records_[i].value = caches ? std::string(*value) : std::move(*value);
    }
  }
  std::erase_if(records_, [](const FoundRecord& one) { return one.tag == SpanReader::kNoTag; });
  std::size_t bytes = cache_bytes_;
  for (const FoundRecord& record : records_) bytes += record.value.size();
  if (!memory_.Resize(bytes)) COT_CO_TRY(co_await x_.Reserve(0));
  co_return SqlStatus();
}

void RowFetcher::BeginRow(std::span<const Row> bases, std::size_t tag) {
  if (std::exchange(row_tag_, tag) != tag) row_ = bases[tag];
}

SqlStatus RowFetcher::DecodeIndexEntry(std::string_view stored) {
  COT_ASSIGN(IndexEntry entry, DecodeEntry(stored));
  COT_ASSIGN(StoredValues values, OpenValues(SIZE_MAX, entry.values));
  if (values.count < plan_.entry_values.size())
    return Refuse("XX001", "an index entry has too few values");
  for (std::size_t i = 0; i < plan_.entry_values.size(); ++i) {
    const TableScan::EntryValue& value = plan_.entry_values[i];
    COT_TRY(TakeStoredInto(values, i, value.type, value.place, row_));
  }
  for (const TableScan::EntryValue& part : plan_.row_key_values) {
    COT_ASSIGN(Datum value, TakeKey(part.type, /*descending=*/false, entry.row_key));
    if (part.place >= 0) row_[static_cast<std::size_t>(part.place)] = std::move(value);
  }
  return {};
}

SqlStatus RowFetcher::DecodeRow(const FoundRecord& record) {
  const Table& table = *plan_.table;
  x_.row_bytes = std::max(record.value.size(), x_.row_bytes - x_.row_bytes / 16);
  COT_ASSIGN(StoredValues values, OpenValues(table.types.size(), record.value));
  for (std::size_t i = 0; i < plan_.places.size(); ++i) {
    const int place = plan_.places[i];
    if (i < values.count) {
      COT_TRY(TakeStoredInto(values, i, table.types[i], place, row_));
    } else if (place >= 0) {
      row_[static_cast<std::size_t>(place)] = table.missing[i];
    }
  }
  if (plan_.key_place >= 0)
    row_[static_cast<std::size_t>(plan_.key_place)] = Datum::Text(record.row_key);
  if (plan_.version_place >= 0) {
    COT_ASSIGN(row_[static_cast<std::size_t>(plan_.version_place)],
               VersionOfRow(table, record.value));
  }
  return {};
}

Task<SqlStatus> RowFetcher::Test(const Condition* condition, std::span<const Row> bases) {
  if (!HasRepeatedSubquery(*condition)) co_return co_await x_.Compute(condition, frame(), &holds_);
  if (next_record_ > following_end_) COT_CO_TRY(DecodeFollowing(bases));
  const ScanPrefetcher::Scope scope(prefetcher_, row_,
                                    std::span(following_).last(following_end_ - next_record_));
  co_return co_await x_.Compute(condition, frame(), &holds_);
}

SqlStatus RowFetcher::DecodeFollowing(std::span<const Row> bases) {
  constexpr std::size_t kBytesMax = 128U << 10;
  const ScopedAssign<Row> current(row_, {});
  following_.clear();
  const RuntimeFilter::Key* const filters = RuntimeFilter::PublishedFor(plan_, x_);
  std::size_t bytes = 0;
  for (const FoundRecord& record : std::span(records_).subspan(next_record_)) {
    bytes += record.value.size();
    if (bytes > kBytesMax || (!plan_.covered && IsLargeRow(record.value))) break;
    row_ = bases[record.tag];
    COT_TRY(plan_.covered ? DecodeIndexEntry(record.value) : DecodeRow(record));
    // No subquery will run for it, and NULLs give no span to prefetch.
    if (!RuntimeFilter::Passes(filters, row_)) row_.assign(row_.size(), Datum());
    following_.push_back(std::exchange(row_, {}));
  }
  following_end_ = next_record_ + following_.size();
  return {};
}

bool RowFetcher::TryTest(const Condition& condition) {
  return x_.TryInTurn(condition, frame(), &holds_);
}

}  // namespace coterie::sql
