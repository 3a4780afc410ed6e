#include <gtest/gtest.h>

#include "node/leaderless/mutants.h"
#include "sim/quorum_writes_scenario.h"

namespace coterie::sim {
namespace {

class QuorumWrites : public ::testing::Test {
 protected:
  ~QuorumWrites() override { node::active_leaderless_mutant = node::LeaderlessMutant::kNone; }
  const std::vector<std::string> none;
};

// With R + W > N, a write acts on every write that was acknowledged before it, at any replica.
TEST_F(QuorumWrites, SeeAcknowledgedWrites) {
  EXPECT_EQ(RunWritesAtLaggingReplica(1, keyspace::Conflict::kCrdt), none);
  EXPECT_EQ(RunWritesAtLaggingReplica(2, keyspace::Conflict::kLww), none);
  EXPECT_EQ(RunWritesAtLaggingReplica(3, keyspace::Conflict::kSiblings), none);
}

TEST_F(QuorumWrites, WritingWithoutReadingIsFound) {
  node::active_leaderless_mutant = node::LeaderlessMutant::kWriteWithoutReading;
  EXPECT_NE(RunWritesAtLaggingReplica(1, keyspace::Conflict::kCrdt), none);
}

// A replica does not delete a key by a deadline that an acknowledged PERSIST has removed.
TEST_F(QuorumWrites, ExpirySeesAcknowledgedWrites) { EXPECT_EQ(RunMissedPersist(1), none); }

TEST_F(QuorumWrites, ExpiringWithoutReadingIsFound) {
  node::active_leaderless_mutant = node::LeaderlessMutant::kExpireWithoutReading;
  EXPECT_NE(RunMissedPersist(1), none);
}

}  // namespace
}  // namespace coterie::sim
