// The scenarios of tables_sim_test.cc must notice each planted mistake.
#include <gtest/gtest.h>

#include <cstdio>
#include <utility>

#include "model/tables/mutants.h"

int main(int argc, char** argv) {
  using coterie::tables::Mutant;
  testing::InitGoogleTest(&argc, argv);
  bool all_noticed = true;
  for (const auto& [mutant, scenario] : {std::pair(Mutant::kAckAtOne, "*QuorumWrites*"),
                                         std::pair(Mutant::kAckAnywhere, "*LocalWrites*"),
                                         std::pair(Mutant::kReadAlone, "*QuorumWrites*"),
                                         std::pair(Mutant::kSkipUnfinished, "*Linearizable*"),
                                         std::pair(Mutant::kIgnoreRegister, "*Linearizable*")}) {
    coterie::tables::active_mutant = mutant;
    testing::GTEST_FLAG(filter) = scenario;
    const bool noticed = RUN_ALL_TESTS() != 0;
    std::printf("mutant %d: %s\n", static_cast<int>(mutant), noticed ? "noticed" : "it survives");
    all_noticed = all_noticed && noticed;
  }
  return all_noticed ? 0 : 1;
}
