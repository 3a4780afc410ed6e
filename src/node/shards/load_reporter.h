#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "node/control/control.h"
#include "node/shards/load_outbox.h"
#include "node/shards/load_uplink.h"
#include "runtime/scope.h"

namespace coterie::node {

class RaftGroups;
class ShardLocator;

/// Reports the size of this node's disk, and the bytes and requests of the Raft shards that it
/// leads on all reactors. Leaderless and Paxos shards have no leader, so their first active replica
/// reports their bytes. It sends only changes, and everything to a new control leader.
class LoadReporter {
 public:
  /// All outlive this. `groups` and `locator` are the first reactor's.
  LoadReporter(RaftGroups& groups, ShardLocator& locator, Control& control, LoadUplink& uplink,
               std::uint16_t incarnation);
  using Measure = std::function<runtime::Task<Result<std::uint64_t>>(ShardId)>;
  /// Without it, only Raft shards are reported.
  void MeasureShardsWith(Measure measure) { measure_ = std::move(measure); }
  void Start();

 private:
  runtime::Task<void> Loop();
  runtime::Task<void> SampleShards();
  void FollowMap();
  runtime::Task<void> MeasureShards();
  runtime::Task<void> SampleDisk();
  /// Has everything reported again if `term` is that of a new leader.
  void FollowLeader(Term term);
  runtime::Task<void> SendChanges();

  runtime::World& world_;
  RaftGroups& groups_;
  ShardLocator& locator_;
  Control& control_;
  LoadUplink& uplink_;
  LoadOutbox outbox_;
  Measure measure_;
  placement::ClusterMapPtr followed_ = std::make_shared<const placement::ClusterMap>();
  std::map<ShardId, Instant> measured_at_;  // the shards without a log that this node reports
  std::set<ShardId> to_measure_;
  load::Report header_;  // of the next report
  bool header_changed_ = false;
  Instant sampled_at_ = world_.Now();
  Instant disk_due_ = Instant::min();
  Term leader_term_;
  bool sending_ = false;
  runtime::Scope scope_;
};

}  // namespace coterie::node
