#include "placement/plan.h"

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

#include "base/contains.h"
#include "keyspace/pbft.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "placement/assignment.h"
#include "placement/cluster_load.h"
#include "placement/dead_nodes.h"
#include "placement/mutants.h"
#include "placement/occupancy.h"
#include "placement/rebalance.h"
#include "placement/sites.h"

namespace coterie::placement {
namespace {

/// From either total on, a keyspace is balanced by bytes and requests instead of replica counts.
constexpr std::uint64_t kWeighedBytesMin = std::uint64_t{1} << 30U;
constexpr double kWeighedRequestsMin = 10'000;
/// The requests of colder shards even out with their bytes.
constexpr double kHotRequestsMin = 100;
/// Added to the size of each replica, so that empty ones spread too.
constexpr double kReplicaOverheadBytes = 1024 * 1024;
/// In a large cluster, the move of a smaller shard occupies one slot.
constexpr std::uint64_t kSmallShardBytes = std::uint64_t{32} << 20U;
/// A repair does not wait for the emptiest node if another stays within this multiple of the mean.
constexpr double kRepairLevelFactor = 1.1;

std::size_t CountOf(const ShardDraft& shard, Phase phase) {
  return static_cast<std::size_t>(std::ranges::count(shard.replicas, phase, &ShardReplica::phase));
}

bool ElectsLeader(const ShardDraft& shard) {
  const keyspace::Traits& kind = keyspace::TraitsOf(shard.keyspace->promise);
  return kind.agreement == keyspace::Agreement::kLog && !kind.appointed;
}

ShardReplica* Find(std::vector<ShardReplica>& replicas, NodeId node) {
  const auto found = std::ranges::find(replicas, node, &ShardReplica::node);
  return found == replicas.end() ? nullptr : &*found;
}

void SetPhase(ShardReplica& replica, Phase phase) {
  replica = {.node = replica.node, .phase = phase};
}

std::vector<NodeId> Without(std::vector<NodeId> nodes, NodeId node) {
  std::erase(nodes, node);
  return nodes;
}

/// Works on drafts of the shards. It first carries on what is under way, then starts what is most
/// urgent: lost replicas, then those that must leave their nodes, then crowded ones, then balance.
class Planner {
 public:
  Planner(const ClusterMap& map, const ClusterLoad& load)
      : map_(map), load_(load), topology_(map), occupancy_(topology_, load) {}

  std::vector<ShardChange> Plan() {
    DraftAll();
    for (const Section& section : sections_) {
      for (ShardDraft& shard : DraftsOf(section)) CarryOn(shard, section.wanted);
    }
    for (const ShardDraft& shard : drafts_) Recount(shard);
    for (Section& section : sections_) Repair(section);
    if (load_.complete) Balance();
    std::vector<ShardChange> changes;
    for (ShardDraft& draft : drafts_) {
      if (draft.replicas == draft.shard->replicas) continue;
      changes.push_back({draft.shard->id, draft.shard->epoch, std::move(draft.replicas)});
    }
    std::ranges::sort(changes, {}, &ShardChange::shard);
    return changes;
  }

 private:
  /// The drafts of one keyspace.
  struct Section {
    const keyspace::Promise* promise;
    std::size_t first;
    std::size_t size;
    std::uint32_t wanted;  // replicas of each shard
    bool weighed = false;  // balanced by bytes and requests
    bool unknown = false;  // too few of its shards have reported to tell
    bool settled = false;  // no replica waits for a new place
  };

  std::span<ShardDraft> DraftsOf(const Section& section) {
    return std::span(drafts_).subspan(section.first, section.size);
  }

  void DraftAll() {
    std::size_t shards = 0;
    for (const auto& [name, keyspace] : map_.keyspaces) shards += keyspace.shards.size();
    drafts_.reserve(shards);
    for (const auto& [name, keyspace] : map_.keyspaces) sections_.push_back(Draft(keyspace));
    for (const ShardDraft& draft : drafts_) {
      for (const NodeId node : TargetsOf(draft.replicas)) occupancy_.Count(node, draft.footprint);
    }
  }

