#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/executor.h"

namespace coterie::redis {

/// What INFO reports of a database of the Redis model, for all of its shards.
struct MemoryUse {
  std::uint64_t used_bytes = 0;
  std::uint64_t evicted_keys = 0;
  std::uint64_t maxmemory = 0;
  std::string policy = "noeviction";
};

/// Asks each shard of `context`'s keyspace. Health checks send INFO too, so without a quick
/// response from a majority it settles for a stale one. nullopt: a shard did not respond at all.
runtime::Task<std::optional<MemoryUse>> MeasureMemory(runtime::World* world, Executor* commands,
                                                      Context context);

}  // namespace coterie::redis
