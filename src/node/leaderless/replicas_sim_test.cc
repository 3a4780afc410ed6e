// Convergent replicas of three nodes in the simulated world: their writes and reads, by how many
// answer, with what clocks and on what disks.

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>

#include "model/cells/layout.h"
#include "node/leaderless/testing/three_replicas.h"

namespace coterie::node {
namespace {

using keyspace::Conflict;
using keyspace::Durability;
using runtime::Death;
using testing::ReplicaCluster;
using testing::Three;

const NodeId kA(1), kB(2), kC(3);

// A write acknowledged at W = 2 is on two replicas, and soon on all.
TEST(Leaderless, AWriteSpreads) {
  for (const Durability durability : {Durability::kQuorumFsync, Durability::kOneFsync,
                                      Durability::kInterval, Durability::kMemory}) {
    Three cluster(1, 1, 2, durability);
    const Status put = cluster.Put(kA, "ks", "k", "v");
    ASSERT_TRUE(put.has_value()) << Describe(put.error());
    int have = 0;
    for (const NodeId node : cluster.Nodes()) have += cluster.Get(node, "ks", "k") == "v" ? 1 : 0;
    EXPECT_GE(have, 2);
    EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }, 2s));
    for (const NodeId node : cluster.Nodes()) EXPECT_EQ(cluster.Get(node, "ks", "k"), "v");
  }
}

// A node whose log finds no space refuses writes as not applied, and lives: it reads, and goes on
// once there is space, with all that it or anybody acknowledged.
TEST(Leaderless, AFullDiskIsSurvived) {
  Three cluster(7, 1, 1);
  ASSERT_TRUE(cluster.Put(kA, "ks", "before", "v").has_value());
  runtime::DiskKnobs knobs;
  knobs.capacity_bytes = 1;  // nothing grows
  cluster.sim().SetDisk(cluster.handle(kA), knobs);
  std::set<std::string> acknowledged;
  Status put = Ok();
  for (int i = 0; i < 300; ++i) {
    const std::string key = "k" + std::to_string(i);
    put = cluster.Put(kA, "ks", key, key + std::string(30'000, 'x'));
    if (put) acknowledged.insert(key);
    if (!put && put.error().code == ErrorCode::kDiskFull) break;
  }
  ASSERT_FALSE(put.has_value());
  EXPECT_EQ(put.error().code, ErrorCode::kDiskFull);
  EXPECT_EQ(put.error().outcome, Outcome::kNotApplied);
  EXPECT_EQ(cluster.Get(kA, "ks", "before"), "v");
  EXPECT_TRUE(cluster.Put(kB, "ks", "elsewhere", "v").has_value());
  cluster.sim().SetDisk(cluster.handle(kA), {});
  cluster.sim().RunFor(2s);
  ASSERT_TRUE(cluster.Put(kA, "ks", "after", "v").has_value());
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }, 15s));
  for (const NodeId node : cluster.Nodes()) {
    EXPECT_EQ(cluster.Get(node, "ks", "after"), "v");
    EXPECT_EQ(cluster.Get(node, "ks", "elsewhere"), "v");
    for (const std::string& key : acknowledged) {
      EXPECT_TRUE(cluster.Get(node, "ks", key).value_or("").starts_with(key)) << key;
    }
  }
}

// A record of one node's engine is none: from the read that finds it on, its replicas neither
// answer nor count, the process goes on, and the others serve.
TEST(Leaderless, ADamagedEngineStandsStill) {
  Three cluster(8, 1, 1);
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "v").has_value());
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
  const placement::Shard shard = cluster.keyspace("ks").ShardOf("bad");
  storage::Batch batch;
  batch.Put(cells::SpaceKey('c', shard.id) + std::string("bad\0\1\0", 6), "?");
  ASSERT_TRUE(cluster.at(kB).store().engine().Write(std::move(batch)));
  EXPECT_TRUE(cluster.at(kB).Serves(shard));
  EXPECT_EQ(cluster.Get(kB, "ks", "bad"), std::nullopt);  // the door does not pass it on
  EXPECT_FALSE(cluster.at(kB).Serves(shard));
  const Status put = cluster.Put(kB, "ks", "k", "w");
  ASSERT_FALSE(put.has_value());
  EXPECT_EQ(put.error().code, ErrorCode::kNotReplica);
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "x").has_value());
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Get(kC, "ks", "k") == "x"; }));
  cluster.sim().RunFor(5s);
  ASSERT_TRUE(cluster.up(kB)) << cluster.crash(kB);
  EXPECT_TRUE(
      cluster.sim().world(cluster.handle(kB)).conditions().Holds(ConditionKind::kStateDamaged));
  EXPECT_NE(cluster.Get(kB, "ks", "k"), "x") << "it takes nothing";
  cluster.control.Change([](placement::ClusterMap& map) { map.keyspaces["ks"].promise.write = 3; });
  EXPECT_FALSE(cluster.Put(kA, "ks", "k", "y").has_value()) << "it does not count";
}

