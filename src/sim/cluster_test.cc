// The first simulation: whole processes, clients at their etcd doors, every kind of fault within
// the budget. COTERIE_SIM_SEEDS says how many seeds (default 500), COTERIE_SIM_FIRST the first one.

#include <gtest/gtest.h>

#include <cstdlib>

#include "sim/etcd_cluster.h"
#include "sim/runner.h"

namespace coterie::sim {
namespace {

std::uint64_t Setting(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 0);
}

// Every seed is linearizable, keeps its watches in order, converges and answers again once healed;
// and one in twenty, run again, takes exactly the same course.
TEST(ClusterSim, KeepsItsPromiseUnderFaults) {
  const std::uint64_t first = Setting("COTERIE_SIM_FIRST", 1);
  const std::uint64_t count = Setting("COTERIE_SIM_SEEDS", 500);
  const ClusterFactory factory = EtcdClusterFactory({}, 0, /*varied=*/true);
  int failures = 0;
  std::uint64_t answered = 0, undecided = 0;
  for (std::uint64_t seed = first; seed < first + count && failures < 5; ++seed) {
    const Plan plan = DrawPlan(seed);
    const RunReport report = seed % 20 == 0 ? RunTwice(plan, factory) : RunPlan(plan, factory);
    answered += report.answered;
    if (report.answer == check::Answer::kUnknown) {
      ++undecided;  // many writes without an answer at once: more orders than can be tried
    } else if (!report.ok()) {
      ++failures;
      ADD_FAILURE() << Summary(plan, report) << "\n"
                    << report.explanation << "\n"
                    << ReproCommand(plan);
    }
  }
  EXPECT_GT(answered, count * 20);
  EXPECT_LE(undecided, 1 + count / 200);
}

// When a machine learned that it is no member is told by true time, not by its own clock: what it
// answered shortly before is no answer of one that is gone.
TEST(ClusterSim, ASlowClockDatesNoRemoval) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Plan plan;
    plan.seed = seed;
    plan.safety = 12s;
    plan.liveness = 180s;
    plan.core = {0, 1, 2};
    plan.spares = 1;
    plan.cart = false;
    plan.faults = {{.kind = FaultKind::kClockDrift,
                    .at = 0s,
                    .length = 12s,
                    .replicas = {0},
                    .amount = -50'000'000},
                   {.kind = FaultKind::kRemove, .at = 5s, .length = 1s, .replicas = {0}}};
    for (std::uint32_t i = 0; i < 1200; ++i) {
      plan.ops.push_back({.id = i + 1, .client = i % plan.clients, .at = i * 10ms});
    }
    ASSERT_TRUE(Validate(plan).has_value());
    const RunReport report = RunPlan(plan, EtcdClusterFactory());
    EXPECT_TRUE(report.ok()) << report.explanation;
    EXPECT_EQ(report.lost, 1U);
  }
}

}  // namespace
}  // namespace coterie::sim
