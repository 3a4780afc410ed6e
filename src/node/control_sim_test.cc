// The control keyspace of whole nodes in the simulated world: the first map, keyspaces that come
// and go, programs of several versions.

#include <gtest/gtest.h>

#include "base/feature.h"
#include "node/testing/control_sim.h"

namespace coterie::node {
namespace {

using placement::ClusterMapPtr;
using testing::ControlSim;
using testing::NodeCluster;

// Three nodes agree on a first map: themselves, `main` on all of them, and the keyspaces that the
// configuration asks for.
TEST_P(ControlSim, FirstMap) {
  NodeCluster cluster(GetParam(), 3, [](NodeConfig& config) {
    config.default_keyspaces = {Leaderless("cart"), Raft("ledger")};
    config.listen["redis"] = {"0.0.0.0", 6379};
  });
  cluster.StartAll();
  const auto nodes = Ids({1, 2, 3});
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto& map) {
    return std::ranges::all_of(map.nodes,
                               [](const auto& n) { return n.second.addresses.contains("redis"); });
  }));
  const ClusterMapPtr map = MapOf(cluster, NodeId(1));
  ASSERT_EQ(map->nodes.size(), 3U);
  EXPECT_EQ(map->nodes.at(NodeId(2)).peer, "10.0.0.2:7071");
  EXPECT_EQ(map->nodes.at(NodeId(2)).addresses.at("redis"), "10.0.0.2:6379");
  EXPECT_EQ(map->next_node, 4U);
  ASSERT_EQ(map->keyspaces.size(), 3U);
  EXPECT_EQ(map->Find("main")->shards.front().id, kMainShard);
  EXPECT_EQ(map->Find("main")->shards.front().replicas.size(), 3U);
  EXPECT_EQ(map->Find("cart")->shards.size(), 16U);
  EXPECT_EQ(map->Find("ledger")->shards.size(), 1U);
  EXPECT_EQ(map->FindDatabase(0)->promise.name, "cart");
  EXPECT_EQ(cluster.main(NodeId(3)).members().size(), 3U);
}

// A keyspace made or dropped stays so through the loss of the leader and the restart of everybody;
// what cannot be is refused, and changes nothing.
TEST_P(ControlSim, KeyspacesComeAndGo) {
  NodeCluster cluster(GetParam(), 3);
  cluster.StartAll();
  const auto nodes = Ids({1, 2, 3});
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto&) { return true; }));
  ASSERT_TRUE(Create(cluster, NodeId(1), Leaderless("cart")).has_value());
  ASSERT_TRUE(Create(cluster, NodeId(2), Leaderless("gone")).has_value());
  EXPECT_EQ(Create(cluster, NodeId(3), Leaderless("cart")).error().code,
            ErrorCode::kKeyspaceExists);
  EXPECT_EQ(Create(cluster, NodeId(3), Raft("wide", 5)).error().code, ErrorCode::kTooFewNodes);
  EXPECT_EQ(Drop(cluster, NodeId(1), "main").error().code, ErrorCode::kPromiseContradiction);
  EXPECT_EQ(Drop(cluster, NodeId(1), "never").error().code, ErrorCode::kNoKeyspace);
  const NodeId leader = LeaderOf(cluster, nodes, kControlShard);
  const NodeId other = cluster.Other(leader);
  cluster.Kill(leader, runtime::Death::kPowerOff);
  const Status dropped = Drop(cluster, other, "gone");
  ASSERT_TRUE(dropped.has_value()) << Describe(dropped.error());
  EXPECT_NE(MapOf(cluster, other)->Find("cart"), nullptr);
  for (const NodeId id : nodes) cluster.Kill(id, runtime::Death::kPowerOff);
  cluster.StartAll();
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto& map) {
    return map.Find("cart") != nullptr && map.Find("gone") == nullptr;
  }));
  EXPECT_NE(cluster.node(NodeId(1))->incarnation(), 1);
}

