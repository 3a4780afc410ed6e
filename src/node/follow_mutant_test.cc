// The simulations of moves must detect a node that follows a map which is not yet durable.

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

}  // namespace
}  // namespace coterie::node
