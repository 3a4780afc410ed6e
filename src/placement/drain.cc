#include "placement/drain.h"

#include <algorithm>

#include "base/contains.h"

namespace coterie::placement {
namespace {

/// Requires: `shard` has a replica on `node`, or lists it as replaced.
DrainStep StepOf(const ClusterMap& map, const Keyspace& keyspace, const Shard& shard, NodeId node) {
  DrainStep step{.keyspace = keyspace.promise.name, .replicas = 1};
  const auto own = std::ranges::find(shard.replicas, node, &ShardReplica::node);
  if (own == shard.replicas.end() || own->phase == Phase::kLeaving) {
    step.wait = DrainWait::kHandOver;
    return step;
  }
  const auto joining = std::ranges::find(shard.replicas, Phase::kJoining, &ShardReplica::phase);
  if (joining != shard.replicas.end()) {
    step.wait = DrainWait::kCopy;
    step.copier = joining->node;
    return step;
  }
  const bool place = std::ranges::any_of(map.nodes, [&](const auto& entry) {
    return !entry.second.draining && std::ranges::find(shard.replicas, entry.first,
                                                       &ShardReplica::node) == shard.replicas.end();
  });
  step.wait = place ? DrainWait::kTurn : DrainWait::kPlace;
  return step;
}

}  // namespace

std::string_view ToText(DrainWait wait) {
  switch (wait) {
    case DrainWait::kCopy:
      return "copied by";
    case DrainWait::kHandOver:
      return "handing over";
    case DrainWait::kTurn:
      return "others move first";
    case DrainWait::kPlace:
      return "no other node has room: add one, or `coterie node undrain`";
  }
  return "?";
}

std::vector<DrainStep> DrainStepsOf(const ClusterMap& map, NodeId node) {
  std::vector<DrainStep> steps;
  for (const auto& [name, keyspace] : map.keyspaces) {
    for (const Shard& shard : keyspace.shards) {
      if (!RangeContains(shard.replicas, node, &ShardReplica::node) &&
          !RangeContains(shard.replaced, node)) {
        continue;
      }
      const DrainStep step = StepOf(map, keyspace, shard, node);
      const auto same = std::ranges::find_if(steps, [&](const DrainStep& one) {
        return one.keyspace == step.keyspace && one.wait == step.wait && one.copier == step.copier;
      });
      if (same == steps.end()) {
        steps.push_back(step);
      } else {
        ++same->replicas;
      }
    }
  }
  return steps;
}

}  // namespace coterie::placement