// A raft keyspace made later has a group of its own, that serves puts through every replica and is
// there after a restart; dropped, it leaves no files; made again, it is empty.
TEST_P(ControlSim, LaterRaftKeyspace) {
  NodeCluster cluster(GetParam(), 3);
  cluster.StartAll();
  const auto nodes = Ids({1, 2, 3});
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto&) { return true; }));
  ASSERT_TRUE(Create(cluster, NodeId(1), Raft("ledger")).has_value());
  const ShardId shard = ShardOf(cluster, NodeId(1), "ledger");
  const auto all_have = [&](ShardId wanted) {
    return cluster.RunUntil([&] {
      return std::ranges::all_of(nodes, [&](NodeId id) {
        return cluster.node(id) != nullptr && cluster.node(id)->kv(wanted) != nullptr;
      });
    });
  };
  ASSERT_TRUE(all_have(shard));
  for (const NodeId id : nodes) {
    const auto put = cluster.Run<kv::Revision>(id, [shard](Node& node) {
      return PutThrough(node.kv(shard), "k" + std::to_string(node.config().id.value), "v");
    });
    ASSERT_TRUE(put.has_value()) << Describe(put.error());
  }
  EXPECT_EQ(cluster.main(NodeId(1)).store().revision(), 1);  // `main` is another one
  for (const NodeId id : nodes) cluster.Kill(id, runtime::Death::kPowerOff);
  cluster.StartAll();
  ASSERT_TRUE(cluster.RunUntil([&] {
    return std::ranges::all_of(nodes, [&](NodeId id) {
      KvKeyspace* const kv = cluster.node(id) == nullptr ? nullptr : cluster.node(id)->kv(shard);
      return kv != nullptr && kv->store().revision() == 4;
    });
  }));
  ASSERT_TRUE(Drop(cluster, NodeId(2), "ledger").has_value());
  ASSERT_TRUE(cluster.RunUntil([&] {
    return std::ranges::all_of(nodes,
                               [&](NodeId id) { return cluster.node(id)->kv(shard) == nullptr; });
  }));
  cluster.sim().RunFor(40s);
  ASSERT_TRUE(Create(cluster, NodeId(3), Raft("ledger")).has_value());
  const ShardId again = ShardOf(cluster, NodeId(3), "ledger");
  EXPECT_GT(again, shard);
  ASSERT_TRUE(all_have(again));
  const auto put = cluster.Run<kv::Revision>(
      NodeId(1), [again](Node& node) { return PutThrough(node.kv(again), "first", "v"); });
  EXPECT_EQ(put.value_or(0), 2);
}

// Keyspaces are made and dropped while machines die at any moment: whatever is left, everybody
// comes back and agrees on it, and what there is serves.
TEST_P(ControlSim, KeyspacesComeAndGoWhileMachinesDie) {
  Random random(GetParam());
  NodeCluster cluster(GetParam(), 3);
  cluster.StartAll();
  const auto nodes = Ids({1, 2, 3});
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto&) { return true; }));
  for (int round = 0; round < 12; ++round) {
    const NodeId at(1 + random.Below(3));
    if (random.Below(2) == 0) {
      keyspace::Promise promise = Raft("ledger");
      promise.redis_database = 0;
      (void)Create(cluster, at, promise);
    } else {
      (void)Drop(cluster, at, "ledger");
    }
    cluster.sim().RunFor(
        std::chrono::microseconds(random.Below(random.Below(2) == 0 ? 5'000 : 40'000'000)));
    const NodeId victim(1 + random.Below(3));
    cluster.Kill(victim, runtime::Death::kPowerOff);
    cluster.sim().RunFor(std::chrono::microseconds(random.Below(3'000'000)));
    cluster.Start(victim);
    ASSERT_TRUE(cluster.RunUntil([&] {
      return std::ranges::all_of(nodes, [&](NodeId id) { return cluster.node(id) != nullptr; });
    })) << cluster.crash(victim);
  }
  (void)Create(cluster, NodeId(1), Raft("ledger"));
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto& map) { return map.Find("ledger"); }));
  const ShardId shard = ShardOf(cluster, NodeId(1), "ledger");
  for (const NodeId id : nodes) {
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(id)->kv(shard) != nullptr; }));
    const auto put = cluster.Run<kv::Revision>(
        id, [shard](Node& node) { return PutThrough(node.kv(shard), "k", "v"); });
    EXPECT_TRUE(put.has_value()) << Describe(put.error());
  }
  for (const NodeId id : nodes) EXPECT_EQ(cluster.crash(id), "");
}

// A leader that knows the newest version does not activate it while an older member is down.
TEST_P(ControlSim, VersionWaitsForAnAbsentMember) {
  NodeCluster cluster(GetParam(), 3, [](NodeConfig& config) { config.version = kPreviousVersion; });
  cluster.StartAll();
  ASSERT_TRUE(AwaitMap(cluster, Ids({1, 2, 3}), [](const auto&) { return true; }));
  for (const NodeId id : Ids({1, 2, 3})) cluster.Kill(id);
  for (const NodeId id : Ids({1, 2})) {
    cluster.config(id).version = kNewestVersion;
    cluster.Start(id);
  }
  cluster.sim().RunFor(10s);
  EXPECT_EQ(MapOf(cluster, NodeId(1))->active_version, kPreviousVersion);
}

