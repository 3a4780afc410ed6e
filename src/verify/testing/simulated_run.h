#pragma once

#include <gtest/gtest.h>
#include <algorithm>
#include <functional>
#include <string_view>
#include "runtime/sim/connection.h"
#include "runtime/sim/simulation.h"
#include "verify/models.h"
#include "verify/run/runner.h"

// Runs of a workload in virtual time, against a driver that keeps its data in memory.
namespace coterie::verify::testing {

inline constexpr std::size_t kSimulatedEndpoints = 3;
/// The default length of a run, and a workload's share of the default rate among four.
inline constexpr Duration kSimulatedDuration = 30s;
inline constexpr std::uint32_t kSimulatedRate = 100;

using WorkloadFactory = std::function<Workload(runtime::World& world)>;

inline Task<void> RunWorkload(runtime::World* world, const WorkloadFactory* create,
                              check::Findings* findings) {
  const Instant start = world->Now();
  Runner runner(*world, (*create)(*world),
                {.endpoints = {"n1", "n2", "n3"}, .rate = kSimulatedRate, .now_ns = [world, start] {
                   return (world->Now() - start).count();
                 }});
  const Status ready = co_await runner.SetUp(60s);
  EXPECT_TRUE(ready);
  runner.Start();
  co_await runtime::Sleep(world->executor(), kSimulatedDuration);
  co_await runner.Stop();
  co_await runner.Finish(60s);
  *findings = CheckTrace(runner.trace(), runner.workload().model, [] { return false; }).value();
}

inline check::Findings SimulateRun(std::uint64_t seed, const WorkloadFactory& create) {
  check::Findings findings{.undecided = "The run did not end."};
  runtime::Simulation simulation({.seed = seed});
  const runtime::NodeHandle node = simulation.AddNode("client", "10.0.0.1");
  simulation.Start(node,
                   [&](runtime::World& world) { return RunWorkload(&world, &create, &findings); });
  simulation.RunUntil([&] { return simulation.finished(node); }, 600s);
  return findings;
}

/// The driver plants one anomaly, which at least 19 of 20 runs must report as `kind`.
inline void ExpectFound(std::string_view kind, const WorkloadFactory& create) {
  int found = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const check::Findings findings = SimulateRun(seed, create);
    found += std::ranges::count(findings.anomalies, kind, &check::Anomaly::kind) > 0 ? 1 : 0;
  }
  EXPECT_GE(found, 19) << kind;
}

/// The driver is correct, although calls may fail or have unknown outcomes. A checker that
/// searches may run out of steps, but rarely.
inline void ExpectNoFalseAlarm(const WorkloadFactory& create) {
  int undecided = 0;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    const check::Findings findings = SimulateRun(seed, create);
    ASSERT_TRUE(findings.anomalies.empty())
        << "seed " << seed << ": " << findings.anomalies.front().explanation;
    undecided += findings.undecided.empty() ? 0 : 1;
    ASSERT_LE(undecided, 2) << "seed " << seed << ": " << findings.undecided;
  }
}

}  // namespace coterie::verify::testing
