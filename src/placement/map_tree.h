#pragma once

#include <cstddef>
#include <vector>

#include "placement/cluster_map.h"

// The tree through which the nodes of a large cluster receive the cluster map. Its roots are the
// voters, which replicate the control group. All other nodes are map followers.
namespace coterie::placement {

/// The most followers of its own data center whose parent one node is.
inline constexpr std::size_t kMapTreeFanOut = 8;

/// The nodes that are to vote in the control group and in `main`'s. Empty before the first map.
std::vector<NodeId> VotersOf(const ClusterMap& map);

/// Whether the cluster is large and `node` is not one of its voters.
bool IsMapFollower(const ClusterMap& map, NodeId node);

/// The nodes from which `node` takes the map, in order of preference: its parent, two alternates,
/// its other ancestors, and every voter. Empty for a voter. All but the voters are in the node's
/// data center and have lower IDs, so there is no cycle, and a node that joins changes the result
/// of no other node unless it becomes a voter. A data center without a voter takes the map from
/// outside through one node. Linear in the number of nodes.
std::vector<NodeId> UpstreamsOf(const ClusterMap& map, NodeId node);

}  // namespace coterie::placement
