#pragma once

#include <map>

#include "base/ids.h"
#include "placement/cluster_map.h"

namespace coterie::door::redis {

/// For each `primary` keyspace, the epoch of a connection's first write since its last WAIT. A
/// later primary may lack that write, so the number of its replicas says nothing about it.
class WriteEpochs {
 public:
  void NoteWrite(const placement::Shard& shard) {
    if (shard.leadership.epoch == Term()) return;  // an elected leader has all acknowledged writes
    Writes& writes = shards_[shard.id];
    if (writes.awaited) writes = {.epoch = shard.leadership.epoch, .awaited = false};
  }

  /// Returns whether the current primary is the one that took the writes.
  bool NoteWait(const placement::Shard& shard) {
    const auto found = shards_.find(shard.id);
    if (found == shards_.end()) return true;
    found->second.awaited = true;
    return found->second.epoch == shard.leadership.epoch;
  }

 private:
  struct Writes {
    Term epoch;
    bool awaited = true;
  };
  std::map<ShardId, Writes> shards_;
};

}  // namespace coterie::door::redis
