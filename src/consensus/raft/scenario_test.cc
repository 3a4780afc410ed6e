#include "consensus/raft/scenario.h"

#include <gtest/gtest.h>

#include "base/testing/scenario_files.h"

namespace coterie::raft {
namespace {

// Claim: each scenario of testdata/ happens exactly as written there, and breaks no promise.
TEST(RaftScenario, HappensAsWritten) {
  coterie::testing::ExpectScenarios("src/consensus/raft/testdata", 20,
                                    [](const std::filesystem::path&, const std::string& text) {
                                      Scenario scenario;
                                      std::string actual = scenario.Play(text);
                                      EXPECT_EQ(scenario.broken(), "");
                                      return actual;
                                    });
}

// Whoever is not the leader that a follower knows of cannot make it campaign.
TEST(RaftScenario, TimeoutNowOfAnotherIsIgnored) {
  Random random(1);
  Restored restored;
  restored.configuration.voters = {NodeId(1), NodeId(2), NodeId(3)};
  Config config;
  config.self = NodeId(2);
  Raft raft(config, restored, random, Instant{});
  raft.Step(NodeId(1), AppendEntries{.term = Term(3)}, Instant{});
  ASSERT_EQ(raft.leader(), NodeId(1));
  raft.Step(NodeId(3), TimeoutNow{Term(3)}, Instant{});
  EXPECT_EQ(raft.role(), Role::kFollower);
  EXPECT_EQ(raft.term(), Term(3));
  raft.Step(NodeId(3), TimeoutNow{Term(4)}, Instant{});
  EXPECT_EQ(raft.role(), Role::kFollower);
  raft.Step(NodeId(1), AppendEntries{.term = Term(4)}, Instant{});
  raft.Step(NodeId(1), TimeoutNow{Term(4)}, Instant{});
  EXPECT_EQ(raft.role(), Role::kCandidate);
}

TEST(RaftScenario, ASoleCandidateKeepsItsTermWhileItsVoteIsWritten) {
  Random random(1);
  Restored restored;
  restored.configuration.voters = {NodeId(1)};
  Config config;
  config.self = NodeId(1);
  Raft raft(config, restored, random, Instant{});
  raft.Tick(Instant{});
  const std::uint64_t write = raft.TakeOutput().persist_id;
  raft.Tick(Instant{} + 5s);
  raft.OnPersisted(write, Instant{} + 6s);
  EXPECT_EQ(raft.role(), Role::kLeader);
  EXPECT_EQ(raft.term(), Term(1));
}

class LeaderGraceTest : public ::testing::Test {
 protected:
  static Restored ThreeVoters() {
    Restored restored;
    restored.configuration.voters = {NodeId(1), NodeId(2), NodeId(3)};
    return restored;
  }
  Role RoleAt(Duration time) {
    raft_.Tick(Instant{} + time);
    return raft_.role();
  }

  Random random_{1};
  Raft raft_{{.self = NodeId(2), .leader_grace = 10s}, ThreeVoters(), random_, Instant{}};
};

TEST_F(LeaderGraceTest, DoesNotDelayTheFirstElection) {
  EXPECT_EQ(RoleAt(2s), Role::kPreCandidate);
}

TEST_F(LeaderGraceTest, AFollowerWaitsForASilentLeader) {
  raft_.Step(NodeId(1), AppendEntries{.term = Term(3)}, Instant{});
  EXPECT_EQ(RoleAt(10s), Role::kFollower);
  EXPECT_EQ(RoleAt(12s), Role::kPreCandidate);
}

TEST_F(LeaderGraceTest, EndsWhenTheLeaderIsUnreachable) {
  raft_.Step(NodeId(1), AppendEntries{.term = Term(3)}, Instant{});
  raft_.OnUnreachable(NodeId(1), Instant{} + 3s);
  EXPECT_EQ(RoleAt(5s), Role::kPreCandidate);
}

TEST_F(LeaderGraceTest, ALeaderWaitsForASilentMajority) {
  raft_.Campaign(Instant{});
  raft_.OnPersisted(raft_.TakeOutput().persist_id, Instant{});
  raft_.Step(NodeId(1), RequestVoteReply{.term = Term(1), .granted = true}, Instant{});
  EXPECT_EQ(RoleAt(10s), Role::kLeader);
  EXPECT_EQ(RoleAt(12s), Role::kFollower);
}

}  // namespace
}  // namespace coterie::raft
