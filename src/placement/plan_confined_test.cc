// The planner under placements: confinement, preferred leaders and the spread over data centers.
#include <gtest/gtest.h>

#include <set>

#include "base/random.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/test_planner.h"

namespace coterie::placement {
namespace {

using testing::PlannedCluster;

class PlanConfinedTest : public ::testing::Test, public PlannedCluster {
 protected:
  /// Nodes 1 to 4 are in "a", 5 to 8 in "b" and 9 to 12 in "c".
  PlanConfinedTest() {
    for (const char* const data_center : {"a", "b", "c"}) {
      for (int i = 0; i < 4; ++i) Add("", data_center);
    }
  }
  /// The distinct layouts of the shards of "k", such as "aab".
  std::set<std::string> Layouts() const {
    std::set<std::string> layouts;
    for (const Shard& shard : shards()) {
      std::string layout;
      for (const ShardReplica& replica : shard.replicas) layout += DataCenterOf(map, replica.node);
      std::ranges::sort(layout);
      layouts.insert(layout);
    }
    return layouts;
  }
  keyspace::Placement& placement() { return map.keyspaces.at("k").promise.placement; }
  using Expected = std::set<std::string>;
};

TEST_F(PlanConfinedTest, VotersSpreadOverDataCenters) {
  ASSERT_TRUE(Create("k", 16).has_value());
  EXPECT_EQ(Layouts(), Expected{"abc"});
  EXPECT_TRUE(NextSteps(map).empty());
  map.nodes.erase(NodeId(5));
  Settle();
  EXPECT_EQ(Layouts(), Expected{"abc"});
}

TEST_F(PlanConfinedTest, AnAssignmentOverridesBalanceButNotADrain) {
  ASSERT_TRUE(Create("k", 16).has_value());
  for (std::size_t i = 0; i < 16; ++i)
    map.EditShard(shards()[i].id)->assigned = {NodeId(1), NodeId(2), NodeId(3)};
  Settle();
  EXPECT_EQ(Layouts(), Expected{"aaa"});
  map.nodes[NodeId(2)].draining = true;
  Settle();
  EXPECT_EQ(Drained(map), std::vector{NodeId(2)});
  EXPECT_EQ(Layouts(), Expected{"abc"});
}

TEST_F(PlanConfinedTest, AnAssignmentOutsideTheConfinementIsIgnored) {
  ASSERT_TRUE(Create("k", 1, {.confined_to = {"a"}}).has_value());
  map.EditShard(shards()[0].id)->assigned = {NodeId(1), NodeId(2), NodeId(9)};
  EXPECT_TRUE(NextSteps(map).empty());
}

// Nodes of version 10 compute the same layout in their state machines.
TEST_F(PlanConfinedTest, AnOlderVersionIgnoresDataCenters) {
  const std::uint32_t newest = map.active_version--;
  ASSERT_TRUE(Create("k", 1).has_value());
  EXPECT_EQ(testing::Text(shards()[0].replicas), "n1 n2 n3");
  EXPECT_TRUE(NextSteps(map).empty());
  map.active_version = newest;
  EXPECT_EQ(Settle().replicas, 2U);
  EXPECT_EQ(Layouts(), Expected{"abc"});
}

TEST_F(PlanConfinedTest, TheLeadersDataCenterGetsTheMajority) {
  ASSERT_TRUE(Create("k", 16, {.confined_to = {"a", "b"}, .leaders_in = "b"}).has_value());
  EXPECT_EQ(Layouts(), Expected{"abb"});
  placement().leaders_in = "a";
  Settle();
  EXPECT_EQ(Layouts(), Expected{"aab"});
}

TEST_F(PlanConfinedTest, ADataCenterOfNonVotersGetsNoVoter) {
  ASSERT_TRUE(Create("k", 16, {.leaders_in = "a", .non_voters = {{"c", 1}}}).has_value());
  EXPECT_EQ(Layouts(), Expected{"aab"});
}

TEST_F(PlanConfinedTest, AShardStaysShortRatherThanLeave) {
  ASSERT_TRUE(Create("k", 8, {.confined_to = {"a"}}).has_value());
  map.nodes.erase(NodeId(1));
  Settle();
  map.nodes.erase(NodeId(2));
  Settle();
  EXPECT_EQ(Layouts(), Expected{"aa"});
  EXPECT_EQ(Create("other", 1, {.confined_to = {"a"}}).error().code, ErrorCode::kTooFewNodes);
  Add("", "a");
  Settle();
  EXPECT_EQ(Layouts(), Expected{"aaa"});
}

TEST_F(PlanConfinedTest, AJoiningReplicaOutsideANewConfinementIsDropped) {
  ASSERT_TRUE(Create("k", 1, {.confined_to = {"a"}}).has_value());
  map.keyspaces.at("k").shards[0].replicas.push_back(
      {.node = NodeId(5), .phase = Phase::kJoining, .ready = true, .replaces = NodeId(1)});
  EXPECT_EQ(testing::Text(NextSteps(map).at(0).replicas), "n1 n2 n3");
}

TEST_F(PlanConfinedTest, NoReplicaEverJoinsOutside) {
  ASSERT_TRUE(Create("k", 60).has_value());
  const auto placement_of = [&](const Shard& shard) { return map.Find("k")->PlacementOf(shard); };
  std::size_t joins = 0;
  on_join = [&](const Shard& shard, NodeId node) {
    ++joins;
    EXPECT_TRUE(MayHoldReplica(map, placement_of(shard), node));
  };
  const std::vector<std::string> names{"a", "b", "c"};
  Random random(1);
  for (int round = 0; round < 400 && !HasFailure(); ++round) {
    const std::string& name = names[random.Below(names.size())];
    const NodeId node =
        map.nodes.begin()[static_cast<std::ptrdiff_t>(random.Below(map.nodes.size()))].first;
    const bool spare = CountOpenNodes(map, DataCenterOf(map, node)) > 3;
    const std::uint64_t what = random.Below(8);
    if (what == 0) Add("", name);
    if (what == 1 && spare) map.nodes[node].draining = true;
    if (what == 2 && spare) map.nodes.erase(node);
    if (what == 3) map.large = !map.large;
    if (what == 4) SetBytes([&](std::size_t) { return random.Below(500) * testing::kMebibyte; });
    if (what > 4) {
      map.keyspaces.at("k").shards[random.Below(60)].placement =
          keyspace::SharedPlacement({.confined_to = {name}});
    }
    Moved moved;
    Step(moved);
  }
  Settle();
  EXPECT_GT(joins, 200U);
  for (const Shard& shard : shards()) {
    EXPECT_EQ(shard.replicas.size(), 3U);
    EXPECT_TRUE(IsWithinConfinement(map, placement_of(shard), shard));
  }
}

}  // namespace
}  // namespace coterie::placement
