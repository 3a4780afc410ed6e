#include "model/streams/tail.h"

#include <algorithm>

#include "model/streams/batch.h"

namespace coterie::streams {

void Tail::SetBytesMax(std::size_t bytes_max) {
  bytes_max_ = bytes_max;
  while (bytes_ > bytes_max_) DropOldest();
  if (bytes_max_ == 0) Clear();
}

void Tail::Clear() {
  partitions_.clear();
  order_.clear();
  bytes_ = 0;
}

void Tail::Add(std::uint64_t slot, std::int64_t base, std::int64_t next, std::int32_t epoch,
               const Buffer& batch) {
  if (bytes_max_ == 0) return;
  bytes_ += partitions_[slot].emplace_back(base, next, epoch, batch.Compact()).bytes();
  order_.push_back(slot);
  while (bytes_ > bytes_max_) DropOldest();
}

void Tail::DropOldest() {
  const std::uint64_t slot = order_.front();
  order_.pop_front();
  const auto found = partitions_.find(slot);
  if (found == partitions_.end()) return;
  bytes_ -= found->second.front().bytes();
  found->second.pop_front();
  if (found->second.empty()) partitions_.erase(found);
}

void Tail::Forget(std::uint64_t slot) {
  const auto found = partitions_.find(slot);
  if (found == partitions_.end()) return;
  for (const Kept& kept : found->second) bytes_ -= kept.bytes();
  partitions_.erase(found);
  std::erase(order_, slot);
}

bool Tail::Read(std::uint64_t slot, std::int64_t from, std::int64_t end, std::size_t bytes_max,
                BufferChain& out, std::int64_t& next) const {
  const auto found = partitions_.find(slot);
  if (found == partitions_.end() || found->second.front().base > from) return false;
  const std::deque<Kept>& kept = found->second;
  auto at = std::ranges::upper_bound(kept, from, {}, &Kept::next);
  for (; at != kept.end() && at->base < end; ++at) {
    if (!out.empty() && out.size() + at->batch.size() > bytes_max) break;
    AppendPlaced(out, at->batch, at->base, at->epoch);
    next = at->next;
  }
  return true;
}

}  // namespace coterie::streams
