#pragma once

// Spreads the leaders of a sharded Redis database over its nodes. Elections alone would leave a
// node that has restarted without any, and clients that follow the leaders would not use it.

#include <functional>

#include "base/ids.h"
#include "node/kind/kv_keyspace.h"
#include "placement/cluster_map.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis {

/// The active replica that should lead the shard: the one whose node is preferred for the fewest
/// of the keyspace's earlier shards. 0: there is none.
NodeId PreferredShardLeader(const placement::ClusterMap& map, ShardId shard);

/// While this node leads the shard, transfers the leadership to the preferred replica once that has
/// kept up with the log for five seconds. It runs until it is cancelled.
runtime::Task<void> BalanceShardLeader(runtime::World* world, ShardId shard,
                                       std::function<placement::ClusterMapPtr()> map,
                                       std::function<node::KvKeyspace*(ShardId)> replica,
                                       std::function<bool(NodeId)> connected);

}  // namespace coterie::redis
