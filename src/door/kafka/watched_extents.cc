#include "door/kafka/watched_extents.h"

#include <algorithm>
#include <tuple>

#include "door/kafka/fetch_sessions.h"

namespace coterie::door::kafka {

namespace {
/// An estimate, with the partition's watch.
constexpr std::size_t kWatchedExtentBytes = 448;
}  // namespace

WatchedExtents::WatchedExtents(runtime::Executor& executor, node::Streams& streams,
                               FetchSessions& sessions)
    : streams_(streams),
      sessions_(sessions),
      changed_(executor),
      watch_(streams.NewWatch([this](std::uint64_t key) {
        extents_[key].reset();
        has_changed_ = true;
        changed_.NotifyAll();
      })) {}

WatchedExtents::~WatchedExtents() { sessions_.Release(bytes_); }

const WatchedExtents::Topic* WatchedExtents::FindTopic(std::string_view name) const {
  const node::StreamInfo* const stream = streams_.Find(name);
  const auto found = stream == nullptr ? topics_.end() : topics_.find(stream->id);
  return found == topics_.end() ? nullptr : &found->second;
}

std::optional<WatchedExtents::Extent> WatchedExtents::Find(const Topic& topic,
                                                           std::uint32_t partition) const {
  const auto found = topic.find(partition);
  return found == topic.end() ? std::nullopt : extents_[found->second];
}

bool WatchedExtents::Add(std::span<const Found> found) {
  const auto added = std::ranges::count_if(found, [this](const Found& one) {
    const Topic* const topic = FindTopic(one.first.stream);
    return topic == nullptr || !topic->contains(one.first.number);
  });
  const std::size_t more = static_cast<std::size_t>(added) * kWatchedExtentBytes;
  if (more > 0 && !sessions_.TryReserve(more)) return false;
  std::vector<node::StreamWatch::Entry> entries;
  for (const auto& [partition, extent] : found) {
    const node::StreamInfo* const stream = streams_.Find(partition.stream);
    if (stream == nullptr) {
      has_changed_ = true;
      continue;
    }
    const auto [place, is_new] = topics_[stream->id].try_emplace(partition.number, size());
    if (is_new) extents_.emplace_back();
    if (std::exchange(extents_[place->second], extent) != extent)
      entries.push_back({place->second, partition, extent});
  }
  // A request may name a partition twice.
  const std::size_t reserved = bytes_ + more;
  bytes_ = size() * kWatchedExtentBytes;
  sessions_.Release(reserved - bytes_);
  watch_->Add(std::move(entries));
  return true;
}

runtime::Task<void> WatchedExtents::AwaitChange(Instant until) {
  if (!has_changed_) std::ignore = co_await changed_.WaitUntil(until);
}

}  // namespace coterie::door::kafka
