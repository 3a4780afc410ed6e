// The tests of the subscriber and of whole clusters must detect each mutant.

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "mesh/mutants.h"

namespace coterie::mesh {
namespace {

TEST(MeshMutants, Subscriber) {
  const TestSelection tests{{"mesh/xds/subscriber_test.cc"}};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kRouteBeforeCluster));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kDropUsedCluster));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kForgetOnReconnect));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kMissRemoval));
}

TEST(MeshMutants, Rules) {
  const TestSelection tests{{"mesh/rules_test.cc"}};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kRouteWithoutConsent));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kCheckOnlyDestination));
}

TEST(MeshMutants, Cluster) {
  const TestSelection tests{{"sim/server/mesh_sim_test.cc"}};
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kWriteUnchecked));
  EXPECT_TRUE(Detects(tests, active_mutant, Mutant::kReadWithoutBarrier));
}

}  // namespace
}  // namespace coterie::mesh
