#include "server/map_metrics.h"

#include <algorithm>
#include <utility>

#include "placement/confinement.h"

namespace coterie::server {
namespace {

bool IsActiveReplica(const placement::ShardReplica& replica) {
  return replica.phase == placement::Phase::kActive;
}

std::uint64_t CountNewActiveReplicas(const placement::Shard& before,
                                     const placement::Shard& after) {
  const auto is_new = [&before](const placement::ShardReplica& replica) {
    const auto was =
        std::ranges::find(before.replicas, replica.node, &placement::ShardReplica::node);
    return IsActiveReplica(replica) &&
           (was == before.replicas.end() || was->phase == placement::Phase::kJoining);
  };
  return static_cast<std::uint64_t>(std::ranges::count_if(after.replicas, is_new));
}

/// Whether `map` has this keyspace too, and not a different one of the same name.
bool HasSameKeyspace(const placement::ClusterMap& map, const placement::Keyspace& keyspace) {
  return map.FindShard(keyspace.shards.front().id) != nullptr;
}

}  // namespace

MapMetrics::MapMetrics(Metrics& metrics)
    : splits_(metrics.counter(Metric::kClusterShardChanges, {"split"})),
      merges_(metrics.counter(Metric::kClusterShardChanges, {"merge"})),
      moves_(metrics.counter(Metric::kClusterShardChanges, {"move"})),
      source_(metrics.AddSource([this](MetricSamples& out) { Collect(out); })) {}

void MapMetrics::Follow(placement::ClusterMapPtr map, bool is_map_follower) {
  version_ = map->version;
  if (is_map_follower) map = nullptr;
  if (map == map_) return;
  if (map != nullptr && map_ != nullptr) CountChanges(*map_, *map);
  map_ = std::move(map);
  counts_.reset();
}

void MapMetrics::CountChanges(const placement::ClusterMap& before,
                              const placement::ClusterMap& after) {
  for (const ShardId id : placement::ChangedShards(before, after)) {
    const placement::Shard* const was = before.FindShard(id);
    const placement::Shard* const is = after.FindShard(id);
    if (was != nullptr && is != nullptr) {
      moves_.Add(CountNewActiveReplicas(*was, *is));
    } else if (is != nullptr) {
      // A range shard keeps its lower half.
      if (is->origin == ShardId() && HasSameKeyspace(before, *after.KeyspaceOf(id))) splits_.Add();
    } else if (was->split.upper != ShardId()) {
      // A leaderless shard is replaced by both of its halves.
      if (after.FindShard(was->split.upper) != nullptr) splits_.Add();
    } else if (was->origin == ShardId() && HasSameKeyspace(after, *before.KeyspaceOf(id))) {
      merges_.Add();
    }
  }
}

MapMetrics::ShardCounts MapMetrics::CountShards(const placement::ClusterMap& map) {
  ShardCounts counts;
  for (const auto& [name, keyspace] : map.keyspaces) {
    for (const placement::Shard& shard : keyspace.shards) {
      if (!std::ranges::all_of(shard.replicas, IsActiveReplica)) {
        ++counts.moving;
      } else if (shard.split.upper != ShardId()) {
        ++counts.splitting;
      } else {
        ++counts.stable;
      }
      if (!placement::IsWithinConfinement(map, keyspace.PlacementOf(shard), shard)) {
        ++counts.misplaced;
      }
    }
  }
  return counts;
}

void MapMetrics::Collect(MetricSamples& out) {
  out.Add(Metric::kMapVersion, static_cast<double>(version_));
  if (map_ == nullptr) return;
  if (!counts_) counts_ = CountShards(*map_);
  out.Add(Metric::kClusterShards, static_cast<double>(counts_->stable), {"stable"});
  out.Add(Metric::kClusterShards, static_cast<double>(counts_->moving), {"moving"});
  out.Add(Metric::kClusterShards, static_cast<double>(counts_->splitting), {"splitting"});
  out.Add(Metric::kClusterMisplacedShards, static_cast<double>(counts_->misplaced));
}

}  // namespace coterie::server
