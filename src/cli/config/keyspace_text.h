#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "keyspace/promise.h"

namespace coterie::node {
struct NodeConfig;
}

namespace coterie::cli {

/// A keyspace as one word: "cart:replication=leaderless:replicas=3:read=1:write=1"; after the name
/// any of the parts of `keyspace create`, with '-' or '_'. What is left out has its default.
/// Errors: kInvalidConfig; kPromiseContradiction.
Result<keyspace::Promise> ParseKeyspace(std::string_view text);
/// The word that says `promise`. Parts that do not apply to its kind are left out.
std::string KeyspaceText(const keyspace::Promise& promise);

/// "3", or "none" for keyspace::kNoRedisDatabase. Error kInvalidArgument.
Result<std::uint32_t> ParseRedisDatabase(std::string_view text);

/// Completes the keyspaces of a new cluster, where `default_keyspaces` does not say otherwise:
/// Redis database 0 is a keyspace of the Redis model, and `main` has no Redis database.
void AddProductionKeyspaces(node::NodeConfig& config);

}  // namespace coterie::cli
