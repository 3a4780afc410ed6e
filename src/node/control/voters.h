#pragma once

#include <cstddef>

#include "node/control/apply.h"

// How many nodes a cluster may have, which of them vote, and when it is large.
namespace coterie::node {

std::size_t NodesMax(const placement::ClusterMap& map);

/// Chooses the nodes that vote in the control group and in `main`'s, and lists them as the replicas
/// of `main`'s shard. A voter keeps its vote until it drains or is removed. A vacancy goes to the
/// oldest node; from version 11, to the oldest in the data centers with the fewest voters. A large
/// cluster also replaces voters to even out its data centers.
void PlaceVoters(placement::ClusterMap& map);

/// Applies kLargeClusterSetting. Requires: MayBeLarge. Error kInvalidArgument: it cannot be undone.
ControlOutcome SetLargeCluster(placement::ClusterMap& map, const control::Setting& command);

}  // namespace coterie::node
