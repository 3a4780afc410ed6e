// Claim: whatever is lost, late or doubled, whoever dies or leads next, clients see one order.
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>

#include "txn/testing/simulated_ranges.h"

namespace coterie::txn {
namespace {

TEST(TransactionRandom, IsWhatItsLevelPromises) {
  std::size_t committed = 0, restarted = 0, splits = 0, merges = 0, prepared = 0;
  std::size_t early_resolves = 0, refused_conditions = 0;
  std::map<Isolation, int> levels;
  std::uint64_t seeds = 100;
  if (const char* more = std::getenv("TXN_SEEDS")) seeds = std::strtoull(more, nullptr, 10);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    testing::SimulatedRanges ranges(seed);
    ASSERT_EQ(ranges.Run(3000), "") << "seed " << seed;
    committed += ranges.committed();
    restarted += ranges.restarted();
    splits += ranges.splits();
    merges += ranges.merges();
    prepared += ranges.prepared();
    early_resolves += ranges.early_resolves();
    refused_conditions += ranges.refused_conditions();
    ++levels[ranges.isolation()];
  }
  // Most get through, and the test is about those that meet others.
  EXPECT_GT(committed, 8'000u);
  EXPECT_GT(restarted, 300u);
  EXPECT_GT(splits, 200u);
  EXPECT_GT(merges, 200u);
  EXPECT_GT(prepared, 200u);
  EXPECT_GT(early_resolves, 100U);
  EXPECT_GT(refused_conditions, 20U);
  EXPECT_EQ(levels.size(), 3u);
}

// Claim: the same holds for transactions that flush their writes before they commit, and roll
// some of them back, also if splits and merges come before their runs are converted.
TEST(TransactionRandom, StreamingIsWhatItsLevelPromises) {
  std::size_t streamed = 0, rolled_back = 0, outcomes_carried = 0;
  std::uint64_t seeds = 60;
  if (const char* more = std::getenv("TXN_SEEDS")) seeds = std::strtoull(more, nullptr, 10);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    testing::SimulatedRanges ranges(seed, testing::SimulatedRanges::Workload::kStreaming);
    ASSERT_EQ(ranges.Run(3000), "") << "seed " << seed;
    streamed += ranges.streamed();
    rolled_back += ranges.rolled_back();
    outcomes_carried += ranges.outcomes_carried();
  }
  EXPECT_GT(streamed, 10 * seeds);
  EXPECT_GT(rolled_back, 3 * seeds);
  EXPECT_GT(outcomes_carried, seeds / 4);
}

// Claim: the same holds if flushes are sent as blocks, also beside span deletions.
TEST(TransactionRandom, BlocksAreWhatTheirLevelPromises) {
  using Workload = testing::SimulatedRanges::Workload;
  std::size_t blocks = 0;
  std::size_t refused = 0;
  std::uint64_t seeds = 40;
  if (const char* more = std::getenv("TXN_SEEDS")) seeds = std::strtoull(more, nullptr, 10);
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    testing::SimulatedRanges ranges(seed,
                                    seed % 7 == 0 ? Workload::kDeleting : Workload::kStreaming);
    ASSERT_EQ(ranges.WithBlocks().Run(3000), "") << "seed " << seed;
    blocks += ranges.blocks();
    refused += ranges.refused_blocks();
  }
  EXPECT_GT(blocks, 10 * seeds);
  EXPECT_GT(refused, 3 * seeds);
}

// Claim: guards on all that they have read make snapshot transactions serializable.
TEST(TransactionRandom, GuardsExcludeWriteSkew) {
  std::size_t committed = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    testing::SimulatedRanges ranges(seed, testing::SimulatedRanges::Workload::kGuarded);
    ASSERT_EQ(ranges.Run(2000), "") << "seed " << seed;
    committed += ranges.committed();
  }
  EXPECT_GT(committed, 500U);
}

// Claim: two transactions that held conflicting locks at the same time never both commit.
TEST(TransactionRandom, LocksExcludeEachOther) {
  std::size_t committed = 0;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    testing::SimulatedRanges ranges(seed, testing::SimulatedRanges::Workload::kLocking);
    ASSERT_EQ(ranges.Run(1000), "") << "seed " << seed;
    committed += ranges.committed();
  }
  EXPECT_GT(committed, 2'000u);
}

}  // namespace
}  // namespace coterie::txn
