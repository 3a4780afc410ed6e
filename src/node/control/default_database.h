#pragma once

#include <cstdint>

#include "keyspace/redis_database.h"
#include "node/control/apply.h"
#include "node/control/founding.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// The Redis database of a keyspace that Coterie creates by itself: normally none. Clusters from
/// before version 10, and a bare demo, have `main` as database 1. Their clients expect each new
/// keyspace to get the lowest free number, which 0 asks for.
inline std::uint32_t DefaultRedisDatabase(const placement::ClusterMap& map) {
  const placement::Keyspace* const main = map.Find(kMainKeyspace);
  const bool numbers_all = main != nullptr && main->promise.redis_database == kLegacyMainDatabase;
  return numbers_all ? 0 : keyspace::kNoRedisDatabase;
}

}  // namespace coterie::node
