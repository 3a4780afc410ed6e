#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "model/redis/commands/mutants.h"
#include "runtime/jobs.h"
#include "service/redis/expiry_passes.h"
#include "service/redis/testing/fixture.h"

namespace coterie::redis {
namespace {

// Passes that find much follow each other at once; those that find little leave time between them.
TEST(ExpiryPasses, PauseForWhatWasReadInVain) {
  for (const int due : {1, 25'000}) {
    ordered::ExpiryPasses passes(50us);
    ASSERT_TRUE(passes.Begin(Instant(), 1000));
    for (int i = 0; i < 100'000; ++i) EXPECT_EQ(passes.Note(i < due ? 1000 : 1001, 1000), i < due);
    passes.End(Instant());
    EXPECT_EQ(passes.Begin(Instant() + 4s, 5000), due > 1);
    EXPECT_TRUE(passes.Begin(Instant() + 5s, 6000) || passes.running());
  }
}

// Without a write there is no pass before the earliest deadline.
TEST(ExpiryPasses, WaitForTheEarliestDeadline) {
  ordered::ExpiryPasses passes(50us);
  ASSERT_TRUE(passes.Begin(Instant(), 0));
  EXPECT_FALSE(passes.Note(3'600'000, 0));
  passes.End(Instant());
  EXPECT_FALSE(passes.Begin(Instant() + 3599s, 3'599'000));
  EXPECT_TRUE(passes.Begin(Instant() + 3600s, 3'600'000));
}

class ExpiryJob : public OrderedTest {
 protected:
  void TearDown() override { ordered::active_mutant = ordered::Mutant::kNone; }

  void SetKeys(const std::string& prefix, int count, int ttl_ms) {
    for (int first = 0; first < count; first += 200) {
      std::vector<OwnedWords> lines;
      lines.reserve(200);
      for (int i = first; i < first + 200; ++i) {
        lines.push_back({"SET", prefix + std::to_string(i), "v", "PX", std::to_string(ttl_ms)});
      }
      Pipeline(*self, lines);
    }
  }
  void Wait(Duration time) {
    for (const Instant end = world.Now() + time; world.Now() < end;) {
      world.executor().Advance(100ms);
    }
  }
  runtime::JobStatus ExpiryStatus() {
    for (const runtime::JobStatus& job : world.jobs().List()) {
      if (job.kind == runtime::JobKind::kExpiry) return job;
    }
    ADD_FAILURE() << "there is no expiry job";
    return {};
  }
};

// Many keys go with one log entry, and the job reports them.
TEST_F(ExpiryJob, RemovesKeysInBatches) {
  SetKeys("short", 6000, 500);
  SetKeys("long", 200, 3'600'000);
  const LogIndex before = node.status().last;
  commands.SweepExpired("main");
  Wait(2s);
  EXPECT_EQ(Do("DBSIZE"), "200");
  EXPECT_LE(node.status().last.value - before.value, 30U);
  EXPECT_EQ(ExpiryStatus().done, 6000U);
  EXPECT_EQ(ExpiryStatus().backlog, 0U);
}

// Keys go when their time comes, although nothing has changed since the last pass.
TEST_F(ExpiryJob, WakesAtTheEarliestDeadline) {
  for (const auto mutant : {ordered::Mutant::kNone, ordered::Mutant::kForgetDeadlines}) {
    ordered::active_mutant = mutant;
    SetKeys("key", 400, 60'000);
    commands.SweepExpired("main");
    Wait(55s);
    EXPECT_EQ(ExpiryStatus().state, runtime::JobState::kIdle);
    Wait(8s);
    EXPECT_EQ(Do("DBSIZE"), mutant == ordered::Mutant::kNone ? "0" : "400");
    commands.EndSweep("main");
  }
}

// A key that is written while its batch is on the way to the log stays, and the others still go.
TEST_F(ExpiryJob, YieldsToAWriteOfTheSameKey) {
  SetKeys("key", 400, 500);
  commands.SweepExpired("main");
  node.hold_proposals = true;
  Wait(1500ms);
  PutAsEtcd("key7", "new");
  node.Release();
  Wait(3s);
  EXPECT_EQ(Do("DBSIZE"), "1");
  EXPECT_EQ(Do("GET key7"), "\"new\"");
}

}  // namespace
}  // namespace coterie::redis
