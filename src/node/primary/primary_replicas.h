#pragma once

#include <functional>
#include <map>
#include <utility>

#include "base/status.h"
#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "node/host/shard_locator.h"
#include "node/kind/appointed.h"
#include "node/kind/kind.h"
#include "node/primary/lost_writes.h"
#include "replication/primary/ack_change.h"
#include "replication/primary/cascade.h"
#include "replication/primary/in_sync.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::node {

/// The replicas of primary-backup shards on one reactor: makes them follow the cluster map, and
/// tracks which copies are in sync where they lead.
class PrimaryReplicas {
 public:
  /// What a node has once. Used only on the first reactor.
  struct NodeParts {
    Control* control;
    OperatorControl* operators;
    LostTails* lost;
  };
  /// All of it outlives this.
  struct Host {
    runtime::World& world;
    NodeId self;
    Control& control;
    std::function<PolicyPtr()> policy;
    Kind& logs;
    Duration lease;
    NodeParts node;
    const ShardLocator* locator = nullptr;  ///< null: the node has one reactor
  };
  explicit PrimaryReplicas(Host host) : host_(std::move(host)) { scope_.Spawn(FollowLoop()); }

 private:
  struct Here {
    primary::InSync in_sync;
    primary::AckChange ack_change;
    primary::Cascade cascade;
    bool asking = false;     // the control keyspace
    bool rewinding = false;  // nothing else is done meanwhile
  };

  /// `work` is given the NodeParts, and owns all else that it needs.
  template <class Work>
  runtime::Task<Status> OnFirstReactor(Work work) const;
  runtime::Task<void> FollowLoop();
  /// Carries out what it can; when to look again though the map stays as it is.
  Duration FollowMap();
  void Carry(const placement::Keyspace& keyspace, const placement::Shard& shard,
             AppointedReplica& replica, Here& here);
  void MindInSync(const placement::Keyspace& keyspace, const placement::Shard& shard,
                  AppointedReplica& replica, Here& here);
  void MindRelays(const placement::ClusterMap& map, AppointedReplica& replica, Here& here);
  void Ask(ShardId shard, Here& here, primary::Change change);
  runtime::Task<void> AskControl(ShardId shard, primary::Change change);
  runtime::Task<void> ChangeAck(ShardId shard, keyspace::Promise from, keyspace::Promise to,
                                std::uint64_t revision);
  runtime::Task<void> Rewind(ShardId shard, LogIndex after);

  const Host host_;
  std::map<ShardId, Here> here_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
