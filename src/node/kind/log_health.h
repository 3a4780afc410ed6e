#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "node/kind/replica.h"

namespace coterie::node {

class Kind;

/// What this node's replica of a Raft group knows about the group's health.
struct LogHealth {
  ShardId shard;
  bool leads = false;
  bool leaderless = false;  ///< it has known no leader for longer than an election takes
  /// Known only where it leads: the voters that lack entries committed over a second ago.
  std::vector<NodeId> behind{};

  struct Details {
    ReplicaStatus status;
    GroupView group;
    std::map<NodeId, NodeId> relays;
  };
  std::optional<Details> details{};  ///< of a key-value keyspace
};

/// Of every group on this node, the control group included. `ordered`: Node::ordered().
std::vector<LogHealth> LogHealthOf(Kind& ordered);

}  // namespace coterie::node