// A node that nobody reaches takes writes at W = 1, and the others get them after it heals; at
// W = 2 it says whether they may have happened.
TEST(Leaderless, ACutOffNodeKeepsWriting) {
  Three cluster(2, 1, 1);
  cluster.Isolate(kA);
  cluster.sim().RunFor(3s);
  ASSERT_TRUE(cluster.Put(kA, "ks", "a", "lonely").has_value());
  ASSERT_TRUE(cluster.Put(kB, "ks", "b", "majority").has_value());
  cluster.control.Change([](placement::ClusterMap& map) { map.keyspaces["ks"].promise.write = 2; });
  const Status put = cluster.Put(kA, "ks", "a2", "lonely");
  ASSERT_FALSE(put.has_value());
  EXPECT_TRUE(put.error().code == ErrorCode::kTimedOut ||
              put.error().code == ErrorCode::kTooFewReplicas);
  EXPECT_TRUE(cluster.Put(kB, "ks", "b2", "majority").has_value());
  EXPECT_EQ(cluster.Get(kA, "ks", "b"), std::nullopt);
  cluster.sim().HealAll();
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }, 15s));
  for (const NodeId node : cluster.Nodes()) {
    EXPECT_EQ(cluster.Get(node, "ks", "a"), "lonely");
    EXPECT_EQ(cluster.Get(node, "ks", "a2").has_value(), put.error().outcome == Outcome::kUnknown);
    EXPECT_EQ(cluster.Get(node, "ks", "b2"), "majority");
  }
}

// A read at R = 2 sees what another reader at R = 2 was shown, wherever each of them asks, and what
// it was shown is on two replicas.
TEST(Leaderless, ReadsAtTwoRepairFirst) {
  Three cluster(7, 2, 1);
  cluster.Isolate(kA);
  cluster.sim().RunFor(1s);
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "v").has_value());
  const Status alone = cluster.Refresh(kA, "ks", "k", 2);
  ASSERT_FALSE(alone.has_value());
  EXPECT_EQ(alone.error().outcome, Outcome::kNotApplied);
  cluster.sim().HealAll();
  // Until the connections are back it is refused.
  Status fresh = Fail(ErrorCode::kTooFewReplicas);
  for (int i = 0; i < 1000 && !fresh; ++i) {
    cluster.sim().RunFor(1ms);
    fresh = cluster.Refresh(kB, "ks", "k", 3);
  }
  ASSERT_TRUE(fresh.has_value()) << Describe(fresh.error());
  EXPECT_EQ(cluster.Get(kB, "ks", "k"), "v");
  EXPECT_EQ(cluster.Get(kC, "ks", "k"), "v");
}

/// One `lww` shard at R = W = 2, which has the key "warm".
void StartQuorumShard(ReplicaCluster& cluster) {
  cluster.AddKeyspace(
      ReplicaCluster::Promise("ks", 2, 2, Conflict::kLww, Durability::kQuorumFsync, 1),
      cluster.Nodes());
  cluster.StartAll();
  cluster.sim().RunFor(1s);
  ASSERT_TRUE(cluster.Put(kA, "ks", "warm", "up").has_value());
}

