#include "placement/dead_nodes.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "placement/test_planner.h"

namespace coterie::placement {
namespace {

using keyspace::Replication;

class DeadNodes : public ::testing::Test, protected testing::PlannedCluster {
 protected:
  /// Places "k" on the first nodes, and then adds one more.
  void Begin(keyspace::Promise promise) {
    map = {.active_version = 12};
    promise.name = "k";
    if (promise.shards == 0) promise.shards = 1;
    promise = keyspace::Complete(std::move(promise)).value();
    AddMany(promise.replicas);
    ASSERT_TRUE(testing::AddKeyspace(map, promise));
    Add();
  }
  void Mark(std::uint64_t id, bool dead = true) { map.nodes[NodeId(id)].dead = dead; }

  /// Plans until nothing changes. Dead nodes do not report. Returns the first shard's states.
  std::string Trace(bool reports = true) {
    std::string trace;
    for (int round = 0; round < 50; ++round) {
      const ShardList before = shards();
      for (const Shard& shard : before) {
        for (const ShardReplica& replica : shard.replicas) {
          if (reports && !IsMarkedDead(map, replica.node))
            ApplyReport(map, shard.id, shard.epoch, replica.node);
        }
      }
      for (const ShardChange& change : NextSteps(map, load)) {
        EXPECT_TRUE(ApplyChange(map, change));
        if (change.shard == shards().front().id) trace += testing::Text(change.replicas) + "; ";
      }
    }
    return trace;
  }
};

TEST_F(DeadNodes, LoseTheirVoteOnlyAfterTheSuccessorHasReported) {
  for (const Replication replication : {Replication::kPaxos, Replication::kLeaderless}) {
    Begin({.replication = replication});
    Mark(3);
    EXPECT_EQ(Trace(/*reports=*/false), "n1 n2 n3 n4+; ");
    EXPECT_EQ(Trace(), "n1 n2 n4+; n1 n2 n4; ");
  }
}

TEST_F(DeadNodes, DoNotHoldUpMovesThatHadBegun) {
  Begin({.replication = Replication::kPaxos});
  Mark(4);
  for (const Phase phase : {Phase::kLeaving, Phase::kJoining}) {
    map.EditShard(shards().front().id)
        ->replicas.push_back({.node = NodeId(4), .phase = phase, .replaces = NodeId(1)});
    if (phase == Phase::kLeaving) EXPECT_EQ(Trace(/*reports=*/false), "");
    EXPECT_EQ(Trace(), "n1 n2 n3; ");
  }
}

TEST_F(DeadNodes, KeepWritesThatOnlyTheyMayHave) {
  Begin({.replication = Replication::kLeaderless, .read = 1, .write = 1, .shards = 16});
  Mark(3);
  EXPECT_EQ(Trace(), "n1 n2 n3 n4+; n1 n2 n4+; n1 n2 n4; ");
  EXPECT_EQ(testing::LoadsOf(*map.Find("k"))[NodeId(4)], 16U);
  Mark(3, false);
  Trace();
  EXPECT_FALSE(testing::LoadsOf(*map.Find("k")).contains(NodeId(3)));
  const ShardList waiting = shards();
  for (const Shard& shard : waiting) {
    EXPECT_EQ(shard.replaced, std::vector{NodeId(3)});
    EXPECT_EQ(QuorumMax(map.Find("k")->promise, shard), 2U);
    EXPECT_TRUE(ApplyReport(map, shard.id, shard.epoch, NodeId(3)));
  }
  Trace();
  for (const Shard& shard : shards()) EXPECT_EQ(shard.replicas.size(), 3U);
  EXPECT_EQ(testing::SkewOf(map, *map.Find("k")), 0U);
}

TEST_F(DeadNodes, AreNotDrainedUntilTheirWritesAreGivenUp) {
  Begin({.replication = Replication::kLeaderless});
  Mark(3);
  Trace();
  map.nodes[NodeId(3)].draining = true;
  EXPECT_TRUE(Drained(map).empty());
  const Epoch before = shards().front().epoch;
  ForgetReplaced(map, NodeId(3));
  EXPECT_EQ(Drained(map), std::vector{NodeId(3)});
  EXPECT_GT(shards().front().epoch, before);
}

TEST_F(DeadNodes, KeepAJoiningRaftReplicaUntilItHasNoVote) {
  Begin({.replication = Replication::kRaft});
  map.nodes[NodeId(1)].draining = true;
  EXPECT_EQ(Trace(/*reports=*/false), "n1 n2 n3 n4+; ");
  Mark(4);
  EXPECT_EQ(Trace(/*reports=*/false), "n1 n2 n3; ");
  Mark(4, false);
  EXPECT_EQ(Trace(), "");
  const Shard waiting = shards().front();
  EXPECT_EQ(waiting.replaced, std::vector{NodeId(4)});
  EXPECT_TRUE(ApplyReport(map, waiting.id, waiting.epoch, NodeId(4)));
  EXPECT_EQ(Trace(), "n1 n2 n3 n4+; n1- n2 n3 n4; n2 n3 n4; ");
  EXPECT_TRUE(shards().front().replaced.empty());
}

TEST_F(DeadNodes, LeaveARaftGroupToJoiningReplicasOnlyIfTheyAreAMajority) {
  for (const std::uint64_t joining : {1U, 2U}) {
    Begin({.replication = Replication::kRaft, .replicas = 1});
    Add();
    Shard& shard = *map.EditShard(shards().front().id);
    for (std::uint64_t i = 0; i < joining; ++i)
      shard.replicas.push_back({.node = NodeId(2 + i), .phase = Phase::kJoining});
    map.nodes.erase(NodeId(1));
    EXPECT_EQ(testing::Text(NextSteps(map, load).at(0).replicas), joining == 1 ? "n1" : "n2 n3+");
  }
}

TEST_F(DeadNodes, StayWhileTooFewOthersAreUp) {
  load.nodes[NodeId(2)].unreachable = true;
  Begin({.replication = Replication::kRaft});
  Mark(3);
  EXPECT_EQ(Trace(), "");
  Begin({.replication = Replication::kLeaderless, .replicas = 5, .read = 4, .write = 2});
  Mark(3);
  EXPECT_EQ(Trace(), "");
}

TEST_F(DeadNodes, StayIfTheyAreAReadQuorum) {
  Begin({.replication = Replication::kLeaderless, .read = 1, .write = 3});
  Mark(3);
  EXPECT_EQ(Trace(), "");
}

TEST_F(DeadNodes, GetReplicasOnlyIfNoOtherNodeIsLeft) {
  Begin({.replication = Replication::kRaft});
  Mark(4);
  ASSERT_TRUE(Create("avoids", 8));
  EXPECT_FALSE(testing::LoadsOf(*map.Find("avoids")).contains(NodeId(4)));
  Mark(3);
  EXPECT_TRUE(Create("needs", 1));
  EXPECT_TRUE(NextSteps(map, load).empty());
}

TEST_F(DeadNodes, AreFoundAfterAnUninterruptedOutage) {
  for (const char* data_center : {"a", "a", "a", "b"}) Add("", data_center);
  OutageTimer timer;
  const auto probe = [&](Duration at, const std::set<std::uint64_t>& up) {
    return timer.Probe(map, [&](NodeId id) { return up.contains(id.value); }, Instant() + at, 10s);
  };
  EXPECT_TRUE(probe(0s, {1}).empty());
  EXPECT_TRUE(probe(9s, {1, 2}).empty());
  EXPECT_EQ(probe(10s, {1}), std::vector{NodeId(3)});
}

}  // namespace
}  // namespace coterie::placement
