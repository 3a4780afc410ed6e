// The in-sync set of a primary-backup keyspace that no client uses.

#include <gtest/gtest.h>

#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

runtime::Task<void> CreateIdleKeyspace(node::Control* control, runtime::World* world) {
  keyspace::Promise promise{.name = "idle", .replication = keyspace::Replication::kPrimary};
  promise.replicas = 3;
  promise.redis_database = 7;
  const Status made = co_await control->CreateKeyspace(std::move(promise), world->Now() + 10s);
  EXPECT_TRUE(made) << Describe(made.error());
}

// The group may quiesce at the first heartbeat after a replica returns. The replica must be in
// sync again wherever its return falls between two heartbeats.
TEST(IdlePrimary, TakesBackAReplicaThatReturns) {
  testing::Cluster cluster(1, 3);
  cluster.StartAll();
  node::Control& control = cluster.servers().at(cluster.AwaitLeader())->node().control();
  cluster.sim().RunFor(3s);
  cluster.Ask([&](runtime::World& world) { return CreateIdleKeyspace(&control, &world); });
  cluster.sim().RunFor(3s);
  const auto leadership = [&] { return control.map()->Find("idle")->shards.front().leadership; };
  for (int round = 0; round < 20; ++round) {
    const NodeId away(1 + (leadership().primary.value % 3));
    for (const auto& [id, handle] : cluster.handles()) {
      if (id != away) cluster.sim().CutBoth(cluster.handles().at(away), handle);
    }
    cluster.sim().RunFor(8s + round * 17ms);
    cluster.sim().HealAll();
    cluster.sim().RunFor(8s);
    ASSERT_EQ(leadership().in_sync.size(), 3U) << "in round " << round;
    ASSERT_GT(leadership().revision, 2U * round) << "the replica never left the set";
  }
}

}  // namespace
}  // namespace coterie::server