// The repair of one key brings the whole write, so no replica shows half of it. B has the write,
// whose origin is cut off, and C gets it as the reader or as the replica that is read.
TEST(Leaderless, ReadsRepairWholeWrites) {
  const std::string large(300'000, 'v');  // such an object is compared by ranges
  const std::pair<NodeId, std::string> cases[] = {{kB, "1"}, {kC, "1"}, {kB, large}, {kC, large}};
  for (const auto& [reader, value] : cases) {
    ReplicaCluster cluster(8, 3);
    cluster.options.account_interval = 3600s;  // only the read repairs
    cluster.options.resend_after = 3600s;
    ASSERT_NO_FATAL_FAILURE(StartQuorumShard(cluster));
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
    cluster.sim().Cut(cluster.handle(kA), cluster.handle(kC));
    const auto both = [&](cells::Edit& edit) {
      edit.SetString("x", value);
      edit.SetString("y", "1");
    };
    ASSERT_TRUE(cluster.Write(kA, "ks", "x", both).has_value());
    cluster.Isolate(kA);
    ASSERT_EQ(cluster.Get(kC, "ks", "x"), std::nullopt);
    ASSERT_TRUE(cluster.Refresh(reader, "ks", "x", 2).has_value());
    EXPECT_TRUE(cluster.Get(kC, "ks", "x") == value) << reader.value;
    EXPECT_EQ(cluster.Get(kC, "ks", "y"), "1") << reader.value;
  }
}

/// Cuts C off until its journal is written back, and restarts it.
void RestartAlone(ReplicaCluster& cluster) {
  cluster.Isolate(kC);
  cluster.dead = {kA, kB};
  cluster.sim().RunFor(120s);
  cluster.Kill(kC, Death::kProcess);
  cluster.Start(kC);
  cluster.sim().RunFor(10s);
}

// Without the history, a read repairs one key of a write. The replica knows that until it has
// caught up, although no account has named the write yet.
TEST(Leaderless, AReplicaKnowsOfHalfAWrite) {
  ReplicaCluster cluster(8, 3);
  cluster.options.history_bytes_max = 2048;
  cluster.options.journal_bytes_max = 1;  // so that a restart does not replay the joined cells
  ASSERT_NO_FATAL_FAILURE(StartQuorumShard(cluster));
  cluster.sim().RunFor(5s);
  cluster.sim().Cut(cluster.handle(kA), cluster.handle(kC));
  const auto both = [](cells::Edit& edit) {
    edit.SetString("x", "1");
    edit.SetString("y", "1");
  };
  ASSERT_TRUE(cluster.Write(kA, "ks", "x", both).has_value());
  for (int i = 0; i < 8; ++i)
    ASSERT_TRUE(cluster.Put(kA, "ks", "filler", std::string(1000, 'f')).has_value());
  ASSERT_TRUE(cluster.Refresh(kC, "ks", "x", 2).has_value());
  ASSERT_EQ(cluster.Get(kC, "ks", "x"), "1");
  ASSERT_EQ(cluster.Get(kC, "ks", "y"), std::nullopt);
  const ShardId shard = cluster.keyspace("ks").ShardOf("x").id;
  EXPECT_FALSE(cluster.at(kC).HasWholeWrites(shard, "x"));
  EXPECT_TRUE(cluster.at(kC).HasWholeWrites(shard, "warm"));
  EXPECT_TRUE(cluster.at(kB).HasWholeWrites(shard, "x"));
  // It still knows after a restart, when the journal no longer has the cell.
  RestartAlone(cluster);
  ASSERT_EQ(cluster.Get(kC, "ks", "y"), std::nullopt);
  EXPECT_FALSE(cluster.at(kC).HasWholeWrites(shard, "x"));
  EXPECT_TRUE(cluster.at(kC).HasWholeWrites(shard, "warm"));
  cluster.dead.clear();
  cluster.sim().HealAll();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.at(kC).HasWholeWrites(shard, "x"); }));
  EXPECT_EQ(cluster.Get(kC, "ks", "y"), "1");
}

// The cell that is ahead lies beyond those that a read examines.
TEST(Leaderless, ARestartedReplicaFindsHalfAWriteInALargeCollection) {
  ReplicaCluster cluster(8, 3);
  cluster.options.history_bytes_max = 2048;
  cluster.options.journal_bytes_max = 1;  // so that a restart does not replay the joined cells
  ASSERT_NO_FATAL_FAILURE(StartQuorumShard(cluster));
  const auto fill = [](cells::Edit& edit) {
    for (const char* const key : {"partial", "whole"})
      for (int i = 0; i < 2500; ++i) edit.SetAdd(key, std::to_string(i));
  };
  ASSERT_TRUE(cluster.Write(kA, "ks", "partial", fill).has_value());
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
  cluster.sim().RunFor(5s);
  cluster.sim().Cut(cluster.handle(kA), cluster.handle(kC));
  const auto both = [](cells::Edit& edit) {
    edit.SetAdd("partial", "the last member");
    edit.SetString("y", "1");
  };
  ASSERT_TRUE(cluster.Write(kA, "ks", "partial", both).has_value());
  for (int i = 0; i < 8; ++i)
    ASSERT_TRUE(cluster.Put(kA, "ks", "filler", std::string(1000, 'f')).has_value());
  ASSERT_TRUE(cluster.Refresh(kC, "ks", "partial", 2).has_value());
  RestartAlone(cluster);
  const ShardId shard = cluster.keyspace("ks").ShardOf("partial").id;
  ASSERT_EQ(cluster.at(kC).store().Size(shard, "partial", cells::ObjectType::kSet), 2501u);
  ASSERT_EQ(cluster.Get(kC, "ks", "y"), std::nullopt);
  EXPECT_FALSE(cluster.at(kC).HasWholeWrites(shard, "partial"));
  EXPECT_TRUE(cluster.at(kC).HasWholeWrites(shard, "whole"));
  cluster.dead.clear();
  cluster.sim().HealAll();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.at(kC).HasWholeWrites(shard, "partial"); }));
  EXPECT_EQ(cluster.Get(kC, "ks", "y"), "1");
}

