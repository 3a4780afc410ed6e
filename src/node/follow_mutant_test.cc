// The simulations of the control group must detect a node that follows a map which is not yet
// durable, and one that activates a version which others lack.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "node/host/mutants.h"

namespace coterie::node {
namespace {

TEST(FollowMutant, PowerLossDuringAMove) {
  const TestSelection tests{{"node/control_moves_sim_test.cc"},
                            "*ReceiverLosesPowerAtEveryStepOfSeveralMoves*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kFollowBeforeDurable));
}

TEST(FollowMutant, VersionRaisedAlone) {
  const TestSelection tests{{"node/control_sim_test.cc"}, "*VersionWaitsForAnAbsentMember*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kRaiseVersionAlone));
}

}  // namespace
}  // namespace coterie::node
