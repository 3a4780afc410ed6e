#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/control/policy.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// The setting of a keyspace that says how Redis Cluster clients are served.
inline constexpr std::string_view kRedisClusterSetting = "redis_cluster";
inline constexpr std::string_view kRedisClusterHelp =
    "redirect Redis clients to the leader with MOVED: all (yes), those that ask for the slots "
    "(auto), or none, with CLUSTER disabled (no)";

enum class RedisClusterMode : std::uint8_t {
  kNo,    ///< as a standalone server
  kAuto,  ///< one master has all slots; only connections that ask for them are redirected
  kYes,   ///< each shard's leader has its slots; all connections are redirected
};

/// Without a setting it is kNo outside the Redis model, kYes for database 0 with several shards,
/// and else kAuto.
RedisClusterMode RedisClusterModeOf(const Policy& policy, const placement::Keyspace& keyspace);

/// The stored form of `value`; "" is the default. Errors: kInvalidConfig; kUnimplemented: the
/// keyspace has no leader to redirect to.
Result<std::string> CheckedRedisCluster(const keyspace::Promise& promise, std::string_view value);

}  // namespace coterie::node
