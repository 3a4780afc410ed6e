#include "node/repair/rebuild_sources.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "placement/confinement.h"
#include "placement/hash_range.h"

namespace coterie::node {
namespace {

/// It does not tell reactors apart, because a node that cannot start is judged by another.
bool MayBeStoredIn(const keyspace::Traits& kind, const Stores& stores) {
  return std::ranges::any_of(stores, [&kind](const std::string& store) {
    if (store.ends_with("wal")) return true;
    if (kind.agreement == keyspace::Agreement::kLog) {
      return store.ends_with(kind.model == keyspace::Model::kStreams ? "streams-large" : "groups");
    }
    // The conditional writes of leaderless keyspaces use registers too.
    return store.ends_with("registers") ||
           store.ends_with(kind.agreement == keyspace::Agreement::kNone ? "cells" : "pbft");
  });
}

/// "": the replica on `node` can recover from so many others.
std::string_view ObstacleToRebuild(const keyspace::Traits& kind, const placement::Shard& shard,
                                   NodeId node, std::size_t others, bool replaced) {
  const bool votes =
      std::ranges::count(shard.replicas, node, &placement::ShardReplica::node) != 0 ||
      std::ranges::count(shard.replaced, node) != 0;
  const std::size_t voters_max = shard.replicas.size() + shard.replaced.size();
  if (others == 0) {
    const bool alone = shard.id != kMainShard && shard.replicas.size() == 1 &&
                       shard.non_voters.empty();  // it then goes on from its own files
    return alone && !replaced ? "" : "has no other replica";
  }
  if (kind.agreement == keyspace::Agreement::kLog && votes && 2 * others <= voters_max) {
    return "has no majority without this node";
  }
  if (kind.appointed && shard.leadership.in_sync == std::vector{node}) {
    return "has no other replica that is in sync";
  }
  return replaced && placement::IsSealed(shard) ? "is finishing a split" : "";
}

}  // namespace

Result<std::set<NodeId>> SourcesOfRebuild(const placement::ClusterMap& map, NodeId node,
                                          const Stores& stores) {
  if (!map.nodes.contains(node)) return Fail(ErrorCode::kTooFewReplicas, "the node was removed");
  std::set<NodeId> sources;
  for (const auto& [name, held] : map.keyspaces) {
    const keyspace::Traits& kind = keyspace::TraitsOf(held.promise);
    const bool replaced = MayBeStoredIn(kind, stores);
    for (const placement::Shard& shard : held.shards) {
      // The voters of `main` are those of the cluster map, which every node needs.
      if (shard.id != kMainShard && !placement::HasCopy(shard, node)) continue;
      std::size_t others = 0;
      for (const placement::ShardReplica& replica : shard.replicas) {
        if (replica.node == node || !map.nodes.contains(replica.node)) continue;
        sources.insert(replica.node);
        if (replica.phase != placement::Phase::kJoining) ++others;
      }
      const std::string_view obstacle = ObstacleToRebuild(kind, shard, node, others, replaced);
      if (obstacle.empty()) continue;
      return Fail(ErrorCode::kTooFewReplicas,
                  fmt::format("shard {} of keyspace '{}' {}", shard.id.value, name, obstacle));
    }
  }
  return sources;
}

}  // namespace coterie::node
