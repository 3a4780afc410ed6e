#include "node/shards/group_caches.h"

#include <algorithm>

#include "model/kv/key_cache.h"
#include "node/host/memory.h"
#include "node/ordered/raft_group.h"
#include "storage/packed/memory.h"

namespace coterie::node {
namespace {

/// A reactor may have the dirty records that the others leave, and always an equal part. The sum
/// can therefore exceed the node's share until a checkpoint ends.
std::size_t DirtyRecordBytesMax(const GroupHost& host) {
  const std::size_t all = SharesOfMemory(host.config.memory).records_dirty;
  const std::size_t others = host.world.caches().PinnedElsewhere(runtime::CacheKind::kRedisRecords);
  return std::max(all - std::min(all, others), all / std::max(host.config.reactors, 1U));
}

}  // namespace

GroupCaches::GroupCaches(const GroupHost& host, bool first_reactor) {
  shares_.emplace_back(host.world, runtime::CacheKind::kKeys, host.key_cache);
  kv::ResidentMemory& records = *host.key_cache->resident();
  shares_.emplace_back(
      host.world, runtime::CacheKind::kRedisRecords, [&records] { return records.use(); },
      [&records, &host](std::size_t capacity) {
        records.SetDirtyMax(DirtyRecordBytesMax(host));
        records.Resize(capacity);
      });
  if (host.packed != nullptr) {
    host.packed->Resize(SharesOfMemory(host.config.memory).first_capacity /
                        std::max(host.config.reactors, 1U));
    shares_.emplace_back(host.world, runtime::CacheKind::kPacked, host.packed);
  }
  if (!first_reactor) return;
  shares_.emplace_back(
      host.world, runtime::CacheKind::kRaftLog,
      [log = host.log_memory] { return runtime::CacheUse{.bytes = log->bytes}; }, nullptr);
}

}  // namespace coterie::node
