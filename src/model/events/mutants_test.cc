// Claim: the randomized test notices each of these mistakes, and is quiet about none.
#include "model/events/mutants.h"

#include <gtest/gtest.h>

#include <cstdio>

#include "model/events/testing/random_shard.h"

namespace coterie::events {
namespace {

struct Case {
  const char* name;
  Mutant mutant;
};

class EventsMutant : public ::testing::TestWithParam<Case> {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_P(EventsMutant, IsKilled) {
  active_mutant = GetParam().mutant;
  const bool none = active_mutant == Mutant::kNone;
  for (std::uint64_t seed = 1; seed <= (none ? 20 : 200); ++seed) {
    const std::string failure = testing::RunRandomShard(seed, 100);
    if (failure.empty()) continue;
    std::printf("killed by seed %lu: %.300s\n", seed, failure.c_str());
    EXPECT_FALSE(none);
    return;
  }
  EXPECT_TRUE(none) << GetParam().name << " survives";
}

INSTANTIATE_TEST_SUITE_P(
    All, EventsMutant,
    ::testing::Values(
        Case{"None", Mutant::kNone}, Case{"TakeAnyRevision", Mutant::kTakeAnyRevision},
        Case{"StoreRepeated", Mutant::kStoreRepeated}, Case{"ApplyPart", Mutant::kApplyPart},
        Case{"ReuseRevisions", Mutant::kReuseRevisions},
        Case{"SkipPositions", Mutant::kSkipPositions}, Case{"ForgetIndex", Mutant::kForgetIndex},
        Case{"KeepRemoved", Mutant::kKeepRemoved}, Case{"Unchained", Mutant::kUnchained},
        Case{"KeepSnapshot", Mutant::kKeepSnapshot}, Case{"TakeUnsealed", Mutant::kTakeUnsealed},
        Case{"DropWholeRun", Mutant::kDropWholeRun},
        Case{"RemoveWholePack", Mutant::kRemoveWholePack}, Case{"EndAtKey", Mutant::kEndAtKey},
        Case{"RepeatRunEnd", Mutant::kRepeatRunEnd}),
    [](const ::testing::TestParamInfo<Case>& info) { return info.param.name; });

}  // namespace
}  // namespace coterie::events
