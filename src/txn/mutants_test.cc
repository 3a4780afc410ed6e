// Claim: the randomized test notices each of these mistakes, and is quiet about none.
#include "txn/mutants.h"

#include <gtest/gtest.h>

#include <cstdio>

#include "model/kv/test_support.h"
#include "model/ranges/gate.h"
#include "txn/parts.h"
#include "txn/testing/simulated_ranges.h"
#include "txn/two_steps.h"

namespace coterie::txn {
namespace {

struct Case {
  const char* name;
  Mutant mutant;
  std::uint64_t first_seed = 1;  // spares the search for a mutant that few seeds kill
};

class TransactionMutant : public ::testing::TestWithParam<Case> {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_P(TransactionMutant, IsKilled) {
  active_mutant = GetParam().mutant;
  const bool none = active_mutant == Mutant::kNone;
  const std::uint64_t first = GetParam().first_seed;
  for (std::uint64_t seed = first; seed < first + (none ? 50 : 1000); ++seed) {
    const std::string failure = testing::SimulatedRanges(seed).Run(3000);
    if (failure.empty()) continue;
    std::printf("killed by seed %lu: %s\n", seed, failure.c_str());
    EXPECT_FALSE(none);
    return;
  }
  EXPECT_TRUE(none) << GetParam().name << " survives";
}

INSTANTIATE_TEST_SUITE_P(
    All, TransactionMutant,
    ::testing::Values(
        Case{"None", Mutant::kNone}, Case{"NoRefresh", Mutant::kNoRefresh},
        Case{"NoTimestampCache", Mutant::kNoTimestampCache},
        Case{"ForgetfulLeader", Mutant::kForgetfulLeader},
        Case{"AnswerFirst", Mutant::kAnswerFirst}, Case{"LoseIntents", Mutant::kLoseIntents},
        Case{"ReadPastIntents", Mutant::kReadPastIntents},
        Case{"ReadPastWrites", Mutant::kReadPastWrites}, Case{"IgnoreAbort", Mutant::kIgnoreAbort},
        Case{"SplitLosesIntents", Mutant::kSplitLosesIntents},
        Case{"SplitForgetsReads", Mutant::kSplitForgetsReads},
        Case{"ReadWhileSplit", Mutant::kReadWhileSplit, 806},
        Case{"MergeBehind", Mutant::kMergeBehind}, Case{"KeepWrites", Mutant::kKeepWrites},
        Case{"LosePieces", Mutant::kLosePieces}, Case{"PageGap", Mutant::kPageGap, 118},
        Case{"TrustLocks", Mutant::kTrustLocks}, Case{"SeeBeyondLocks", Mutant::kSeeBeyondLocks},
        Case{"WriteLater", Mutant::kWriteLater, 393}, Case{"NoLocks", Mutant::kNoLocks},
        Case{"NoCircles", Mutant::kNoCircles}, Case{"MixTimes", Mutant::kMixTimes},
        Case{"IgnorePushes", Mutant::kIgnorePushes}, Case{"LeaveStaged", Mutant::kLeaveStaged, 71},
        Case{"ResolveFirst", Mutant::kResolveFirst, 219},
        Case{"TrustPromises", Mutant::kTrustPromises}, Case{"PassBlindly", Mutant::kPassBlindly},
        Case{"NoCommitMarker", Mutant::kNoCommitMarker, 391},
        Case{"GrantOldValue", Mutant::kGrantOldValue},
        Case{"IgnoreConditions", Mutant::kIgnoreConditions}),
    [](const ::testing::TestParamInfo<Case>& info) { return info.param.name; });

TEST(LockMutant, ForgiveLostLocksIsKilled) {
  active_mutant = Mutant::kForgiveLostLocks;
  std::string failure;
  for (std::uint64_t seed = 1; seed <= 100 && failure.empty(); ++seed) {
    failure =
        testing::SimulatedRanges(seed, testing::SimulatedRanges::Workload::kLocking).Run(1000);
  }
  active_mutant = Mutant::kNone;
  EXPECT_TRUE(failure.starts_with("two transactions held conflicting locks")) << failure;
}

TEST(WorkloadMutant, IsKilled) {
  using Workload = testing::SimulatedRanges::Workload;
  for (const auto& [mutant, workload] : {std::pair(Mutant::kIgnoreGuards, Workload::kGuarded),
                                         {Mutant::kKeepFlushedWrites, Workload::kStreaming},
                                         {Mutant::kCommitsUndone, Workload::kStreaming},
                                         {Mutant::kHidesCommittedRuns, Workload::kStreaming},
                                         {Mutant::kSplitLosesOutcome, Workload::kStreaming},
                                         {Mutant::kMergeLosesRuns, Workload::kStreaming}}) {
    active_mutant = mutant;
    std::string failure;
    for (std::uint64_t seed = 1; seed <= 100 && failure.empty(); ++seed)
      failure = testing::SimulatedRanges(seed, workload).Run(1000);
    active_mutant = Mutant::kNone;
    EXPECT_NE(failure, "") << static_cast<int>(mutant) << " survives";
  }
}

TEST(BlockMutant, IsKilled) {
  using Workload = testing::SimulatedRanges::Workload;
  for (const Mutant mutant : {Mutant::kBlockOverIntents, Mutant::kBlockUnchecked}) {
    active_mutant = mutant;
    std::string failure;
    for (std::uint64_t seed = 1; seed <= 100 && failure.empty(); ++seed)
      failure = testing::SimulatedRanges(seed, Workload::kStreaming).WithBlocks().Run(1000);
    active_mutant = Mutant::kNone;
    EXPECT_NE(failure, "") << static_cast<int>(mutant) << " survives";
  }
}

// The randomized test meets these two too rarely.

TEST(RareMutant, UnlockOneSide) {
  const Routes routes{{{"", ShardId(1)}, {"m", ShardId(2)}}};
  for (const Mutant mutant : {Mutant::kNone, Mutant::kUnlockOneSide}) {
    active_mutant = mutant;
    const std::size_t asked = ForAllOf(Span(), Request(), routes).size();
    active_mutant = Mutant::kNone;
    EXPECT_EQ(asked == 2, mutant == Mutant::kNone);
  }
}

/// The verdict on an owner whose record says `state`, and whose anchor, if it is asked for, is
/// there or not.
State VerdictOn(const Owner& owner, State state, bool anchored) {
  Transaction inquiry(Id(), Routes{{{"", ShardId(1)}}});
  inquiry.Inquire(owner);
  while (inquiry.busy()) {
    const std::vector<Transaction::Call> calls = inquiry.TakeCalls();
    EXPECT_EQ(calls.size(), 1U);
    const Request& request = calls.at(0).request;
    EXPECT_FALSE(request.push().abort() || request.push().after() != 0);
    Reply reply;
    reply.set_state(state);
    if (request.has_read() && anchored) reply.add_items();
    inquiry.Step(calls.at(0).number, reply);
  }
  return inquiry.verdict().state;
}

TEST(RareMutant, PresumeDead) {
  Owner streaming;
  streaming.set_streams(true);
  Owner prepared;
  prepared.set_alive(kPrepared);
  EXPECT_EQ(VerdictOn(streaming, ABORTED, false), ABORTED);
  EXPECT_EQ(VerdictOn(streaming, COMMITTED, false), COMMITTED);
  EXPECT_EQ(VerdictOn(prepared, PENDING, false), ABORTED);
  for (const Mutant mutant : {Mutant::kNone, Mutant::kPresumeDead}) {
    active_mutant = mutant;
    for (const Owner& owner : {Owner(), streaming, prepared}) {
      EXPECT_EQ(VerdictOn(owner, PENDING, true) == PENDING, mutant == Mutant::kNone);
    }
    active_mutant = Mutant::kNone;
  }
}

/// Somebody looks for a write of 20 until 30, in vain, and bars it: may it still come?
bool ComesAfterAll() {
  kv::testing::MapEngine engine;
  ranges::Store store(16, {}, {});
  EXPECT_TRUE(store.Load(engine).has_value());
  ranges::Gate gate(store);
  gate.Lead(clock::HybridTime(10));
  Request look;
  look.mutable_prove()->mutable_id()->set_number(7);
  look.mutable_prove()->set_at(30);
  look.mutable_prove()->set_bars(true);
  look.mutable_prove()->add_keys("a");
  EXPECT_EQ(gate.Decide(look, clock::HybridTime(40))->reply.result(), Reply::CHANGED);
  Request write;
  write.mutable_write()->mutable_owner()->mutable_id()->set_number(7);
  write.mutable_write()->mutable_owner()->set_anchor("a");
  write.mutable_write()->set_at(20);
  write.mutable_write()->add_mutations()->set_key("a");
  const auto decision = gate.Decide(write, clock::HybridTime(50));
  return decision->what == ranges::Gate::Decision::Do::kPropose &&
         decision->command.write().at() == 20;
}

TEST(RareMutant, RefuteLoosely) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kRefuteLoosely}) {
    active_mutant = mutant;
    EXPECT_EQ(ComesAfterAll(), mutant == Mutant::kRefuteLoosely);
    active_mutant = Mutant::kNone;
  }
}

}  // namespace
}  // namespace coterie::txn
