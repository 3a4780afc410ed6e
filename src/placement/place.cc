#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "keyspace/sites.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"
#include "placement/data_centers.h"
#include "placement/occupancy.h"
#include "placement/plan.h"
#include "placement/sites.h"

namespace coterie::placement {

Result<Keyspace> Place(const ClusterMap& map, const keyspace::Promise& promise, ShardId first) {
  COT_ASSERT(promise.replicas > 0 && promise.shards > 0);
  Occupancy occupancy(map);
  const std::uint32_t replicas = ReplicasOf(map, promise);
  if (replicas == 0 || occupancy.open_nodes().size() < replicas) {
    return Fail(ErrorCode::kTooFewNodes,
                fmt::format("Keyspace '{}' wants {} replicas, and {} nodes are available.",
                            promise.name, promise.replicas, occupancy.open_nodes().size()));
  }
  for (const auto& [name, wanted] : promise.data_centers) {
    if (CountOpenNodes(map, name) >= wanted) continue;
    return Fail(
        ErrorCode::kTooFewNodes,
        fmt::format("Keyspace '{}' wants {} replicas in data center '{}', which has {} nodes.",
                    promise.name, wanted, name, CountOpenNodes(map, name)));
  }
  occupancy.Restrict(map, promise);
  // In a site all copies share one.
  const bool counts_domains = !keyspace::HasSites(promise) && !keyspace::HoldsTables(promise);
  if (counts_domains && occupancy.open_domains() < promise.write) {
    return Fail(ErrorCode::kTooFewNodes,
                fmt::format("Keyspace '{}' waits for {} replicas in distinct failure domains, and "
                            "there are {} of those.",
                            promise.name, promise.write, occupancy.open_domains()));
  }
  Keyspace keyspace{.promise = promise};
  keyspace.promise.split_at.clear();  // from now on the shards say it
  occupancy.Enter({}, /*counted=*/false);
  for (std::uint32_t i = 0; i < promise.shards; ++i) {
    std::vector<NodeId> nodes;
    while (nodes.size() < replicas) {
      nodes.push_back(*occupancy.Best(nodes, nodes));
      occupancy.Add(nodes.back());
    }
    Shard shard{.id = first + i, .epoch = Epoch(1)};
    for (const NodeId node : nodes) shard.replicas.push_back({.node = node});
    if (i > 0 && !promise.split_at.empty()) shard.begin = promise.split_at[i - 1];
    if (keyspace::TraitsOf(promise).appointed) {
      shard.leadership = primary::Found(std::move(nodes), shard.id.value);
    }
    keyspace.shards.push_back(std::move(shard));
  }
  return keyspace;
}

std::vector<NodeId> Drained(const ClusterMap& map) {
  std::vector<NodeId> drained;
  for (const auto& [id, node] : map.nodes) {
    const auto on_it = [&](const Shard& shard) {
      return std::ranges::find(shard.replicas, id, &ShardReplica::node) != shard.replicas.end();
    };
    const bool holds = std::ranges::any_of(map.keyspaces, [&](const auto& entry) {
      return std::ranges::any_of(entry.second.shards, on_it);
    });
    if (node.draining && !holds) drained.push_back(id);
  }
  return drained;
}

}  // namespace coterie::placement
