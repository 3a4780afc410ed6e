#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "keyspace/placement_rules.h"
#include "placement/cluster_map.h"

// What a keyspace::Placement allows on the nodes of a cluster map. keyspace::MayVote answers the
// same question for the name of a data center. All functions are pure.
namespace coterie::placement {

/// Whether `node` may be among Shard::replicas. False for a removed node, unless any is allowed.
bool MayHoldReplica(const ClusterMap& map, const keyspace::Placement& placement, NodeId node);

/// Orders the allowed data centers for the next voter of a Raft shard that has `voters_there` in
/// this one; lower is better. It spreads voters evenly, and `leaders_in` wins ties.
inline std::uint32_t DataCenterCost(const keyspace::Placement& placement,
                                    std::string_view data_center, std::uint32_t voters_there) {
  return (2 * voters_there) + (data_center == placement.leaders_in ? 0 : 1);
}

/// The active replicas in the data center of `leaders_in`, in their order, without those on
/// draining nodes. Empty: any replica may lead.
std::vector<NodeId> PreferredLeaders(const ClusterMap& map, const keyspace::Placement& placement,
                                     const Shard& shard);
/// Whether a leader on `node` satisfies `leaders_in` as far as the shard's replicas allow.
bool MayLead(const ClusterMap& map, const keyspace::Placement& placement, const Shard& shard,
             NodeId node);

/// Whether the node has a replica in any phase, or a non-voter.
bool HasCopy(const Shard& shard, NodeId node);
/// Whether no copy of the shard, in any phase, is on a node outside the confinement.
bool IsWithinConfinement(const ClusterMap& map, const keyspace::Placement& placement,
                         const Shard& shard);
/// The same for all shards that have keys in [begin, end). `end` "": up to the last key.
bool IsSpanWithinConfinement(const ClusterMap& map, const Keyspace& keyspace,
                             std::string_view begin, std::string_view end);

/// Whether the node has a copy that is confined to the node's present data center, among others.
bool HoldsConfinedData(const ClusterMap& map, NodeId node);

/// The nodes that are not draining and may hold a replica.
std::uint32_t CountAllowedNodes(const ClusterMap& map, const keyspace::Placement& placement);
/// Whether the cluster has the nodes that the placement needs for `replicas` voters. Error
/// kTooFewNodes, which also names a data center that does not exist.
Status CheckCapacity(const ClusterMap& map, const keyspace::Placement& placement,
                     std::uint32_t replicas);

/// The placement that a span of a range keyspace gets when `wanted` is requested. A span is never
/// less confined than its keyspace, so it inherits the confinement if it names none. Errors:
/// kPromiseContradiction, kTooFewNodes.
Result<keyspace::Placement> SpanPlacement(const ClusterMap& map, const Keyspace& keyspace,
                                          keyspace::Placement wanted);
/// Whether `inner` allows no data center that `outer` forbids.
bool IsAtLeastAsConfined(const keyspace::Placement& inner, const keyspace::Placement& outer);

}  // namespace coterie::placement
