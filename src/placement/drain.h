#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "placement/cluster_map.h"

namespace coterie::placement {

/// What a replica on a machine that drains waits for.
enum class DrainWait : std::uint8_t {
  kCopy,      ///< another machine copies it, and has not everything yet
  kHandOver,  ///< it has a successor, and has still to hand over what only it has
  kTurn,      ///< other moves come first
  kPlace,     ///< every machine that stays has a replica of the shard already
};
/// "is copied by", "has still to hand over", ...: followed by the machine's name for kCopy.
std::string_view ToText(DrainWait wait);

/// Replicas of one keyspace that wait for the same.
struct DrainStep {
  std::string keyspace;
  DrainWait wait = DrainWait::kTurn;
  NodeId copier;  ///< kCopy
  std::size_t replicas = 0;
  friend bool operator==(const DrainStep&, const DrainStep&) = default;
};
/// What is left on `node`, and what that waits for; empty: nothing but the node's own groups, which
/// it leaves within a second while a majority is up. Pure.
std::vector<DrainStep> DrainStepsOf(const ClusterMap& map, NodeId node);

}  // namespace coterie::placement
