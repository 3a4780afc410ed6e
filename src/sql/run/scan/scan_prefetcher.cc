#include "sql/run/scan/scan_prefetcher.h"

#include <algorithm>
#include <map>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "base/coding.h"
#include "sql/catalog/layout.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/run/table_stream.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A longer span pays for a request of its own, in which the shard can filter and aggregate.
constexpr Knob kPrefetchedRecordsMax("sql.prefetched_records", 256, 2);

bool IsPrefetchable(const TableScan& scan) {
  const auto makes_spans = [](const KeyTest& test) {
    return test.kind == KeyTest::Kind::kAny || test.kind == KeyTest::Kind::kRanges;
  };
  // A scan that wants the rows' keys may lock them.
  return scan.key_place < 0 && !scan.inverted && scan.bounds.boxes.size() == 1 &&
         std::ranges::none_of(scan.bounds.boxes[0], makes_spans);
}

bool HasCorrelatedSubquery(const ExprPtr& e) {
  return (e->kind == Expr::Kind::kSubquery && !e->constant) ||
         std::ranges::any_of(e->arguments, HasCorrelatedSubquery);
}

}  // namespace

bool HasRepeatedSubquery(std::span<const ExprPtr> expressions) {
  return std::ranges::any_of(expressions, HasCorrelatedSubquery) &&
         std::ranges::none_of(expressions, [](const ExprPtr& e) { return IsVolatile(*e); });
}

/// The spans of one scan that were last read together. It grows while its guesses are used, and
/// backs off exponentially while they are not.
class ScanPrefetcher::Window {
 public:
  Window(const TableScan& scan, Execution& x) : scan_(scan), x_(x) {}

  bool SkipsRun() {
    if (skips_ == 0) return false;
    --skips_;
    return true;
  }
  void BackOff() {
    constexpr std::size_t kBackoffMax = 1024;
    skips_ = std::exchange(backoff_, std::min(2 * backoff_, kBackoffMax));
  }

  bool Holds(const KeySpan& span) const {
    const auto found = numbers_.find(HashOf(span));
    if (found == numbers_.end() || epoch_ != x_.subqueries.epoch()) return false;
    const KeySpan& held = entries_[found->second].span;
    return held.begin == span.begin && held.end == span.end;
  }

  /// Requires: it has been read with the span.
  std::optional<Page> Use(const KeySpan& span) {
    const std::size_t number = numbers_.at(HashOf(span));
    Entry& entry = entries_[number];
    if (IsBetterStreamed(entry.page)) return std::nullopt;
    if (!std::exchange(entry.used, true) && number > 0) ++hits_;
    if (entry.page.next.empty()) CountScan(x_.session, scan_, /*scans=*/1, /*records=*/0);
    return entry.page;
  }

  /// Empties it. False: too few of its guesses were used, and it has backed off.
  bool Retire() {
    const std::size_t guesses = entries_.empty() ? 0 : entries_.size() - 1;
    const std::size_t hits = std::exchange(hits_, 0);
    if (used_.size() > kRememberedSpansMax) used_.clear();
    for (const Entry& entry : entries_) {
      if (entry.used) used_.insert(HashOf(entry.span));
    }
    Clear();
    if (4 * hits < guesses) {
      width_ = kFirstWidth;
      BackOff();
      return false;
    }
    if (2 * hits > guesses) {
      width_ = std::max(width_, 4 * hits);
      backoff_ = 1;
    }
    return true;
  }
  void Clear() {
    entries_.clear();
    numbers_.clear();
    bytes_ = 0;
  }

  /// Begins with the span that is needed now. Requires: it is empty.
  void Begin(const KeySpan& span, std::size_t page_records) {
    constexpr std::size_t kFirstLength = 28, kLengthMargin = 8;
    const std::size_t usual = spans_read_ == 0 ? kFirstLength : records_read_ / spans_read_;
    limit_ = std::min(2 * usual + kLengthMargin, kPrefetchedRecordsMax.value());
    if (scan_.limited) limit_ = std::min(limit_, page_records);
    const std::size_t records = RowsAtOnce(x_);
    capacity_ = std::min({width_, records, span.single ? records : 2 * records / limit_});
    epoch_ = x_.subqueries.epoch();
    repeats_ = repeats_ || used_.contains(HashOf(span));
    Add(span);
  }
  void Add(KeySpan span) {
    const std::size_t hash = HashOf(span);
    // The subquery's answer for a span that it has used is most likely cached.
    if (!repeats_ && used_.contains(hash)) return;
    if (numbers_.try_emplace(hash, entries_.size()).second)
      entries_.push_back({.span = std::move(span)});
  }
  bool is_full() const { return entries_.size() >= capacity_; }
  bool has_guesses() const { return entries_.size() > 1; }
  std::size_t bytes() const { return bytes_ + used_.size() * kRememberedSpanBytes; }

