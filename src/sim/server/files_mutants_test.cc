// The simulations of file storage must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "storage/chunks/mutants.h"

namespace coterie::chunks {
namespace {

TEST(FilesMutants, Objects) {
  const TestSelection tests{{"sim/server/files_sim_test.cc"}, "*KeepsObjects*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kSealWithoutSync));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kTrustDisk));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kNeverRebuild));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kKeepGarbageRow));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kListFilesLate));
}

TEST(FilesMutants, Copies) {
  const TestSelection tests{{"sim/server/files_sim_test.cc"}, "*Copies*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kCopyUnchecked));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kCollectShared));
}

TEST(FilesMutants, Conversion) {
  const TestSelection tests{{"sim/server/files_sim_test.cc"}, "*Conversion*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kConvertInPlace));
}

TEST(FilesMutants, Rename) {
  const TestSelection tests{{"sim/server/files_sim_test.cc"}, "*Rename*"};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kRenameInTwoSteps));
}

}  // namespace
}  // namespace coterie::chunks
