// The simulations of connections that move between reactors must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "door/redis/migration_mutants.h"

namespace coterie::door::redis {
namespace {

TEST(MigrationMutants, Responses) {
  const TestSelection tests{{"sim/server/lane_clients_sim_test.cc"}, "*AnsweredAsOnOneLane"};
  EXPECT_TRUE(Detects(tests, active_migration_mutant, MigrationMutant::kLeaveInput));
}

TEST(MigrationMutants, ClientCommands) {
  const TestSelection tests{{"sim/server/lane_clients_sim_test.cc"}, "*OperatorsSee*"};
  EXPECT_TRUE(Detects(tests, active_migration_mutant, MigrationMutant::kStayAway));
}

}  // namespace
}  // namespace coterie::door::redis
