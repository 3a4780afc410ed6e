#include "sql/views/live.h"

#include <gtest/gtest.h>

#include "runtime/scope.h"
#include "runtime/sim/simulation.h"

namespace coterie::sql {
namespace {

using runtime::Task;
using runtime::World;

Task<void> Idle(World* world) {
  for (;;) co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
}

/// Those who ask for rows that take a second each.
struct Askers {
  explicit Askers(World& of) : world(of), reads(of.executor()) {}
  LiveReads::Read Compute() {
    ++begun;
    co_await runtime::Sleep(world.executor(), 1s);
    co_return "row";
  }
  Task<void> Ask(Duration patience) {
    const auto row = co_await reads.InTurn(Compute(), world.Now() + patience);
    if (row) ++answered;
    if (!row && row.error().code == ErrorCode::kOverloaded) ++refused;
  }
  World& world;
  LiveReads reads;
  std::size_t begun = 0, answered = 0, refused = 0;
};

// Few rows are computed at once, more wait, the rest is refused; who leaves makes room.
TEST(Views, LiveReadsTakeTurns) {
  constexpr std::size_t kRunning = LiveReads::kRunningMax;
  constexpr std::size_t kTaken = kRunning + LiveReads::kWaitingMax;
  runtime::Simulation sim({.seed = 1});
  const runtime::NodeHandle node = sim.AddNode("node", "10.0.0.1");
  sim.Start(node, [](World& world) { return Idle(&world); });
  Askers askers(sim.world(node));
  runtime::Scope leaving, staying;
  for (std::size_t i = 0; i < kRunning; ++i) leaving.Spawn(askers.Ask(60s));
  staying.Spawn(askers.Ask(10ms));
  sim.RunFor(100ms);
  EXPECT_EQ(askers.refused, 1u);  // no room in time

  for (std::size_t i = kRunning; i < kTaken + 5; ++i) staying.Spawn(askers.Ask(60s));
  EXPECT_EQ(askers.begun, kRunning);
  EXPECT_EQ(askers.refused, 6u);
  leaving.Cancel();
  sim.RunFor(100ms);
  EXPECT_EQ(askers.begun, 2 * kRunning);
  sim.RunFor(60s);
  EXPECT_EQ(askers.answered, LiveReads::kWaitingMax);
  EXPECT_EQ(askers.refused, 6u);
}

}  // namespace
}  // namespace coterie::sql
