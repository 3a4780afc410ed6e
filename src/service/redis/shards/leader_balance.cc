#include "service/redis/shards/leader_balance.h"

#include <map>
#include <tuple>
#include <utility>

#include "placement/confinement.h"

namespace coterie::redis {

NodeId PreferredShardLeader(const placement::ClusterMap& map, ShardId shard) {
  const placement::Keyspace* const keyspace = map.KeyspaceOf(shard);
  if (keyspace == nullptr) return {};
  std::map<NodeId, std::size_t> led;
  for (const placement::Shard& each : keyspace->shards) {
    NodeId best;
    for (const placement::ShardReplica& replica : each.replicas) {
      const auto node = map.nodes.find(replica.node);
      const bool stays = node != map.nodes.end() && !node->second.draining;
      if (!stays || replica.phase != placement::Phase::kActive) continue;
      if (!placement::MayLead(map, keyspace->promise.placement, each, replica.node)) continue;
      if (best == NodeId() || led[replica.node] < led[best]) best = replica.node;
    }
    if (each.id == shard) return best;
    ++led[best];
  }
  return {};
}

runtime::Task<void> BalanceShardLeader(runtime::World* world, ShardId shard,
                                       std::function<placement::ClusterMapPtr()> map,
                                       std::function<node::KvKeyspace*(ShardId)> replica,
                                       std::function<bool(NodeId)> connected) {
  constexpr Duration kInterval = 1s;
  // A node that is stopping has just given its leaderships away, and is gone before this ends.
  constexpr int kStableChecks = 5;
  placement::ClusterMapPtr known;
  NodeId preferred;
  LogIndex committed;  // at the last check
  for (int stable = 0;;) {
    co_await runtime::Sleep(world->executor(), kInterval);
    node::KvKeyspace* const here = replica(shard);
    const node::ReplicaStatus status =
        here == nullptr ? node::ReplicaStatus() : here->replica().status();
    const int stable_before = std::exchange(stable, 0);
    if (here == nullptr || !status.leading) continue;
    if (placement::ClusterMapPtr newest = map(); newest != known) {
      known = std::move(newest);
      preferred = PreferredShardLeader(*known, shard);
    }
    if (preferred == status.self || preferred == NodeId() || !connected(preferred)) continue;
    if (here->replica().group().match[preferred] < std::exchange(committed, status.commit))
      continue;
    if (stable_before < kStableChecks) {
      stable = stable_before + 1;
      continue;
    }
    // After a failure this node still leads, and tries again.
    std::ignore = co_await here->replica().TransferLeadership(preferred, world->Now() + kInterval);
  }
}

}  // namespace coterie::redis
