#include "sql/run/scan/posting_reader.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Entries of a list that may not be needed further.
constexpr Knob kFirstPostingPage("sql.first_posting_page", 32);
constexpr Knob kPostingPage("sql.posting_page", 1000, 2);
constexpr Knob kPostingSpans("sql.posting_spans", 500);
/// Fetching so many rows costs no more than another request for entries.
constexpr Knob kRowsOfPostingRequest("sql.rows_of_posting_request", 16);
/// So many entries cost less than fetching and rechecking one row.
constexpr std::size_t kPostingsOfRow = 4;
constexpr std::size_t kPostingPageGrowth = 4;
constexpr int kCatchUpRequestsMax = 3;
/// Of one page of all lists together.
constexpr std::size_t kPostingPagesBytes = 2U << 20;

}  // namespace

PostingReader::PostingReader(Execution& execution, const catalog::Index& index, KeyQuery query,
                             bool limited)
    : x_(execution), merge_(std::move(query)), memory_(execution) {
  for (PostingMerge::Source& source : merge_.TakeSources()) {
    List& list = lists_.emplace_back(ListOf(index, std::move(source)));
    list.page = (limited || merge_.intersects() ? kFirstPostingPage : kPostingPage).value();
    for (const KeySpan& span : list.unread) span_bytes_ += sizeof(span) + (2 * span.begin.size());
  }
  known_.resize(lists_.size());
}

PostingReader::List PostingReader::ListOf(const catalog::Index& index,
                                          PostingMerge::Source source) const {
  if (source.size() == 1 && source[0].kind == KeyQuery::Kind::kKey)
    return {.prefix = PostingPrefix(index, source[0].key)};
  List out{.rows = std::make_unique<Sorter>(x_, std::vector<SortKey>{{.type = type_oid::kBytea}})};
  std::ranges::sort(source, {}, &KeyQuery::key);
  for (const KeyQuery& one : source) {
    KeySpan span{.begin = PostingPrefix(index, one.key), .end = {}};
    span.end =
        one.kind == KeyQuery::Kind::kKey ? PrefixEnd(span.begin) : PostingPrefix(index, one.end);
    if (out.unread.empty() || out.unread.back().end < span.begin) {
      out.unread.push_back(std::move(span));
    } else if (out.unread.back().end < span.end) {
      out.unread.back().end = std::move(span.end);
    }
  }
  return out;
}

std::size_t PostingReader::PageMax() const {
  const std::size_t of_list = kPostingPagesBytes / lists_.size();
  return std::clamp<std::size_t>(of_list / (sizeof(std::string) + key_bytes_), 1,
                                 kPostingPage.value());
}

Task<SqlResult<PostingReader::Candidates>> PostingReader::Next() {
  COT_CO_TRY(co_await ReadAll(PlanNextPages()));
  RowKeyBound horizon = merge_.Horizon(known_);
  if (horizon <= position_) co_return Candidates();
  std::vector<std::string_view> rows = merge_.Candidates(known_, horizon);
  for (int i = 0; i < kCatchUpRequestsMax && rows.size() > kRowsOfPostingRequest.value(); ++i) {
    std::vector<Read> reads = PlanCatchUp(rows, horizon);
    if (reads.empty()) break;
    COT_CO_TRY(co_await ReadAll(std::move(reads)));
    rows = merge_.Candidates(known_, horizon);
  }
  Candidates out{.keys = {rows.begin(), rows.end()}};
  const RowKeyBound& decided = std::ranges::min_element(known_, {}, &KnownPostings::until)->until;
  const auto is_decided = [&decided](const std::string& key) {
    return decided.IsAbove(key) || COT_SQL_MUTANT(kTrustsUnreadKeys);
  };
  if (merge_.is_exact()) {
    out.certain = static_cast<std::size_t>(std::ranges::partition_point(out.keys, is_decided) -
                                           out.keys.begin());
  }
  Advance(std::move(horizon));
  co_return out;
}

// Lists that are half used up are read too, so that those of an OR share their requests.
std::vector<PostingReader::Read> PostingReader::PlanNextPages() {
  std::vector<Read> reads;
  for (std::size_t i = 0; i < lists_.size(); ++i) {
    const KnownPostings& known = known_[i];
    const std::size_t page = std::min(lists_[i].page, PageMax());
    if (known.until.is_end || 2 * known.keys.size() >= page) continue;
    reads.push_back({.list = i, .from = std::max(known.until, position_).key, .limit = page});
    lists_[i].page = page * kPostingPageGrowth;
  }
  return reads;
}

// The longest list that reaches the horizon measures how much of the way another one has covered.
std::vector<PostingReader::Read> PostingReader::PlanCatchUp(
    const std::vector<std::string_view>& candidates, const RowKeyBound& horizon) const {
  const KnownPostings& measure = *std::ranges::max_element(known_, {}, [&](const auto& list) {
    return list.until < horizon ? 0 : 1 + list.CountBelow(horizon);
  });
  std::vector<Read> reads;
  for (std::size_t i = 0; i < lists_.size(); ++i) {
    const KnownPostings& known = known_[i];
    if (known.until >= horizon || !lists_[i].unread.empty()) continue;
    const auto first = std::ranges::lower_bound(candidates, std::string_view(known.until.key));
    const auto undecided = static_cast<std::size_t>(candidates.end() - first);
    const std::size_t covered = measure.CountBelow(known.until);
    const std::size_t needed =
        known.keys.size() * (measure.CountBelow(horizon) - covered) * 2 / ((2 * covered) + 1);
    if (undecided <= kRowsOfPostingRequest.value() || needed > kPostingsOfRow * undecided) continue;
    // The entries before the first candidate cannot exclude any.
    reads.push_back({.list = i,
                     .from = std::string(*first),
                     .limit = std::min(needed + (needed / 4), kPostingsOfRow * PageMax()) + 1});
  }
  std::ranges::sort(reads, {}, [](const Read& read) { return std::pair(read.limit, read.list); });
  std::size_t count = 0;
  for (std::size_t total = 0; count < reads.size() && total < kPostingsOfRow * candidates.size();)
    total += reads[count++].limit;
  reads.erase(reads.begin() + static_cast<std::ptrdiff_t>(count), reads.end());
  return reads;
}

