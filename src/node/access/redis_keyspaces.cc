#include "node/access/redis_keyspaces.h"

#include <cstdint>
#include <string>
#include <utility>

#include "base/feature.h"
#include "keyspace/data_model.h"
#include "keyspace/redis_patterns.h"

namespace coterie::node {

access::RedisKeyspaces RedisKeyspacesOf(const placement::ClusterMap& map) {
  access::RedisKeyspaces found;
  for (std::uint32_t number = 0; number < keyspace::kDefaultRedisDatabaseCount; ++number) {
    std::string name = keyspace::DefaultKeyspaceOf(number);
    const placement::Keyspace* const existing = map.Find(name);
    if (existing == nullptr || keyspace::HoldsOnlyRedisData(existing->promise))
      found.defaults.push_back(std::move(name));
  }
  found.all = found.defaults;
  // Until then, a copy of `main` has no mark.
  const bool has_marks = HasFeature(map.active_version, Feature::kClosedToRedisPatterns);
  for (const auto& [name, one] : map.keyspaces) {
    if (keyspace::IsCoveredByRedisPatterns(one.promise) && !keyspace::IsDefaultRedisName(name) &&
        (has_marks || !keyspace::HasEtcdModel(one.promise)))
      found.all.push_back(name);
  }
  return found;
}

}  // namespace coterie::node
