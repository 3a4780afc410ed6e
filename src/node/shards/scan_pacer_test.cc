#include "node/shards/scan_pacer.h"

#include <gtest/gtest.h>

#include "runtime/sim/simulation.h"

namespace coterie::node {
namespace {

class ScanPacing : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kScanner = 1;
  static constexpr std::uint64_t kOther = 2;

  /// Returns the simulated time until scans resume.
  Duration AwaitResume() {
    const Instant start = sim_.Now();
    EXPECT_TRUE(sim_.RunUntil([this] { return !pacer_.paused(); }, 1s));
    return sim_.Now() - start;
  }

  runtime::Simulation sim_{{}};
  ScanPacer pacer_{sim_.executor()};
};

TEST_F(ScanPacing, IgnoresEarlierRequestsAndTheScannersOwn) {
  pacer_.OnRequest(kOther);
  pacer_.Pause(kScanner);
  pacer_.OnRequest(kScanner);
  EXPECT_LT(AwaitResume(), 1ms);
  EXPECT_EQ(pacer_.page_bytes(), SIZE_MAX);
}

TEST_F(ScanPacing, HardlySlowsAScanThatFollowsAnother) {
  pacer_.Pause(kScanner);
  AwaitResume();
  pacer_.OnRequest(kOther);
  EXPECT_TRUE(pacer_.contended());
  sim_.RunFor(5ms);
  EXPECT_FALSE(pacer_.contended());
}

TEST_F(ScanPacing, SlowsDownOnlyWhileOtherTransactionsAreActive) {
  pacer_.Pause(kScanner);
  pacer_.OnRequest(kOther);
  EXPECT_GE(AwaitResume(), 1ms);
  EXPECT_EQ(pacer_.page_bytes(), 32U << 10);
  sim_.RunFor(50ms);
  EXPECT_EQ(pacer_.page_bytes(), SIZE_MAX);
  pacer_.Pause(kScanner);
  EXPECT_LT(AwaitResume(), 1ms);
}

}  // namespace
}  // namespace coterie::node
