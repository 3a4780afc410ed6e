// Claim: the write-ahead log of whole nodes is bounded by bytes, also on a full disk.

#include <gtest/gtest.h>

#include "node/testing/node_cluster.h"

namespace coterie::node {
namespace {

using testing::NodeCluster;

constexpr NodeId kAll[] = {NodeId(1), NodeId(2), NodeId(3)};

// A disk that is full of nothing but the log is not full for long: on it, whoever keeps a part of
// the log lets it go, and writes are taken again.
TEST(LogBounds, AFullDiskLetsTheLogGo) {
  NodeCluster cluster(1, 3, [](NodeConfig& config) { config.wal_segment_bytes = 1u << 20; });
  cluster.StartAll();
  runtime::DiskKnobs knobs;
  knobs.capacity_bytes = 14u << 20;  // less than sixteen segments, which a group may keep
  for (const NodeId id : kAll) cluster.sim().SetDisk(cluster.handle(id), knobs);
  const NodeId leader = cluster.AwaitLeader();
  int refused = 0;
  for (int i = 0; i < 1500; ++i) {  // 60 MB
    auto put = cluster.Put(leader, "k", std::string(40'000, 'x'));
    for (int tries = 0; !put && tries < 60; ++tries) {
      ASSERT_EQ(put.error().code, ErrorCode::kDiskFull) << Describe(put.error());
      ++refused;
      cluster.sim().RunFor(1s);
      put = cluster.Put(leader, "k", std::string(40'000, 'x'));
    }
    ASSERT_TRUE(put.has_value()) << "write " << i << ": " << Describe(put.error());
    if (i % 20 != 19) continue;  // the state is small
    kv::Command compaction;
    compaction.mutable_compaction()->set_revision(*put);
    const auto compacted = cluster.Propose(leader, compaction);
    ASSERT_TRUE(compacted.has_value()) << Describe(compacted.error());
  }
  EXPECT_GT(refused, 0) << "the disk was never full";
  for (const NodeId id : kAll) EXPECT_EQ(cluster.crash(id), "");
}

// Large values do not make a long log: it is bounded by bytes, not by entries. Groups that are
// quiet look every ten seconds whether they hold what others have let go.
TEST(LogBounds, LargeValuesLetTheLogGo) {
  NodeCluster cluster(1, 3, [](NodeConfig& config) { config.wal_segment_bytes = 1u << 20; });
  cluster.StartAll();
  const NodeId leader = cluster.AwaitLeader();
  for (int i = 0; i < 150; ++i) {
    ASSERT_TRUE(cluster.Put(leader, "k", std::string(1'000'000, 'x')).has_value());
    if (i % 10 == 0) cluster.sim().RunFor(5s);
  }
  for (const NodeId id : kAll) {
    EXPECT_GT(cluster.node(id)->wal_stats().bytes, 140'000'000U);
    // 64 MiB in memory at most; a segment takes one value here.
    EXPECT_LT(cluster.node(id)->wal_stats().segments, 75U);
  }
}

std::size_t LogBytes(NodeCluster& cluster, NodeId id) {
  return cluster.node(id)->raft_replica(kMainShard)->core().log_bytes();
}

/// Kills a follower, writes `count` values of 1 MB, and starts it again: how many states it was
/// sent until it had caught up.
std::uint64_t StatesSentAfter(NodeCluster& cluster, int count) {
  cluster.StartAll();
  const NodeId leader = cluster.AwaitLeader();
  const NodeId away = cluster.Other(leader);
  EXPECT_TRUE(cluster.Put(leader, "k", "v").has_value());
  cluster.Kill(away);
  for (int i = 0; i < count; ++i) {
    EXPECT_TRUE(cluster.Put(leader, "k", std::string(1'000'000, 'x')).has_value());
  }
  cluster.sim().RunFor(20ms);  // a follower hears of the last commit, and applies, some ms later
  EXPECT_LT(LogBytes(cluster, cluster.Other(leader, away)), 6'000'000U);
  cluster.Start(away);
  EXPECT_TRUE(cluster.RunUntil([&] {
    return cluster.node(away) != nullptr &&
           cluster.main(away).store().revision() == cluster.main(leader).store().revision();
  }));
  return cluster.node(away)->raft_replica(kMainShard)->snapshots().installed();
}

// Entries that a member lacks stay in the leader's memory, and nowhere else, until it has them.
TEST(LogBounds, EntriesStayForWhoLags) {
  NodeCluster cluster(2, 3, [](NodeConfig& config) {
    config.wal_segment_bytes = 16u << 20;
    config.raft_log_bytes = 40u << 20;
  });
  EXPECT_EQ(StatesSentAfter(cluster, 30), 0U);
  const NodeId leader = cluster.AwaitLeader();
  EXPECT_TRUE(cluster.Put(leader, "k", "after").has_value());
  cluster.sim().RunFor(20s);
  for (const NodeId id : kAll) EXPECT_LT(LogBytes(cluster, id), 6'000'000U) << id.value;
}

// But no longer than there is memory for them: who comes later takes a state.
TEST(LogBounds, WhoLagsForTooLongTakesAState) {
  NodeCluster cluster(3, 3, [](NodeConfig& config) {
    config.wal_segment_bytes = 16u << 20;
    config.raft_log_bytes = 20u << 20;
  });
  EXPECT_EQ(StatesSentAfter(cluster, 30), 1U);
}

// A group in which nothing happens does not keep the write-ahead log of a busy one from being cut.
TEST(LogBounds, QuietGroupsLetTheLogGo) {
  NodeCluster cluster(1, 3, [](NodeConfig& config) {
    config.wal_segment_bytes = 64u << 10;
    config.default_keyspaces = {{.name = "ledger", .redis_database = 7}};
  });
  cluster.StartAll();
  const NodeId leader = cluster.AwaitLeader();
  for (int i = 0; i < 400; ++i) {
    ASSERT_TRUE(cluster.Put(leader, "k", std::string(10'000, 'x')).has_value());
    if (i % 20 == 0) cluster.sim().RunFor(100ms);  // too short for the quiet groups' timers
  }
  for (const NodeId id : kAll) {
    EXPECT_LT(cluster.node(id)->wal_stats().segments, 30U);  // 4 MB are 64 segments
    EXPECT_GT(cluster.node(id)->wal_stats().bytes, 3'900'000U);
  }
  cluster.Kill(leader, runtime::Death::kPowerOff);
  cluster.Start(leader);
  ASSERT_TRUE(cluster.RunUntil([&] {
    Node* const node = cluster.node(leader);
    return node != nullptr && node->control().map()->Find("ledger") != nullptr;
  }));
}

}  // namespace
}  // namespace coterie::node
