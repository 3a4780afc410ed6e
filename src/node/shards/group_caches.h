#pragma once

#include <list>

#include "runtime/cache_pool.h"

namespace coterie::node {

struct GroupHost;

/// Makes the caches that the Raft groups of one reactor share members of the node's pool.
class GroupCaches {
 public:
  /// `host` outlives it. The first reactor also reports what all reactors share.
  GroupCaches(const GroupHost& host, bool first_reactor);

 private:
  std::list<runtime::CacheShare> shares_;
};

}  // namespace coterie::node
