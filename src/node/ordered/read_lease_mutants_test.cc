// Claims, on whole nodes with `leader_leases`: a leader reads alone only while its lease holds and
// its clock is synchronized, and a successor writes above all that was read under the lease.

#include <gtest/gtest.h>

#include <string>

#include "node/control/operator_control.h"
#include "node/host/mutants.h"
#include "node/settings/leader_leases.h"
#include "node/shards/range_group.h"
#include "node/testing/control_sim.h"
#include "service/txn/testing/range_cluster.h"

namespace coterie::node {
namespace {

/// The first shard of a range keyspace with leases. Elections take less time than clocks differ by.
class LeasedShard {
 public:
  LeasedShard() {
    cluster_.Start();
    shard_ = testing::ControlSim::ShardOf(nodes(), NodeId(1), "bank");
    const auto enable = [](Node& node) {
      return testing::ControlSim::Done(node.operators().Set(
          {"bank", std::string(kLeaderLeasesSetting)}, "yes", node.world().Now() + 10s));
    };
    EXPECT_TRUE(nodes().Run<bool>(NodeId(1), enable).has_value());
    sim().RunFor(2s);
    EXPECT_TRUE(nodes().RunUntil([&] { return FindLeader(); }));
    EXPECT_TRUE(nodes().node(leader_)->raft_replica(shard_)->core().MayLease());
  }

  /// The timestamp at which the leader has read "a"; 0: it did not. `at` 0 means now.
  std::uint64_t Read(std::uint64_t at = 0, Duration timeout = 100ms) {
    txn::Request request;
    request.mutable_read()->mutable_id()->set_number(1);
    request.mutable_read()->mutable_span()->set_begin("a");
    request.mutable_read()->mutable_span()->set_end("b");
    request.mutable_read()->set_at(at);
    return Call(request, timeout);
  }

  /// Waits for another leader, and returns the timestamp at which it writes "a".
  std::uint64_t WriteAtSuccessor() {
    EXPECT_TRUE(nodes().RunUntil([&, old = leader_] { return FindLeader(old); }));
    txn::Request request;
    request.mutable_write()->mutable_owner()->mutable_id()->set_number(2);
    request.mutable_write()->add_mutations()->set_key("a");
    request.mutable_write()->set_final(true);
    request.mutable_write()->set_may_move(true);
    return Call(request, 1s);
  }

  void CutLeader() { cluster_.Cut(leader_); }
  void SetLeaderClock(runtime::ClockKnobs knobs) { sim().SetClock(nodes().handle(leader_), knobs); }
  runtime::Simulation& sim() { return cluster_.sim(); }

 private:
  testing::NodeCluster& nodes() { return cluster_.nodes(); }

  bool FindLeader(NodeId but = {}) {
    std::vector<NodeId> others = testing::ControlSim::Ids({1, 2, 3, 4});
    std::erase(others, but);
    leader_ = testing::ControlSim::LeaderOf(nodes(), others, shard_);
    return leader_ != NodeId();
  }

  std::uint64_t Call(const txn::Request& request, Duration timeout) {
    const auto reply = nodes().Run<txn::Reply>(leader_, [&](Node& node) {
      return node.groups().Find(shard_)->range()->Ask(request, node.world().Now() + timeout);
    });
    return reply && reply->result() == txn::Reply::DONE ? reply->at() : 0;
  }

  testing::RangeCluster cluster_{1, [](NodeConfig& config) {
                                   config.election_timeout = 100ms;
                                   config.heartbeat_interval = 30ms;
                                 }};
  ShardId shard_;
  NodeId leader_;
};

class ReadLeaseSim : public ::testing::Test {
 protected:
  ~ReadLeaseSim() override { active_mutant = Mutant::kNone; }
};

TEST_F(ReadLeaseSim, ACutOffLeaderReadsUntilItsLeaseEnds) {
  LeasedShard shard;
  ASSERT_NE(shard.Read(), 0U);
  shard.CutLeader();
  EXPECT_NE(shard.Read(), 0U);
  shard.sim().RunFor(raft::kLeaseDuration);
  EXPECT_EQ(shard.Read(), 0U);
}

TEST_F(ReadLeaseSim, AnUnsynchronizedLeaderAsksAQuorum) {
  LeasedShard shard;
  shard.SetLeaderClock({.synchronized = false});
  ASSERT_NE(shard.Read(), 0U);
  shard.CutLeader();
  EXPECT_EQ(shard.Read(), 0U);
}

TEST_F(ReadLeaseSim, ALeaseDoesNotCoverLaterTimestamps) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kLeaseWithoutHorizon}) {
    active_mutant = mutant;
    LeasedShard shard;
    const std::uint64_t now = shard.Read();
    ASSERT_NE(now, 0U);
    shard.CutLeader();
    const bool refused = shard.Read(now + clock::MakeHybridTime(500, 0).value) == 0;
    EXPECT_EQ(refused, mutant == Mutant::kNone);
  }
}

TEST_F(ReadLeaseSim, ASuccessorWritesAboveTheReadsOfTheLease) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kLeadBelowHorizon}) {
    active_mutant = mutant;
    LeasedShard shard;
    shard.SetLeaderClock({.offset_ns = 900'000'000});
    ASSERT_NE(shard.Read(), 0U);
    shard.CutLeader();
    shard.sim().RunFor(raft::kLeaseDuration / 2);
    const std::uint64_t read_at = shard.Read();
    ASSERT_NE(read_at, 0U);
    const std::uint64_t written_at = shard.WriteAtSuccessor();
    ASSERT_NE(written_at, 0U);
    EXPECT_EQ(written_at > read_at, mutant == Mutant::kNone);
  }
}

}  // namespace
}  // namespace coterie::node