  Section Draft(const Keyspace& keyspace) {
    const keyspace::Promise& promise = keyspace.promise;
    Section section{&promise, drafts_.size(), keyspace.shards.size(), ReplicasOf(map_, promise)};
    double bytes = 0;
    double requests = 0;
    std::size_t reported = 0;
    for (const Shard& shard : keyspace.shards) {
      drafts_.push_back({.keyspace = &keyspace, .shard = &shard, .replicas = shard.replicas});
      const auto found = load_.shards.find(shard.id);
      if (found == load_.shards.end()) continue;
      const ShardLoad& load = found->second;
      const double sustained = SustainedRequests(load, load_.now);
      ShardDraft& draft = drafts_.back();
      draft.footprint = {.bytes = static_cast<double>(load.bytes) + kReplicaOverheadBytes,
                         .requests = sustained < kHotRequestsMin ? 0 : sustained};
      if (map_.large && load.bytes < kSmallShardBytes) draft.slots = 1;
      if (!IsGone(load.leader)) draft.leader = load.leader;
      draft.gateway = load.gateway;
      bytes += static_cast<double>(load.bytes);
      requests += sustained;
      ++reported;
    }
    // A shard that has not reported is taken to be of the average size.
    for (ShardDraft& draft : DraftsOf(section)) {
      if (reported > 0 && draft.footprint.bytes == 0)
        draft.footprint.bytes = (bytes / static_cast<double>(reported)) + kReplicaOverheadBytes;
    }
    const bool has_log = keyspace::TraitsOf(promise).agreement == keyspace::Agreement::kLog;
    section.unknown = load_.from_reports && 4 * reported < 3 * section.size && has_log;
    // No other replica reports in the place of one that is down, so the rest is estimated.
    if (!has_log && reported > 0)
      bytes *= static_cast<double>(section.size) / static_cast<double>(reported);
    section.weighed =
        section.size > 1 && !keyspace::HasSites(promise) &&
        (bytes >= static_cast<double>(kWeighedBytesMin) || requests >= kWeighedRequestsMin);
    return section;
  }

  // -- what is under way -------------------------------------------------------------------------

  bool IsGone(NodeId node) const { return topology_.Find(node) == nullptr; }

  std::size_t Live(const ShardDraft& shard, Phase phase) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(shard.replicas, [&](const ShardReplica& replica) {
          return replica.phase == phase && !IsGone(replica.node);
        }));
  }

  bool HasGone(const ShardDraft& shard) const {
    return std::ranges::any_of(shard.replicas, [&](const auto& r) { return IsGone(r.node); });
  }

  bool HasAssignment(const ShardDraft& shard) const {
    return IsAssigned(map_, *shard.keyspace, *shard.shard);
  }

  /// Whether the node may keep or get a replica of the shard.
  bool IsEligible(const ShardDraft& shard, NodeId node) const {
    return topology_.IsOpen(node) && occupancy_.RulesOf(shard).Permits(node);
  }

  /// Active or leaving, on machines that are not gone.
  std::size_t LiveVoters(const ShardDraft& shard) const {
    return Live(shard, Phase::kActive) + Live(shard, Phase::kLeaving);
  }

  void CarryOn(ShardDraft& shard, std::uint32_t wanted) {
    if (shard.replicas.size() <= wanted && IsAtRest(topology_, shard.replicas)) return;
    std::erase_if(shard.replicas, [&](const ShardReplica& replica) {
      // A repair replaces no replica, and may use any node.
      const bool unassigned = replica.replaces != NodeId() && HasAssignment(shard) &&
                              !RangeContains(shard.shard->assigned, replica.node);
      return replica.phase == Phase::kJoining && (unassigned || !IsEligible(shard, replica.node)) &&
             !COT_PLANNER_MUTANT(kKeepJoiningOutside);
    });
    if (LiveVoters(shard) == 0) {
      // Joining replicas that are no majority cannot elect a leader, so the group must begin again.
      if (ElectsLeader(shard) && 2 * CountOf(shard, Phase::kJoining) <= shard.replicas.size())
        std::erase_if(shard.replicas,
                      [](const auto& r) { return r.phase == Phase::kJoining && !r.ready; });
      // Nobody is left to copy from: what joining ones have is all there is.
      if (CountOf(shard, Phase::kJoining) == 0) return;
      std::erase_if(shard.replicas, [&](const auto& replica) { return IsGone(replica.node); });
      return Activate(shard, wanted, Phase::kJoining);
    }
    std::erase_if(shard.replicas, [&](const ShardReplica& replica) {
      return replica.phase == Phase::kJoining && topology_.IsDead(replica.node) &&
             LeavesDeadNodes(shard.keyspace->promise);
    });
    const bool changed = EraseGone(shard, keyspace::TraitsOf(shard.keyspace->promise)) ||
                         EraseDead(shard) || Promote(shard, wanted);
    // One that leaves still takes every write: it is the fastest way back to the promise.
    Activate(shard, wanted, Phase::kLeaving);
    while (Live(shard, Phase::kActive) > wanted) SetPhase(*Superfluous(shard), Phase::kLeaving);
    DropNeedless(shard, wanted);
    if (changed || EraseLeft(shard)) {
      // What was reported was so among the voters before.
      for (ShardReplica& replica : shard.replicas) replica.ready = false;
    }
  }

