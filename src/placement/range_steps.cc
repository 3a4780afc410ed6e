#include "placement/range_steps.h"

#include <algorithm>
#include <map>

#include "base/assert.h"

namespace coterie::placement {

namespace {

using What = RangeStep::What;

/// Neighbours merge if together they have less than this part of what splits one.
constexpr std::uint64_t kMergedBytesPart = 4;
constexpr double kMergedRequestsPart = 10;
/// A shard follows its gateway from this fraction of the load that splits it.
constexpr double kFollowedRequestsPart = 5;

/// How many shards each node leads that has a replica of one, or that leads one.
std::map<NodeId, std::size_t> CountLed(const std::vector<Shard>& shards,
                                       const std::vector<RangeLoad>& loads) {
  std::map<NodeId, std::size_t> led;
  for (const Shard& shard : shards) {
    for (const ShardReplica& replica : shard.replicas) led.try_emplace(replica.node);
  }
  for (const RangeLoad& load : loads) ++led[load.leader];
  return led;
}

class Steps {
 public:
  Steps(const Keyspace& keyspace, const std::vector<RangeLoad>& loads, const RangeRules& rules)
      : shards_(keyspace.shards), loads_(loads), rules_(rules), taken_(loads.size()) {
    COT_ASSERT(shards_.size() == loads_.size());
    for (std::size_t n = 0; n < loads_.size(); ++n) {
      taken_[n] = loads_[n].busy || loads_[n].leader == NodeId();
    }
  }

  std::vector<RangeStep> Take() {
    for (std::size_t n = 0; n < shards_.size(); ++n) Split(n);
    for (std::size_t n = 1; n < shards_.size() && rules_.merge; ++n) Merge(n);
    for (std::size_t n = 0; n < shards_.size(); ++n) Follow(n);
    Spread();
    return std::move(steps_);
  }

 private:
  bool Add(RangeStep step, std::size_t n) {
    if (taken_[n] || steps_.size() >= kRangeStepsMax) return false;
    taken_[n] = true;
    steps_.push_back(std::move(step));
    return true;
  }

  /// Calling a remote leader costs the gateway about as much as serving the request itself.
  bool FollowsGateway(std::size_t n) const {
    const RangeLoad& load = loads_[n];
    const auto is_gateway = [&](const ShardReplica& replica) {
      return replica.node == load.gateway && replica.phase == Phase::kActive;
    };
    return rules_.split_requests > 0 &&
           load.requests >= rules_.split_requests / kFollowedRequestsPart &&
           std::ranges::any_of(shards_[n].replicas, is_gateway);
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
    if (rules_.split_bytes > 0 && load.bytes > rules_.split_bytes) {
      Add({.what = What::kHalve, .shard = shards_[n].id}, n);
    } else if (rules_.split_requests > 0 && load.requests > factor * rules_.split_requests &&
               load.balanced > shards_[n].begin) {
      Add({.what = What::kSplit, .shard = shards_[n].id, .at = load.balanced}, n);
    }
  }

  void Merge(std::size_t n) {
    if (loads_[n].kept || taken_[n] || taken_[n - 1]) return;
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
    std::map<NodeId, std::size_t> led = CountLed(shards_, loads_);
    std::size_t furthest = 1;
    RangeStep best{.what = What::kLead, .shard = {}};
    std::size_t place = 0;
    for (std::size_t n = 0; n < shards_.size(); ++n) {
      if (taken_[n]) continue;
      for (const ShardReplica& replica : shards_[n].replicas) {
        const std::size_t from = led[loads_[n].leader], to = led[replica.node];
        if (replica.phase != Phase::kActive || from < to + furthest + 1) continue;
        furthest = from - to;
        place = n;
        best.shard = shards_[n].id;
        best.to = replica.node;
      }
    }
    if (best.to != NodeId()) Add(std::move(best), place);
  }

  const std::vector<Shard>& shards_;
  const std::vector<RangeLoad>& loads_;
  const RangeRules& rules_;
  std::vector<bool> taken_;
  std::vector<RangeStep> steps_;
};

}  // namespace

bool Moves(const Shard& shard) {
  return std::ranges::any_of(shard.replicas,
                             [](const auto& replica) { return replica.phase != Phase::kActive; });
}

Keyspace OnlyOn(const std::function<bool(NodeId)>& reached, Keyspace keyspace) {
  for (Shard& shard : keyspace.shards) {
    std::erase_if(shard.replicas,
                  [&](const ShardReplica& replica) { return !reached(replica.node); });
  }
  return keyspace;
}

std::vector<RangeStep> NextRangeSteps(const Keyspace& keyspace, const std::vector<RangeLoad>& loads,
                                      const RangeRules& rules) {
  return Steps(keyspace, loads, rules).Take();
}

std::vector<RangeStep> SpreadLeaders(const Keyspace& keyspace,
                                     const std::vector<RangeLoad>& loads) {
  COT_ASSERT(keyspace.shards.size() == loads.size());
  std::map<NodeId, std::size_t> led = CountLed(keyspace.shards, loads);
  std::vector<NodeId> leaders;
  for (const RangeLoad& load : loads) leaders.push_back(load.leader);
  // Each change brings two nodes nearer to each other, so there is a last one.
  for (bool changed = true; changed;) {
    changed = false;
    for (std::size_t n = 0; n < loads.size(); ++n) {
      if (loads[n].busy || leaders[n] == NodeId()) continue;
      for (const ShardReplica& replica : keyspace.shards[n].replicas) {
        if (replica.phase != Phase::kActive || led[leaders[n]] < led[replica.node] + 2) continue;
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
