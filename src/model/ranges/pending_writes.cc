#include "model/ranges/pending_writes.h"

#include <algorithm>

#include "base/knob.h"
#include "txn/range_removal.h"

namespace coterie::ranges {

void PendingWrites::Add(std::uint64_t number, const txn::Write& write) {
  static constexpr Knob kLargeKeys("ranges.large_write_keys", 64, 2);
  if (auto span = txn::RemovedBy(write)) {
    removals_[number] = {write.at(), std::move(*span)};
  } else if (write.mutations_size() < static_cast<int>(kLargeKeys.value())) {
    std::vector<Index::iterator>& entries = small_[number];
    for (const txn::Mutation& mutation : write.mutations()) {
      entries.push_back(index_.emplace(mutation.key(), write.at()));
    }
  } else {
    Large& large = large_[number];
    large.at = write.at();
    large.keys.reserve(static_cast<std::size_t>(write.mutations_size()));
    for (const txn::Mutation& mutation : write.mutations()) large.keys.push_back(mutation.key());
    if (!std::ranges::is_sorted(large.keys)) std::ranges::sort(large.keys);
  }
}

void PendingWrites::Remove(std::uint64_t number) {
  removals_.erase(number);
  large_.erase(number);
  const auto entries = small_.extract(number);
  if (entries.empty()) return;
  for (const auto entry : entries.mapped()) index_.erase(entry);
}

template <class Within>
bool PendingWrites::Search(std::string_view begin, Within within, std::uint64_t at) const {
  for (auto entry = index_.lower_bound(begin); entry != index_.end() && within(entry->first);
       ++entry) {
    if (entry->second <= at) return true;
  }
  for (const auto& [number, large] : large_) {
    if (large.at > at || large.keys.back() < begin) continue;
    if (within(*std::ranges::lower_bound(large.keys, begin))) return true;
  }
  return std::ranges::any_of(removals_, [&](const auto& entry) {
    const auto& [removed_at, span] = entry.second;
    return removed_at <= at && begin < span.end() &&
           within(std::max<std::string_view>(span.begin(), begin));
  });
}

bool PendingWrites::Overlaps(std::string_view begin, std::string_view end, std::uint64_t at) const {
  return Search(begin, [end](std::string_view key) { return end.empty() || key < end; }, at);
}

bool PendingWrites::Contains(std::string_view key, std::uint64_t at) const {
  return Search(key, [key](std::string_view other) { return other == key; }, at);
}

}  // namespace coterie::ranges
