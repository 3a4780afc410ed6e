#include <gtest/gtest.h>

#include "node/route/mutants.h"
#include "sim/session_scenario.h"

namespace coterie::sim {
namespace {

TEST(SessionMutant, CheckingTheAgeOnlyOnArrivalIsKilled) {
  node::active_route_mutant = node::RouteMutant::kCheckAgeOnArrivalOnly;
  EXPECT_FALSE(RunWritesThatWait(1).empty());
  node::active_route_mutant = node::RouteMutant::kNone;
}

}  // namespace
}  // namespace coterie::sim
