#pragma once

#include <span>

#include "base/status.h"
#include "placement/cluster_map.h"

// Replicas that an operator has placed (Shard::assigned). They are exempt from balancing, but an
// assignment never holds up a drain or a repair.
namespace coterie::placement {

/// Whether a shard of the keyspace may have exactly these replicas. Error kInvalidArgument.
Status CheckAssignment(const ClusterMap& map, const Keyspace& keyspace,
                       std::span<const NodeId> nodes);

/// Whether the shard has an assignment that still passes that check. Any other is ignored.
inline bool IsAssigned(const ClusterMap& map, const Keyspace& keyspace, const Shard& shard) {
  return !shard.assigned.empty() && CheckAssignment(map, keyspace, shard.assigned);
}

}  // namespace coterie::placement
