#pragma once

#include <cstdint>
#include <limits>
#include <vector>

#include "node/control/borders.h"
#include "placement/cluster_load.h"
#include "placement/range_steps.h"

namespace coterie::node {

/// What the loads of a range keyspace's shards call for.
struct RangePlan {
  std::vector<placement::RangeStep> steps;
  std::uint64_t bytes = 0;  ///< of the shards whose size is known
  bool all_known = true;    ///< `bytes` covers every shard
  bool old_reader = false;  ///< as placement::ShardLoad, of any shard
  /// When a border may next be merged away that may not now, by the cluster's clocks.
  std::uint64_t next_release_ms = std::numeric_limits<std::uint64_t>::max();
};

/// A shard whose report is from before its last split or merge is left alone. Pure.
RangePlan PlanRanges(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                     const Borders& borders, const RangeLimits& limits,
                     const placement::ClusterLoad& load, std::uint64_t now_ms);

}  // namespace coterie::node