  /// Takes one removed machine out of the voters. Registers that ballots decide must be decided
  /// among the present voters before [consensus/paxos, "Epochs"]: a replica that stays has seen to
  /// it when it reports. Without a majority there is nothing to wait for.
  bool EraseGone(ShardDraft& shard, const keyspace::Traits& kind) const {
    const auto gone =
        std::ranges::find_if(shard.replicas, [&](const auto& r) { return IsGone(r.node); });
    if (gone == shard.replicas.end()) return false;
    const std::size_t voters = shard.replicas.size() - CountOf(shard, Phase::kJoining);
    const bool swept = std::ranges::any_of(shard.replicas, [](const ShardReplica& replica) {
      return replica.phase != Phase::kLeaving && replica.ready;
    });
    const bool by_map = kind.membership == keyspace::Membership::kMap;
    if (by_map && !swept && LiveVoters(shard) > voters / 2) return false;
    shard.replicas.erase(gone);
    return true;
  }

  bool CanReplaceDeadOf(const ShardDraft& shard) const {
    const auto is_up = [&](NodeId node) {
      const auto load = load_.nodes.find(node);
      return !IsGone(node) && !topology_.IsDead(node) &&
             (load == load_.nodes.end() || !load->second.unreachable);
    };
    return CanReplaceDead(map_, shard.keyspace->promise, shard.replicas, is_up) ||
           COT_PLANNER_MUTANT(kReplaceWithoutQuorum);
  }

  /// Takes a dead node out of the voters as EraseGone does, once its successor has the data.
  bool EraseDead(ShardDraft& shard) const {
    if (!DropsDeadReplicas(shard.keyspace->promise)) return false;
    const auto dead = std::ranges::find_if(shard.replicas, [&](const ShardReplica& replica) {
      return topology_.IsDead(replica.node) &&
             std::ranges::any_of(shard.replicas, [&](const ShardReplica& other) {
               return (other.ready || COT_PLANNER_MUTANT(kDropDeadUnreported)) &&
                      other.phase != Phase::kLeaving &&
                      (replica.phase == Phase::kLeaving || other.replaces == replica.node);
             });
    });
    if (dead == shard.replicas.end() || !CanReplaceDeadOf(shard)) return false;
    shard.replicas.erase(dead);
    return true;
  }

  /// A joining replica that is ready becomes active, and the one that it replaces leaves.
  bool Promote(ShardDraft& shard, std::uint32_t wanted) const {
    const auto joined = std::ranges::find_if(shard.replicas, [](const ShardReplica& replica) {
      return replica.phase == Phase::kJoining && replica.ready;
    });
    if (joined == shard.replicas.end()) return false;
    ShardReplica* replaced = Find(shard.replicas, joined->replaces);
    SetPhase(*joined, Phase::kActive);
    if (replaced != nullptr && replaced->phase == Phase::kActive &&
        Live(shard, Phase::kActive) > wanted) {
      SetPhase(*replaced, Phase::kLeaving);
    }
    return true;
  }