  Task<SqlStatus> Read() {
    const bool keys =
        std::ranges::all_of(entries_, [](const Entry& one) { return one.span.single; });
    auto reading = keys ? ReadKeys() : ReadSpans();
    COT_CO_TRY(co_await std::move(reading));
    if (scan_.is_secondary() && !scan_.covered && scan_.entry_condition.empty())
      COT_CO_TRY(co_await ReadRows());
    for (const Entry& entry : entries_) {
      ++spans_read_;
      records_read_ += entry.page.records.size();
      CountScan(x_.session, scan_, /*scans=*/0, entry.page.records.size());
      bytes_ += sizeof(Entry) + entry.span.begin.size() + entry.span.end.size();
      for (const FoundRecord& record : entry.page.records)
        bytes_ += sizeof(FoundRecord) + record.value.size();
    }
    co_return SqlStatus();
  }

 private:
  static constexpr std::size_t kFirstWidth = 8;
  static constexpr std::size_t kRememberedSpansMax = 8192;
  static constexpr std::size_t kRememberedSpanBytes = 32;

  struct Entry {
    KeySpan span;
    Page page{};
    bool used = false;
  };

  static std::size_t HashOf(const KeySpan& span) {
    const std::hash<std::string> hash;
    return 31 * hash(span.begin) + hash(span.end);
  }

  bool IsBetterStreamed(const Page& page) const {
    return !page.next.empty() && TableStream::Takes(scan_) &&
           !(scan_.limited && scan_.condition.empty());
  }

