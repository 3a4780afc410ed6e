#include "txn/key_list.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::txn {

Span ListEntry::ToSpan() const {
  Span span;
  span.mutable_begin()->assign(begin);
  span.mutable_end()->assign(is_key() ? begin : end);
  if (is_key()) span.mutable_end()->push_back('\0');
  return span;
}

void AppendListEntry(const ListEntry& entry, std::string& list) {
  PutLengthPrefixed(list, entry.begin);
  if (entry.is_key()) return list.push_back('\0');  // the length of its end
  PutLengthPrefixed(list, entry.end);
  PutVarint(list, (std::uint64_t{entry.limit} << 1U) | (entry.only_values ? 1U : 0U));
}

std::optional<std::vector<ListEntry>> ParseList(std::string_view list) {
  std::vector<ListEntry> entries;
  while (!list.empty()) {
    const auto begin = GetLengthPrefixed(list);
    const auto end = GetLengthPrefixed(list);
    if (!begin || !end || (!entries.empty() && *begin < entries.back().begin)) return std::nullopt;
    ListEntry& entry = entries.emplace_back(*begin, *end);
    if (entry.is_key()) continue;
    const auto options = GetVarint(list);
    if (!options || *end <= *begin) return std::nullopt;
    entry.limit = static_cast<std::uint32_t>(*options >> 1U);
    entry.only_values = (*options & 1U) != 0;
  }
  return entries;
}

void AppendListResult(const ListResult& result, std::string& results) {
  results.push_back(static_cast<char>(result.kind));
  if (result.kind >= ListResult::Kind::kFound) PutLengthPrefixed(results, result.found);
  if (result.kind == ListResult::Kind::kPartial) PutLengthPrefixed(results, result.next);
}

std::optional<ListResult> TakeListResult(std::string_view& results) {
  using Kind = ListResult::Kind;
  if (results.empty()) return std::nullopt;
  const auto kind = static_cast<Kind>(results.front());
  results.remove_prefix(1);
  const auto found = kind >= Kind::kFound ? GetLengthPrefixed(results) : std::string_view();
  const auto next = kind == Kind::kPartial ? GetLengthPrefixed(results) : std::string_view();
  if (kind > Kind::kPartial || !found || !next) return std::nullopt;
  return ListResult{.kind = kind, .found = *found, .next = *next};
}

std::vector<Span> CoverEntries(std::span<const ListEntry> entries, std::size_t spans_max) {
  COT_ASSERT(spans_max > 0);
  if (entries.empty()) return {};
  // The prefix that an entry shares with the one before it, and the entry's position.
  using Gap = std::pair<std::ptrdiff_t, std::size_t>;
  std::vector<Gap> gaps;
  gaps.reserve(entries.size());
  for (std::size_t n = 1; n < entries.size(); ++n) {
    const std::string_view key = entries[n].begin;
    gaps.emplace_back(std::ranges::mismatch(key, entries[n - 1].begin).in1 - key.begin(), n);
  }
  if (gaps.size() >= spans_max) {
    std::ranges::nth_element(gaps, gaps.begin() + static_cast<std::ptrdiff_t>(spans_max - 1));
    gaps.resize(spans_max - 1);
    std::ranges::sort(gaps, {}, &Gap::second);
  }
  gaps.emplace_back(0, entries.size());
  std::vector<Span> spans;
  spans.reserve(gaps.size());
  std::size_t n = 0;
  for (const auto& [shared, end] : gaps) {
    Span& span = spans.emplace_back(entries[end - 1].ToSpan());
    span.mutable_begin()->assign(entries[n].begin);
    for (; n < end; ++n) {
      if (entries[n].end > span.end()) span.mutable_end()->assign(entries[n].end);
    }
  }
  return spans;
}

}  // namespace coterie::txn
