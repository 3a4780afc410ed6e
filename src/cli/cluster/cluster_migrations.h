#pragma once

#include <string>
#include <vector>

#include "client/cluster_nodes.h"

// The migrations of stored data (service/migration/), across all nodes.
namespace coterie::cli {

/// An array of those that the nodes' reports list as unfinished.
Json PendingMigrations(const std::vector<NodeView>& nodes);
/// A line for each item of PendingMigrations.
std::string MigrationsText(const Json& pending);

/// Tells all nodes that a restore may have brought old objects. A node that misses it looks for
/// them when it next becomes a leader. Blocks.
void RestartMigrations(const ClusterChoice& cluster);

}  // namespace coterie::cli