TEST(Leaderless, ARestartedReplicaWithWholeWritesServesLargeCollectionsAlone) {
  ReplicaCluster cluster(8, 3);
  cluster.options.journal_bytes_max = 1;
  ASSERT_NO_FATAL_FAILURE(StartQuorumShard(cluster));
  const ShardId shard = cluster.keyspace("ks").ShardOf("set").id;
  const auto fill = [](cells::Edit& edit) {
    for (int i = 0; i < 2500; ++i) edit.SetAdd("set", std::to_string(i));
  };
  ASSERT_TRUE(cluster.Write(kA, "ks", "set", fill).has_value());
  cluster.sim().RunFor(5s);
  cluster.Isolate(kC);
  cluster.Kill(kC, Death::kProcess);
  cluster.Start(kC);
  cluster.sim().RunFor(10s);
  ASSERT_EQ(cluster.at(kC).store().Size(shard, "set", cells::ObjectType::kSet), 2500u);
  EXPECT_TRUE(cluster.at(kC).HasWholeWrites(shard, "set"));
}

/// Until then, what is sent across a cut arrives when it heals.
constexpr Duration kConnectionsTimeOut = 30s;

/// Starts a shard in which a power cut has lost a write that the context of the key "a" names.
/// C is then cut off.
void StartWithLostWrite(ReplicaCluster& cluster) {
  cluster.options.history_bytes_max = 2048;
  cluster.AddKeyspace(ReplicaCluster::Promise("ks", 1, 1, Conflict::kCrdt, Durability::kMemory, 1),
                      cluster.Nodes());
  cluster.StartAll();
  cluster.sim().RunFor(5s);
  const ShardId shard = cluster.keyspace("ks").ShardOf("a").id;
  cluster.sim().Cut(cluster.handle(kA), cluster.handle(kC));
  cluster.sim().RunFor(kConnectionsTimeOut);
  ASSERT_TRUE(cluster.Put(kA, "ks", "a", "lost").has_value());
  const clock::VersionVector lost = cluster.at(kA).store().Applied(shard);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Get(kB, "ks", "a") == "lost"; }));
  ASSERT_TRUE(cluster.Put(kB, "ks", "a", "kept").has_value());
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Get(kC, "ks", "a") == "kept"; }));
  for (const NodeId node : {kA, kB}) cluster.Kill(node, Death::kMachine);
  cluster.sim().HealAll();
  for (const NodeId node : {kA, kB}) cluster.Start(node);
  cluster.sim().RunFor(10s);
  ASSERT_TRUE(cluster.Converged("ks"));
  ASSERT_FALSE(cluster.at(kC).store().Applied(shard).Covers(lost));
  cluster.Isolate(kC);
  cluster.sim().RunFor(kConnectionsTimeOut);
}

// A read joins the newest cell, and the comparison then brings the keys of one write seconds apart.
TEST(Leaderless, ALostWriteDoesNotHideHalfOfAnother) {
  ReplicaCluster cluster(8, 3);
  ASSERT_NO_FATAL_FAILURE(StartWithLostWrite(cluster));
  const ShardId shard = cluster.keyspace("ks").ShardOf("a").id;
  const auto both = [](cells::Edit& edit) {
    edit.SetString("m120x", "1");
    edit.SetString("m240x", "1");
  };
  ASSERT_TRUE(cluster.Write(kA, "ks", "m120x", both).has_value());
  for (int i = 100; i < 250; ++i)
    ASSERT_TRUE(cluster.Put(kA, "ks", "m" + std::to_string(i), std::string(100'000, 'm')));
  ASSERT_TRUE(cluster.Put(kA, "ks", "a", "newest").has_value());
  cluster.sim().HealAll();
  for (const NodeId node : {kA, kB}) {
    cluster.sim().SetLink(cluster.handle(node), cluster.handle(kC),
                          {.delay_min = 600ms, .delay_max = 600ms});
  }
  for (int i = 0; i < 100 && !cluster.Refresh(kC, "ks", "a", 2, 10s); ++i)
    cluster.sim().RunFor(100ms);  // until the connections are back
  ASSERT_EQ(cluster.Get(kC, "ks", "a"), "newest");
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Get(kC, "ks", "m120x").has_value(); }));
  Duration half{};
  for (; !cluster.Get(kC, "ks", "m240x") && half < 60s; half += 100ms) {
    ASSERT_FALSE(cluster.at(kC).HasWholeWrites(shard, "m120x")) << "after " << half / 1ms << " ms";
    cluster.sim().RunFor(100ms);
  }
  EXPECT_GT(half, 5s) << "the accounts had no time to show the loss";
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.at(kC).HasWholeWrites(shard, "m120x"); }));
}

