#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "coterie/map_feed.pb.h"
#include "node/control/control.h"
#include "node/control/map_store.h"
#include "node/shards/raft_groups.h"
#include "placement/upstream_cache.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::node {

/// A poll without news is answered after this long.
inline constexpr Duration kMapPollHold = 5s;

/// Takes the control state from an upstream node while this node gets none from the control
/// group's log, makes it durable and publishes it. On the first reactor.
class MapFollower {
 public:
  /// Publishes the stored state, if there is one. Call it after RaftGroups::OpenControl and before
  /// RaftGroups::Open. `groups` outlives the result. `book` names the nodes until there is a map.
  /// Errors: those of MapStore::Open.
  static runtime::Task<Result<std::unique_ptr<MapFollower>>> Open(RaftGroups* groups,
                                                                  placement::ClusterMapPtr book);
  void Start();

  /// Whether the cluster is large and this node is not, or not yet, a voter of the control group.
  bool active() const;
  /// The published map, or else the book.
  placement::ClusterMapPtr map() const;
  /// The control group's leader as the feed or the local replica reports it.
  Control::Leader leader() const;
  /// The node that is being polled; 0: none that is above this one in the tree.
  NodeId upstream() const { return last_resort_ ? NodeId() : upstream_; }
  /// Notified after a new map or a change of leader().
  runtime::Notification& changed() { return changed_; }

  /// Records that this version exists. An upstream that does not deliver it soon is replaced.
  void Expect(std::uint64_t version);
  /// Makes `data` durable outside the control group. Errors: those of MapStore.
  runtime::Task<Status> Store(std::shared_ptr<const ControlData> data);

 private:
  MapFollower(RaftGroups& groups, placement::ClusterMapPtr book);

  runtime::Task<Status> OpenStore();
  runtime::Task<void> Relay(runtime::Notification* source);
  bool ShouldPoll() const;
  runtime::Task<void> PollLoop();
  void ChooseUpstream();
  /// True if the upstream had no news.
  runtime::Task<Result<bool>> Poll();
  runtime::Task<Result<std::string>> CallUpstream(std::string request);
  void CollectMetrics(MetricSamples& out) const;
  void NoteLeader(Control::Leader reported);
  runtime::Task<Result<std::shared_ptr<const ControlData>>> FetchState(map_feed::StatePart part);
  runtime::Task<Status> Adopt(std::shared_ptr<const ControlData> data);

  RaftGroups& groups_;
  const GroupHost& host_;
  const placement::ClusterMapPtr book_;
  std::unique_ptr<MapStore> store_;  // null until it is needed
  bool storing_ = false;
  runtime::Notification stored_;

  placement::UpstreamCache upstreams_{host_.self};
  std::map<NodeId, Instant> avoided_until_;
  NodeId upstream_;
  bool last_resort_ = false;
  std::optional<Control::Leader> reported_;  // by upstream_

  Instant responded_at_;  // the upstream, or else when this node last needed none
  Counter& delta_bytes_;
  Counter& full_bytes_;
  const std::shared_ptr<const Metrics::Source> metrics_;

  Control::Leader leader_;
  Instant leader_expires_{};
  std::uint64_t expected_version_ = 0;
  Instant expected_since_{};
  runtime::Notification changed_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
