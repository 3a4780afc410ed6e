#include "node/control/voters.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "node/control/large_cluster.h"
#include "placement/data_centers.h"

namespace coterie::node {
namespace {

using placement::ClusterMap;
using placement::ShardReplica;
using Counts = std::map<std::string_view, std::size_t>;

/// Empty before version 11, which makes all data centers equal.
Counts VotersByDataCenter(const ClusterMap& map, const std::vector<ShardReplica>& voters) {
  Counts counts;
  if (!MayBeLarge(map)) return counts;
  for (const ShardReplica& voter : voters) ++counts[placement::DataCenterOf(map, voter.node)];
  return counts;
}

struct Candidate {
  NodeId node;
  std::size_t local_voters;
};

std::optional<Candidate> BestCandidate(const ClusterMap& map,
                                       const std::vector<ShardReplica>& voters,
                                       const Counts& counts) {
  std::optional<Candidate> best;
  for (const auto& [id, info] : map.nodes) {
    if (info.draining || std::ranges::find(voters, id, &ShardReplica::node) != voters.end())
      continue;
    const auto count = counts.find(placement::DataCenterOf(info));
    const std::size_t local_voters = count == counts.end() ? 0 : count->second;
    if (!best || local_voters < best->local_voters) best = Candidate{id, local_voters};
  }
  return best;
}

/// Fills a vacancy or replaces a voter. False: there is nothing to improve.
bool Improve(const ClusterMap& map, std::vector<ShardReplica>& voters) {
  const bool full = voters.size() >= (map.active_version >= 2 ? kVotersMax : kFirstVotersMax);
  // In a small cluster, a former voter would refuse the writes of its etcd clients.
  if (full && !map.large) return false;
  const Counts counts = VotersByDataCenter(map, voters);
  const std::optional<Candidate> candidate = BestCandidate(map, voters, counts);
  if (!candidate) return false;
  if (full) {
    const auto crowding = [&](const ShardReplica& voter) {
      return std::pair(counts.at(placement::DataCenterOf(map, voter.node)), voter.node);
    };
    const auto surplus = std::ranges::max_element(voters, {}, crowding);
    if (crowding(*surplus).first < candidate->local_voters + 2) return false;
    voters.erase(surplus);
  }
  voters.push_back({.node = candidate->node});
  return true;
}

}  // namespace

std::size_t NodesMax(const ClusterMap& map) {
  if (MayBeLarge(map)) return kLargeNodesMax;
  return map.active_version >= 2 ? kNodesMax : kFirstNodesMax;
}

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
