// The simulations of splits must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "node/leaderless/mutants.h"

namespace coterie::node {
namespace {

TEST(CellSplitsMutants, AreDetected) {
  const TestSelection tests{{"sim/server/cell_splits_sim_test.cc"}, "*ClientsSeeNoError"};
  EXPECT_TRUE(Detects(tests, active_leaderless_mutant, LeaderlessMutant::kSplitMissesWrites));
}

TEST(CellSplitsMutants, AreDetectedUnderFaults) {
  const TestSelection tests{{"sim/server/cell_splits_sim_test.cc"}, "*UnderFaults*"};
  EXPECT_TRUE(Detects(tests, active_leaderless_mutant, LeaderlessMutant::kSplitForgetsHalves));
}

}  // namespace
}  // namespace coterie::node
