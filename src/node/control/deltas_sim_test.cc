// Whole nodes whose cluster map is large enough to be stored as a checkpoint and deltas.

#include <gtest/gtest.h>

#include "node/control/testing/control_history.h"
#include "node/testing/control_sim.h"

namespace coterie::node {
namespace {

using testing::ControlSim;
using testing::NodeCluster;

class ControlDeltasSim : public ControlSim {};
INSTANTIATE_TEST_SUITE_P(Seeds, ControlDeltasSim, ::testing::Values(1, 2, 3));

// A node restarts with at least the map that it had published, whether it got that from its log or
// from a snapshot.
TEST_P(ControlDeltasSim, APublishedMapSurvivesPowerCuts) {
  Random random(GetParam());
  NodeCluster cluster(GetParam(), 3, [](NodeConfig& config) {
    config.snapshot_every_entries = 8;
    config.raft_log_bytes = 1;
  });
  cluster.StartAll();
  auto nodes = Ids({1, 2, 3});
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto& map) {
    return map.active_version >= testing::kDeltaVersion;
  }));
  // These nodes open no leaderless shards, so the keyspace only makes the map large.
  keyspace::Promise wide = Leaderless("wide");
  wide.shards = keyspace::kShardsMax;
  ASSERT_TRUE(Create(cluster, NodeId(1), wide).has_value());
  std::size_t created = 0;
  for (int round = 0; round < 8; ++round) {
    const NodeId victim = nodes[random.Below(nodes.size())];
    const NodeId other = cluster.Other(victim);
    const auto create = [&] {
      keyspace::Promise promise = Leaderless(fmt::format("k{}", created++));
      promise.shards = 1;
      ASSERT_TRUE(Create(cluster, other, promise).has_value());
    };
    for (std::uint64_t n = 1 + random.Below(4); n > 0; --n) ASSERT_NO_FATAL_FAILURE(create());
    const std::uint64_t published = MapOf(cluster, victim)->version;
    cluster.Kill(victim, runtime::Death::kPowerOff);
    cluster.sim().RunFor(5s);
    for (std::uint64_t n = random.Below(12); n > 0; --n) ASSERT_NO_FATAL_FAILURE(create());
    cluster.Start(victim);
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(victim) != nullptr; }));
    ASSERT_GE(MapOf(cluster, victim)->version, published);
    ASSERT_TRUE(AwaitMap(cluster, nodes,
                         [&](const auto& map) { return map.keyspaces.size() == created + 2; }));
  }
  nodes.emplace_back(4);
  cluster.AddJoiner(nodes.back());
  cluster.Start(nodes.back());
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto& map) { return map.nodes.size() == 4; }));
  const auto has_snapshot = cluster.Run<bool>(nodes.back(), [](Node& node) {
    return node.world().disk().Exists(node.config().data_dir + "/shards/0/engine-2");
  });
  EXPECT_TRUE(has_snapshot.value_or(false));
  for (const NodeId id : nodes) EXPECT_EQ(cluster.crash(id), "");
}

}  // namespace
}  // namespace coterie::node
