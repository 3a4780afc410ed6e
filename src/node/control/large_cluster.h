#pragma once

#include <cstddef>

#include "base/feature.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// The node limit once Feature::kLargeClusters is active. A cluster is large (ClusterMap::large)
/// from the time it has more than kNodesMax nodes.
inline constexpr std::size_t kLargeNodesMax = 2'000;

/// Setting this to "yes" makes a cluster of any size large. It is stored as ClusterMap::large.
inline constexpr char kLargeClusterSetting[] = "large_cluster";
inline constexpr char kLargeClusterHelp[] =
    "whether only the voters replicate the cluster map and `main`; set by the 101st node, and "
    "cannot be undone";

inline bool MayBeLarge(const placement::ClusterMap& map) {
  return HasFeature(map.active_version, Feature::kLargeClusters);
}

}  // namespace coterie::node
