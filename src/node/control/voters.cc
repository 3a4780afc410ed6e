#include "node/control/voters.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/contains.h"
#include "node/control/large_cluster.h"
#include "placement/data_centers.h"

namespace coterie::node {
namespace {

using placement::ClusterMap;
using placement::NodeInfo;
using placement::ShardReplica;

/// Whether a node is dead, and the other voters in its data center and in its rack.
using VoterCrowding = std::tuple<bool, std::size_t, std::size_t>;
using RankedVoter = std::pair<VoterCrowding, NodeId>;
using NodeInfos = std::vector<const NodeInfo*>;

RankedVoter RankVoter(const ClusterMap& map, const NodeInfos& voters, const NodeInfo& node,
                      NodeId without) {
  const bool by_rack = map.active_version >= 12;
  std::size_t in_data_center = 0;
  std::size_t in_rack = 0;
  for (const NodeInfo* const voter : voters) {
    if (voter->id == without || !MayBeLarge(map)) continue;
    if (DataCenterOf(*voter) == DataCenterOf(node)) ++in_data_center;
    if (by_rack && InSameRack(*voter, node)) ++in_rack;
  }
  return {{node.dead, in_data_center, in_rack}, node.id};
}

/// The nodes that could get a vote. Of those that rank alike, only the oldest is listed.
NodeInfos CandidateVoters(const ClusterMap& map, const NodeInfos& voters) {
  NodeInfos candidates;
  std::set<std::tuple<bool, std::string_view, std::string_view>> seen;
  for (const auto& [id, info] : map.nodes) {
    if (info.draining || RangeContains(voters, id, &NodeInfo::id)) continue;
    if (seen.insert({info.dead, DataCenterOf(info), info.failure_domain}).second)
      candidates.push_back(&info);
  }
  return candidates;
}

/// Fills a vacancy or replaces a voter. False: there is nothing to improve.
bool Improve(const ClusterMap& map, std::vector<ShardReplica>& replicas) {
  const bool full = replicas.size() >= (map.active_version >= 2 ? kVotersMax : kFirstVotersMax);
  if (full && !SpreadsVoters(map)) return false;
  NodeInfos voters;
  for (const ShardReplica& replica : replicas) voters.push_back(&map.nodes.at(replica.node));
  const NodeInfos candidates = CandidateVoters(map, voters);
  if (candidates.empty()) return false;
  const auto best_without = [&](NodeId voter) {
    const auto rank = [&](const NodeInfo* node) { return RankVoter(map, voters, *node, voter); };
    return rank(*std::ranges::min_element(candidates, {}, rank));
  };
  if (!full) {
    replicas.push_back({.node = best_without(NodeId()).second});
    return true;
  }
  std::set<RankedVoter, std::greater<>> worst_first;
  for (const NodeInfo* const voter : voters)
    worst_first.insert(RankVoter(map, voters, *voter, voter->id));
  for (const auto& [crowding, voter] : worst_first) {
    const RankedVoter best = best_without(voter);
    if (best.first >= crowding) continue;
    replicas.erase(std::ranges::find(replicas, voter, &ShardReplica::node));
    replicas.push_back({.node = best.second});
    return true;
  }
  return false;
}

}  // namespace

std::size_t NodesMax(const ClusterMap& map) {
  if (MayBeLarge(map)) return kLargeNodesMax;
  return map.active_version >= 2 ? kNodesMax : kFirstNodesMax;
}

bool HasOutgrownSmall(const ClusterMap& map) {
  const bool early = map.active_version >= 12;
  return map.nodes.size() > (early ? kSmallClusterNodesMax : kNodesMax);
}

bool SpreadsVoters(const ClusterMap& map) { return map.large || map.active_version >= 12; }

void PlaceVoters(ClusterMap& map) {
  placement::Keyspace& main = map.keyspaces.find(kMainKeyspace)->second;
  const ClusterMap& known = map;
  std::vector<ShardReplica> voters = std::as_const(main.shards).front().replicas;
  std::erase_if(voters, [&](const ShardReplica& voter) {
    const auto found = known.nodes.find(voter.node);
    return found == known.nodes.end() || found->second.draining;
  });
  for (bool improved = true; improved;) improved = Improve(known, voters);
  if (voters == std::as_const(main.shards).front().replicas) return;
  placement::Shard& shard = main.shards.front();
  shard.replicas = std::move(voters);
  main.promise.replicas = static_cast<std::uint32_t>(shard.replicas.size());
  ++shard.epoch;
}

ControlOutcome SetLargeCluster(ClusterMap& map, const control::Setting& command) {
  if (command.value() != "yes") {
    if (!map.large) return {};
    return {.status = Fail(ErrorCode::kInvalidArgument, "large_cluster cannot be turned off.")};
  }
  if (map.large) return {};
  map.large = true;
  PlaceVoters(map);
  return {.status = Ok(), .node = {}, .changed = true};
}

}  // namespace coterie::node