  /// Makes replicas of `phase` active until there are enough, those that may stay first.
  void Activate(ShardDraft& shard, std::uint32_t wanted, Phase phase) const {
    for (const bool eligible : {true, false}) {
      for (ShardReplica& replica : shard.replicas) {
        if (Live(shard, Phase::kActive) >= wanted) return;
        if (replica.phase == phase && !IsGone(replica.node) &&
            IsEligible(shard, replica.node) == eligible) {
          SetPhase(replica, Phase::kActive);
        }
      }
    }
  }

  /// Whether the shard's primary does not wait for it: it is down, or lacks something.
  static bool IsOutOfSync(const Shard& shard, NodeId node) {
    const std::vector<NodeId>& in_sync = shard.leadership.in_sync;
    return !in_sync.empty() && std::ranges::find(in_sync, node) == in_sync.end();
  }

  /// The active replica to part with: of a data center that is not allowed or has too many, else of
  /// a draining machine, else one that is not in sync, else the most crowded one, else of the
  /// fullest machine. Requires: there is one.
  ShardReplica* Superfluous(ShardDraft& shard) const {
    const ShardRules rules = occupancy_.RulesOf(shard);
    const std::vector<NodeId> nodes = NodesOf(shard.replicas);
    std::vector<NodeId> active = nodes;
    std::erase_if(active,
                  [&](NodeId node) { return Find(shard.replicas, node)->phase != Phase::kActive; });
    const auto rank = [&](const ShardReplica& replica) {
      const bool live = replica.phase == Phase::kActive && !IsGone(replica.node);
      return std::tuple(live, !rules.Allows(active, replica.node), !topology_.IsOpen(replica.node),
                        IsOutOfSync(*shard.shard, replica.node),
                        rules.CrowdingOf(nodes, replica.node), occupancy_.TotalOf(replica.node),
                        replica.node);
    };
    return &*std::ranges::max_element(shard.replicas, {}, rank);
  }

  /// Joining replicas that replace nobody any more go, unless one is missing, or a removed machine
  /// waits for what they report.
  void DropNeedless(ShardDraft& shard, std::uint32_t wanted) const {
    const std::size_t active = Live(shard, Phase::kActive);
    std::size_t missing = wanted > active ? wanted - active : 0;
    if (HasGone(shard)) missing = std::max<std::size_t>(missing, 1);
    std::vector<ShardReplica> kept;
    for (const ShardReplica& replica : shard.replicas) {
      const ShardReplica* replaced = Find(shard.replicas, replica.replaces);
      const bool replaces =
          replaced != nullptr && replaced->phase == Phase::kActive && !IsGone(replaced->node);
      if (replica.phase == Phase::kJoining && !replaces) {
        if (missing == 0) continue;
        --missing;
      }
      kept.push_back(replica);
    }
    shard.replicas = std::move(kept);
  }

  /// Takes one leaving replica that has reported out of the voters.
  static bool EraseLeft(ShardDraft& shard) {
    const auto left = std::ranges::find_if(shard.replicas, [](const ShardReplica& replica) {
      return replica.phase == Phase::kLeaving && replica.ready;
    });
    if (left == shard.replicas.end()) return false;
    shard.replicas.erase(left);
    return true;
  }

  // -- new moves ---------------------------------------------------------------------------------

  /// Counts what the shard has just given up or taken, and the slots that its moves occupy.
  void Recount(const ShardDraft& draft) {
    if (draft.replicas != draft.shard->replicas) {
      for (const NodeId node : TargetsOf(*draft.shard)) occupancy_.Count(node, draft.footprint, -1);
      for (const NodeId node : TargetsOf(draft.replicas)) occupancy_.Count(node, draft.footprint);
    }
    // A slot is free only when the change that frees it has been made.
    std::vector<NodeId> busy;
    for (const auto* const replicas : {&draft.shard->replicas, &draft.replicas}) {
      for (const ShardReplica& replica : *replicas) {
        if (replica.phase == Phase::kActive) continue;
        for (const NodeId node : {replica.node, replica.replaces}) {
          if (!RangeContains(busy, node)) busy.push_back(node);
        }
      }
    }
    for (const NodeId node : busy) occupancy_.Reserve(node, draft.slots);
  }

