// The simulations of backups must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "service/backup/mutants.h"

namespace coterie::node {
namespace {

TEST(BackupMutants, MergingKeyspace) {
  const TestSelection tests{{"sim/server/backup_sim_test.cc"}, "*AMerging*"};
  EXPECT_TRUE(Detects(tests, active_backup_mutant, BackupMutant::kTakeUnheard));
}

TEST(BackupMutants, OrderedKeyspace) {
  const TestSelection tests{{"sim/server/backup_sim_test.cc"}, "*AnOrdered*"};
  EXPECT_TRUE(Detects(tests, active_backup_mutant, BackupMutant::kShowParts));
}

TEST(BackupMutants, PartitionedKeyspace) {
  const TestSelection tests{{"sim/server/backup_sim_test.cc"}, "*WhatIsRead*"};
  EXPECT_TRUE(Detects(tests, active_backup_mutant, BackupMutant::kReadNow));
}

TEST(BackupMutants, Streams) {
  const TestSelection tests{{"sim/server/backup_logs_sim_test.cc"}, "*Streams*"};
  EXPECT_TRUE(Detects(tests, active_backup_mutant, BackupMutant::kForgetPositions));
}

}  // namespace
}  // namespace coterie::node
