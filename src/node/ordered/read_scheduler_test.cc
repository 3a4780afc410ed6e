#include "node/ordered/read_scheduler.h"

#include <gtest/gtest.h>

#include <map>

#include "runtime/scope.h"
#include "runtime/sim/simulation.h"

namespace coterie::node {
namespace {

runtime::Task<void> IdleBesideScheduler(runtime::World* world) {
  for (;;) co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
}

/// Groups that each run one round, which is in flight for a given time.
class ReadSchedulerSim : public ::testing::Test {
 protected:
  ReadSchedulerSim() {
    const runtime::NodeHandle node = sim_.AddNode("node", "10.0.0.1");
    sim_.Start(node, [](runtime::World& world) { return IdleBesideScheduler(&world); });
    executor_ = &sim_.world(node).executor();
    scheduler_ = std::make_unique<ReadScheduler>(*executor_);
    began_ = executor_->Now();
  }

  runtime::Task<void> Round(char group, Duration arrives, Duration takes) {
    co_await runtime::Sleep(*executor_, arrives);
    scheduler_->NoteReader();
    co_await scheduler_->AwaitStart();
    started_us_[group] = (executor_->Now() - began_) / 1us;
    const ReadScheduler::InFlight in_flight(*scheduler_);
    co_await runtime::Sleep(*executor_, takes);
  }

  runtime::Simulation sim_{runtime::SimOptions{}};
  runtime::Executor* executor_ = nullptr;
  std::unique_ptr<ReadScheduler> scheduler_;
  Instant began_;
  std::map<char, std::int64_t> started_us_;  // by the simulation's clock
  runtime::Scope scope_;
};

// Claim: a lone round starts at once, and those that become due meanwhile start together after it.
TEST_F(ReadSchedulerSim, GroupsStartTogether) {
  scope_.Spawn(Round('a', 0us, 200us));
  scope_.Spawn(Round('b', 50us, 200us));
  scope_.Spawn(Round('c', 150us, 100us));
  scope_.Spawn(Round('d', 250us, 200us));
  sim_.RunFor(10ms);
  const std::map<char, std::int64_t> expected = {{'a', 0}, {'b', 200}, {'c', 200}, {'d', 400}};
  EXPECT_EQ(started_us_, expected);
}

// Claim: a group that has lost its quorum delays the others once, and by at most DelayMax.
TEST_F(ReadSchedulerSim, AStuckRoundDelaysOneStart) {
  scope_.Spawn(Round('a', 0us, 1s));
  scope_.Spawn(Round('b', 100us, 100us));
  scope_.Spawn(Round('c', 700us, 100us));
  sim_.RunFor(2s);
  const std::map<char, std::int64_t> expected = {{'a', 0}, {'b', 500}, {'c', 700}};
  EXPECT_EQ(started_us_, expected);
}

}  // namespace
}  // namespace coterie::node
