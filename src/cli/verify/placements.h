#pragma once

#include <map>
#include <string>
#include "client/cluster_nodes.h"
#include "verify/guarantees/availability.h"

namespace coterie::cli {

using Placements = std::map<std::string, verify::Placement>;

/// Where the replicas and leaders of each keyspace are now. Empty if the cluster does not say.
/// Blocks.
Placements FindPlacements(const ClusterChoice& cluster);

}  // namespace coterie::cli
