#include "placement/drain.h"

#include <gtest/gtest.h>

#include "placement/test_map.h"

namespace coterie::placement {
namespace {

using testing::AddKeyspace;
using testing::AddNode;
using testing::PromiseOf;

// From the first look to the last: what is left waits for others' moves, for a machine that copies,
// for itself; or for nothing that will ever come.
TEST(Drain, SaysWhatIsLeftAndWhy) {
  ClusterMap map;
  for (int id = 1; id <= 3; ++id) AddNode(map, id);
  ASSERT_TRUE(AddKeyspace(map, PromiseOf("a", 3, 1)).has_value());
  map.nodes[NodeId(1)].draining = true;
  const auto only = [&] {
    const std::vector<DrainStep> steps = DrainStepsOf(map, NodeId(1));
    return steps.size() == 1 ? steps.front() : DrainStep{};
  };
  EXPECT_EQ(only(), (DrainStep{.keyspace = "a", .wait = DrainWait::kPlace, .replicas = 1}));
  AddNode(map, 4);
  EXPECT_EQ(only().wait, DrainWait::kTurn);
  const auto step = [&] {
    for (const ShardChange& change : NextSteps(map)) ASSERT_TRUE(ApplyChange(map, change));
  };
  const auto report = [&](NodeId node) {
    const Shard& shard = map.Find("a")->shards.front();
    ASSERT_TRUE(ApplyReport(map, shard.id, shard.epoch, node));
  };
  step();
  EXPECT_EQ(
      only(),
      (DrainStep{.keyspace = "a", .wait = DrainWait::kCopy, .copier = NodeId(4), .replicas = 1}));
  report(NodeId(4));
  step();
  EXPECT_EQ(only().wait, DrainWait::kHandOver);
  report(NodeId(1));
  step();
  EXPECT_TRUE(DrainStepsOf(map, NodeId(1)).empty());
  map.EditShard(map.Find("a")->shards.front().id)->replaced = {NodeId(1)};
  EXPECT_EQ(only().wait, DrainWait::kHandOver);
}

}  // namespace
}  // namespace coterie::placement
