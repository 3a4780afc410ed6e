// Balancing by the sizes of disks, and by the bytes and requests of shards.
#include <gtest/gtest.h>

#include "base/random.h"
#include "placement/test_planner.h"

namespace coterie::placement {
namespace {

using testing::EvennessOf;
using testing::kMebibyte;
using testing::kTebibyte;
using testing::PlannedCluster;

class RebalanceTest : public ::testing::Test, public PlannedCluster {
 protected:
  void Begin(std::size_t nodes, std::uint32_t shard_count) {
    AddMany(nodes);
    ASSERT_TRUE(Create("k", shard_count).has_value());
  }
  std::map<NodeId, double> Requests() const {
    return Sums([](const ShardLoad& shard) { return shard.requests; });
  }
  bool IsOn(std::size_t position, std::uint64_t node) const {
    return RangeContains(shards()[position].replicas, NodeId(node), &ShardReplica::node);
  }
};

TEST_F(RebalanceTest, LittleDataAndSimilarDisksChangeNoPlan) {
  Begin(5, 32);
  SetBytes([](std::size_t i) { return i * kMebibyte; });
  Add();
  for (std::uint64_t id = 1; id <= 5; ++id)
    load.nodes[NodeId(id)].disk_bytes = kTebibyte + (id * kTebibyte / 25);
  load.nodes[NodeId(6)].disk_bytes = 64 * kMebibyte;  // too small to count
  Moved moved;
  do {
    ASSERT_EQ(NextSteps(map, load), NextSteps(map));
  } while (Step(moved));
  EXPECT_EQ(moved.replicas, 16U);
}

TEST_F(RebalanceTest, ReplicaCountsFollowDiskSizes) {
  Begin(8, 120);
  for (std::uint64_t id = 1; id <= 8; ++id)
    load.nodes[NodeId(id)].disk_bytes = (id <= 2 ? 2 : 1) * kTebibyte;
  EXPECT_EQ(Settle().replicas, 54U);
  for (const auto& [node, count] : testing::LoadsOf(*map.Find("k")))
    EXPECT_EQ(count, node.value <= 2 ? 72U : 36U) << node.value;
}

TEST_F(RebalanceTest, SmallKeyspacesDoNotAllGoToTheLargestDisk) {
  Begin(8, 1);
  for (std::uint64_t id = 1; id <= 8; ++id)
    load.nodes[NodeId(id)].disk_bytes = (id == 8 ? 4 : 1) * kTebibyte;
  EXPECT_TRUE(NextSteps(map, load).empty());
}

TEST_F(RebalanceTest, BytesEvenOutWhereCountsWereEven) {
  Begin(6, 200);
  SetBytes([&](std::size_t i) { return (IsOn(i, 1) ? 500 : 50) * kMebibyte; });
  EXPECT_LT(EvennessOf(Bytes()), 0.2);
  Settle();
  EXPECT_GT(EvennessOf(Bytes()), 0.95);
}

TEST_F(RebalanceTest, BytesFollowDiskSizes) {
  Begin(9, 600);
  SetBytes([](std::size_t i) { return (256 + (i % 256)) * kMebibyte; });
  for (std::uint64_t id = 1; id <= 9; ++id)
    load.nodes[NodeId(id)].disk_bytes = (id <= 3 ? 10 : 4) * kTebibyte;
  Settle();
  std::map<NodeId, double> fill = Bytes();
  for (auto& [node, bytes] : fill) bytes /= static_cast<double>(load.nodes.at(node).disk_bytes);
  EXPECT_GT(EvennessOf(fill), 0.95);
}

TEST_F(RebalanceTest, HotShardsSpreadAndBytesStayEven) {
  Begin(12, 240);
  SetBytes([](std::size_t) { return 300 * kMebibyte; });
  for (std::size_t i = 0; i < shards().size(); ++i) {
    if (IsOn(i, 1)) SetRequests(shards()[i].id, 1000);
  }
  EXPECT_EQ(EvennessOf(Requests()), 0);
  Settle();
  EXPECT_GT(EvennessOf(Requests()), 0.7);
  EXPECT_GT(EvennessOf(Bytes()), 0.95);
}

TEST_F(RebalanceTest, AHotShardKeepsItsReplicaOnItsGateway) {
  Begin(6, 40);
  SetBytes([](std::size_t) { return kMebibyte; });
  std::vector<std::size_t> hot;
  for (std::size_t i = 0; i < shards().size(); ++i) {
    if (!IsOn(i, 1)) continue;
    hot.push_back(i);
    SetRequests(shards()[i].id, 1000);
    load.shards[shards()[i].id].gateway = NodeId(1);
  }
  EXPECT_GT(Settle().replicas, 0U);
  for (const std::size_t i : hot) EXPECT_TRUE(IsOn(i, 1)) << i;
}

TEST_F(RebalanceTest, ABurstOfRequestsMovesNothing) {
  Begin(6, 40);
  SetBytes([](std::size_t) { return 300 * kMebibyte; });
  for (std::size_t i = 0; i < shards().size(); ++i) {
    if (IsOn(i, 1)) load.shards[shards()[i].id].requests = 1000;
  }
  load.now = Instant() + 5s;
  EXPECT_TRUE(NextSteps(map, load).empty());
  load.now = Instant() + 120s;
  EXPECT_FALSE(NextSteps(map, load).empty());
}

TEST_F(RebalanceTest, NothingIsBalancedBeforeTheReportsAreIn) {
  Begin(4, 16);
  Add();
  load.from_reports = true;
  EXPECT_TRUE(NextSteps(map, load).empty());
  SetBytes([](std::size_t) { return kMebibyte; });
  EXPECT_FALSE(NextSteps(map, load).empty());
  load.complete = false;
  EXPECT_TRUE(NextSteps(map, load).empty());
  map.nodes.erase(NodeId(1));
  EXPECT_FALSE(NextSteps(map, load).empty()) << "repairs do not wait";
}

TEST_F(RebalanceTest, FullAndUnreachableNodesGetNothing) {
  Begin(5, 100);
  SetBytes([](std::size_t) { return 300 * kMebibyte; });
  const NodeId full = Add();
  const NodeId silent = Add();
  const NodeId healthy = Add();
  load.nodes[full].disk_full = true;
  load.nodes[silent].unreachable = true;
  map.nodes.erase(NodeId(1));
  Settle();
  EXPECT_EQ(Bytes().at(full), 0);
  EXPECT_EQ(Bytes().at(silent), 0);
  EXPECT_GT(Bytes().at(healthy), 0.9 * Bytes().at(NodeId(2)));
}

// Whatever the disks, racks and loads are, the moves end, and noise in the reports starts few more.
TEST(RebalanceRandom, MovesEndAndNoiseStartsFew) {
  for (std::uint64_t seed = 1; seed <= 15 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    PlannedCluster cluster;
    cluster.map.large = random.Chance(0.5);
    const std::uint64_t racks = random.Below(5);
    for (std::int64_t n = random.Between(6, 16); n > 0; --n) {
      const NodeId id = cluster.Add(racks == 0 ? "" : std::to_string(random.Below(racks)));
      cluster.load.nodes[id].disk_bytes = (1 + random.Below(3)) * kTebibyte;
    }
    ASSERT_TRUE(cluster.Create("k", 300).has_value());
    ASSERT_TRUE(cluster.Create("small", 16).has_value());
    cluster.SetBytes([&](std::size_t) { return random.Below(512) * kMebibyte; });
    for (const Shard& shard : cluster.shards()) {
      if (random.Chance(0.2)) cluster.SetRequests(shard.id, 2000 * random.Unit());
    }
    EXPECT_LT(cluster.Settle().replicas, 3 * 316U) << "more moves than replicas";
    const ClusterLoad mean = cluster.load;
    std::size_t moves = 0;
    for (int round = 0; round < 20; ++round) {
      for (const auto& [id, shard] : mean.shards) {
        const double factor = 0.95 + (0.1 * random.Unit());
        cluster.load.shards[id].bytes =
            static_cast<std::uint64_t>(factor * static_cast<double>(shard.bytes));
        cluster.SetRequests(id, factor * shard.requests);
      }
      const std::size_t moved = cluster.Settle().replicas;
      if (round >= 10) moves += moved;
    }
    EXPECT_LE(moves, 9U) << "1 % of the replicas";
  }
}

}  // namespace
}  // namespace coterie::placement
