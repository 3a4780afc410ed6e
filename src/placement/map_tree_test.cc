#include "placement/map_tree.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

namespace coterie::placement {
namespace {

/// Nodes 1 to 7 vote. Node i is in data center i % data_centers.
ClusterMap MapOf(std::uint64_t nodes, std::uint64_t data_centers) {
  ClusterMap map;
  map.large = true;
  Shard main;
  main.id = ShardId(1);
  for (std::uint64_t i = 1; i <= nodes; ++i) {
    NodeInfo& node = map.nodes[NodeId(i)];
    node.id = NodeId(i);
    node.data_center = "dc" + std::to_string(i % data_centers);
    if (i <= 7) main.replicas.push_back({.node = node.id});
  }
  map.keyspaces["main"].shards = {main};
  return map;
}

TEST(MapTree, OnlyTheOtherNodesOfALargeClusterFollow) {
  ClusterMap map = MapOf(10, 1);
  EXPECT_FALSE(IsMapFollower(map, NodeId(7)));
  EXPECT_TRUE(UpstreamsOf(map, NodeId(7)).empty());
  EXPECT_TRUE(IsMapFollower(map, NodeId(8)));
  map.large = false;
  EXPECT_FALSE(IsMapFollower(map, NodeId(8)));
}

TEST(MapTree, IsShallowAndNarrowAndLeavesEachDataCenterAtMostOnce) {
  for (const std::uint64_t data_centers : {1, 3, 10}) {
    const ClusterMap map = MapOf(1000, data_centers);
    std::map<NodeId, std::size_t> children;
    std::map<NodeId, std::size_t> depth;
    std::map<std::string, std::size_t> remote_parents;
    for (const auto& [id, info] : map.nodes) {
      if (!IsMapFollower(map, id)) continue;
      const std::vector<NodeId> upstreams = UpstreamsOf(map, id);
      for (const NodeId upstream : upstreams) ASSERT_LT(upstream, id);
      for (const NodeId voter : VotersOf(map)) ASSERT_EQ(std::ranges::count(upstreams, voter), 1);
      const NodeId parent = upstreams.front();
      depth[id] = depth[parent] + 1;
      EXPECT_LE(depth[id], 4U);
      if (map.nodes.at(parent).data_center == info.data_center) {
        EXPECT_LE(++children[parent], kMapTreeFanOut);
      } else {
        EXPECT_EQ(++remote_parents[info.data_center], 1U);
      }
    }
    EXPECT_EQ(remote_parents.size(), data_centers > 7 ? data_centers - 7 : 0);
  }
}

TEST(MapTree, JoinsChangeNoUpstreams) {
  const ClusterMap before = MapOf(200, 3);
  const ClusterMap after = MapOf(400, 3);
  for (const auto& [id, info] : before.nodes) {
    EXPECT_EQ(UpstreamsOf(before, id), UpstreamsOf(after, id));
  }
}

}  // namespace
}  // namespace coterie::placement
