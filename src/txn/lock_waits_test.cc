// Cancelled lock requests and releases of single locks, with messages out of order.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "txn/mutants.h"
#include "txn/testing/leader_pair.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn {
namespace {

class LockWaits : public ::testing::Test {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }

  /// Returns the request, which has not been delivered.
  static Request BeginLock(Transaction& transaction, const std::string& key) {
    EXPECT_TRUE(transaction.Lock({key}, LockMode::kExclusive, IfLocked::kWait).has_value());
    return transaction.TakeCalls().at(0).request;
  }
  bool IsFree(const std::string& key, LockMode mode = LockMode::kExclusive) {
    Transaction& other = leaders_.Begin();
    EXPECT_TRUE(other.Lock({key}, mode, IfLocked::kFail).has_value());
    leaders_.Deliver(other);
    const bool is_free = other.TakeLocked().has_value();
    other.Abandon();
    leaders_.Deliver(other);
    return is_free;
  }

  testing::LeaderPair leaders_;
};

// Claim: a request that arrives after its cancellation or its transaction's end is not granted.
TEST_F(LockWaits, ACancelledRequestIsNotGranted) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kGrantsCancelledLock}) {
    active_mutant = mutant;
    Transaction& waiter = leaders_.Begin();
    const Request first = BeginLock(waiter, "a");
    ASSERT_TRUE(waiter.Cancel());
    leaders_.Deliver(waiter);
    leaders_.Serve(0, first);
    EXPECT_EQ(IsFree("a"), mutant == Mutant::kNone);
    const Request second = BeginLock(waiter, "b");
    waiter.Abandon();
    leaders_.Deliver(waiter);
    leaders_.Serve(0, second);
    EXPECT_EQ(IsFree("b"), mutant == Mutant::kNone);
  }
}

// Claim: an upgrade whose grant crosses the cancellation returns to the earlier mode.
TEST_F(LockWaits, ACancelledUpgradeKeepsTheWeakerLock) {
  Transaction& waiter = leaders_.Begin();
  ASSERT_TRUE(waiter.Lock({"a"}, LockMode::kShared, IfLocked::kWait).has_value());
  leaders_.Deliver(waiter);
  leaders_.Serve(0, BeginLock(waiter, "a"));
  ASSERT_TRUE(waiter.Cancel());
  leaders_.Deliver(waiter);
  EXPECT_TRUE(IsFree("a", LockMode::kShared));
  EXPECT_FALSE(IsFree("a"));
  EXPECT_EQ(leaders_.Commit(waiter), Fate::kCommitted);
}

TEST_F(LockWaits, ALateCancellationLeavesTheNextLock) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kLateUnlockReleases}) {
    active_mutant = mutant;
    Transaction& waiter = leaders_.Begin();
    BeginLock(waiter, "a");
    ASSERT_TRUE(waiter.Cancel());
    const Request late = waiter.TakeCalls().at(0).request;
    leaders_.Lock(waiter, "a");
    leaders_.Serve(0, late);
    EXPECT_EQ(leaders_.Commit(waiter), mutant == Mutant::kNone ? Fate::kCommitted : Fate::kRestart);
  }
}

// Claim: at serializable, a value that was seen under a rolled-back lock allows no write skew.
TEST_F(LockWaits, AReleasedLockCountsAsARead) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kForgetsUnlockedReads}) {
    active_mutant = mutant;
    Transaction& first = leaders_.Begin(Isolation::kSerializable);
    const std::uint64_t savepoint = first.Mark();
    leaders_.Lock(first, "a");
    ASSERT_TRUE(first.UnlockSome(savepoint));
    leaders_.Deliver(first);
    leaders_.Append({"a"}, "1");
    leaders_.Get("b");
    ASSERT_TRUE(first.Put("b", "1").has_value());
    EXPECT_EQ(leaders_.Commit(first), mutant == Mutant::kNone ? Fate::kRestart : Fate::kCommitted);
  }
}

// Claim: cancellations and lock policies break no isolation level, under all faults.
TEST_F(LockWaits, KeepIsolationUnderFaults) {
  using testing::SimulatedRanges;
  std::size_t cancelled = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SimulatedRanges ranges(seed, SimulatedRanges::Workload::kCancelling);
    EXPECT_EQ(ranges.Run(1000), "") << seed;
    cancelled += ranges.cancelled();
  }
  EXPECT_GT(cancelled, 100U);
}

}  // namespace
}  // namespace coterie::txn
