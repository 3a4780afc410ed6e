#pragma once

#include <map>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "clock/dot.h"
#include "clock/hybrid.h"
#include "node/kind/cells.h"

namespace coterie::node {

/// This node's replicas of shards that each site orders by itself, as whoever decides on the sites'
/// leaders uses them (node/multi_leader/). One that does not lead takes what others have written,
/// and serves nobody.
class SiteCopies {
 public:
  virtual ~SiteCopies() = default;

  struct Copy {
    ShardId shard;
    /// It lacks nothing that it should have by now, so it may lead.
    bool able = false;
    clock::VersionVector applied;
  };
  /// In order of shard.
  virtual std::vector<Copy> copies() const = 0;

  /// Nobody else leads the site before `until` (World::BootNow), and the copy has what was
  /// acknowledged there. It serves from when a majority of the site's copies has what it has.
  /// Called again and again; in the past: it leads no more.
  virtual void Lead(ShardId shard, Instant until) = 0;
  /// Gets what `from` has and this copy lacks, in the background.
  virtual void Fetch(ShardId shard, NodeId from) = 0;
  /// False: the copy may lack what it has vouched for, since its log has lost its end, or there is
  /// none. It has no say in who leads.
  virtual bool Remembers(ShardId shard) const = 0;
  virtual bool Leads(ShardId shard) const = 0;

  /// What clients may have been shown of a shard that is here: whoever serves them next must have
  /// it. Also of shards whose replicas all serve.
  virtual clock::VersionVector Shown(ShardId shard) = 0;
  /// Of the other nodes with a replica: everything they had at that time is here.
  virtual std::map<NodeId, clock::HybridTime> HeardUntil(ShardId shard) const = 0;
};

}  // namespace coterie::node
