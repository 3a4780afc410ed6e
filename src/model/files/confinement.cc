#include "model/files/confinement.h"

#include <algorithm>
#include <cstddef>

#include "base/contains.h"
#include "model/files/redundancy.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/sites.h"

namespace coterie::files {
namespace {

keyspace::Placement PlacementIn(const DataCenters& confined_to) {
  return {.confined_to = {confined_to.begin(), confined_to.end()}};
}

}  // namespace

bool MayStoreOn(const placement::ClusterMap& map, const DataCenters& confined_to, NodeId node) {
  return placement::MayHoldReplica(map, PlacementIn(confined_to), node);
}

std::vector<NodeId> KeepAllowed(const placement::ClusterMap& map, const DataCenters& confined_to,
                                std::vector<NodeId> nodes) {
  const keyspace::Placement allowed = PlacementIn(confined_to);
  std::erase_if(nodes, [&](NodeId node) { return !placement::MayHoldReplica(map, allowed, node); });
  return nodes;
}

std::uint32_t CountNodesFor(const placement::ClusterMap& map, const Bucket& bucket) {
  if (bucket.confined_to().empty()) return placement::CountOpenNodes(map, "");
  std::uint32_t nodes = 0;
  for (const std::string& name : bucket.confined_to())
    nodes += placement::CountOpenNodes(map, name);
  return nodes;
}

std::size_t CrowdingOf(const placement::ClusterMap& map, const Chunk& chunk,
                       std::span<const NodeId> holders, NodeId node) {
  const auto found = map.nodes.find(node);
  if (found == map.nodes.end()) return 0;
  std::size_t in_data_center = 0;
  std::size_t in_rack = 0;
  for (const NodeId id : holders) {
    const auto holder = map.nodes.find(id);
    if (holder == map.nodes.end()) continue;
    if (DataCenterOf(holder->second) == DataCenterOf(found->second)) ++in_data_center;
    if (InSameRack(holder->second, found->second)) ++in_rack;
  }
  const std::size_t needs_rack = in_rack >= chunk.redundancy().parity() ? 1 : 0;
  constexpr std::size_t kBase = kWidthMax + 1;
  return (((needs_rack * kBase) + in_data_center) * kBase) + in_rack;
}

NodeId ChooseNodeFor(const placement::ClusterMap& map, const Chunk& chunk,
                     std::span<const NodeId> candidates, std::span<const NodeId> holders) {
  const keyspace::Placement allowed = PlacementIn(chunk.confined_to());
  NodeId best;
  std::size_t least = SIZE_MAX;
  for (const NodeId node : candidates) {
    if (RangeContains(holders, node) || !placement::MayHoldReplica(map, allowed, node)) continue;
    const std::size_t crowding = CrowdingOf(map, chunk, holders, node);
    if (crowding < least) best = node;
    least = std::min(least, crowding);
    if (least == 0) break;
  }
  return best;
}

bool ChunksSurviveDataCenter(const placement::ClusterMap& map, const Bucket& bucket) {
  // It does if the fragments fit with at most `parity` of them in each data center.
  std::uint32_t places = 0;
  for (const std::string& name : bucket.confined_to())
    places += std::min(placement::CountOpenNodes(map, name), bucket.redundancy().parity());
  return places >= WidthOf(bucket.redundancy());
}

}  // namespace coterie::files
