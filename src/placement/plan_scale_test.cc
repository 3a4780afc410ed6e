// The planner in a large cluster, with 100 shards for each node.
#include <gtest/gtest.h>

#include <set>

#include "base/random.h"
#include "placement/test_planner.h"

namespace coterie::placement {
namespace {

using testing::EvennessOf;
using testing::kMebibyte;
using testing::PlannedCluster;

constexpr std::size_t kScaleRacks = 10;

/// With `sized`, shards have 256 to 512 MiB. Otherwise nothing is known of them.
PlannedCluster LargeCluster(std::uint32_t nodes, bool sized) {
  PlannedCluster cluster;
  cluster.map.large = true;
  for (std::size_t i = 0; i < nodes; ++i) cluster.Add(std::to_string(i % kScaleRacks));
  EXPECT_TRUE(cluster.Create("k", 100 * nodes).has_value());
  EXPECT_LE(testing::SkewOf(cluster.map, *cluster.map.Find("k")), 2U);
  Random random(1);
  if (sized) cluster.SetBytes([&](std::size_t) { return (256 + random.Below(256)) * kMebibyte; });
  cluster.Settle();
  return cluster;
}

void ExpectSpreadOverRacks(const PlannedCluster& cluster) {
  for (const Shard& shard : cluster.shards()) {
    std::set<std::string> racks;
    for (const ShardReplica& replica : shard.replicas)
      racks.insert(cluster.map.nodes.at(replica.node).failure_domain);
    ASSERT_EQ(shard.replicas.size(), 3U);
    ASSERT_EQ(racks.size(), 3U);
  }
}

void AddATenth(std::uint32_t nodes, bool sized) {
  PlannedCluster cluster = LargeCluster(nodes, sized);
  for (std::size_t i = 0; i < nodes / 10; ++i) cluster.Add(std::to_string(i % kScaleRacks));
  const PlannedCluster::Moved moved = cluster.Settle();
  EXPECT_LE(moved.replicas, 300 * nodes / 10) << "a tenth of the replicas; the share is 9.1 %";
  // Each new node receives four replicas at a time, in two rounds.
  EXPECT_LE(moved.rounds, 160U);
  ExpectSpreadOverRacks(cluster);
  if (!sized) {
    EXPECT_LE(testing::SkewOf(cluster.map, *cluster.map.Find("k")), 9U);
    return;
  }
  double total = 0;
  for (const auto& [node, bytes] : cluster.Bytes()) total += bytes;
  EXPECT_LE(static_cast<double>(moved.bytes), 0.11 * total);
  EXPECT_GT(EvennessOf(cluster.Bytes()), 0.96);
}

void RemoveATwentieth(std::uint32_t nodes) {
  PlannedCluster cluster = LargeCluster(nodes, /*sized=*/true);
  std::size_t lost = 0;
  const auto counts = testing::LoadsOf(*cluster.map.Find("k"));
  for (std::uint64_t id = 1; id <= nodes / 20; ++id) {
    lost += counts.at(NodeId(id));
    cluster.map.nodes.erase(NodeId(id));
  }
  PlannedCluster::Moved moved;
  cluster.Step(moved);
  EXPECT_GE(moved.replicas, 3 * nodes) << "nearly every node repairs from the first round on";
  const auto is_short = [&](const Shard& shard) {
    return std::ranges::count_if(shard.replicas, [&](const ShardReplica& replica) {
             return replica.phase == Phase::kActive && cluster.map.nodes.contains(replica.node);
           }) < 3;
  };
  while (std::ranges::any_of(cluster.shards(), is_short) && moved.rounds < 100) cluster.Step(moved);
  EXPECT_LE(moved.rounds, 14U);
  EXPECT_LE(moved.replicas + cluster.Settle().replicas, lost * 5 / 4);
  ExpectSpreadOverRacks(cluster);
  EXPECT_GT(EvennessOf(cluster.Bytes()), 0.96);
}

TEST(PlanScale, ANodeSharesShardsWithManyOthers) {
  const PlannedCluster cluster = LargeCluster(100, /*sized=*/false);
  std::set<NodeId> partners;
  for (const Shard& shard : cluster.shards()) {
    if (!RangeContains(shard.replicas, NodeId(1), &ShardReplica::node)) continue;
    for (const ShardReplica& replica : shard.replicas) partners.insert(replica.node);
  }
  EXPECT_GT(partners.size(), 80U);
}

TEST(PlanScale, ATenthMoreNodesTakeTheirShareOfReplicas) { AddATenth(50, /*sized=*/false); }
TEST(PlanScale, ATenthMoreNodesTakeTheirShareOfBytes) { AddATenth(50, /*sized=*/true); }
TEST(PlanScale, RepairsRunOnAllNodesAtOnce) { RemoveATwentieth(100); }

TEST(PlanScaleLong, AHundredNodesJoinAThousand) { AddATenth(1000, /*sized=*/true); }
TEST(PlanScaleLong, FiftyOfAThousandNodesAreRemoved) { RemoveATwentieth(1000); }

}  // namespace
}  // namespace coterie::placement
