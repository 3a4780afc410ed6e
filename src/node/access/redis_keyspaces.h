#pragma once

#include "access/rights.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// The keyspaces that Redis's key patterns cover (keyspace/redis_patterns.h), with the default
/// databases that SELECT has not created yet.
access::RedisKeyspaces RedisKeyspacesOf(const placement::ClusterMap& map);

}  // namespace coterie::node
