// A machine that was to leave stays after all.

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "node/control/apply.h"
#include "node/control/operator_control.h"
#include "node/testing/node_cluster.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::NodeCluster;

constexpr Duration kPatience = 20s;

Task<Result<bool>> DrainAndStay(Node* node, NodeId leaving) {
  const Instant deadline = node->world().Now() + kPatience;
  COT_CO_TRY(co_await node->control().DrainNode(leaving, deadline));
  COT_CO_TRY(co_await node->operators().UndrainNode(leaving, deadline));
  co_return true;
}

std::set<NodeId> VotersAt(NodeCluster& cluster, NodeId id, ShardId shard) {
  const std::vector<NodeId> voters = cluster.node(id)->raft_replica(shard)->group().voters;
  return {voters.begin(), voters.end()};
}

class UndrainSim : public ::testing::TestWithParam<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Seeds, UndrainSim, ::testing::Range<std::uint64_t>(1, 9));

// Whatever had moved by then, it votes again in the groups that are on every node, and serves; the
// one that leads is no exception.
TEST_P(UndrainSim, VotesAndServesAgain) {
  NodeCluster cluster(GetParam(), 4);
  cluster.StartAll();
  const std::set<NodeId> nodes = {NodeId(1), NodeId(2), NodeId(3), NodeId(4)};
  const NodeId leader = cluster.AwaitLeader();
  const NodeId asked = cluster.Other(leader);
  const auto map = [&] { return cluster.node(asked)->control().map(); };
  ASSERT_TRUE(cluster.RunUntil([&] { return map()->version != 0; }));
  const auto stays =
      cluster.Run<bool>(asked, [leader](Node& node) { return DrainAndStay(&node, leader); });
  ASSERT_TRUE(stays.has_value()) << Describe(stays.error());
  cluster.sim().RunFor(5s);
  for (const ShardId shard : {kControlShard, kMainShard}) {
    ASSERT_TRUE(cluster.RunUntil([&] {
      return std::ranges::all_of(nodes,
                                 [&](NodeId id) { return VotersAt(cluster, id, shard) == nodes; });
    })) << shard.value;
  }
  EXPECT_FALSE(map()->nodes.at(leader).draining);
  ASSERT_TRUE(cluster.Put(leader, "after", "v").has_value());
}

}  // namespace
}  // namespace coterie::node
