#include "sql/run/scan/table_pager.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "sql/state/work.h"
#include "txn/only_values.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kScanPageRows("sql.page_rows", 1000, 2);
constexpr Knob kScanPartsAtOnce("sql.scan_parts", 16);
constexpr std::size_t kScanPageBytes = 256U << 10;  // about what each of them answers
constexpr Knob kScanBufferBytes("sql.scan_buffer_bytes", 4U << 20, 64);
// A scan that may stop early reads one more shard at a time for each so many rows that it has read.
// That is two long pages, so it never reads more than twice what was needed.
constexpr Knob kRowsPerScanPart("sql.rows_per_scan_part", 20'000, 64);
// Up to here rows come in key order even if nothing requires it. No knob: it shows in results.
constexpr std::uint64_t kRowsInKeyOrder = 100'000;

}  // namespace

std::optional<TablePager::Page> TablePager::Take() {
  while (!parts_.empty() && parts_.front().finished && parts_.front().pages.empty())
    parts_.pop_front();
  const bool any_order = !options_.ordered && rows_read_ > kRowsInKeyOrder;
  for (Part& part : parts_) {
    if (!part.pages.empty()) {
      Page page = std::move(part.pages.front());
      part.pages.pop_front();
      memory_.Resize(buffered_bytes_);
      buffered_bytes_ -= page.bytes;
      return page;
    }
    if (!any_order) break;
  }
  return std::nullopt;
}

SqlStatus TablePager::SplitAtBorders(std::size_t part) {
  COT_ASSIGN(std::vector<std::string> borders,
             x_.work.BordersIn(parts_[part].begin, parts_[part].end));
  parts_[part].is_split = true;
  if (borders.empty()) return {};
  borders.push_back(std::exchange(parts_[part].end, borders.front()));
  std::vector<Part> later(borders.size() - 1);
  for (std::size_t i = 0; i < later.size(); ++i)
    later[i] = {.begin = borders[i], .end = borders[i + 1], .is_long = true, .is_split = true};
  parts_.insert(parts_.begin() + static_cast<std::ptrdiff_t>(part + 1),
                std::make_move_iterator(later.begin()), std::make_move_iterator(later.end()));
  return {};
}

// A span's first page is asked for with the whole span, so that the transaction learns the time of
// all its shards before it reads (txn::Transaction::Meet).
SqlResult<std::vector<std::size_t>> TablePager::ChooseParts(std::size_t width) {
  std::erase_if(parts_, [](const Part& part) { return part.finished && part.pages.empty(); });
  if (buffered_bytes_ >= kScanBufferBytes.value() || x_.IsPressed(buffered_bytes_)) width = 1;
  std::vector<std::size_t> chosen;
  for (std::size_t i = 0; chosen.size() < width; ++i) {
    if (i == parts_.size()) {
      if (next_span_ == spans_.size()) break;
      KeySpan& span = spans_[next_span_++];
      parts_.push_back({.begin = std::move(span.begin), .end = std::move(span.end)});
    }
    if (parts_[i].finished) continue;
    if (parts_[i].is_long && !chosen.empty() && !x_.HasRoom((chosen.size() + 1) * kScanPageBytes))
      break;
    if (width > 1 && parts_[i].is_long && !parts_[i].is_split && !options_.reverse)
      COT_TRY(SplitAtBorders(i));
    chosen.push_back(i);
  }
  return chosen;
}

/// As many rows as are wanted at first, and then as many again as have come.
std::uint32_t TablePager::SparingLimit(std::size_t want, const PushedScan& pushed) const {
  // How many are needed in the end is not known. Behind a filter each may cost many reads.
  constexpr std::size_t kFirstFiltered = 4;
  constexpr std::size_t kFirst = 32;
  if (want >= kBatchRows.value()) want = pushed.filters ? kFirstFiltered : kFirst;
  const std::uint64_t rows = std::max<std::uint64_t>(want, was_short_ ? rows_read_ : rows_sent_);
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(rows, 1, kScanPageRows.value()));
}

Task<SqlStatus> TablePager::Read(std::size_t want, std::shared_ptr<const PushedScan> pushed) {
  const bool may_stop = options_.limited || want < kBatchRows.value();
  const std::uint64_t earned = may_stop ? rows_read_ / kRowsPerScanPart.value() : UINT64_MAX;
  const bool locks =
      lock_ && !options_.reverse && pushed->program != nullptr && pushed->residual.empty();
  const std::size_t width = locks ? 1 : kScanPartsAtOnce.value();
  COT_CO_ASSIGN(const std::vector<std::size_t> chosen,
                ChooseParts(std::clamp<std::uint64_t>(earned, 1, width)));
  if (chosen.empty()) co_return SqlStatus();
  // The statement waits for its working memory before the transaction reads ahead, since a session
  // that holds much cannot wait.
  if (earned > 0 && parts_[chosen.front()].is_long)
    COT_CO_TRY(co_await x_.Reserve(std::max<std::size_t>(chosen.size(), 4) * kScanPageBytes));
  const std::uint32_t limit =
      earned == 0 ? SparingLimit(want, *pushed) : static_cast<std::uint32_t>(kScanPageRows.value());
  const bool allows_long =
      earned > 0 && !locks && !options_.reverse && (pushed->program != nullptr || !options_.keys);
  std::vector<txn::ScanPart> asked;
  asked.reserve(chosen.size());
  for (const std::size_t i : chosen) {
    const bool is_long = allows_long && parts_[i].is_long;
    asked.push_back({.begin = parts_[i].begin,
                     .end = parts_[i].end,
                     .limit = is_long ? txn::kOnlyValues : limit,
                     .reverse = options_.reverse,
                     .program = pushed->program,
                     .read_ahead = is_long,
                     .lock = locks ? lock_ : std::nullopt});
  }
  COT_CO_ASSIGN(std::vector<txn::ScanPage> pages,
                co_await x_.work.ScanMany(std::move(asked), &x_.snapshot));
  const std::uint64_t sent_before = rows_sent_;
  for (std::size_t n = 0; n < pages.size(); ++n) {
    Part& part = parts_[chosen[n]];
    part.finished = pages[n].next.empty();
    part.is_long = true;
    (options_.reverse ? part.end : part.begin) = std::move(pages[n].next);
    Keep(part, std::move(pages[n].items), pushed);
  }
  was_short_ = !parts_[chosen.front()].finished && rows_sent_ - sent_before < limit;
  if (!memory_.Resize(buffered_bytes_)) COT_CO_TRY(co_await x_.Reserve(0));
  co_return SqlStatus();
}

void TablePager::Keep(Part& part, std::vector<txn::Item> items,
                      std::shared_ptr<const PushedScan> pushed) {
  constexpr std::size_t kItemBytes = 100;
  Page page{.items = std::move(items), .pushed = std::move(pushed)};
  const std::uint64_t sent_before = rows_sent_;
  for (const txn::Item& item : page.items) {
    const txn::RowCounts counts = txn::CountRows(item);
    rows_read_ += counts.read;
    rows_sent_ += counts.sent;
    page.bytes += kItemBytes + item.key().size() + item.value().size();
  }
  if (rows_sent_ == sent_before) return;
  buffered_bytes_ += page.bytes;
  part.pages.push_back(std::move(page));
}

}  // namespace coterie::sql