  void Repair(Section& section) {
    const std::span<ShardDraft> shards = DraftsOf(section);
    if (!section.weighed) {
      occupancy_.RankBy(Measure::kReplicas, shards);
    } else if (occupancy_.measure() != Measure::kBytes) {
      occupancy_.RankBy(Measure::kBytes);
    }
    for (ShardDraft& shard : shards) Refill(shard, section.wanted);
    for (ShardDraft& shard : shards) HasAssignment(shard) ? MoveToAssigned(shard) : Evacuate(shard);
    if (keyspace::MovesSeldom(*section.promise)) return;
    for (ShardDraft& shard : shards) SpreadOut(shard);
    section.settled = std::ranges::all_of(
        shards, [&](const ShardDraft& shard) { return IsSettled(shard, section.wanted); });
  }

  bool IsSettled(const ShardDraft& shard, std::uint32_t wanted) const {
    const std::vector<NodeId> targets = TargetsOf(shard.replicas);
    const auto is_eligible = [&](NodeId node) { return IsEligible(shard, node); };
    const auto eligible = static_cast<std::size_t>(std::ranges::count_if(targets, is_eligible));
    if (eligible == targets.size() && eligible >= wanted) return true;
    return eligible >= occupancy_.RulesOf(shard).CountNodes();  // no node is left to go to
  }

  /// Only settled keyspaces: what still has to find a new place may fill the emptier nodes.
  void Balance() {
    std::vector<ShardDraft*> weighed;
    for (const Section& section : sections_) {
      if (!section.settled || section.unknown) continue;
      std::vector<ShardDraft*> shards;
      for (ShardDraft& shard : DraftsOf(section)) {
        if (!HasAssignment(shard)) (section.weighed ? weighed : shards).push_back(&shard);
      }
      if (section.weighed) continue;
      occupancy_.RankBy(Measure::kReplicas, DraftsOf(section));
      Rebalance(occupancy_, shards);
    }
    if (weighed.empty()) return;
    for (const Measure measure : {Measure::kRequests, Measure::kBytes}) {
      occupancy_.RankBy(measure);
      Rebalance(occupancy_, weighed);
    }
  }

  /// The node for a replica that must be created or must move.
  std::optional<Rank> TargetFor(const ShardDraft& shard, const std::vector<NodeId>& others) {
    const Measure measure = occupancy_.measure();
    const double ceiling =
        (kRepairLevelFactor * occupancy_.MeanLevel(measure)) + (2 * shard.footprint.Of(measure));
    return occupancy_.TargetFor(shard, others, ceiling);
  }

  void Refill(ShardDraft& shard, std::uint32_t wanted) {
    if (LiveVoters(shard) == 0 && CountOf(shard, Phase::kJoining) == 0) {
      // The state machine founds a group anew only if no node of its previous step is left.
      if (!ElectsLeader(shard) || shard.replicas == shard.shard->replicas)
        BeginAgain(shard, wanted);
      return;
    }
    const auto lacks = [&] {
      const std::size_t joining = CountOf(shard, Phase::kJoining);
      return Live(shard, Phase::kActive) + joining < wanted || (HasGone(shard) && joining == 0);
    };
    while (lacks()) {
      const auto to = TargetFor(shard, TargetsOf(shard.replicas));
      if (!to || !occupancy_.StartMove(shard, NodeId(), to->node)) return;
    }
  }

  /// Nothing is left of the shard: it begins again, empty.
  void BeginAgain(ShardDraft& shard, std::uint32_t wanted) {
    std::vector<NodeId> nodes;
    while (nodes.size() < wanted) {
      const auto to = occupancy_.Best(occupancy_.RulesOf(shard), nodes, nodes);
      if (!to) break;
      nodes.push_back(to->node);
      occupancy_.Count(to->node, shard.footprint);
    }
    if (nodes.empty()) return;
    shard.replicas.clear();
    for (const NodeId node : nodes) shard.replicas.push_back({.node = node});
  }

  void MoveToAssigned(ShardDraft& shard) {
    if (!IsAtRest(topology_, shard.replicas)) return;
    const std::vector<NodeId> nodes = NodesOf(shard.replicas);
    const std::vector<NodeId>& assigned = shard.shard->assigned;
    for (const NodeId from : nodes) {
      for (const NodeId to : assigned) {
        if (RangeContains(assigned, from) || RangeContains(nodes, to)) continue;
        if (occupancy_.StartMove(shard, from, to)) return;
      }
    }
  }

