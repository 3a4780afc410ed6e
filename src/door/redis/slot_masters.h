#pragma once

#include <map>
#include <string>

#include "door/redis/cluster_topology.h"
#include "door/redis/route/forward.h"
#include "node/route/shard_client.h"
#include "node/settings/redis_cluster.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

/// Which node cluster clients should use for each slot, as one reactor knows it. Every node can
/// serve every key, so a wrong answer costs a client time, but never correctness.
class SlotMasters {
 public:
  /// All outlive it.
  SlotMasters(runtime::World& world, node::ShardClient& router, Forwarder& forwarder)
      : world_(world), router_(router), forwarder_(forwarder) {}

  /// The MOVED error, without its leading '-', for a command that another node should get; "" if it
  /// runs here. Requires: `mode` is not kNo.
  std::string Redirect(const Context& context, node::RedisClusterMode mode, Words words) const;

  /// The context's keyspace outlives it.
  ClusterTopology TopologyOf(const Context& context, node::RedisClusterMode mode) const;

  /// Whether each shard has a reachable leader, by information that is at most a second old.
  bool KnowsLeaders(const Context& context) const;
  /// Until then, or until `until`. Asks the replicas of the shards that this node does not have.
  runtime::Task<bool> AwaitLeaders(Context context, Instant until);
  /// The reply to that question, on the reactor of the context's shard.
  std::string ServeLeader(const Context& context) const;

  /// The leader of the context's shard, or 0. Without a replica, this node asks one, until the
  /// context's deadline.
  runtime::Task<NodeId> FindLeader(Context context);

 private:
  using Leader = node::ShardClient::Leader;

  /// By this node's replica, or else as it last learned it.
  Leader LeaderOf(const placement::Shard& shard) const;
  bool Reaches(NodeId node) const;
  /// Whether a client can be sent there.
  bool Serves(const placement::ClusterMap& map, NodeId node) const;
  bool KnowsLeader(const placement::Shard& shard) const;
  SlotMaster MasterOf(const placement::ClusterMap& map, const placement::Shard& shard) const;
  runtime::Task<bool> AskForLeader(Context context, ShardId shard);

  runtime::World& world_;
  node::ShardClient& router_;
  Forwarder& forwarder_;
  std::map<ShardId, Leader> remote_leaders_;
};

}  // namespace coterie::door::redis
