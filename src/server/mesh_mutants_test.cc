// The tests of the subscriber and of whole clusters must pass, and must notice each planted
// mistake.
#include <gtest/gtest.h>

#include <cstdio>

#include "mesh/mutants.h"

int main(int argc, char** argv) {
  using enum coterie::mesh::Mutant;
  testing::InitGoogleTest(&argc, argv);
  if (RUN_ALL_TESTS() != 0) return 1;
  int survivors = 0;
  for (const auto mutant : {kRouteBeforeCluster, kDropUsedCluster, kForgetOnReconnect, kMissRemoval,
                            kWriteUnchecked, kReadWithoutBarrier}) {
    coterie::mesh::active_mutant = mutant;
    testing::GTEST_FLAG(filter) =
        mutant < kWriteUnchecked ? "MeshSubscriber.*" : "MeshSimulation.*";
    const bool survives = RUN_ALL_TESTS() == 0;
    std::printf("mutant %d: %s\n", static_cast<int>(mutant), survives ? "it survives" : "noticed");
    survivors += survives ? 1 : 0;
  }
  return survivors;
}
