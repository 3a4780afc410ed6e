#include "node/paxos/voters.h"

#include <algorithm>
#include <utility>

#include "keyspace/tables.h"
#include "placement/data_centers.h"

namespace coterie::node::registers {

paxos::Replicas ReplicasIn(const placement::ClusterMap& map, const placement::Shard& shard,
                           std::string_view data_center) {
  paxos::Replicas replicas = ReplicasOf(WithinDataCenter(map, shard, data_center));
  // A removed node keeps its vote for a while, and the map no longer has its data center. Counting
  // it in each only makes majorities larger, which is done as far as the others can form one.
  const std::size_t present = replicas.voters.size();
  for (const placement::ShardReplica& replica : shard.replicas) {
    const bool removed =
        replica.phase != placement::Phase::kJoining && !map.nodes.contains(replica.node);
    if (removed && replicas.voters.size() + 1 < 2 * present)
      replicas.voters.push_back(replica.node);
  }
  return replicas;
}

bool HasLocalRegisters(const placement::ClusterMap& map, ShardId shard) {
  const placement::Keyspace* const keyspace = map.KeyspaceOf(shard);
  return keyspace != nullptr && !keyspace->promise.data_centers.empty();
}

paxos::Replicas ReplicasOfRegister(const placement::ClusterMap& map, ShardId shard,
                                   std::string_view key) {
  const placement::Shard* const found = map.FindShard(shard);
  if (found == nullptr) return {};
  const std::string_view data_center =
      HasLocalRegisters(map, shard) ? keyspace::DataCenterOfRegister(key) : "";
  return data_center.empty() ? ReplicasOf(*found) : ReplicasIn(map, *found, data_center);
}

bool HasLocalMajorities(const placement::ClusterMap& map, ShardId shard,
                        const std::function<bool(NodeId)>& responded) {
  const placement::Keyspace* const keyspace = map.KeyspaceOf(shard);
  return keyspace != nullptr &&
         std::ranges::all_of(keyspace->promise.data_centers, [&](const auto& entry) {
           const paxos::Replicas local = ReplicasIn(map, *map.FindShard(shard), entry.first);
           return local.voters.empty() ||
                  std::cmp_greater_equal(std::ranges::count_if(local.voters, responded),
                                         local.majority());
         });
}

}  // namespace coterie::node::registers