  Task<SqlStatus> ReadKeys() {
    std::vector<std::string> keys;
    keys.reserve(entries_.size());
    for (const Entry& entry : entries_) keys.push_back(entry.span.begin);
    COT_CO_ASSIGN(auto values, co_await x_.work.GetMany(std::move(keys), &x_.snapshot));
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (values[i]) entries_[i].page.records.emplace_back().value = std::move(*values[i]);
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> ReadSpans() {
    std::vector<txn::ScanPart> parts;
    parts.reserve(entries_.size());
    for (const Entry& entry : entries_) {
      parts.push_back({.begin = entry.span.begin,
                       .end = entry.span.end,
                       .limit = static_cast<std::uint32_t>(limit_),
                       .reverse = scan_.reverse,
                       .only_values = true});
    }
    COT_CO_ASSIGN(auto pages, co_await x_.work.ScanMany(std::move(parts), &x_.snapshot));
    for (std::size_t i = 0; i < pages.size(); ++i) {
      Page& page = entries_[i].page;
      page.next = std::move(pages[i].next);
      for (txn::Item& item : pages[i].items) {
        if (!item.key().empty()) {
          page.records.emplace_back().value = std::move(*item.mutable_value());
          continue;
        }
        std::string_view values = item.value();
        while (const auto value = GetLengthPrefixed(values))
          page.records.emplace_back().value = *value;
      }
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> ReadRows() {
    std::vector<std::string> keys;
    for (const Entry& entry : entries_) {
      for (const FoundRecord& record : entry.page.records) {
        COT_CO_ASSIGN(const IndexEntry decoded, DecodeEntry(record.value));
        keys.emplace_back(scan_.table->prefix).append(decoded.row_key);
      }
    }
    COT_CO_ASSIGN(auto values, co_await x_.work.GetMany(std::move(keys), &x_.snapshot));
    std::size_t next = 0;
    for (Entry& entry : entries_) {
      std::vector<FoundRecord>& records = entry.page.records;
      const auto rows = std::span(values).subspan(next, records.size());
      next += rows.size();
      // The RowFetcher judges an entry without a row.
      if (!std::ranges::all_of(rows, [](const auto& row) { return row.has_value(); })) continue;
      for (std::size_t i = 0; i < rows.size(); ++i) records[i].value = std::move(*rows[i]);
      entry.page.has_rows = true;
    }
    co_return SqlStatus();
  }

  const TableScan& scan_;
  Execution& x_;
  std::vector<Entry> entries_;                            // all but the first are guesses
  std::unordered_map<std::size_t, std::size_t> numbers_;  // of those, by their spans' hashes
  std::uint64_t epoch_ = 0;  // they are valid as long as cached answers of subqueries are
  std::size_t limit_ = 0;    // of each one's records
  std::size_t capacity_ = 0;
  std::size_t bytes_ = 0;
  std::size_t hits_ = 0;

  std::size_t width_ = kFirstWidth;
  std::size_t skips_ = 1;  // the first run shows how large the rows are, and may be the only one
  std::size_t backoff_ = 1;
  std::size_t spans_read_ = 0;
  std::size_t records_read_ = 0;
  std::unordered_set<std::size_t> used_;  // hashes of earlier spans
  bool repeats_ = false;                  // one of those was needed again
};

struct ScanPrefetcher::Windows {
  explicit Windows(Execution& x) : memory(x) {}

  std::map<const TableScan*, Window> by_scan;
  std::size_t bytes = 0;
  BufferMemory memory;
};

ScanPrefetcher::Scope::Scope(ScanPrefetcher& prefetcher, const Row& current,
                             std::span<const Row> following)
    : x_(prefetcher.x_), outer_(x_.prefetcher) {
  // A step with a single row leaves its subqueries to the step that runs it.
  if (following.empty() && prefetcher.windows_ == nullptr) return;
  prefetcher.current_ = &current;
  prefetcher.following_ = following;
  x_.prefetcher = &prefetcher;
}

ScanPrefetcher::ScanPrefetcher(Execution& execution) : x_(execution) {}
ScanPrefetcher::~ScanPrefetcher() = default;

bool ScanPrefetcher::Admits(const TableScan& scan, Execution& x, const Frame& frame) {
  ScanPrefetcher* const self = x.prefetcher;
  return self != nullptr && IsPrefetchable(scan) && self->DepthOfCurrent(scan, frame) >= 0 &&
         !self->WindowOf(scan).SkipsRun();
}

int ScanPrefetcher::DepthOfCurrent(const TableScan& scan, const Frame& frame) const {
  int found = -1;
  const std::function<void(Place)> visit = [&](Place place) {
    const Frame* at = &frame;
    for (int depth = place.depth; depth > 0; --depth) at = at->outer;
    if (at->row == current_) found = place.depth;
  };
  for (const ExprPtr& value : scan.bounds.values) ForEachPlace(*value, visit);
  return found;
}

ScanPrefetcher::Window& ScanPrefetcher::WindowOf(const TableScan& scan) {
  if (windows_ == nullptr) windows_ = std::make_unique<Windows>(x_);
  return windows_->by_scan.try_emplace(&scan, scan, x_).first->second;
}

void ScanPrefetcher::Predict(const TableScan& scan, const Frame& frame, Window& window) {
  const int depth = DepthOfCurrent(scan, frame);
  if (depth < 0) return;
  std::vector<Frame> frames(static_cast<std::size_t>(depth) + 1, frame);
  for (std::size_t i = 1; i < frames.size(); ++i)
    frames[i] = *std::exchange(frames[i - 1].outer, &frames[i]);
  Row values;
  for (const Row& row : following_) {
    if (window.is_full()) return;
    frames.back().row = &row;
    // An error is raised only if the subquery runs for that row.
    if (!x_.TryInTurn(scan.bounds.values, frames.front(), &values)) continue;
    std::vector<KeySpan> spans = SpansFor(scan, values, x_.call.style.time_zone);
    if (spans.size() == 1) window.Add(std::move(spans[0]));
  }
}

Task<SqlResult<std::optional<ScanPrefetcher::Page>>> ScanPrefetcher::Take(
    const TableScan* scan, Frame frame, const KeySpan* span, std::size_t page_records) {
  Window& window = WindowOf(*scan);
  if (window.Holds(*span)) co_return window.Use(*span);
  const std::size_t others = windows_->bytes - window.bytes();
  if (window.Retire() && !following_.empty() && others <= kLookupCacheBytes.value() &&
      !x_.IsPressed(others)) {
    window.Begin(*span, page_records);
    Predict(*scan, frame, window);
    if (!window.has_guesses()) {
      window.Clear();
      window.BackOff();
    } else if (SqlStatus read = co_await window.Read(); !read) {
      window.Clear();
      co_return std::unexpected(std::move(read.error()));
    }
  }
  windows_->bytes = others + window.bytes();
  if (!windows_->memory.Resize(windows_->bytes)) COT_CO_TRY(co_await x_.Reserve(0));
  if (!window.has_guesses()) co_return std::nullopt;
  co_return window.Use(*span);
}

}  // namespace coterie::sql
