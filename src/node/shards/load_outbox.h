#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "coterie/load.pb.h"

namespace coterie::node {

/// What a node has reported about the shards that it leads, and what it still has to report. Pure.
class LoadOutbox {
 public:
  /// Takes a new sample of a shard. A small change of its size or requests is reported only
  /// `minor_delay` after the previous change.
  void Observe(const load::Shard& sample, Instant now, Duration minor_delay);
  /// The shards to sample even if their groups are idle: those whose requests are fading or that
  /// have an unreported change, and the next `sweep` of all, because purging shrinks idle shards.
  std::vector<ShardId> NextToSample(std::size_t sweep);
  std::size_t shards() const { return entries_.size(); }

  bool has_changes() const { return !changed_.empty(); }
  /// Moves changes into `report`, until it has about `bytes_max`.
  void Take(std::size_t bytes_max, load::Report& report);
  /// The report may not have arrived, so its shards are reported again.
  void PutBack(const load::Report& report);
  /// For a new control leader.
  void MarkAllChanged();

 private:
  struct Entry {
    load::Shard load;
    Instant changed_at;
  };

  std::map<ShardId, Entry> entries_;
  std::set<ShardId> changed_;
  std::set<ShardId> watched_;
  ShardId swept_;
};

}  // namespace coterie::node
