#pragma once

#include <string>
#include <vector>

#include "keyspace/promise.h"
#include "node/node.h"
#include "runtime/task.h"

namespace coterie::sim {

/// Whether the keyspace is created in the running cluster, and not by `default_keyspaces`.
bool IsMadeLater(const keyspace::Promise& promise);

/// The keyspaces of a demo, with the databases of redis_workload.h.
std::vector<keyspace::Promise> FirstKeyspaces();

/// Creates the keyspaces through `node`, and retries until its map has them.
runtime::Task<void> CreateKeyspaces(node::Node* node, std::vector<keyspace::Promise> keyspaces);

/// Converts the keyspaces to the Redis model within a few seconds, and retries until the map
/// of `node` shows that.
runtime::Task<void> ConvertToRedisModel(node::Node* node, std::vector<std::string> keyspaces);

/// Turns `leader_leases` on for all Raft keyspaces, then off for a moment, and on again. Changes
/// that fail are not retried.
runtime::Task<void> ToggleLeaderLeases(node::Node* node);

}  // namespace coterie::sim
