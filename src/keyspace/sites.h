#pragma once

#include <cstdint>
#include <vector>

#include "keyspace/explain.h"
#include "keyspace/promise.h"

namespace coterie::keyspace {

/// `replicas`, `read` and `write` of such a promise are about the copies in each site.
constexpr bool HasSites(const Promise& promise) {
  return promise.replication == Replication::kMultiLeader;
}

/// The rest of Complete. Requires: HasSites, and names and shards are checked.
Result<Promise> CompleteSites(Promise promise);

/// The sections on such a keyspace, but for what reads may ask for.
std::vector<Explanation::Section> ExplainSites(const Promise& promise);

}  // namespace coterie::keyspace
