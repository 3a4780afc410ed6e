#include "placement/occupancy.h"

#include <algorithm>

#include "placement/plan.h"

namespace coterie::placement {
namespace {

constexpr std::uint32_t kSlotsOfNode = kMovesPerNodeMax * kSlotsOfMove;
/// The size of a smaller file system, such as a temporary one, says nothing about its node.
constexpr std::uint64_t kWeighedDiskBytesMin = std::uint64_t{4} << 30U;
/// Disks within this factor of the median count as equal to it.
constexpr double kEqualDisksFactor = 1.2;

/// 0: no node has reported a disk that counts.
std::uint64_t MedianDiskBytes(const Topology& topology, const ClusterLoad& load) {
  std::vector<std::uint64_t> sizes;
  for (const auto& [id, node] : load.nodes) {
    if (node.disk_bytes >= kWeighedDiskBytesMin && topology.IsOpen(id))
      sizes.push_back(node.disk_bytes);
  }
  if (sizes.empty()) return 0;
  std::ranges::sort(sizes);
  return sizes[sizes.size() / 2];
}

double WeightOfDisk(std::uint64_t bytes, std::uint64_t median) {
  if (bytes < kWeighedDiskBytesMin || median == 0) return 1;
  const double ratio = static_cast<double>(bytes) / static_cast<double>(median);
  return ratio <= kEqualDisksFactor && ratio * kEqualDisksFactor >= 1 ? 1 : ratio;
}

/// Puts equal nodes into another order for each round of replicas. A node then shares its shards
/// with many others, which all take part in its repair. Place depends on it, so it must not change.
std::uint64_t ShuffledOrder(NodeId node, std::int64_t replicas) {
  constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  std::uint64_t mixed = ((node.value << 32U) + static_cast<std::uint64_t>(replicas)) * kGoldenRatio;
  mixed = (mixed ^ (mixed >> 32U)) * kGoldenRatio;
  return (mixed ^ (mixed >> 29U)) * kGoldenRatio;
}

}  // namespace

std::vector<NodeId> TargetsOf(std::span<const ShardReplica> replicas) {
  std::vector<NodeId> targets;
  targets.reserve(replicas.size());
  for (const ShardReplica& replica : replicas) {
    const bool replaced = std::ranges::any_of(replicas, [&](const ShardReplica& other) {
      return other.phase == Phase::kJoining && other.replaces == replica.node;
    });
    if (replica.phase == Phase::kJoining || (replica.phase == Phase::kActive && !replaced)) {
      targets.push_back(replica.node);
    }
  }
  return targets;
}

bool IsAtRest(const Topology& topology, std::span<const ShardReplica> replicas) {
  return std::ranges::all_of(replicas, [&](const ShardReplica& replica) {
    return replica.phase == Phase::kActive && topology.Find(replica.node) != nullptr;
  });
}

std::vector<NodeId> NodesOf(std::span<const ShardReplica> replicas) {
  std::vector<NodeId> nodes;
  nodes.reserve(replicas.size());
  for (const ShardReplica& replica : replicas) nodes.push_back(replica.node);
  return nodes;
}

Occupancy::Occupancy(const Topology& topology, const ClusterLoad& load)
    : topology_(topology), states_(topology.nodes().size()) {
  const std::uint64_t median = MedianDiskBytes(topology, load);
  for (const Topology::Node& node : topology.nodes()) {
    NodeState& state = states_[node.index];
    if (const auto reported = load.nodes.find(node.id); reported != load.nodes.end()) {
      state.weight = WeightOfDisk(reported->second.disk_bytes, median);
      state.unavailable = reported->second.disk_full || reported->second.unreachable;
    }
    if (node.open && !node.dead) open_weight_ += state.weight;
  }
}

void Occupancy::Count(NodeId node, const Footprint& footprint, int sign) {
  const Topology::Node* const found = topology_.Find(node);
  if (found == nullptr) return;
  NodeState& state = states_[found->index];
  state.total += sign;
  for (Amounts* const amounts : {&state.amounts, &sums_}) {
    amounts->replicas += sign;
    amounts->bytes += sign * footprint.bytes;
    amounts->requests += sign * footprint.requests;
  }
  Rerank(*found);
}

void Occupancy::Reserve(NodeId node, std::uint32_t slots) {
  const Topology::Node* const found = topology_.Find(node);
  if (found == nullptr || found->dead) return;  // a dead node does no work for a move
  states_[found->index].slots_used += slots;
  Rerank(*found);
}

bool Occupancy::HasFreeSlot(NodeId node) const { return StateOf(node).slots_used < kSlotsOfNode; }

void Occupancy::RankBy(Measure measure, std::span<const ShardDraft> keyspace) {
  measure_ = measure;
  all_.reset();
  with_slot_.reset();
  sums_.replicas = 0;
  for (NodeState& state : states_) state.amounts.replicas = 0;
  for (const ShardDraft& draft : keyspace) {
    for (const NodeId id : TargetsOf(draft.replicas)) {
      const Topology::Node* const node = topology_.Find(id);
      if (node == nullptr) continue;
      ++states_[node->index].amounts.replicas;
      ++sums_.replicas;
    }
  }
}

double Occupancy::LevelOf(NodeId node, Measure measure) const {
  const NodeState& state = StateOf(node);
  return state.amounts.Of(measure) / state.weight;
}

Rank Occupancy::RankOf(NodeId node) const {
  const NodeState& state = StateOf(node);
  return {.dead = topology_.IsDead(node),
          .unavailable = state.unavailable && parallel(),
          .level = state.amounts.Of(measure_) / state.weight,
          .total = static_cast<double>(state.total) / state.weight,
          .tie = topology_.map().large ? ShuffledOrder(node, state.total) : 0,
          .node = node};
}

std::int64_t Occupancy::TotalOf(NodeId node) const {
  return topology_.Find(node) == nullptr ? 0 : StateOf(node).total;
}

double Occupancy::MeanLevel(Measure measure) const {
  return open_weight_ > 0 ? sums_.Of(measure) / open_weight_ : 0;
}

NodeRanking& Occupancy::RankingOf(bool only_with_slot) {
  std::optional<NodeRanking>& ranking = only_with_slot ? with_slot_ : all_;
  if (ranking) return *ranking;
  ranking.emplace(topology_);
  for (const Topology::Node& node : topology_.nodes()) {
    if (node.open && (!only_with_slot || HasFreeSlot(node.id))) ranking->Set(node, RankOf(node.id));
  }
  return *ranking;
}

void Occupancy::Rerank(const Topology::Node& node) {
  if (!node.open || (!all_ && !with_slot_)) return;
  const Rank rank = RankOf(node.id);
  if (all_) all_->Set(node, rank);
  if (with_slot_) with_slot_->Set(node, HasFreeSlot(node.id) ? std::optional(rank) : std::nullopt);
}

std::optional<Rank> Occupancy::First() { return RankingOf(/*only_with_slot=*/false).First(); }

std::optional<Rank> Occupancy::FirstWithSlot() {
  return RankingOf(/*only_with_slot=*/true).First();
}

std::optional<Rank> Occupancy::Best(const ShardRules& rules, std::span<const NodeId> others,
                                    std::span<const NodeId> taken) {
  return RankingOf(/*only_with_slot=*/false).Best(rules, others, taken);
}

std::optional<Rank> Occupancy::TargetFor(const ShardDraft& draft, std::span<const NodeId> others,
                                         double ceiling) {
  const ShardRules rules = RulesOf(draft);
  const std::vector<NodeId> taken = NodesOf(draft.replicas);
  const std::optional<Rank> best = Best(rules, others, taken);
  if (!best || !parallel() || HasFreeSlot(best->node)) return best;
  const std::optional<Rank> idle = RankingOf(/*only_with_slot=*/true).Best(rules, others, taken);
  const bool suits =
      idle && !idle->unavailable &&
      rules.CrowdingOf(others, idle->node) == rules.CrowdingOf(others, best->node) &&
      LevelOf(idle->node) + (draft.footprint.Of(measure_) / WeightOf(idle->node)) <= ceiling;
  return suits ? idle : best;
}

bool Occupancy::StartMove(ShardDraft& draft, NodeId from, NodeId to) {
  // A joining replica starts empty, so a replaced one must first hand over its writes or its vote.
  if (topology_.IsDead(to) || std::ranges::count(draft.shard->replaced, to) != 0) return false;
  if (!HasFreeSlot(to) || (from != NodeId() && !HasFreeSlot(from))) return false;
  draft.replicas.push_back({.node = to, .phase = Phase::kJoining, .replaces = from});
  Reserve(to, draft.slots);
  Count(to, draft.footprint);
  if (from != NodeId()) {
    Reserve(from, draft.slots);
    Count(from, draft.footprint, -1);
  }
  return true;
}

}  // namespace coterie::placement
