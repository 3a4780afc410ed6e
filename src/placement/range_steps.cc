#include "placement/range_steps.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "base/assert.h"
#include "placement/confinement.h"

namespace coterie::placement {

namespace {

using What = RangeStep::What;

/// Neighbours merge if together they have less than this part of what splits one.
constexpr std::uint64_t kMergedBytesPart = 4;
constexpr double kMergedRequestsPart = 10;
/// Shards follow their gateway once they together have this fraction of the load that splits one.
constexpr double kFollowedRequestsPart = 5;
/// A shard with less stays where it is. Its few requests may be scans, which gain from other nodes.
constexpr double kFollowingRequestsPart = 30;

// With RangeRules::many_leaders.
/// Shards with this many requests a second change leaders for their requests, not for the counts.
constexpr double kHotLeaderRequests = 200;
constexpr double kLeaderRequestsGapMin = 3000;
/// A node may lead this fraction more shards than another.
constexpr std::size_t kLeaderSlackPart = 4;
/// A transfer copies nothing, so a node may take part in more of them than of other steps.
constexpr std::size_t kTransfersPerNodeMax = 64;

using LeaderCounts = std::unordered_map<NodeId, std::size_t>;

LeaderCounts CountLed(const std::vector<RangeLoad>& loads) {
  LeaderCounts led;
  for (const RangeLoad& load : loads) ++led[load.leader];
  return led;
}

bool CanTakeOver(const LeaderFilter& may_lead, const Shard& shard, const ShardReplica& replica) {
  return replica.phase == Phase::kActive && (!may_lead || may_lead(shard, replica.node));
}

class Steps {
 public:
  Steps(const Keyspace& keyspace, const std::vector<RangeLoad>& loads, const RangeRules& rules)
      : shards_(keyspace.shards), loads_(loads), rules_(rules), taken_(loads.size()) {
    COT_ASSERT(shards_.size() == loads_.size());
    for (std::size_t n = 0; n < loads_.size(); ++n) {
      taken_[n] = loads_[n].busy || loads_[n].leader == NodeId();
      if (MayFollowGateway(n)) gateway_requests_[loads_[n].gateway] += loads_[n].requests;
      if (!loads_[n].copying) continue;
      for (const ShardReplica& replica : shards_[n].replicas) ++work_[replica.node].copying;
    }
  }

  std::vector<RangeStep> Take() {
    for (std::size_t n = 0; n < shards_.size(); ++n) Split(n);
    for (std::size_t n = 1; n < shards_.size() && rules_.merge; ++n) Merge(n);
    for (std::size_t n = 0; n < shards_.size(); ++n) Follow(n);
    if (rules_.many_leaders) {
      SpreadRequests();
      SpreadMany();
    } else {
      Spread();
    }
    return std::move(steps_);
  }

 private:
  struct NodeWork {
    std::size_t steps = 0;
    std::size_t copying = 0;
  };

  bool Add(RangeStep step, std::size_t n) {
    if (taken_[n]) return false;
    const bool copies = step.what != What::kLead;
    const std::size_t steps_max =
        !copies && rules_.many_leaders ? kTransfersPerNodeMax : kRangeStepsPerNodeMax;
    const auto is_busy = [&](const ShardReplica& replica) {
      const NodeWork& work = work_[replica.node];
      return work.steps >= steps_max ||
             (copies && work.steps + work.copying >= 2 * kRangeStepsPerNodeMax);
    };
    if (std::ranges::any_of(shards_[n].replicas, is_busy)) return false;
    for (const ShardReplica& replica : shards_[n].replicas) ++work_[replica.node].steps;
    taken_[n] = true;
    steps_.push_back(std::move(step));
    return true;
  }

