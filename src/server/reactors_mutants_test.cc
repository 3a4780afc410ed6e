// Runs the tests of reactors_sim_test.cc, and then checks that they notice each planted mistake in
// a replica's move. A mistake may end the process, so each runs in a child.

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>

#include "node/host/mutants.h"

namespace {

using coterie::node::Mutant;

bool IsNoticed(Mutant mutant) {
  std::fflush(stdout);
  const pid_t child = fork();
  if (child == 0) {
    coterie::node::active_mutant = mutant;
    testing::GTEST_FLAG(filter) = "*PowerLossDuringAMove*";
    _exit(RUN_ALL_TESTS());
  }
  int status = 0;
  return waitpid(child, &status, 0) == child && status != 0;
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  if (RUN_ALL_TESTS() != 0) return 1;
  for (const Mutant mutant :
       {Mutant::kMoveWithoutFlush, Mutant::kMoveWithoutLog, Mutant::kMoveWithoutTable}) {
    if (IsNoticed(mutant)) continue;
    std::printf("mutant %d survives\n", static_cast<int>(mutant));
    return 1;
  }
  return 0;
}