  /// Moves a replica off a node that drains, or that the shard's placement does not allow.
  void Evacuate(ShardDraft& shard) {
    if (!IsAtRest(topology_, shard.replicas)) return;
    for (std::size_t i = 0; i < shard.replicas.size(); ++i) {
      const NodeId from = shard.replicas[i].node;
      if (IsEligible(shard, from)) continue;
      const auto to = TargetFor(shard, Without(NodesOf(shard.replicas), from));
      if (to && occupancy_.StartMove(shard, from, to->node)) return;
    }
  }

  /// Moves a replica off a dead node or to a less crowded data center or failure domain, if there
  /// is one, and out of a data center that has too many.
  void SpreadOut(ShardDraft& shard) {
    if (!IsAtRest(topology_, shard.replicas) || HasAssignment(shard)) return;
    const ShardRules rules = occupancy_.RulesOf(shard);
    std::vector<NodeId> nodes = NodesOf(shard.replicas);
    if (std::ranges::all_of(nodes, [&](NodeId node) { return rules.IsIdeal(nodes, node); })) return;
    std::ranges::sort(nodes, std::ranges::greater(), [&](NodeId node) {
      return std::tuple(topology_.IsDead(node), occupancy_.LevelOf(node), occupancy_.TotalOf(node),
                        node);
    });
    for (const NodeId from : nodes) {
      if (rules.IsIdeal(nodes, from)) continue;
      if (topology_.IsDead(from) && !CanReplaceDeadOf(shard)) return;
      const std::vector<NodeId> others = Without(nodes, from);
      const auto to = TargetFor(shard, others);
      if (!to) continue;
      const bool spreads = rules.CrowdingOf(others, to->node) < rules.CrowdingOf(others, from);
      if (!spreads && rules.Allows(others, from)) continue;
      if (occupancy_.StartMove(shard, from, to->node)) return;
    }
  }

  const ClusterMap& map_;
  const ClusterLoad& load_;
  const Topology topology_;
  Occupancy occupancy_;
  std::vector<ShardDraft> drafts_;
  std::vector<Section> sections_;
};

}  // namespace

std::vector<ShardChange> NextSteps(const ClusterMap& map) { return NextSteps(map, ClusterLoad()); }

std::vector<ShardChange> NextSteps(const ClusterMap& map, const ClusterLoad& load) {
  return Planner(map, load).Plan();
}

bool ApplyChange(ClusterMap& map, const ShardChange& change) {
  Shard* shard = map.EditShard(change.shard);
  if (shard == nullptr || shard->epoch != change.from) return false;
  RecordReplaced(map, *shard, change.replicas);
  shard->replicas = change.replicas;
  ++shard->epoch;
  return true;
}

bool IsAsked(const ClusterMap& map, const Shard& shard, const ShardReplica& replica) {
  if (replica.phase != Phase::kActive) return true;
  const auto gone = [&](const ShardReplica& r) {
    if (r.phase != Phase::kLeaving || !IsMarkedDead(map, r.node))
      return !map.nodes.contains(r.node);
    const Keyspace* const keyspace = map.KeyspaceOf(shard.id);
    return keyspace != nullptr && DropsDeadReplicas(keyspace->promise);
  };
  return map.active_version >= 2 && !gone(replica) && std::ranges::any_of(shard.replicas, gone) &&
         std::ranges::count(shard.replicas, Phase::kJoining, &ShardReplica::phase) == 0;
}

bool ApplyReport(ClusterMap& map, ShardId shard_id, Epoch epoch, NodeId node) {
  Shard* shard = map.EditShard(shard_id);
  if (shard == nullptr || shard->epoch != epoch) return false;
  if (std::erase(shard->replaced, node) != 0) {  // it has handed over its writes or its vote
    ++shard->epoch;
    return true;
  }
  ShardReplica* replica = Find(shard->replicas, node);
  if (replica == nullptr || replica->ready || !IsAsked(map, *shard, *replica)) return false;
  replica->ready = true;
  return true;
}

}  // namespace coterie::placement
