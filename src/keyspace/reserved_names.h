#pragma once

#include <algorithm>
#include <array>
#include <string_view>

#include "keyspace/events.h"
#include "keyspace/redis_database.h"
#include "keyspace/streams.h"

// The keyspace names that belong to Coterie or to one protocol. Most of these keyspaces are created
// when they are first used, and grants go by name, so a client that created one first would own
// what others store in it.
namespace coterie::keyspace {

/// Whether Coterie, or a protocol other than Redis, keeps its data under that name.
inline bool IsNonRedisName(std::string_view name) {
  constexpr std::array<std::string_view, 6> kNames = {"main",     kStreamKeyspace, kEventKeyspace,
                                                      kEventKeys, "sagas",         "live-views"};
  return name.starts_with("coterie-") || std::ranges::find(kNames, name) != kNames.end();
}

/// Whether only an administrator of the cluster may create a keyspace of that name.
inline bool IsReservedName(std::string_view name) {
  constexpr std::string_view kRedis = kRedisKeyspace;
  return IsNonRedisName(name) ||
         (name.starts_with(kRedis) &&
          name.find_first_not_of("0123456789", kRedis.size()) == std::string_view::npos);
}

}  // namespace coterie::keyspace
