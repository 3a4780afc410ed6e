#include "placement/dead_nodes.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>
#include <utility>

#include "base/contains.h"
#include "keyspace/pbft.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "placement/data_centers.h"

namespace coterie::placement {
namespace {

/// Whether the shard may still depend on a replica that the planner drops.
bool IsStillNeeded(const keyspace::Promise& promise, const ShardReplica& replica) {
  const keyspace::Traits& traits = keyspace::TraitsOf(promise);
  // A Raft leader gives a joining replica its vote before the map learns of it.
  if (traits.membership == keyspace::Membership::kLog) return replica.phase == Phase::kJoining;
  if (!DropsDeadReplicas(promise) || traits.agreement != keyspace::Agreement::kNone) return false;
  // The mark is not checked, because the node may have cleared it since the change was planned.
  return replica.phase == Phase::kActive || (replica.phase == Phase::kLeaving && !replica.ready);
}

}  // namespace

bool IsMarkedDead(const ClusterMap& map, NodeId node) {
  const auto found = map.nodes.find(node);
  return found != map.nodes.end() && found->second.dead;
}

bool LeavesDeadNodes(const keyspace::Promise& promise) {
  return !keyspace::HasSites(promise) && !keyspace::IsByzantine(promise);
}

bool DropsDeadReplicas(const keyspace::Promise& promise) {
  const keyspace::Traits& traits = keyspace::TraitsOf(promise);
  return LeavesDeadNodes(promise) && traits.membership == keyspace::Membership::kMap;
}

bool CanReplaceDead(const ClusterMap& map, const keyspace::Promise& promise,
                    std::span<const ShardReplica> replicas,
                    const std::function<bool(NodeId)>& is_up) {
  if (!LeavesDeadNodes(promise)) return false;
  // The voters that are up less the others, in each group that needs a majority of its own.
  std::map<std::string_view, int> margins;
  std::uint32_t down = 0;
  for (const ShardReplica& replica : replicas) {
    if (replica.phase == Phase::kJoining) continue;
    const bool up = is_up(replica.node);
    if (!up) ++down;
    margins[promise.data_centers.empty() ? "" : DataCenterOf(map, replica.node)] += up ? 1 : -1;
  }
  if (keyspace::TraitsOf(promise).has_quorums && promise.write > 1) {
    // Replicas that are only cut off would go on serving reads, and miss acknowledged writes.
    const bool reads_meet_writes = promise.read + promise.write > promise.replicas;
    if (down >= promise.write || (reads_meet_writes && down >= promise.read)) return false;
  }
  return std::ranges::all_of(margins, [](const auto& margin) { return margin.second > 0; });
}

void RecordReplaced(const ClusterMap& map, Shard& shard, std::span<const ShardReplica> next) {
  const auto stays = [next](NodeId node) { return RangeContains(next, node, &ShardReplica::node); };
  std::erase_if(shard.replaced, stays);
  if (map.active_version < 12) return;
  const keyspace::Promise& promise = map.KeyspaceOf(shard.id)->promise;
  for (const ShardReplica& replica : shard.replicas) {
    if (!stays(replica.node) && map.nodes.contains(replica.node) && IsStillNeeded(promise, replica))
      shard.replaced.push_back(replica.node);
  }
}

void ForgetReplaced(ClusterMap& map, NodeId node) {
  std::vector<ShardId> waiting;
  for (const auto& [name, keyspace] : map.keyspaces) {
    for (const Shard& shard : keyspace.shards) {
      if (RangeContains(shard.replaced, node)) waiting.push_back(shard.id);
    }
  }
  for (const ShardId id : waiting) {
    Shard& shard = *map.EditShard(id);
    std::erase(shard.replaced, node);
    ++shard.epoch;
  }
}

std::uint32_t QuorumMax(const keyspace::Promise& promise, const Shard& shard) {
  if (shard.replaced.empty()) return UINT32_MAX;
  const auto replaced = static_cast<std::uint32_t>(shard.replaced.size());
  return promise.replicas - std::min(replaced, (promise.replicas - 1) / 2);
}

std::vector<NodeId> OutageTimer::Probe(const ClusterMap& map,
                                       const std::function<bool(NodeId)>& reachable, Instant now,
                                       Duration delay) {
  std::set<std::string_view> reached;
  for (const auto& [id, node] : map.nodes) {
    if (reachable(id)) reached.insert(DataCenterOf(node));
  }
  const std::map<NodeId, Instant> before = std::exchange(since_, {});
  std::vector<NodeId> overdue;
  for (const auto& [id, node] : map.nodes) {
    if (node.dead || reachable(id) || !reached.contains(DataCenterOf(node))) continue;
    const auto known = before.find(id);
    const Instant since = known == before.end() ? now : known->second;
    since_.emplace(id, since);
    if (now - since >= delay) overdue.push_back(id);
  }
  return overdue;
}

}  // namespace coterie::placement
