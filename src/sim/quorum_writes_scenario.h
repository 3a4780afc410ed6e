#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "keyspace/promise.h"

// Three nodes with a leaderless keyspace at R = W = 2, and one client that sends one command at a
// time. Each function returns the replies that a single Redis server would not have given.
namespace coterie::sim {

/// One replica misses a write, and then gets a write that depends on it.
std::vector<std::string> RunWritesAtLaggingReplica(std::uint64_t seed, keyspace::Conflict conflict);

/// One replica misses a PERSIST, and is cut off until the old deadline has passed.
std::vector<std::string> RunMissedPersist(std::uint64_t seed);

}  // namespace coterie::sim
