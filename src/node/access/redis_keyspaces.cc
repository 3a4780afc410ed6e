#include "node/access/redis_keyspaces.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "keyspace/data_model.h"
#include "keyspace/events.h"
#include "keyspace/redis_database.h"
#include "node/control/apply.h"

namespace coterie::node {
namespace {

constexpr std::uint32_t kDefaultRedisDatabaseCount = 16;
constexpr std::string_view kInternalKeyspacePrefix = "coterie-";

}  // namespace

bool HoldsOnlyRedisData(const keyspace::Promise& promise) {
  if (promise.name == kMainKeyspace || promise.name == keyspace::kEventKeys) return false;
  if (keyspace::HoldsRedis(promise)) return true;
  return promise.partition == keyspace::Partition::kUsual &&
         !promise.name.starts_with(kInternalKeyspacePrefix);
}

access::RedisKeyspaces RedisKeyspacesOf(const placement::ClusterMap& map) {
  access::RedisKeyspaces found;
  for (std::uint32_t number = 0; number < kDefaultRedisDatabaseCount; ++number) {
    std::string name = keyspace::DefaultKeyspaceOf(number);
    const placement::Keyspace* const existing = map.Find(name);
    if (existing == nullptr || HoldsOnlyRedisData(existing->promise))
      found.defaults.push_back(std::move(name));
  }
  found.all = found.defaults;
  for (const auto& [name, one] : map.keyspaces) {
    if (one.promise.redis_database != keyspace::kNoRedisDatabase &&
        HoldsOnlyRedisData(one.promise) && !std::ranges::contains(found.defaults, name))
      found.all.push_back(name);
  }
  return found;
}

}  // namespace coterie::node
