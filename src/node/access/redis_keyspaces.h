#pragma once

#include "access/rights.h"
#include "keyspace/promise.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// Whether the keyspace has no data of another protocol. A database number does not tell: `main`,
/// SQL databases, views and Coterie's own keyspaces can have one too.
bool HoldsOnlyRedisData(const keyspace::Promise& promise);

/// Those of such keyspaces that have a database number or a default database's name, and the
/// default databases that SELECT has not created yet.
access::RedisKeyspaces RedisKeyspacesOf(const placement::ClusterMap& map);

}  // namespace coterie::node
