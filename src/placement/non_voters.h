#pragma once

#include <cstddef>
#include <vector>

#include "placement/cluster_map.h"

namespace coterie::placement {

/// The next non-voters of one shard.
struct NonVoterChange {
  ShardId shard;
  Epoch from;  ///< the epoch that the change was planned for
  std::vector<NodeId> non_voters;
  friend bool operator==(const NonVoterChange&, const NonVoterChange&) = default;
};

inline constexpr std::size_t kNonVoterChangesMax = 1024;

/// Up to kNonVoterChangesMax changes that give each shard the non-voters of its placement, as far
/// as there are nodes. A new one goes to an unused failure domain, then to the node with the
/// fewest. No quorum counts a non-voter, so one is added or dropped in a single step. Pure.
std::vector<NonVoterChange> NextNonVoters(const ClusterMap& map);

/// Makes `change`. False, and nothing changed: the shard is gone or has another epoch, or its
/// placement does not allow one of the nodes.
bool ApplyNonVoters(ClusterMap& map, const NonVoterChange& change);

}  // namespace coterie::placement
