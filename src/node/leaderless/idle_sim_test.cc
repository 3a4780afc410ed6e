// The cost of leaderless replicas that receive no writes.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "node/leaderless/testing/replica_cluster.h"

namespace coterie::node {
namespace {

constexpr NodeId kIdleFirst{1};
constexpr NodeId kIdleSecond{2};
constexpr NodeId kIdleThird{3};

struct IdleCluster : testing::ReplicaCluster {
  explicit IdleCluster(std::uint32_t shards) : ReplicaCluster(1, 3) {
    AddKeyspace(
        Promise("ks", 1, 1, keyspace::Conflict::kCrdt, keyspace::Durability::kQuorumFsync, shards),
        Nodes());
  }
  void StartLarge() {
    control.Change([](placement::ClusterMap& map) { map.large = true; });
    StartAll();
  }
  std::uint64_t Accounts() {
    std::uint64_t sum = 0;
    for (const NodeId node : Nodes()) sum += up(node) ? at(node).stats().accounts : 0;
    return sum;
  }
  /// Whether no account is sent for a minute, after a few seconds.
  bool FallsSilent() {
    sim().RunFor(8s);
    const std::uint64_t before = Accounts();
    sim().RunFor(60s);
    return Accounts() == before;
  }
};

TEST(LeaderlessIdle, ASmallClusterKeepsExchangingAccounts) {
  IdleCluster cluster(2);
  cluster.StartAll();
  EXPECT_FALSE(cluster.FallsSilent());
}

TEST(LeaderlessIdle, ALargeClusterExchangesAccountsOnlyOfChangedShards) {
  IdleCluster cluster(64);
  cluster.StartLarge();
  EXPECT_TRUE(cluster.FallsSilent());
  const std::uint64_t before = cluster.Accounts();
  ASSERT_TRUE(cluster.Put(kIdleFirst, "ks", "key", "value"));
  const std::uint64_t written_ms = cluster.at(kIdleFirst).WallMs();
  ASSERT_TRUE(
      cluster.Write(kIdleFirst, "ks", "key", [](cells::Edit& edit) { edit.RemoveKey("key"); }));
  EXPECT_TRUE(cluster.FallsSilent());
  EXPECT_LT(cluster.Accounts() - before, 30U);
  const placement::Shard& shard = cluster.keyspace("ks").ShardOf("key");
  for (const NodeId node : cluster.Nodes()) {
    EXPECT_EQ(cluster.at(node).stats().tombstones, 0U);
    EXPECT_GT(clock::PhysicalMs(cluster.at(node).StableTime(shard)), written_ms);
    EXPECT_TRUE(cluster.at(node).IsQuiescent(shard.id));
  }
}

TEST(LeaderlessIdle, TheStableTimeAdvancesOnRequest) {
  IdleCluster cluster(2);
  cluster.StartLarge();
  EXPECT_TRUE(cluster.FallsSilent());
  LeaderlessReplicas& replicas = cluster.at(kIdleFirst);
  const placement::Shard& shard = cluster.keyspace("ks").shards.front();
  const std::uint64_t now_ms = replicas.WallMs();
  const auto has_passed = [&] { return clock::PhysicalMs(replicas.StableTime(shard)) > now_ms; };
  EXPECT_FALSE(has_passed());
  replicas.RenewStableTime(shard.id);
  EXPECT_TRUE(cluster.RunUntil(has_passed, 3s));
  EXPECT_TRUE(cluster.FallsSilent());
}

TEST(LeaderlessIdle, ASilentReplicaCatchesUpOnWritesWhoseOriginIsGone) {
  IdleCluster cluster(2);
  cluster.StartLarge();
  EXPECT_TRUE(cluster.FallsSilent());
  cluster.sim().CutBoth(cluster.handle(kIdleFirst), cluster.handle(kIdleThird));
  ASSERT_TRUE(cluster.Put(kIdleFirst, "ks", "key", "value"));
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Get(kIdleSecond, "ks", "key").has_value(); }));
  cluster.Kill(kIdleFirst, runtime::Death::kMachine);
  EXPECT_TRUE(
      cluster.RunUntil([&] { return cluster.Get(kIdleThird, "ks", "key").has_value(); }, 10s));
  cluster.sim().HealAll();
  cluster.Start(kIdleFirst);
  cluster.sim().RunFor(10s);
  EXPECT_TRUE(cluster.FallsSilent());
  EXPECT_TRUE(cluster.Converged("ks"));
}

TEST(LeaderlessIdle, ANewMapCostsItsChanges) {
  IdleCluster cluster(256);
  cluster.StartLarge();
  cluster.sim().RunFor(5s);
  const std::uint64_t examined = cluster.at(kIdleFirst).stats().examined;
  const std::uint64_t accounts = cluster.Accounts();
  const ShardId changed = cluster.keyspace("ks").shards[100].id;
  cluster.control.Change(
      [changed](placement::ClusterMap& map) { ++map.EditShard(changed)->epoch; });
  cluster.sim().RunFor(5s);
  EXPECT_EQ(cluster.at(kIdleFirst).stats().examined - examined, 1U);
  EXPECT_LT(cluster.Accounts() - accounts, 30U);
}

TEST(LeaderlessIdle, AScrubResumesInsideItsShard) {
  IdleCluster cluster(1);
  cluster.options.scrub_interval = 30s;
  cluster.options.scrub_part_cells = 10;
  cluster.StartAll();
  for (int i = 0; i < 100; ++i)
    ASSERT_TRUE(cluster.Put(kIdleFirst, "ks", fmt::format("k{}", i), "v"));
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.at(kIdleFirst).stats().scrubbed == 70; }));
  cluster.Kill(kIdleFirst, runtime::Death::kMachine);
  cluster.Start(kIdleFirst);
  cluster.sim().RunFor(45s);
  // The position after the seventh part had not been stored yet.
  EXPECT_EQ(cluster.at(kIdleFirst).stats().scrubbed, 40U);
}

TEST(LeaderlessIdle, ScrubsKeepPaceWithManyShards) {
  IdleCluster cluster(32);
  cluster.options.scrub_cycle = 64s;
  cluster.options.scrub_interval = 20s;
  cluster.StartAll();
  for (int i = 0; i < 200; ++i)
    ASSERT_TRUE(cluster.Put(kIdleFirst, "ks", fmt::format("k{}", i), "v"));
  EXPECT_TRUE(
      cluster.RunUntil([&] { return cluster.at(kIdleFirst).stats().scrubbed >= 200; }, 90s));
}

}  // namespace
}  // namespace coterie::node
