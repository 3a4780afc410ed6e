// Apply is synchronous and cannot be repeated, so it reads with blocking. While reads need the
// disk, the keys of committed commands are fetched first, all in parallel.

#include <algorithm>
#include <vector>

#include "node/ordered/raft_replica.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

namespace {
// Each attempt reads the keys of all of them within one turn.
constexpr std::size_t kPrefetchEntriesMax = 64;
constexpr std::size_t kPrefetchBytesMax = 256u << 10;
}  // namespace

LogIndex RaftReplica::ApplyLimit() {
  if (!prefetching_ && (!prefetch_ || !storage::DiskIsCold(world_))) return LogIndex(UINT64_MAX);
  if (!prefetching_ && to_apply_.entries().front()->index > prefetched_) {
    scope_.Spawn(PrefetchCommitted());
  }
  return prefetched_;
}

runtime::Task<void> RaftReplica::PrefetchCommitted() {
  std::vector<raft::EntryPtr> entries;
  std::size_t bytes = 0;
  for (const raft::EntryPtr& entry : to_apply_.entries()) {
    entries.push_back(entry);
    bytes += entry->payload.size();
    if (entries.size() == kPrefetchEntriesMax || bytes >= kPrefetchBytesMax) break;
  }
  prefetching_ = true;
  int attempts = 0;
  co_await storage::Prefetch([&] {
    ++attempts;
    for (const raft::EntryPtr& entry : entries) {
      if (frozen_ || entry->kind != raft::EntryKind::kCommand) continue;
      if (const auto split = Split(entry->payload)) prefetch_(split->command);
    }
  });
  prefetching_ = false;
  prefetched_ = entries.back()->index;
  if (attempts > 1) ApplyNow();  // else ApplyLimit's caller is still running
}

}  // namespace coterie::node
