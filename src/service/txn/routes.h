#pragma once

#include <memory>

#include "placement/cluster_map.h"
#include "txn/routes.h"

namespace coterie::node {

/// Which shard has which keys, as the cluster map has it. Requires: it is partitioned by range.
inline std::shared_ptr<const txn::Routes> MakeRoutes(const placement::Keyspace& keyspace) {
  auto routes = std::make_shared<txn::Routes>();
  for (const placement::Shard& shard : keyspace.shards) {
    routes->parts.push_back({shard.begin, shard.id});
  }
  return routes;
}

}  // namespace coterie::node
