#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/metrics.h"
#include "placement/cluster_map.h"

namespace coterie::server {

/// The metrics that are derived from the cluster map.
class MapMetrics {
 public:
  explicit MapMetrics(Metrics& metrics);

  /// Counts what has changed since the last call, at a cost that follows the number of changes. A
  /// map follower reports only the version, so that most nodes of a large cluster never visit all
  /// shards.
  void Follow(placement::ClusterMapPtr map, bool is_map_follower);

 private:
  struct ShardCounts {
    std::uint64_t stable = 0;
    std::uint64_t moving = 0;
    std::uint64_t splitting = 0;
    std::uint64_t misplaced = 0;
  };

  static ShardCounts CountShards(const placement::ClusterMap& map);
  void CountChanges(const placement::ClusterMap& before, const placement::ClusterMap& after);
  void Collect(MetricSamples& out);

  Counter& splits_;
  Counter& merges_;
  Counter& moves_;
  std::uint64_t version_ = 0;
  placement::ClusterMapPtr map_;       // null on a map follower
  std::optional<ShardCounts> counts_;  // of map_, once they have been read
  const std::shared_ptr<const Metrics::Source> source_;
};

}  // namespace coterie::server
