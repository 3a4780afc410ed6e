#pragma once

#include "node/host/transport.h"
#include "node/node.h"
#include "node/route/shard_client.h"

namespace coterie::node::testing {

/// A ShardClient for the ordered shards of a bare node. The node outlives it.
struct NodeRoutes {
  explicit NodeRoutes(Node& node)
      : kinds(KindsOf(node)),
        directory(node.config().id, node.control(), kinds),
        shards(node.world(), directory, &node.transport(), nullptr) {}
  static Kinds KindsOf(Node& node) {
    Kinds kinds;
    kinds.Add(keyspace::Replication::kRaft, node.ordered());
    return kinds;
  }

  Kinds kinds;
  Directory directory;
  ShardClient shards;
};

}  // namespace coterie::node::testing
