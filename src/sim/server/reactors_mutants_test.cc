// The simulations of reactors must detect each mutant of a replica's move.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "node/host/mutants.h"

namespace coterie::node {
namespace {

TEST(ReactorsMutants, PowerLossDuringAMove) {
  const TestSelection tests{{"sim/server/reactors_sim_test.cc"}, "*PowerLossDuringAMove*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kMoveWithoutFlush));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kMoveWithoutLog));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kMoveWithoutTable));
}

}  // namespace
}  // namespace coterie::node