// No read asks about the loss while all replicas are up, and a large cluster's accounts go quiet.
TEST(Leaderless, ALostWriteIsNotAwaitedAgainWhenAReplicaFails) {
  for (const bool large : {false, true}) {
    SCOPED_TRACE(large);
    ReplicaCluster cluster(8, 3);
    cluster.control.Change([&](placement::ClusterMap& map) { map.large = large; });
    ASSERT_NO_FATAL_FAILURE(StartWithLostWrite(cluster));
    const ShardId shard = cluster.keyspace("ks").ShardOf("a").id;
    const auto fill = [](cells::Edit& edit) {
      edit.SetString("a", "newest");
      for (int i = 0; i < 1500; ++i) edit.SetAdd("set", std::to_string(i));
    };
    ASSERT_TRUE(cluster.Write(kA, "ks", "a", fill).has_value());
    for (int i = 0; i < 8; ++i)
      ASSERT_TRUE(cluster.Put(kA, "ks", "filler", std::string(1000, 'f')).has_value());
    cluster.sim().HealAll();
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
    ASSERT_GT(cluster.at(kC).stats().reconciled, 1500u);
    cluster.sim().RunFor(10s);
    const std::uint64_t accounts = cluster.at(kC).stats().accounts;
    cluster.sim().RunFor(10s);
    EXPECT_EQ(cluster.at(kC).stats().accounts == accounts, large);
    cluster.Kill(kB, Death::kProcess);
    cluster.sim().RunFor(10s);
    // This joins the cell that names the lost write once more.
    ASSERT_TRUE(cluster.Refresh(kC, "ks", "a", 2).has_value());
    EXPECT_TRUE(cluster.at(kC).HasWholeWrites(shard, "set"));
    EXPECT_TRUE(cluster.at(kC).HasWholeWrites(shard, "a"));
  }
}

// The reads of many keys at a replica that is behind fetch its missing mutations once.
TEST(Leaderless, ReadsShareOnePull) {
  ReplicaCluster cluster(8, 3);
  cluster.options.account_interval = 3600s;  // only the reads repair
  cluster.options.resend_after = 3600s;
  ASSERT_NO_FATAL_FAILURE(StartQuorumShard(cluster));
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
  cluster.sim().Cut(cluster.handle(kA), cluster.handle(kC));
  constexpr int kKeys = 50;
  for (int i = 0; i < kKeys; ++i)
    ASSERT_TRUE(cluster.Put(kA, "ks", std::to_string(i), "v").has_value());
  cluster.Isolate(kA);
  const std::uint64_t duplicates = cluster.at(kC).stats().duplicates;
  std::vector<ReplicaCluster::Answer> reads;
  for (int i = 0; i < kKeys; ++i)
    reads.push_back(cluster.RefreshLater(kC, "ks", std::to_string(i), 2));
  for (const ReplicaCluster::Answer& read : reads) {
    ASSERT_TRUE(cluster.RunUntil([&] { return read->has_value(); }));
    EXPECT_TRUE(read->value().has_value());
  }
  EXPECT_EQ(cluster.at(kC).stats().pulled, kKeys);
  EXPECT_EQ(cluster.at(kC).stats().duplicates, duplicates);
}

