// The scenarios of files_sim_test.cc must pass, and must notice each planted mistake.
#include <gtest/gtest.h>

#include <cstdio>

#include "storage/chunks/mutants.h"

int main(int argc, char** argv) {
  using enum coterie::chunks::Mutant;
  testing::InitGoogleTest(&argc, argv);
  if (RUN_ALL_TESTS() != 0) return 1;
  int survivors = 0;
  for (const auto mutant : {kSealWithoutSync, kTrustDisk, kNeverRebuild, kKeepGarbageRow,
                            kListFilesLate, kRenameInTwoSteps}) {
    coterie::chunks::active_mutant = mutant;
    testing::GTEST_FLAG(filter) = mutant == kRenameInTwoSteps ? "*Rename*" : "*KeepsObjects*";
    const bool survives = RUN_ALL_TESTS() == 0;
    std::printf("mutant %d: %s\n", static_cast<int>(mutant), survives ? "it survives" : "noticed");
    survivors += survives ? 1 : 0;
  }
  return survivors;
}
