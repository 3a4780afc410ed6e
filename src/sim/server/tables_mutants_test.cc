// The simulations of tables must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "model/tables/mutants.h"

namespace coterie::tables {
namespace {

TEST(TablesSimMutants, Quorums) {
  const TestSelection tests{{"sim/server/tables_sim_test.cc"}, "*QuorumWrites*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kAckAtOne));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kReadAlone));
}

TEST(TablesSimMutants, LocalQuorums) {
  const TestSelection tests{{"sim/server/tables_sim_test.cc"}, "*LocalWrites*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kAckAnywhere));
}

TEST(TablesSimMutants, Transactions) {
  const TestSelection tests{{"sim/server/tables_sim_test.cc"}, "*Linearizable*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kSkipUnfinished));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kIgnoreRegister));
}

}  // namespace
}  // namespace coterie::tables