// Cells that a read joined ahead of their mutations are passed on by the next read, too.
TEST(Leaderless, ReadsPassOnWhatReadsHaveJoined) {
  ReplicaCluster cluster(8, 3);
  cluster.options.account_interval = 3600s;  // nothing comes by itself
  cluster.options.resend_after = 3600s;
  cluster.AddKeyspace(
      ReplicaCluster::Promise("ks", 2, 1, Conflict::kCrdt, Durability::kQuorumFsync, 1),
      cluster.Nodes());
  cluster.StartAll();
  cluster.sim().RunFor(1s);
  ASSERT_TRUE(cluster.Put(kA, "ks", "warm", "up").has_value());
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
  cluster.control.deaf = {kB, kC};
  // A refuses nobody, but B and C are told to be behind A's epoch: A's mutations reach them not.
  cluster.control.Change([](placement::ClusterMap& map) {
    auto& shards = map.keyspaces["ks"].shards;
    for (std::size_t i = 0; i < shards.size(); ++i) shards[i].epoch = Epoch(2);
  });
  cluster.sim().RunFor(1s);
  cluster.sim().Cut(cluster.handle(kA), cluster.handle(kC));
  cluster.sim().Cut(cluster.handle(kC), cluster.handle(kA));
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "v").has_value());
  ASSERT_TRUE(cluster.Refresh(kA, "ks", "k", 2, 1s).has_value());
  EXPECT_EQ(cluster.Get(kB, "ks", "k"), "v");
  ASSERT_TRUE(cluster.Refresh(kC, "ks", "k", 2, 1s).has_value());
  EXPECT_EQ(cluster.Get(kC, "ks", "k"), "v");
}

// A node whose clock has jumped ahead of the others' stamps what they take, also while it is cut
// off: its own clock is one of three. It says so, and until when.
TEST(Leaderless, AClockFarAheadIsOutvoted) {
  for (const bool cut : {false, true}) {
    Three cluster(9, 1, 1);
    ASSERT_TRUE(cluster.Put(kA, "ks", "k", "before").has_value());
    cluster.sim().RunFor(3s);
    if (cut) cluster.Isolate(kA);
    cluster.sim().SetClock(cluster.handle(kA), {.offset_ns = 3'600'000'000'000});
    cluster.sim().RunFor(1ms);
    for (int i = 0; i < 3; ++i) {
      const Status ahead = cluster.Put(kA, "ks", "a" + std::to_string(i), "of A");
      ASSERT_TRUE(ahead.has_value()) << Describe(ahead.error());
      cluster.sim().RunFor(2s);
    }
    EXPECT_EQ(cluster.at(kA).clocks().writes_refused, 0u);
    EXPECT_NEAR(cluster.at(kA).clocks().ahead_of_date_ms, 3'600'000, 500);
    for (const auto& [node, ms] : cluster.at(kA).clocks().ahead_ms) EXPECT_NEAR(ms, 3'600'000, 500);
    EXPECT_TRUE(
        cluster.sim().world(cluster.handle(kA)).conditions().Holds(ConditionKind::kClockSkew));
    ASSERT_TRUE(cluster.Put(kA, "ks", "k", "earlier").has_value());
    cluster.sim().RunFor(100ms);
    ASSERT_TRUE(cluster.Put(kB, "ks", "k", "later").has_value());
    cluster.sim().HealAll();
    EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }, 20s));
    EXPECT_EQ(cluster.Get(kA, "ks", "k"), "later");
    EXPECT_EQ(cluster.Get(kC, "ks", "a2"), "of A");
    EXPECT_EQ(cluster.at(kB).stats().clock_refused, 0u);
    cluster.sim().SetClock(cluster.handle(kA), {});
    cluster.sim().RunFor(6s);
    EXPECT_FALSE(
        cluster.sim().world(cluster.handle(kA)).conditions().Holds(ConditionKind::kClockSkew));
  }
}

// Before it has heard of anybody a node cannot know; what it stamps then is not applied elsewhere
// until the others' clocks get there. The limit is the same for a clock that nothing disciplines.
TEST(Leaderless, AStampFarAheadIsNotTaken) {
  Three cluster(22, 1, 1);
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "before").has_value());
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
  cluster.Kill(kA, Death::kProcess);
  cluster.Isolate(kA);
  cluster.sim().SetClock(cluster.handle(kA), {.offset_ns = 60'000'000'000});
  for (const NodeId node : {kB, kC})
    cluster.sim().SetClock(cluster.handle(node), {.bound_ns = 1'800'000'000'000});
  cluster.Start(kA);
  ASSERT_TRUE(cluster.RunUntil([&] {
    return cluster.up(kA) && cluster.at(kA).Serves(cluster.keyspace("ks").ShardOf("k"));
  }));
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "ahead").has_value());
  const auto alone = [&] {
    return cluster.sim().world(cluster.handle(kA)).conditions().Holds(ConditionKind::kClockAlone);
  };
  EXPECT_TRUE(cluster.RunUntil(alone, 10s));
  cluster.sim().HealAll();
  cluster.sim().RunFor(5s);
  EXPECT_FALSE(alone());
  EXPECT_EQ(cluster.Get(kB, "ks", "k"), "before");
  EXPECT_GT(cluster.at(kB).stats().clock_refused, 0u);
  EXPECT_EQ(cluster.Put(kA, "ks", "k", "more").error().code, ErrorCode::kClockTooFarAhead);
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Get(kB, "ks", "k") == "ahead"; }, 120s));
}

