#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "keyspace/promise.h"
#include "keyspace/redis_database.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {

/// The partition that `--model NAME` stands for. Error kInvalidArgument, which lists the names.
Result<Partition> ParseDataModel(std::string_view name);

/// Whether `after` is `before` converted to the Redis model.
constexpr bool ConvertsToRedis(const Promise& before, const Promise& after) {
  return before.partition == Partition::kUsual && after.partition == Partition::kBySlot;
}

/// The name of the keyspace that a cluster creates by itself for a Redis database.
inline std::string DefaultKeyspaceOf(std::uint32_t redis_database) {
  return kRedisKeyspace + (redis_database == 0 ? std::string() : std::to_string(redis_database));
}

/// Whether it has the data model of `main`, so that a restore or an import can fill it with etcd's
/// keys. Nothing in the keys tells such a copy from a Redis database.
inline bool HasEtcdModel(const Promise& promise) {
  return promise.partition == Partition::kUsual && TraitsOf(promise).model == Model::kKv;
}

/// Whether its keys are in several logs, which have no common order and no common transactions.
inline bool IsShardedRedis(const Promise& promise) {
  return HoldsRedis(promise) && promise.shards > 1;
}

}  // namespace coterie::keyspace
