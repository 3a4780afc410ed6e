#include "storage/chunks/io_pacer.h"

#include <gtest/gtest.h>

namespace coterie::chunks {
namespace {

TEST(IoPacer, YieldsOnlyWhileTheLogSyncsOften) {
  IoPacer pacer;
  Instant now(1000s);
  std::int64_t syncs = 0;
  const auto busy_ms_of_a_second = [&](int sync_every_ms) {
    int busy = 0;
    for (int ms = 0; ms < 1000; ++ms) {
      syncs += ms % sync_every_ms == 0 ? 1 : 0;
      busy += pacer.IsLogBusy(now += 1ms, syncs) ? 1 : 0;
    }
    return busy;
  };
  EXPECT_EQ(busy_ms_of_a_second(20), 0);
  EXPECT_GE(busy_ms_of_a_second(1), 970);
  EXPECT_EQ(busy_ms_of_a_second(5), 1000);
  EXPECT_LE(busy_ms_of_a_second(1000), 400);
  EXPECT_FALSE(pacer.IsLogBusy(now + 100s, syncs + 100));
}

TEST(IoPacer, ASlowDiskKeepsTheMinimumRate) {
  IoPacer pacer;
  for (const Duration sync : {50ms, 8ms, 1ms}) {
    Duration pause{};
    for (int i = 0; i < 200; ++i) pause = pacer.AfterSync(sync);
    EXPECT_GE(pacer.step_bytes() * 1000 / ((sync + pause) / 1ms), IoPacer::kWriteRateMin);
  }
  EXPECT_EQ(pacer.step_bytes(), IoPacer::kStepBytesMin);
}

}  // namespace
}  // namespace coterie::chunks
