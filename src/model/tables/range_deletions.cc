#include "model/tables/range_deletions.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"

namespace coterie::tables {
namespace {

constexpr Knob kCachedDeletionsMin("table_cached_deletions", 16);
constexpr Knob kCachedDeletionBytesMax("table_cached_deletion_bytes", 32U << 20, 2048);
constexpr std::size_t kFragmentOverhead = 80;
constexpr std::size_t kCachedPartitionOverhead = 256;

}  // namespace

RangeDeletions::Fragments::iterator RangeDeletions::SplitAt(const std::string& bound) {
  const auto [at, is_new] = from_.emplace(bound, Covering(bound));
  if (is_new) bytes_ += kFragmentOverhead + bound.size();
  return at;
}

void RangeDeletions::Add(const Slice& slice, Timestamp timestamp) {
  if (slice.empty()) return;
  const auto end = SplitAt(slice.end);
  auto at = SplitAt(slice.begin);
  Timestamp before = at == from_.begin() ? kNoTimestamp : std::prev(at)->second;
  while (at != end) {
    at->second = std::max(at->second, timestamp);
    if (std::exchange(before, at->second) != at->second) {
      ++at;
    } else {
      bytes_ -= kFragmentOverhead + at->first.size();
      at = from_.erase(at);
    }
  }
  // Rows after the last bound are not deleted.
  COT_ASSERT(from_.rbegin()->second == kNoTimestamp);
}

Timestamp RangeDeletions::Covering(std::string_view clustering) const {
  const auto after = from_.upper_bound(clustering);
  return after == from_.begin() ? kNoTimestamp : std::prev(after)->second;
}

std::size_t RangeDeletionCache::RecordsMin() { return kCachedDeletionsMin.value(); }
std::size_t RangeDeletionCache::BytesMax() { return kCachedDeletionBytesMax.value() / 2; }

std::size_t RangeDeletionCache::Entry::bytes() const {
  return kCachedPartitionOverhead + partition.size() + (all ? all->bytes() : 0);
}

const RangeDeletions* RangeDeletionCache::Find(std::string_view partition) {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return nullptr;
  recently_used_.splice(recently_used_.begin(), recently_used_, found->second);
  const std::optional<RangeDeletions>& all = found->second->all;
  return all ? &*all : nullptr;
}

void RangeDeletionCache::Put(const std::string& partition, std::optional<RangeDeletions> all) {
  COT_ASSERT(!Contains(partition));
  const Entry& entry = recently_used_.emplace_front(partition, std::move(all));
  entries_.emplace(entry.partition, recently_used_.begin());
  bytes_ += entry.bytes();
  Evict();
}

void RangeDeletionCache::Add(std::string_view partition, const Slice& slice, Timestamp timestamp) {
  const auto found = entries_.find(partition);
  if (found == entries_.end()) return;
  Entry& entry = *found->second;
  if (!entry.all) return;
  bytes_ -= entry.bytes();
  entry.all->Add(slice, timestamp);
  if (entry.all->bytes() > BytesMax()) entry.all.reset();
  bytes_ += entry.bytes();
  Evict();
}

void RangeDeletionCache::Forget(std::string_view prefix) {
  for (auto at = entries_.lower_bound(prefix);
       at != entries_.end() && at->first.starts_with(prefix);) {
    const auto entry = at->second;
    at = entries_.erase(at);
    bytes_ -= entry->bytes();
    recently_used_.erase(entry);
  }
  COT_ASSERT(entries_.empty() == (bytes_ == 0));
}

void RangeDeletionCache::Evict() {
  while (bytes_ > kCachedDeletionBytesMax.value()) {
    bytes_ -= recently_used_.back().bytes();
    entries_.erase(recently_used_.back().partition);
    recently_used_.pop_back();
  }
}

}  // namespace coterie::tables
