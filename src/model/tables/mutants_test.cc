// The tests of store_test.cc must notice each planted mistake.
#include "model/tables/mutants.h"

#include <gtest/gtest.h>

#include <cstdio>

int main(int argc, char** argv) {
  using coterie::tables::Mutant;
  testing::InitGoogleTest(&argc, argv);
  bool all_noticed = true;
  for (const Mutant mutant :
       {Mutant::kIgnoreRangeDeletions, Mutant::kPurgeUnstable, Mutant::kJoinPurged}) {
    coterie::tables::active_mutant = mutant;
    const bool noticed = RUN_ALL_TESTS() != 0;
    std::printf("mutant %d: %s\n", static_cast<int>(mutant), noticed ? "noticed" : "it survives");
    all_noticed = all_noticed && noticed;
  }
  return all_noticed ? 0 : 1;
}
