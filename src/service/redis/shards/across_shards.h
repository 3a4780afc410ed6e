#pragma once

// Commands about a whole database that has several shards. They run on each shard, and their
// replies are combined. None is atomic across shards.

#include <functional>
#include <string>
#include <vector>

#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/executor.h"

namespace coterie::redis {

/// KEYS, SCAN, DBSIZE, RANDOMKEY, FLUSHDB, FLUSHALL, SCRIPT, FUNCTION and CONFIG.
bool SpansShards(const Command& command);

/// Runs a command on the shard that its context names, and returns the encoded reply.
using RunOnShard = std::function<runtime::Task<std::string>(Context context, OwnedWords words)>;

/// Returns the encoded reply. KEYS, SCAN, DBSIZE and RANDOMKEY cover only `shards`, which are in
/// ascending order; the other commands need all of them there. Requires: SpansShards.
runtime::Task<std::string> RunAcrossShards(runtime::World* world, RunOnShard run, Context context,
                                           OwnedWords words, std::vector<ShardId> shards);

}  // namespace coterie::redis
