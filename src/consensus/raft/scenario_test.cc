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

}  // namespace
}  // namespace coterie::raft
