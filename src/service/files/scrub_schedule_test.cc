#include "service/files/scrub_schedule.h"

#include <gtest/gtest.h>

#include "base/testing/test_selection.h"
#include "storage/chunks/mutants.h"

namespace coterie::files {
namespace {

// Each fragment is due exactly once in an interval, although the node restarts after every pass and
// is down until the next.
TEST(ScrubSchedule, RestartsNeitherSkipNorRepeat) {
  constexpr std::uint64_t kIntervalMs = 1000;
  constexpr std::uint64_t kStartMs = 77'123;
  std::array<int, 200> scrubs{};
  std::string stored = ScrubSchedule(kIntervalMs, "", kStartMs).Encode();
  for (std::uint64_t now_ms = kStartMs; now_ms <= kStartMs + kIntervalMs; now_ms += 50) {
    ScrubSchedule schedule(kIntervalMs, stored, now_ms);
    for (unsigned partition = 0; partition < chunks::kPartitions; ++partition) {
      for (std::size_t i = partition; i < scrubs.size(); i += chunks::kPartitions)
        scrubs[i] += schedule.IsDue(partition, i * 7919, now_ms) ? 1 : 0;
      schedule.Complete(partition, now_ms);
    }
    stored = schedule.Encode();
  }
  for (const int count : scrubs) EXPECT_EQ(count, 1);
}

// A pass that was interrupted leaves the other partitions due, and the backlog says so.
TEST(ScrubSchedule, ResumesBehindTheLastPartition) {
  ScrubSchedule before(1000, "", 5000);
  for (unsigned partition = 0; partition < 4; ++partition) before.Complete(partition, 9000);
  const ScrubSchedule after(1000, before.Encode(), 9000);
  EXPECT_FALSE(after.IsDue(3, 42, 9000));
  EXPECT_TRUE(after.IsDue(4, 42, 9000));
  EXPECT_EQ(after.EstimateDue(1600, 9000), 1200U);
}

TEST(ScrubScheduleMutants, AreDetected) {
  const TestSelection tests{{"service/files/scrub_schedule_test.cc"}, "ScrubSchedule.*"};
  EXPECT_TRUE(Detects(tests, chunks::active_mutant, chunks::Mutant::kForgetScrubs));
}

}  // namespace
}  // namespace coterie::files
