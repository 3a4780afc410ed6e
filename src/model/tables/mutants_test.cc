// The tests of the store must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "model/tables/mutants.h"

namespace coterie::tables {
namespace {

TEST(TableStoreMutants, Deletions) {
  const TestSelection tests{{"model/tables/store_test.cc"}};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kIgnoreRangeDeletions));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kPurgeUnstable));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kJoinPurged));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kKeepDeadRun));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kSkipRowDeletion));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kStaleRangeDeletions));
}

}  // namespace
}  // namespace coterie::tables