// Programs of two versions in one cluster: what the newer one may say waits until all know it; a
// machine that stays behind, or goes back, is refused, and changes nothing.
TEST_P(ControlSim, UpgradesNodeByNodeUnderLoad) {
  NodeCluster cluster(GetParam(), 3, [](NodeConfig& config) { config.version = kPreviousVersion; });
  cluster.StartAll();
  const auto nodes = Ids({1, 2, 3});
  ASSERT_TRUE(AwaitMap(cluster, nodes, [](const auto&) { return true; }));
  const auto active = [&](NodeId id) { return MapOf(cluster, id)->active_version; };
  const auto upgrade = [&](NodeId id, std::uint32_t version) {
    cluster.Kill(id, runtime::Death::kProcess);
    cluster.config(id).version = version;
    cluster.Start(id);
  };
  const auto serves = [&](NodeId id) {
    return cluster.RunUntil([&] { return cluster.node(id) != nullptr; }) &&
           cluster.ReadBarrier(id, 20s).has_value();
  };
  int puts = 0;
  const auto put = [&](NodeId at) {
    const std::string key = "k" + std::to_string(puts++);
    const auto done = cluster.Put(at, key, key, 20s);
    EXPECT_TRUE(done.has_value()) << Describe(done.error());
  };
  for (const std::uint64_t id : {1, 2}) {  // half-way
    upgrade(NodeId(id), kNewestVersion);
    put(NodeId(3));
    ASSERT_TRUE(serves(NodeId(id)));
    put(NodeId(id));
  }
  ASSERT_TRUE(Create(cluster, NodeId(1), Raft("ledger")).has_value());
  cluster.sim().RunFor(20s);
  for (const NodeId id : nodes) EXPECT_EQ(active(id), kPreviousVersion);
  EXPECT_EQ(*MapOf(cluster, NodeId(1)), *MapOf(cluster, NodeId(3)));
  upgrade(NodeId(3), kNewestVersion);
  ASSERT_TRUE(AwaitMap(cluster, nodes,
                       [](const auto& map) { return map.active_version == kNewestVersion; }));
  for (const NodeId id : nodes) put(id);
  for (const NodeId id : nodes) {
    ASSERT_TRUE(cluster.ReadBarrier(id, 20s).has_value());
    for (int i = 0; i < puts; ++i) {
      const std::string key = "k" + std::to_string(i);
      EXPECT_EQ(cluster.Value(id, key), key);
    }
  }
  upgrade(NodeId(3), kPreviousVersion);  // back: it cannot read the map any more
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.failure(NodeId(3)).has_value(); }));
  EXPECT_EQ(cluster.failure(NodeId(3))->code, ErrorCode::kNewerCommand);
  cluster.AddJoiner(NodeId(4));
  cluster.config(NodeId(4)).version = kPreviousVersion;
  cluster.Start(NodeId(4));
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.failure(NodeId(4)).has_value(); }));
  EXPECT_EQ(cluster.failure(NodeId(4))->code, ErrorCode::kNewerCommand);
  put(NodeId(1));
  EXPECT_EQ(MapOf(cluster, NodeId(1))->nodes.size(), 3U);
}

// A command that a node does not know stops it, before it could differ from the others.
TEST_P(ControlSim, UnknownCommandStopsTheNode) {
  NodeCluster cluster(GetParam(), 3);
  cluster.StartAll();
  const auto nodes = Ids({1, 2, 3});
  ASSERT_TRUE(AwaitMap(cluster, nodes,
                       [](const auto& map) { return map.active_version == kNewestVersion; }));
  cluster.sim().RunFor(3s);  // what nodes announce of themselves is in the map
  const std::uint64_t version = MapOf(cluster, NodeId(1))->version;
  const std::string newer = "\xfa\x3e\x01x";  // field 1007, bytes
  cluster.On(NodeId(1),
             [newer](Node& node) -> Task<void> { (void)co_await ProposeControl(&node, newer); });
  // Whoever learns that it is committed stops; the last one alone cannot.
  ASSERT_TRUE(cluster.RunUntil([&] {
    return std::ranges::count_if(nodes, [&](NodeId id) { return !cluster.crash(id).empty(); }) >= 2;
  }));
  for (const NodeId id : nodes) {
    if (cluster.crash(id).empty()) {
      EXPECT_EQ(MapOf(cluster, id)->version, version);
    } else {
      EXPECT_NE(cluster.crash(id).find("COT-1020"), std::string::npos) << cluster.crash(id);
    }
  }
}

}  // namespace
}  // namespace coterie::node
