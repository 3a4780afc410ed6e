#include "node/settings/redis_flushall.h"

#include <fmt/format.h>

#include "base/feature.h"
#include "keyspace/redis_database.h"
#include "node/settings/setting_text.h"

namespace coterie::node {

Result<std::string> CheckedRedisFlushall(const placement::ClusterMap& map,
                                         const keyspace::Promise& promise, std::string_view value) {
  const Result<bool> enabled = ParseBool(value.empty() ? "no" : value);
  if (!enabled) {
    return Fail(ErrorCode::kInvalidConfig,
                fmt::format("redis_flushall = '{}': it must be yes or no.", value));
  }
  if (!*enabled) return std::string();
  if (!keyspace::HoldsRedis(promise)) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("redis_flushall needs the Redis model, which '{}' does not have.",
                            promise.name));
  }
  if (!HasFeature(map.active_version, Feature::kRedisFlushall)) {
    return Fail(ErrorCode::kUnimplemented, "Upgrade all nodes before you enable redis_flushall.");
  }
  return std::string("yes");
}

}  // namespace coterie::node
