#include "node/settings/redis_cluster.h"

#include <fmt/format.h>

#include "keyspace/redis_database.h"
#include "keyspace/traits.h"
#include "node/settings/setting_text.h"

namespace coterie::node {

RedisClusterMode RedisClusterModeOf(const Policy& policy, const placement::Keyspace& keyspace) {
  using enum RedisClusterMode;
  const keyspace::Promise& promise = keyspace.promise;
  if (keyspace::TraitsOf(promise).model != keyspace::Model::kKv) return kNo;
  const auto found = policy.settings.find({promise.name, std::string(kRedisClusterSetting)});
  if (found != policy.settings.end()) {
    if (found->second == "yes") return kYes;
    return found->second == "auto" ? kAuto : kNo;
  }
  if (!keyspace::HoldsRedis(promise)) return kNo;
  // Cluster clients use only database 0.
  return keyspace.shards.size() > 1 && promise.redis_database == 0 ? kYes : kAuto;
}

Result<std::string> CheckedRedisCluster(const keyspace::Promise& promise, std::string_view value) {
  if (value.empty()) return std::string();
  if (keyspace::TraitsOf(promise).model != keyspace::Model::kKv) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("redis_cluster needs a raft or primary keyspace that holds keys and is "
                            "not partitioned by range, which '{}' is not.",
                            promise.name));
  }
  const Result<bool> enabled = ParseBool(value);
  if (!enabled && value != "auto") {
    return Fail(ErrorCode::kInvalidConfig,
                fmt::format("redis_cluster = '{}': it must be yes, no or auto.", value));
  }
  if (enabled && !*enabled) return std::string("no");
  return std::string(enabled ? "yes" : "auto");
}

}  // namespace coterie::node
