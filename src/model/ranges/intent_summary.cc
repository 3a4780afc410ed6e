#include "model/ranges/intent_summary.h"
#include "base/knob.h"

#include <algorithm>

namespace coterie::ranges {
namespace {

constexpr Knob kGapsMax("ranges.gaps", 1024);
constexpr std::size_t kFilterBits = 1U << 23;  // 5 % false positives with a million intents
constexpr std::size_t kCacheLineBits = 512;

/// Both bits are close together, so that a probe misses the processor's cache once.
std::pair<std::size_t, std::size_t> FilterBitsOf(std::string_view key) {
  const std::size_t hash = std::hash<std::string_view>()(key);
  const std::size_t first = hash % kFilterBits;
  return {first, first ^ ((hash >> 32) % kCacheLineBits)};
}

}  // namespace

void IntentSummary::StartFilter() { filter_.assign(kFilterBits, false); }

void IntentSummary::AddToFilter(std::string_view key) {
  if (filter_.empty()) return;
  const auto [first, second] = FilterBitsOf(key);
  filter_[first] = filter_[second] = true;
}

bool IntentSummary::MayContain(std::string_view key) const {
  if (filter_.empty()) return true;
  const auto [first, second] = FilterBitsOf(key);
  return filter_[first] && filter_[second];
}

bool IntentSummary::IsGap(const std::string& begin, const std::string& end) const {
  const auto next = gaps_.upper_bound(begin);
  return next != gaps_.begin() && std::prev(next)->second >= end;
}

void IntentSummary::AddGap(std::string begin, const std::string& end) {
  if (begin >= end) return;
  std::string last = end;
  auto next = gaps_.lower_bound(begin);
  if (next != gaps_.begin() && std::prev(next)->second >= begin) begin = (--next)->first;
  for (; next != gaps_.end() && next->first <= last; next = gaps_.erase(next)) {
    last = std::max(last, next->second);
  }
  if (gaps_.size() == kGapsMax.value()) gaps_.erase(std::prev(gaps_.end()));
  gaps_.emplace(std::move(begin), std::move(last));
}

void IntentSummary::RemoveGaps(const std::string& first, const std::string& last) {
  auto from = gaps_.upper_bound(first);
  if (from != gaps_.begin() && std::prev(from)->second > first) --from;
  const auto to = gaps_.upper_bound(last);
  if (from == to) return;
  std::string begin = from->first;
  const std::string end = std::prev(to)->second;
  gaps_.erase(from, to);
  AddGap(std::move(begin), first);
  AddGap(last + '\0', end);
}

}  // namespace coterie::ranges
