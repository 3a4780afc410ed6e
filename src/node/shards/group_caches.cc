#include "node/shards/group_caches.h"

#include "model/kv/key_cache.h"
#include "node/ordered/raft_group.h"

namespace coterie::node {

GroupCaches::GroupCaches(const GroupHost& host, bool first_reactor) {
  shares_.emplace_back(host.world, runtime::CacheKind::kKeys, host.key_cache);
  if (!first_reactor) return;
  shares_.emplace_back(
      host.world, runtime::CacheKind::kRaftLog,
      [log = host.log_memory] { return runtime::CacheUse{.bytes = log->bytes}; }, nullptr);
}

}  // namespace coterie::node
