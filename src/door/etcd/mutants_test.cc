// Claim: the line of people (LockDoor::RunLine) notices each of these mistakes.

#include "door/etcd/mutants.h"

#include <gtest/gtest.h>

#include "door/etcd/lock_fixture.h"

namespace coterie::door::etcd {
namespace {

class LockMutants : public LockDoor {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_F(LockMutants, NoneIsQuiet) { EXPECT_EQ(RunLine(1, 100), ""); }

TEST_F(LockMutants, Barge) {
  active_mutant = Mutant::kBarge;
  EXPECT_NE(RunLine(1, 100), "") << "survives";
}

TEST_F(LockMutants, TrustNews) {
  active_mutant = Mutant::kTrustNews;
  EXPECT_NE(RunLine(1, 100), "") << "survives";
}

TEST_F(LockMutants, LeaveKey) {
  active_mutant = Mutant::kLeaveKey;
  EXPECT_NE(RunLine(1, 100), "") << "survives";
}

}  // namespace
}  // namespace coterie::door::etcd
