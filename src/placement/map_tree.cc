#include "placement/map_tree.h"

#include <algorithm>
#include <string_view>

#include "base/contains.h"
#include "placement/data_centers.h"

namespace coterie::placement {
namespace {

constexpr std::size_t kAlternates = 2;

const Shard* MainShardOf(const ClusterMap& map) {
  const Keyspace* const main = map.Find("main");
  return main == nullptr || main->shards.empty() ? nullptr : &main->shards.front();
}

void AddOnce(std::vector<NodeId>& nodes, NodeId node) {
  if (!RangeContains(nodes, node)) nodes.push_back(node);
}

/// Adds all of `ring`, beginning at `first` modulo its size.
void AddRing(std::vector<NodeId>& nodes, const std::vector<NodeId>& ring, std::size_t first) {
  for (std::size_t i = 0; i < ring.size(); ++i) AddOnce(nodes, ring[(first + i) % ring.size()]);
}

}  // namespace

std::vector<NodeId> VotersOf(const ClusterMap& map) {
  std::vector<NodeId> voters;
  if (const Shard* const main = MainShardOf(map)) {
    for (const ShardReplica& replica : main->replicas) voters.push_back(replica.node);
  }
  return voters;
}

bool IsMapFollower(const ClusterMap& map, NodeId node) {
  if (!map.large) return false;
  const Shard* const main = MainShardOf(map);
  return main == nullptr || !RangeContains(main->replicas, node, &ShardReplica::node);
}

// The followers of a data center form a heap in the order of their IDs. Its first `top` entries are
// the children of voters.
std::vector<NodeId> UpstreamsOf(const ClusterMap& map, NodeId node) {
  const std::vector<NodeId> voters = VotersOf(map);
  const auto votes = [&](NodeId id) { return RangeContains(voters, id); };
  if (votes(node)) return {};
  const std::string_view data_center = DataCenterOf(map, node);
  std::vector<NodeId> local_voters;
  for (const NodeId voter : voters) {
    if (DataCenterOf(map, voter) == data_center) local_voters.push_back(voter);
  }
  std::vector<NodeId> earlier;
  for (const auto& [id, info] : map.nodes) {
    if (id >= node) break;
    if (!votes(id) && DataCenterOf(info) == data_center) earlier.push_back(id);
  }
  const std::size_t top = std::max<std::size_t>(local_voters.size() * kMapTreeFanOut, 1);
  std::vector<NodeId> upstreams;
  std::size_t rank = earlier.size();
  for (bool parent = true; rank >= top; parent = false) {
    rank = (rank - top) / kMapTreeFanOut;
    AddOnce(upstreams, earlier[rank]);
    for (std::size_t i = 1; parent && i <= kAlternates && rank + i < earlier.size(); ++i) {
      AddOnce(upstreams, earlier[rank + i]);
    }
  }
  AddRing(upstreams, local_voters, rank);
  AddRing(upstreams, voters, node.value);
  return upstreams;
}

}  // namespace coterie::placement
