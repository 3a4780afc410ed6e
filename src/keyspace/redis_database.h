#pragma once

#include <cstdint>
#include <limits>
#include <string>

#include "keyspace/promise.h"

namespace coterie::keyspace {

/// Promise::redis_database of a keyspace that no SELECT leads to.
inline constexpr std::uint32_t kNoRedisDatabase = std::numeric_limits<std::uint32_t>::max();
/// The keyspace that is Redis database 0 in a new cluster.
inline constexpr char kRedisKeyspace[] = "redis";

/// Whether the keyspace has the Redis model, which etcd clients do not share.
inline bool HoldsRedis(const Promise& promise) { return promise.partition == Partition::kBySlot; }

/// The number as Redis replies show it: -1 for kNoRedisDatabase.
inline std::int64_t SignedRedisDatabase(std::uint32_t number) {
  return number == kNoRedisDatabase ? -1 : std::int64_t{number};
}

/// The number in decimal, or `none` for kNoRedisDatabase.
inline std::string RedisDatabaseText(std::uint32_t number, const char* none = "none") {
  return number == kNoRedisDatabase ? none : std::to_string(number);
}

}  // namespace coterie::keyspace
