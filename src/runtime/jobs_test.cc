#include "runtime/jobs.h"

#include <gtest/gtest.h>

#include <list>
#include <string>
#include <tuple>

#include "runtime/memory_budget.h"
#include "runtime/scope.h"
#include "runtime/sim/simulation.h"

namespace coterie::runtime {
namespace {

class JobSchedulerTest : public ::testing::Test {
 protected:
  /// Each step takes a millisecond and does one unit.
  struct Work {
    std::uint64_t backlog = 0;
    std::uint64_t steps = 0;
    bool failing = false;
  };

  JobSchedulerTest() {
    const NodeHandle node = sim_.AddNode("n1", "10.0.0.1");
    sim_.Start(node, [](World& world) -> Task<void> { return Stay(&world); });
    world_ = &sim_.world(node);
    wake_ = std::make_unique<Notification>(world_->executor());
  }

  static Task<void> Stay(World* world) {
    Notification never(world->executor());
    co_await never.Wait();
  }
  Task<Result<JobStep>> Step(Work* work) {
    ++work->steps;
    co_await Sleep(world_->executor(), 1ms);
    if (work->failing) co_return Fail(ErrorCode::kNoLeader, "shard 7");
    if (work->backlog == 0) co_return JobStep::IdleUntil(*wake_, 100ms);
    co_return JobStep::Continue({.done = 1, .backlog = --work->backlog});
  }
  Work& Start(std::uint64_t backlog, JobKind kind = JobKind::kPurge) {
    Work* const work = &works_.emplace_back(Work{.backlog = backlog});
    scope_.Spawn(
        RunJob(world_, {.kind = kind, .subject = "shard 7"}, [this, work] { return Step(work); }));
    return *work;
  }
  Task<void> SendRequests() {
    for (;; co_await Sleep(world_->executor(), 20ms)) {
      std::ignore = Reservation(*world_, MemoryConsumer::kRedis).TryAdmit(100);
    }
  }
  JobStatus Only() { return world_->jobs().List().at(0); }
  bool Stalled() { return world_->conditions().Holds(ConditionKind::kJobStalled); }

  Simulation sim_{{}};
  World* world_ = nullptr;
  std::unique_ptr<Notification> wake_;
  std::list<Work> works_;
  Scope scope_;
};

TEST(ShareOfJobs, FollowsIdleTimeAndBacklog) {
  EXPECT_EQ(ShareOfJobs(0, false, 0), 1);
  EXPECT_EQ(ShareOfJobs(0, true, 0), 0.5);
  EXPECT_EQ(ShareOfJobs(0.5, true, 0), 0.25);
  EXPECT_EQ(ShareOfJobs(1, true, 0), 0.125);
  EXPECT_GT(ShareOfJobs(1, true, 0.5), 0.25);
  EXPECT_EQ(ShareOfJobs(1, true, 100), 0.5);
}

// Simulated time is a count, and is the same on every machine.
TEST_F(JobSchedulerTest, AJobTakesAllIdleTimeAndHalfOfItBesideClients) {
  const Work& work = Start(1'000'000);
  sim_.RunFor(1s);
  EXPECT_GT(work.steps, 900U);
  scope_.Spawn(SendRequests());
  const std::uint64_t alone = work.steps;
  sim_.RunFor(1s);
  EXPECT_NEAR(static_cast<double>(work.steps - alone), 500, 50);
}

TEST_F(JobSchedulerTest, AnIdleJobDoesNothingUntilItIsWoken) {
  Work& work = Start(10);
  sim_.RunFor(1000s);
  EXPECT_EQ(work.steps, 11U);
  EXPECT_EQ(Only().state, JobState::kIdle);
  EXPECT_FALSE(Stalled());
  work.backlog = 5;
  wake_->NotifyAll();
  sim_.RunFor(1s);
  EXPECT_EQ(Only().done, 15U);
  EXPECT_NE(world_->metrics().Read().Text().find("coterie_job_done_total{job=\"purge\"} 15\n"),
            std::string::npos);
}

TEST_F(JobSchedulerTest, ManyJobsOfOneKindDoNotDelayAnotherKind) {
  for (int i = 0; i < 500; ++i) Start(1'000'000);
  const Work& expiry = Start(1'000'000, JobKind::kExpiry);
  sim_.RunFor(1s);
  EXPECT_GT(expiry.steps, 10 * works_.front().steps);
  EXPECT_GT(works_.front().steps, 5U);
}

TEST_F(JobSchedulerTest, AJobThatStandsStillRaisesAConditionUntilItContinues) {
  Work& work = Start(1'000'000);
  sim_.RunFor(1s);
  work.failing = true;
  const std::uint64_t before = work.steps;
  sim_.RunFor(290s);
  EXPECT_EQ(Only().state, JobState::kRetrying);
  EXPECT_LT(work.steps - before, 200U);
  EXPECT_FALSE(Stalled());
  sim_.RunFor(20s);
  EXPECT_TRUE(Stalled());
  EXPECT_EQ(Only().state, JobState::kStalled);
  EXPECT_GT(Only().backlog, 900'000U);
  EXPECT_TRUE(Only().error.contains("shard 7"));
  work.failing = false;
  sim_.RunFor(3s);
  EXPECT_FALSE(Stalled());
  EXPECT_EQ(Only().error, "");
}

TEST_F(JobSchedulerTest, AJobThatEndsLeavesNoBacklogAndNoCondition) {
  Work& work = Start(1'000'000);
  sim_.RunFor(1s);
  work.failing = true;
  sim_.RunFor(400s);
  ASSERT_TRUE(Stalled());
  scope_.Cancel();
  EXPECT_FALSE(Stalled());
  EXPECT_TRUE(world_->jobs().List().empty());
  EXPECT_NE(world_->metrics().Read().Text().find("coterie_job_backlog{job=\"purge\"} 0\n"),
            std::string::npos);
}

}  // namespace
}  // namespace coterie::runtime
