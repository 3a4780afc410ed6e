// Claim: a follower that applies more slowly than the others write holds a bounded log in memory,
// holds up nobody, and has everything in the end.

#include <gtest/gtest.h>

#include <algorithm>

#include "node/host/mutants.h"
#include "node/testing/node_cluster.h"

namespace coterie::node {
namespace {

using testing::NodeCluster;

class SlowFollower : public ::testing::Test {
 protected:
  ~SlowFollower() override { active_mutant = Mutant::kNone; }

  /// 80 MB are written, while a follower applies one command in a turn, and that takes it a
  /// millisecond: the most that its log had in memory.
  static std::size_t MostInMemory() {
    NodeCluster cluster(4, 3, [](NodeConfig& config) {
      config.wal_segment_bytes = 16u << 20;
      config.raft_log_bytes = 16u << 20;
      config.apply_records_max = 1;
    });
    cluster.sim().SetStreams({.split = 0, .buffer_bytes = 4u << 20});
    cluster.StartAll();
    const NodeId leader = cluster.AwaitLeader();
    EXPECT_TRUE(cluster.Put(leader, "k", "first").has_value());
    const NodeId slow = cluster.Other(leader);
    const auto revision = [&](NodeId id) { return cluster.main(id).store().revision(); };
    kv::Command put;
    put.mutable_put()->set_key("k");
    put.mutable_put()->set_value(std::string(32'000, 'x'));
    const kv::Revision last = revision(leader) + 2500;
    const Instant until = cluster.sim().Now() + 60s;
    kv::Revision asked = revision(leader);
    std::size_t most = 0;
    while (revision(leader) < last && cluster.sim().Now() < until) {
      for (; asked < std::min(last, revision(leader) + 16); ++asked)
        cluster.ProposeLater(leader, put, 10s);
      const kv::Revision had = revision(slow);
      const bool applied = cluster.RunUntil([&] { return revision(slow) != had; }, 1ms);
      most = std::max(most, cluster.node(slow)->raft_replica(kMainShard)->core().log_bytes());
      if (!applied) continue;
      cluster.sim().Pause(cluster.handle(slow));
      cluster.sim().RunFor(1ms);
      cluster.sim().Resume(cluster.handle(slow));
    }
    EXPECT_EQ(revision(leader), last);
    EXPECT_TRUE(cluster.RunUntil([&] { return revision(slow) == last; }));
    EXPECT_EQ(cluster.Leader(), leader);
    return most;
  }
};

// What may wait to be applied, and a window of the leader's.
constexpr std::size_t kBound = (16u << 20) + (16u << 20) + (4u << 20);

TEST_F(SlowFollower, TakesNoMoreThanItCanHold) { EXPECT_LT(MostInMemory(), kBound); }

TEST_F(SlowFollower, TakeAllEntries) {
  active_mutant = Mutant::kTakeAllEntries;
  EXPECT_GT(MostInMemory(), kBound);
}

}  // namespace
}  // namespace coterie::node
