#include "model/files/confinement.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "base/contains.h"
#include "model/files/redundancy.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"

namespace coterie::files {
namespace {

std::size_t CountInDataCenter(const placement::ClusterMap& map, std::span<const NodeId> holders,
                              NodeId node) {
  const std::string_view name = placement::DataCenterOf(map, node);
  return static_cast<std::size_t>(std::ranges::count_if(
      holders, [&](NodeId holder) { return placement::DataCenterOf(map, holder) == name; }));
}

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
  const std::size_t in_data_center =
      chunk.confined_to().empty() ? 0 : CountInDataCenter(map, holders, node);
  return (in_data_center * (kWidthMax + 1)) + CountInDomain(map, holders, node);
}

NodeId ChooseNodeFor(const placement::ClusterMap& map, const Chunk& chunk,
                     std::span<const NodeId> candidates, std::span<const NodeId> holders) {
  if (chunk.confined_to().empty()) return ChooseNode(map, candidates, holders);
  const keyspace::Placement allowed = PlacementIn(chunk.confined_to());
  std::vector<NodeId> best;
  std::size_t least = SIZE_MAX;
  for (const NodeId node : candidates) {
    if (RangeContains(holders, node) || !placement::MayHoldReplica(map, allowed, node)) continue;
    const std::size_t there = CountInDataCenter(map, holders, node);
    if (there < least) best.clear();
    least = std::min(least, there);
    if (there == least) best.push_back(node);
  }
  return ChooseNode(map, best, holders);
}

bool ChunksSurviveDataCenter(const placement::ClusterMap& map, const Bucket& bucket) {
  // It does if the fragments fit with at most `parity` of them in each data center.
  std::uint32_t places = 0;
  for (const std::string& name : bucket.confined_to())
    places += std::min(placement::CountOpenNodes(map, name), bucket.redundancy().parity());
  return places >= WidthOf(bucket.redundancy());
}

}  // namespace coterie::files