// A coordinator that has not heard of the newest map is refused, waits for it, and its write is
// then acknowledged; nothing is written twice.
TEST(Leaderless, AStaleMapIsWaitedFor) {
  Three cluster(11, 1, 2);
  cluster.control.deaf = {kA};
  cluster.control.Change([](placement::ClusterMap& map) {
    auto& shards = map.keyspaces["ks"].shards;
    for (std::size_t i = 0; i < shards.size(); ++i) ++shards[i].epoch;
  });
  cluster.sim().RunFor(100ms);
  const auto answer = cluster.WriteLater(
      kA, "ks", "n", [](cells::Edit& edit) { (void)edit.Increment("n", 1); }, 5s);
  cluster.sim().RunFor(1s);
  EXPECT_FALSE(answer->has_value());
  EXPECT_EQ(cluster.Get(kB, "ks", "n"), std::nullopt);
  cluster.control.deaf.clear();
  cluster.control.Tell();
  ASSERT_TRUE(cluster.RunUntil([&] { return answer->has_value(); }, 5s));
  EXPECT_TRUE((*answer)->has_value());
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }, 5s));
  EXPECT_EQ(cluster.Get(kC, "ks", "n"), "1");
}

// What one mutation may not hold is refused as not applied, and nothing of it is kept.
TEST(Leaderless, TheTooLargeIsRefused) {
  Three cluster(19, 1, 2);
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "small").has_value());
  const Status refused = cluster.Write(kA, "ks", "k", [](cells::Edit& edit) {
    edit.SetString("k", "large");
    for (int i = 0; i < 40; ++i) edit.HashSet("h", std::to_string(i), std::string(1 << 20, 'x'));
  });
  ASSERT_FALSE(refused.has_value());
  EXPECT_EQ(refused.error().code, ErrorCode::kTooLarge);
  EXPECT_EQ(refused.error().outcome, Outcome::kNotApplied);
  EXPECT_EQ(cluster.Get(kA, "ks", "k"), "small");
  EXPECT_EQ(cluster.Put(kA, "ks", "k", std::string(34u << 20, 'x')).error().code,
            ErrorCode::kTooLarge);
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", std::string(30u << 20, 'x'), 20s).has_value());
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }, 20s));
}

// A restart finds all that was journaled, goes on under a new incarnation, and a clean stop leaves
// nothing to replay.
TEST(Leaderless, RestartsWithEverything) {
  ReplicaCluster cluster(13, 1);
  cluster.AddKeyspace(
      ReplicaCluster::Promise("ks", 1, 1, Conflict::kCrdt, Durability::kQuorumFsync), {kA});
  cluster.StartAll();
  for (int life = 1; life <= 5; ++life) {
    for (int i = 0; i < 50; ++i) {
      ASSERT_TRUE(
          cluster.Write(kA, "ks", "n", [](cells::Edit& edit) { (void)edit.Increment("n", 1); })
              .has_value());
    }
    if (life % 2 == 0) cluster.sim().RunFor(10s);
    if (life == 4) {
      bool stopped = false;
      cluster.On(kA, [&stopped](LeaderlessReplicas& replicas, runtime::World& world) {
        return [](LeaderlessReplicas* r, Instant deadline, bool* done) -> runtime::Task<void> {
          co_await r->PrepareToStop(deadline);
          *done = true;
        }(&replicas, world.Now() + 5s, &stopped);
      });
      ASSERT_TRUE(cluster.RunUntil([&] { return stopped; }));
    }
    cluster.Kill(kA, Death::kMachine);
    cluster.StartAll();
    ASSERT_FALSE(cluster.failure(kA).has_value());
    EXPECT_EQ(cluster.Get(kA, "ks", "n"), std::to_string(50 * life));
  }
}

