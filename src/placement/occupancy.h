#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "placement/cluster_load.h"
#include "placement/cluster_map.h"
#include "placement/node_ranking.h"
#include "placement/topology.h"

namespace coterie::placement {

/// Where the replicas of a shard will be when what is under way is over: those that are active and
/// not being replaced, and those that join.
std::vector<NodeId> TargetsOf(std::span<const ShardReplica> replicas);
inline std::vector<NodeId> TargetsOf(const Shard& shard) { return TargetsOf(shard.replicas); }

/// The quantity that is being balanced.
enum class Measure : std::uint8_t {
  kReplicas,  ///< of one keyspace
  kBytes,     ///< of all keyspaces
  kRequests,  ///< of the hot shards of all keyspaces
};

/// What one replica adds to its node.
struct Footprint {
  double bytes = 0;
  double requests = 0;
  double Of(Measure measure) const {
    if (measure == Measure::kReplicas) return 1;
    return measure == Measure::kBytes ? bytes : requests;
  }
};

/// A move occupies this many of the slots of the two nodes, unless its shard is known to be small.
inline constexpr std::uint32_t kSlotsOfMove = 4;

/// A shard during a round of planning.
struct ShardDraft {
  const Keyspace* keyspace = nullptr;
  const Shard* shard = nullptr;        ///< as the map has it
  std::vector<ShardReplica> replicas;  ///< as planned so far
  Footprint footprint{};
  std::uint32_t slots = kSlotsOfMove;
  NodeId leader{};   ///< by the load reports; 0: unknown
  NodeId gateway{};  ///< as ShardLoad::gateway
};

/// What each node holds, how many moves it takes part in, and which node gets the next replica.
/// A node's level is what it holds divided by its weight, which follows the size of its disk.
class Occupancy {
 public:
  /// Nothing is counted yet. `topology` outlives this.
  Occupancy(const Topology& topology, const ClusterLoad& load);

  const Topology& topology() const { return topology_; }
  ShardRules RulesOf(const ShardDraft& draft) const {
    return {topology_, draft.keyspace->promise, draft.keyspace->PlacementOf(*draft.shard)};
  }

  /// Counts a replica, or with `sign` -1 takes one back. A removed node is ignored.
  void Count(NodeId node, const Footprint& footprint, int sign = 1);
  /// Occupies slots for a move.
  void Reserve(NodeId node, std::uint32_t slots);
  bool HasFreeSlot(NodeId node) const;

  /// Ranks the nodes by `measure` from now on. For kReplicas, `keyspace` has the shards, which have
  /// been counted already.
  void RankBy(Measure measure, std::span<const ShardDraft> keyspace = {});
  Measure measure() const { return measure_; }
  /// Whether a busy or unavailable node is passed over. Otherwise moves wait for the best node,
  /// which takes longer and copies less.
  bool parallel() const { return topology_.map().large || measure_ != Measure::kReplicas; }

  // These require a node of the map.
  double WeightOf(NodeId node) const { return StateOf(node).weight; }
  double LevelOf(NodeId node, Measure measure) const;
  double LevelOf(NodeId node) const { return LevelOf(node, measure_); }
  Rank RankOf(NodeId node) const;

  /// The node's replicas of all keyspaces; 0 if it was removed.
  std::int64_t TotalOf(NodeId node) const;
  /// The level that all open nodes would have in a perfect balance.
  double MeanLevel(Measure measure) const;

  /// The open node with the lowest rank, and that among those with a free slot.
  std::optional<Rank> First();
  std::optional<Rank> FirstWithSlot();
  /// As NodeRanking::Best, among the open nodes.
  std::optional<Rank> Best(const ShardRules& rules, std::span<const NodeId> others,
                           std::span<const NodeId> taken);
  /// Best, for a new replica of `draft`. If that node is busy and moves are parallel(), one with a
  /// free slot that is no more crowded, and whose level would stay within `ceiling`.
  std::optional<Rank> TargetFor(const ShardDraft& draft, std::span<const NodeId> others,
                                double ceiling);

  /// Adds a replica that joins on `to` in the place of `from`, or of a lost one if that is 0.
  /// False, and nothing changed: one of the nodes has no free slot.
  bool StartMove(ShardDraft& draft, NodeId from, NodeId to);

 private:
  struct Amounts {
    double replicas = 0;  // of the keyspace given to RankBy
    double bytes = 0;
    double requests = 0;
    double Of(Measure measure) const {
      if (measure == Measure::kReplicas) return replicas;
      return measure == Measure::kBytes ? bytes : requests;
    }
  };
  struct NodeState {
    double weight = 1;
    bool unavailable = false;
    Amounts amounts;
    std::int64_t total = 0;
    std::uint32_t slots_used = 0;
  };

  const NodeState& StateOf(NodeId node) const { return states_[topology_.Find(node)->index]; }
  NodeRanking& RankingOf(bool only_with_slot);
  void Rerank(const Topology::Node& node);

  const Topology& topology_;
  std::vector<NodeState> states_;
  Amounts sums_;  // over all nodes of the map
  double open_weight_ = 0;
  Measure measure_ = Measure::kReplicas;
  // Built at the first search, which most keyspaces of a settled cluster never need.
  std::optional<NodeRanking> all_;
  std::optional<NodeRanking> with_slot_;
};

/// Whether all replicas are active, and on nodes of the map.
bool IsAtRest(const Topology& topology, std::span<const ShardReplica> replicas);
std::vector<NodeId> NodesOf(std::span<const ShardReplica> replicas);

}  // namespace coterie::placement
