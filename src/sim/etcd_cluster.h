#pragma once

#include <cstdint>
#include <vector>

#include "keyspace/promise.h"
#include "sim/cluster.h"

namespace coterie::sim {

/// Whole Coterie processes as the system under test, asked over their etcd doors. They have the
/// keyspaces of a demo, and `more`. `sites`: the machines are dealt to so many; 0: each is its own.
/// `varied`: with odd seeds the engines draw cache misses and write stalls, and with half of all
/// seeds the Raft keyspaces use leader leases. Of the plan's ledgers, a third then have the Redis
/// model, and a third are converted to it.
ClusterFactory EtcdClusterFactory(std::vector<keyspace::Promise> more = {}, std::uint32_t sites = 0,
                                  bool varied = false);

}  // namespace coterie::sim
