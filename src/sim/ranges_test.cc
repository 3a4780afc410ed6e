#include "sim/ranges_scenario.h"

#include <gtest/gtest.h>

#include <cstdio>

namespace coterie::sim {
namespace {

// Whatever becomes of nodes, clocks and shards, one order explains what clients of transactions
// saw. `make sim` runs five times as many.
TEST(Ranges, ClientsSeeOneOrder) {
  RangesCoverage coverage;
  constexpr std::uint64_t kSeeds = 200;
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    for (const std::string& problem : RunRanges(seed, &coverage)) ADD_FAILURE() << problem;
  }
  std::printf("%lu committed, %lu not, %lu splits, %lu merges\n", coverage.committed,
              coverage.refused, coverage.splits, coverage.merges);
  EXPECT_GT(coverage.committed, 30 * kSeeds);
  EXPECT_GT(coverage.splits, kSeeds);
  EXPECT_GT(coverage.merges, kSeeds);
  EXPECT_GT(coverage.scans, kSeeds);
  EXPECT_GT(coverage.mgets, kSeeds);
  EXPECT_GT(coverage.watched_transfers, kSeeds);
  EXPECT_GT(coverage.compared_scans, kSeeds / 2);
}

}  // namespace
}  // namespace coterie::sim
