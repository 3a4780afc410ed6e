// Where the replicas of keyspaces are of which each site orders its own writes.

#include "placement/sites.h"

#include <gtest/gtest.h>

#include "keyspace/sites.h"
#include "placement/test_map.h"

namespace coterie::placement {
namespace {

keyspace::Promise Promised(std::uint32_t copies) {
  return *keyspace::Complete(
      {.name = "cart", .replication = keyspace::Replication::kMultiLeader, .replicas = copies});
}

/// Carries out all steps, each replica reporting as soon as it is asked; answers how many there
/// were.
int Settle(ClusterMap& map) {
  for (int steps = 0;; ++steps) {
    for (const ShardChange& change : NextSteps(map)) ApplyChange(map, change);
    bool reported = false;
    const Shard shard = map.keyspaces.at("cart").shards[0];
    for (const ShardReplica& replica : shard.replicas) {
      reported |= ApplyReport(map, shard.id, shard.epoch, replica.node);
    }
    if (!reported && NextSteps(map).empty()) return steps;
    if (steps > 100) return -1;
  }
}

std::map<std::string, int> CopiesOf(const ClusterMap& map) {
  std::map<std::string, int> copies;
  for (const ShardReplica& replica : map.keyspaces.at("cart").shards[0].replicas)
    ++copies[SiteOf(map, replica.node)];
  return copies;
}

// Claim: each site has as many copies as are promised, or as it has machines, also when machines
// and whole sites come and go.
TEST(Sites, EachHasItsCopies) {
  ClusterMap map;
  for (std::uint64_t id = 1; id <= 4; ++id) testing::AddNode(map, id, "east");
  for (std::uint64_t id = 5; id <= 6; ++id) testing::AddNode(map, id, "west");
  ASSERT_TRUE(testing::AddKeyspace(map, Promised(3)));
  EXPECT_EQ(CopiesOf(map), (std::map<std::string, int>{{"east", 3}, {"west", 2}}));
  EXPECT_TRUE(NextSteps(map).empty());

  testing::AddNode(map, 7, "west");
  testing::AddNode(map, 8, "north");
  testing::AddNode(map, 9);
  EXPECT_GT(Settle(map), 0);
  EXPECT_EQ(CopiesOf(map),
            (std::map<std::string, int>{{"east", 3}, {"n9", 1}, {"north", 1}, {"west", 3}}));

  for (const std::uint64_t id : {5, 6, 7}) map.nodes.at(NodeId(id)).draining = true;
  EXPECT_GT(Settle(map), 0);
  EXPECT_EQ(CopiesOf(map), (std::map<std::string, int>{{"east", 3}, {"n9", 1}, {"north", 1}}));
}

TEST(Sites, AreFailureDomains) {
  ClusterMap map;
  testing::AddNode(map, 1, "east");
  testing::AddNode(map, 2, "east");
  testing::AddNode(map, 3);
  testing::AddNode(map, 4);
  EXPECT_TRUE(SameSite(map, NodeId(1), NodeId(2)));
  EXPECT_TRUE(SameSite(map, NodeId(3), NodeId(3)));
  EXPECT_FALSE(SameSite(map, NodeId(3), NodeId(4)));
  EXPECT_FALSE(SameSite(map, NodeId(1), NodeId(9)));
  EXPECT_EQ(ReplicasOf(map, Promised(1)), 3u);
  EXPECT_EQ(ReplicasOf(map, testing::PromiseOf("cart", 2, 1)), 2u);
}

}  // namespace
}  // namespace coterie::placement