// While all are up again, a quorum read is answered at once, whatever was lost on the way before;
// and while they are not, reads and writes are refused as soon as it is known.
TEST(Leaderless, QuorumsAreAnsweredOrRefusedSoon) {
  for (int fault = 0; fault < 3; ++fault) {
    Three cluster(23, 2, 2);
    ASSERT_TRUE(cluster.Put(kA, "ks", "k", "v").has_value());
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Converged("ks"); }));
    const auto took = [&](const std::function<void()>& what) {
      const Instant before = cluster.sim().Now();
      what();
      return cluster.sim().Now() - before;
    };
    if (fault == 0) {
      cluster.Isolate(kA);
    } else {
      for (const NodeId node : {kB, kC})
        cluster.Kill(node, fault == 1 ? Death::kProcess : Death::kPowerOff);
    }
    cluster.sim().RunFor(12s);
    for (int i = 0; i < 2; ++i) {
      Status put, read;
      EXPECT_LT(took([&] { put = cluster.Put(kA, "ks", "k", "w", 5s); }), 100ms);
      EXPECT_LT(took([&] { read = cluster.Refresh(kA, "ks", "k", 2, 5s); }), 100ms);
      ASSERT_FALSE(put.has_value());
      ASSERT_FALSE(read.has_value());
      EXPECT_EQ(put.error().code, ErrorCode::kTooFewReplicas);
      EXPECT_EQ(put.error().outcome, Outcome::kNotApplied);
      EXPECT_EQ(read.error().outcome, Outcome::kNotApplied);
    }
    if (fault == 0) cluster.sim().HealAll();
    for (const NodeId node : {kB, kC}) {
      if (fault > 0) cluster.Start(node);
    }
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.up(kB) && cluster.up(kC); }));
    cluster.sim().RunFor(2s);
    Status put, read;
    EXPECT_LT(took([&] { read = cluster.Refresh(kA, "ks", "k", 2, 5s); }), 1s);
    EXPECT_LT(took([&] { put = cluster.Put(kA, "ks", "k", "x", 5s); }), 1s);
    EXPECT_TRUE(read.has_value()) << fault << Describe(read.error());
    EXPECT_TRUE(put.has_value()) << fault << Describe(put.error());
  }
}

// A write that waits for replicas that cannot be reached is not kept until its deadline.
TEST(Leaderless, AWriteDoesNotWaitForTheLost) {
  Three cluster(24, 1, 2);
  ASSERT_TRUE(cluster.Put(kA, "ks", "k", "v").has_value());
  for (const NodeId node : {kB, kC}) cluster.Kill(node, Death::kProcess);
  const Instant before = cluster.sim().Now();
  const Status put = cluster.Put(kA, "ks", "k", "w", 30s);
  ASSERT_FALSE(put.has_value());
  EXPECT_EQ(put.error().code, ErrorCode::kTooFewReplicas);
  EXPECT_LT(cluster.sim().Now() - before, 2s);
}

// Writes that W replicas do not have are bounded; over it they are refused as not applied, and a
// keyspace that asks for less goes on.
TEST(Leaderless, UnacknowledgedWritesAreBounded) {
  ReplicaCluster cluster(15, 3);
  cluster.options.unacknowledged_max = 100;
  cluster.AddKeyspace(
      ReplicaCluster::Promise("ks", 1, 2, Conflict::kCrdt, Durability::kInterval, 1),
      cluster.Nodes());
  cluster.AddKeyspace(
      ReplicaCluster::Promise("other", 1, 1, Conflict::kCrdt, Durability::kInterval, 1),
      cluster.Nodes());
  cluster.StartAll();
  cluster.Isolate(kA);
  std::vector<ReplicaCluster::Answer> answers;
  for (int i = 0; i < 150; ++i) {
    answers.push_back(cluster.WriteLater(
        kA, "ks", "n", [](cells::Edit& edit) { (void)edit.Increment("n", 1); }, 30s));
  }
  ASSERT_TRUE(cluster.Put(kA, "other", "k", "v").has_value());
  cluster.sim().HealAll();
  ASSERT_TRUE(cluster.RunUntil(
      [&] { return std::ranges::all_of(answers, [](const auto& a) { return a->has_value(); }); },
      15s));
  int acknowledged = 0;
  for (const auto& answer : answers) {
    ASSERT_TRUE(answer->has_value());
    acknowledged += (*answer)->has_value() ? 1 : 0;
    if (**answer) continue;
    EXPECT_EQ((*answer)->error().code, ErrorCode::kOverloaded);
    EXPECT_EQ((*answer)->error().outcome, Outcome::kNotApplied);
  }
  EXPECT_EQ(acknowledged, 100);
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.Get(kB, "ks", "n") == "100"; }));
}

}  // namespace
}  // namespace coterie::node