  bool MayFollowGateway(std::size_t n) const {
    const RangeLoad& load = loads_[n];
    const auto is_gateway = [&](const ShardReplica& replica) {
      return replica.node == load.gateway && CanTakeOver(rules_.may_lead, shards_[n], replica);
    };
    // One that has followed stays down to half of that, or it would go back and forth.
    const double part = kFollowingRequestsPart * (load.leader == load.gateway ? 2 : 1);
    return rules_.split_requests > 0 && load.requests >= rules_.split_requests / part &&
           std::ranges::any_of(shards_[n].replicas, is_gateway);
  }

  /// Calling a remote leader costs the gateway about as much as serving the request itself, and
  /// the leaders of one node share their heartbeats and disk syncs.
  bool FollowsGateway(std::size_t n) const {
    if (!MayFollowGateway(n)) return false;
    const RangeLoad& load = loads_[n];
    const double requests =
        rules_.many_leaders ? load.requests : gateway_requests_.at(load.gateway);
    return requests >= rules_.split_requests / kFollowedRequestsPart;
  }

  void Follow(std::size_t n) {
    if (!FollowsGateway(n)) return;
    if (loads_[n].leader != loads_[n].gateway) {
      Add({.what = What::kLead, .shard = shards_[n].id, .to = loads_[n].gateway}, n);
    }
    taken_[n] = true;  // so that Spread does not move it away again
  }

  void Split(std::size_t n) {
    const RangeLoad& load = loads_[n];
    const double factor = FollowsGateway(n) ? rules_.gateway_factor : 1;
    if (rules_.split_bytes > 0 && load.bytes > rules_.split_bytes && !load.indivisible) {
      Add({.what = What::kHalve, .shard = shards_[n].id}, n);
    } else if (rules_.split_requests > 0 && load.requests > factor * rules_.split_requests &&
               load.balanced > shards_[n].begin) {
      Add({.what = What::kSplit, .shard = shards_[n].id, .at = load.balanced}, n);
    }
  }

  void Merge(std::size_t n) {
    if (loads_[n].kept || taken_[n] || taken_[n - 1]) return;
    if (shards_[n].placement != shards_[n - 1].placement) return;
    if (rules_.merge_bytes_max > 0 && loads_[n].bytes > rules_.merge_bytes_max) return;
    const std::uint64_t bytes = loads_[n].bytes + loads_[n - 1].bytes;
    const double requests = loads_[n].requests + loads_[n - 1].requests;
    const bool small = rules_.split_bytes == 0 || bytes < rules_.split_bytes / kMergedBytesPart;
    const bool cold =
        rules_.split_requests == 0 || requests < rules_.split_requests / kMergedRequestsPart;
    if (small && cold && Add({.what = What::kMerge, .shard = shards_[n].id}, n)) {
      taken_[n - 1] = true;
    }
  }

  /// One shard at a time is led by another node: each costs its clients some milliseconds.
  void Spread() {
    LeaderCounts led = CountLed(loads_);
    std::size_t furthest = 1;
    RangeStep best{.what = What::kLead, .shard = {}};
    std::size_t place = 0;
    for (std::size_t n = 0; n < shards_.size(); ++n) {
      if (taken_[n]) continue;
      for (const ShardReplica& replica : shards_[n].replicas) {
        const std::size_t from = led[loads_[n].leader], to = led[replica.node];
        if (from < to + furthest + 1 || !CanTakeOver(rules_.may_lead, shards_[n], replica))
          continue;
        furthest = from - to;
        place = n;
        best.shard = shards_[n].id;
        best.to = replica.node;
      }
    }
    if (best.to != NodeId()) Add(std::move(best), place);
  }

  /// The replica that has the least of `amounts`, if that is below `bound`; else 0.
  template <class Amount>
  NodeId Successor(std::size_t n, std::unordered_map<NodeId, Amount>& amounts, Amount bound) const {
    NodeId best;
    for (const ShardReplica& replica : shards_[n].replicas) {
      const Amount amount = amounts[replica.node];
      if (amount >= bound || !CanTakeOver(rules_.may_lead, shards_[n], replica)) continue;
      best = replica.node;
      bound = amount;
    }
    return best;
  }