Task<SqlStatus> PostingReader::ReadAll(std::vector<Read> reads) {
  constexpr std::size_t kLeastShare = 4;
  std::vector<txn::ScanPart> parts;
  std::vector<std::size_t> lists;  // by part
  for (const Read& read : reads) {
    List& list = lists_[read.list];
    if (list.rows == nullptr) {
      parts.push_back({.begin = list.prefix + read.from,
                       .end = PrefixEnd(list.prefix),
                       .limit = static_cast<std::uint32_t>(read.limit)});
    }
    const std::size_t spans = std::min(list.unread.size(), kPostingSpans.value());
    for (std::size_t i = 0; i < spans; ++i, list.unread.pop_back()) {
      parts.push_back(
          {.begin = std::move(list.unread.back().begin),
           .end = std::move(list.unread.back().end),
           .limit = static_cast<std::uint32_t>(std::max(read.limit / spans, kLeastShare))});
    }
    lists.resize(parts.size(), read.list);
    if (parts.size() >= kPostingSpans.value())
      COT_CO_TRY(co_await Send(std::exchange(parts, {}), std::exchange(lists, {})));
  }
  if (!parts.empty()) COT_CO_TRY(co_await Send(std::move(parts), std::move(lists)));
  for (Read& read : reads) {
    const List& list = lists_[read.list];
    if (list.rows != nullptr && list.unread.empty())
      COT_CO_TRY(co_await TakeSorted(std::move(read)));
  }
  std::size_t keys = 0;
  for (const KnownPostings& known : known_) keys += known.keys.size();
  // The candidates are copies.
  if (!memory_.Resize(span_bytes_ + (2 * keys * (sizeof(std::string) + key_bytes_))))
    COT_CO_TRY(co_await x_.Reserve(0));
  co_return SqlStatus();
}

Task<SqlStatus> PostingReader::Send(std::vector<txn::ScanPart> parts,
                                    std::vector<std::size_t> lists) {
  std::vector<std::string> ends(parts.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (lists_[lists[i]].rows != nullptr) ends[i] = parts[i].end;
  }
  COT_CO_ASSIGN(std::vector<txn::ScanPage> pages,
                co_await x_.work.ScanMany(std::move(parts), &x_.snapshot));
  for (std::size_t i = 0; i < pages.size(); ++i) {
    List& list = lists_[lists[i]];
    KnownPostings& known = known_[lists[i]];
    for (const txn::Item& item : pages[i].items) {
      COT_CO_ASSIGN(const IndexEntry entry, DecodeEntry(item.value()));
      key_bytes_ = std::max(key_bytes_, entry.row_key.size());
      if (list.rows == nullptr) {
        known.keys.emplace_back(entry.row_key);
      } else if (!position_.IsAbove(entry.row_key)) {
        COT_CO_TRY(list.rows->Add({Datum::Text(entry.row_key)}));
      }
    }
    std::string& next = pages[i].next;
    if (list.rows == nullptr) {
      known.until = {.is_end = next.empty(), .key = std::move(next.erase(0, list.prefix.size()))};
    } else {
      if (!next.empty())
        list.unread.push_back({.begin = std::move(next), .end = std::move(ends[i])});
      if (!pages[i].items.empty()) COT_CO_TRY(co_await list.rows->Write());
    }
    if (x_.Count(1 + pages[i].items.size())) COT_CO_TRY(co_await x_.Rest());
  }
  co_return SqlStatus();
}

Task<SqlStatus> PostingReader::TakeSorted(Read read) {
  KnownPostings& known = known_[read.list];
  for (const std::size_t wanted = known.keys.size() + read.limit; known.keys.size() < wanted;) {
    COT_CO_ASSIGN(const Batch rows, co_await lists_[read.list].rows->Next(read.limit));
    if (rows.empty()) {
      known.until = {.is_end = true};
      co_return SqlStatus();
    }
    for (const Row& row : rows) {
      const std::string& key = row[0].text();
      if (key >= read.from && (known.keys.empty() || key != known.keys.back()))
        known.keys.push_back(key);
    }
    if (x_.Count(rows.size())) COT_CO_TRY(co_await x_.Rest());
  }
  known.until = {.key = known.keys.back() + '\0'};
  co_return SqlStatus();
}

void PostingReader::Advance(RowKeyBound horizon) {
  for (std::size_t i = 0; i < lists_.size(); ++i) {
    std::vector<std::string>& keys = known_[i].keys;
    keys.erase(keys.begin(),
               keys.begin() + static_cast<std::ptrdiff_t>(known_[i].CountBelow(horizon)));
    if (known_[i].until < horizon && lists_[i].unread.empty())
      lists_[i].page = kFirstPostingPage.value();
  }
  position_ = std::move(horizon);
}

}  // namespace coterie::sql
