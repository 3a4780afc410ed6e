#include "node/feed/delta_log.h"

#include <algorithm>
#include <utility>

#include "node/control/delta.h"

namespace coterie::node {

void DeltaLog::Advance(std::shared_ptr<const ControlData> next) {
  if (newest_ != nullptr && next->map.version <= newest_->map.version) return;
  const std::shared_ptr<const ControlData> before = std::exchange(newest_, std::move(next));
  if (before == nullptr || before->map.version == 0) return;
  std::string delta = DeltaOf(*before, *newest_).SerializeAsString();
  if (delta.size() > limits_.message_bytes_max) {
    entries_.clear();
    bytes_ = 0;
    return;
  }
  bytes_ += delta.size();
  entries_.push_back({.from = before->map.version, .delta = std::move(delta)});
  while (entries_.size() > limits_.deltas_max || bytes_ > limits_.bytes_max) {
    bytes_ -= entries_.front().delta.size();
    entries_.pop_front();
  }
}

std::deque<DeltaLog::Entry>::const_iterator DeltaLog::Find(std::uint64_t version) const {
  const auto found = std::ranges::lower_bound(entries_, version, {}, &Entry::from);
  return found != entries_.end() && found->from == version ? found : entries_.end();
}

bool DeltaLog::Covers(std::uint64_t version) const {
  return (newest_ != nullptr && newest_->map.version == version) || Find(version) != entries_.end();
}

std::vector<std::string> DeltaLog::After(std::uint64_t version) const {
  std::vector<std::string> deltas;
  std::size_t bytes = 0;
  for (auto entry = Find(version); entry != entries_.end(); ++entry) {
    bytes += entry->delta.size();
    if (bytes > limits_.message_bytes_max) break;
    deltas.push_back(entry->delta);
  }
  return deltas;
}

}  // namespace coterie::node
