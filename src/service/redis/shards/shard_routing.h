#pragma once

// Which shard of its keyspace a command runs on. Context::shard is 0 for a keyspace of one shard,
// whose replica is found by name.

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "keyspace/redis_database.h"
#include "placement/cluster_map.h"
#include "service/redis/executor.h"

namespace coterie::redis {

/// Whether the keyspace's keys are spread over several shards by hash slot.
inline bool IsSharded(const placement::Keyspace& keyspace) {
  return keyspace.shards.size() > 1 && keyspace::HoldsRedis(keyspace.promise);
}

/// Whether a shard has yet to be chosen for the command.
inline bool IsUnrouted(const Context& context) {
  return context.shard == ShardId() && IsSharded(*context.keyspace);
}

/// The shard that the command runs on. Requires: it is routed.
inline ShardId ShardIdOf(const Context& context) {
  return context.shard != ShardId() ? context.shard : context.keyspace->shards.front().id;
}

/// The position of one of a sharded keyspace's shards, whose IDs are consecutive.
inline std::size_t ShardIndexOf(const placement::Keyspace& keyspace, ShardId shard) {
  return shard - keyspace.shards.front().id;
}

/// The same shard as ShardIdOf. Null: the command was routed in an earlier keyspace of that name.
const placement::Shard* RoutedShardOf(const Context& context);

/// The values of Context::shard that reach each shard once, in the order of their slots.
std::vector<ShardId> RoutesOf(const placement::Keyspace& keyspace);

/// Requires: IsSharded.
ShardId ShardOfSlot(const placement::Keyspace& keyspace, std::uint32_t slot);

/// Sets `context.shard` by the command's keys; a command without keys gets the first shard. Returns
/// the encoded error if they are in several slots, and else "". Requires: IsUnrouted.
std::string RouteByKeys(Context& context, const OwnedWords& words);

}  // namespace coterie::redis
