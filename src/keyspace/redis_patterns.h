#pragma once

#include <cstdint>
#include <string_view>

#include "keyspace/data_model.h"
#include "keyspace/events.h"
#include "keyspace/promise.h"
#include "keyspace/redis_database.h"
#include "keyspace/reserved_names.h"

// Which keyspaces the key patterns of Redis's ACL cover.
namespace coterie::keyspace {

/// SELECT creates the databases below this number.
inline constexpr std::uint32_t kDefaultRedisDatabaseCount = 16;

/// Whether it is `redis`, or one of `redis1` to `redis15`.
inline bool IsDefaultRedisName(std::string_view name) {
  for (std::uint32_t number = 0; number < kDefaultRedisDatabaseCount; ++number) {
    if (name == DefaultKeyspaceOf(number)) return true;
  }
  return false;
}

/// Whether neither its name nor its data model belongs to another protocol. A database number does
/// not tell: `main`, SQL databases, views and Coterie's own keyspaces can have one too.
inline bool HoldsOnlyRedisData(const Promise& promise) {
  if (HoldsRedis(promise)) return promise.name != "main" && promise.name != kEventKeys;
  return promise.partition == Partition::kUsual && !IsNonRedisName(promise.name);
}

/// Once Feature::kClosedToRedisPatterns is active.
inline bool IsCoveredByRedisPatterns(const Promise& promise) {
  const bool is_open =
      promise.redis_database != kNoRedisDatabase && !promise.closed_to_redis_patterns;
  return HoldsOnlyRedisData(promise) && (is_open || IsDefaultRedisName(promise.name));
}

}  // namespace coterie::keyspace
