#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "node/kind/streams.h"
#include "runtime/sync.h"

namespace coterie::door::kafka {

class FetchSessions;

/// Where the partitions begin and end that one connection fetches without a session. Such a
/// consumer names them all in every request, but only those that have changed need to be read.
class WatchedExtents {
 public:
  using Extent = node::Streams::Extent;
  using Found = std::pair<node::StreamPartition, Extent>;
  /// The keys of a topic's partitions, by their numbers.
  using Topic = std::unordered_map<std::uint32_t, std::size_t>;

  /// All outlive it. Its memory comes from the share of `sessions`.
  WatchedExtents(runtime::Executor& executor, node::Streams& streams, FetchSessions& sessions);
  WatchedExtents(const WatchedExtents&) = delete;
  WatchedExtents& operator=(const WatchedExtents&) = delete;
  ~WatchedExtents();

  /// Of the partitions that were ever added.
  std::size_t size() const { return extents_.size(); }

  /// Afterwards, Find returns nothing that was outdated before this call.
  runtime::Task<void> Refresh() { return watch_->Flush(); }
  /// The topic that has the name now. Null: none of its partitions was added.
  const Topic* FindTopic(std::string_view name) const;
  /// nullopt: the partition must be read.
  std::optional<Extent> Find(const Topic& topic, std::uint32_t partition) const;
  /// Keeps each extent until its partition changes. False, and nothing is added: memory is short.
  bool Add(std::span<const Found> found);
  void BeginPass() { has_changed_ = false; }
  /// Returns once a partition has changed since BeginPass, or at `until`.
  runtime::Task<void> AwaitChange(Instant until);

 private:
  node::Streams& streams_;
  FetchSessions& sessions_;
  std::size_t bytes_ = 0;
  std::map<node::StreamId, Topic> topics_;      // a name may pass to another topic
  std::vector<std::optional<Extent>> extents_;  // by key
  bool has_changed_ = false;
  runtime::Notification changed_;
  std::unique_ptr<node::StreamWatch> watch_;  // last: it calls into the above
};

}  // namespace coterie::door::kafka
