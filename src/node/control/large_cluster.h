#pragma once

#include <cstddef>

#include "placement/cluster_map.h"

namespace coterie::node {

inline constexpr std::size_t kLargeNodesMax = 2'000;
/// A cluster is large (ClusterMap::large) once it has had more nodes than this.
/// sim/server/tree_threshold_sim_test.cc measures what that saves.
inline constexpr std::size_t kSmallClusterNodesMax = 32;

/// Setting this to "yes" makes a cluster of any size large. It is stored as ClusterMap::large.
inline constexpr char kLargeClusterSetting[] = "large_cluster";
inline constexpr char kLargeClusterHelp[] =
    "whether only the voters replicate the cluster map and `main`; set by the 33rd node, and "
    "cannot be undone";

/// False only while entries from before version 11 are replayed.
inline bool MayBeLarge(const placement::ClusterMap& map) { return map.active_version >= 11; }

}  // namespace coterie::node