  void SpreadRequests() {
    std::unordered_map<NodeId, double> requests;
    for (const RangeLoad& load : loads_) requests[load.leader] += load.requests;
    for (std::size_t n = 0; n < shards_.size(); ++n) {
      const RangeLoad& load = loads_[n];
      if (taken_[n] || load.requests < kHotLeaderRequests) continue;
      const double gap = std::max(2 * load.requests, kLeaderRequestsGapMin);
      const NodeId to = Successor(n, requests, requests[load.leader] - gap);
      if (to != NodeId() && Add({.what = What::kLead, .shard = shards_[n].id, .to = to}, n)) {
        requests[load.leader] -= load.requests;
        requests[to] += load.requests;
      }
      taken_[n] = true;  // so that SpreadMany does not undo this
    }
  }

  void SpreadMany() {
    LeaderCounts led = CountLed(loads_);
    for (std::size_t n = 0; n < shards_.size(); ++n) {
      if (taken_[n]) continue;
      const NodeId from = loads_[n].leader;
      const std::size_t count = led[from];
      const NodeId to =
          Successor(n, led, count - std::max<std::size_t>(1, count / kLeaderSlackPart));
      if (to != NodeId() && Add({.what = What::kLead, .shard = shards_[n].id, .to = to}, n)) {
        --led[from];
        ++led[to];
      }
    }
  }

  const ShardList& shards_;
  const std::vector<RangeLoad>& loads_;
  const RangeRules& rules_;
  std::vector<bool> taken_;
  std::unordered_map<NodeId, NodeWork> work_;
  std::unordered_map<NodeId, double> gateway_requests_;  // of the shards that may follow each
  std::vector<RangeStep> steps_;
};

}  // namespace

bool Moves(const Shard& shard) {
  return std::ranges::any_of(shard.replicas,
                             [](const auto& replica) { return replica.phase != Phase::kActive; });
}

LeaderFilter EligibleLeaders(const ClusterMap& map, const Keyspace& keyspace,
                             std::function<bool(NodeId)> reachable) {
  return [&map, &keyspace, reachable = std::move(reachable)](const Shard& shard, NodeId node) {
    return reachable(node) && MayLead(map, keyspace.PlacementOf(shard), shard, node);
  };
}

std::vector<RangeStep> NextRangeSteps(const Keyspace& keyspace, const std::vector<RangeLoad>& loads,
                                      const RangeRules& rules) {
  return Steps(keyspace, loads, rules).Take();
}

std::vector<RangeStep> SpreadLeaders(const Keyspace& keyspace, const std::vector<RangeLoad>& loads,
                                     const LeaderFilter& may_lead) {
  COT_ASSERT(keyspace.shards.size() == loads.size());
  LeaderCounts led = CountLed(loads);
  std::vector<NodeId> leaders;
  for (const RangeLoad& load : loads) leaders.push_back(load.leader);
  // Each change brings two nodes nearer to each other, so there is a last one.
  for (bool changed = true; changed;) {
    changed = false;
    for (std::size_t n = 0; n < loads.size(); ++n) {
      if (loads[n].busy || leaders[n] == NodeId()) continue;
      for (const ShardReplica& replica : keyspace.shards[n].replicas) {
        if (led[leaders[n]] < led[replica.node] + 2 ||
            !CanTakeOver(may_lead, keyspace.shards[n], replica))
          continue;
        --led[leaders[n]];
        ++led[replica.node];
        leaders[n] = replica.node;
        changed = true;
      }
    }
  }
  std::vector<RangeStep> steps;
  for (std::size_t n = 0; n < loads.size(); ++n) {
    if (leaders[n] == loads[n].leader) continue;
    steps.push_back({.what = What::kLead, .shard = keyspace.shards[n].id, .to = leaders[n]});
  }
  return steps;
}

}  // namespace coterie::placement
