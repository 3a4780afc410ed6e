#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string_view>

#include "sim/scale_scenario.h"

namespace coterie::sim {
namespace {

struct ClusterSize {
  std::size_t nodes = 0;
  std::size_t shards = 0;
};

struct BackgroundCosts {
  PerNode idle_messages;
  PerNode split_bytes;
};

/// With SIM_LOG set, the logs of all nodes are printed.
std::function<void(std::string_view)> ScaleLog() {
  if (secure_getenv("SIM_LOG") == nullptr) return {};
  return [](std::string_view line) { fmt::print("{}\n", line); };
}

void Report(const ClusterSize& size, std::string_view figures) {
  fmt::print("{} nodes, {} shards: {}\n", size.nodes, size.shards, figures);
  (void)std::fflush(stdout);
}

void StartAndMeasure(ScaleScenario& scenario, const ClusterSize& size, BackgroundCosts& costs) {
  const Status started = scenario.Start(size.nodes, size.shards);
  ASSERT_TRUE(started) << Describe(started.error());
  Report(size, "all shards serve");
  costs.idle_messages = scenario.MeasureIdleMessages();
  const Result<PerNode> split = scenario.MeasureSplitBytes();
  ASSERT_TRUE(split) << Describe(split.error());
  costs.split_bytes = *split;
  Report(size, fmt::format("idle messages a second {:.0f} (median) and {:.0f} (most); bytes for a "
                           "split {:.0f} and {:.0f}",
                           costs.idle_messages.median, costs.idle_messages.max, split->median,
                           split->max));
}

void GrowByATenth(ScaleScenario& scenario, const ClusterSize& size) {
  const Result<double> moved = scenario.Grow(size.nodes / 10);
  ASSERT_TRUE(moved) << Describe(moved.error());
  Report(size, fmt::format("a tenth more nodes moved {:.1f} % of the replicas", 100 * *moved));
  EXPECT_GT(*moved, 0.04);
  EXPECT_LE(*moved, 0.15);
}

void LoseAndRepair(const ClusterSize& size, std::size_t lost) {
  ScaleScenario scenario(3, ScaleLog());
  const Status started = scenario.Start(size.nodes, size.shards);
  ASSERT_TRUE(started) << Describe(started.error());
  const Result<Duration> outage = scenario.Lose(lost);
  ASSERT_TRUE(outage) << Describe(outage.error());
  Report(size, fmt::format("after the loss of {} nodes, {} shards have no majority, and the others "
                           "served within {} ms",
                           lost, scenario.shards_without_majority(), *outage / 1ms));
  EXPECT_LE(*outage, 15s);
  for (const std::size_t list : scenario.destroyed_lists()) {
    Report(size, fmt::format("the shard of key {} has lost every replica", ScaleKeyOf(list)));
  }

  const Result<Duration> repair = scenario.Repair();
  ASSERT_TRUE(repair) << Describe(repair.error());
  Report(size, fmt::format("repaired {} s after the first removal", *repair / 1s));
  const Status checked = scenario.Check();
  EXPECT_TRUE(checked) << Describe(checked.error());
}

/// Compares a node's background costs at two sizes. The larger cluster then grows.
void RunAtTwoSizes(const ClusterSize& smaller, const ClusterSize& larger) {
  BackgroundCosts before;
  {
    ScaleScenario scenario(1, ScaleLog());
    ASSERT_NO_FATAL_FAILURE(StartAndMeasure(scenario, smaller, before));
  }
  BackgroundCosts after;
  ScaleScenario scenario(2, ScaleLog());
  ASSERT_NO_FATAL_FAILURE(StartAndMeasure(scenario, larger, after));
  EXPECT_LE(after.idle_messages.median, 2 * before.idle_messages.median);
  EXPECT_LE(after.idle_messages.max, 2 * before.idle_messages.max);
  EXPECT_LE(after.split_bytes.median, 2 * before.split_bytes.median);
  EXPECT_LE(after.split_bytes.max, 2 * before.split_bytes.max);
  GrowByATenth(scenario, larger);
}

TEST(ScaleSim, FromTwentyToFortyNodes) { RunAtTwoSizes({20, 60}, {40, 200}); }

// So many are lost that some shards have no majority. Those must not hold up the others' repair.
TEST(ScaleSim, LosesSixOfThirtyNodes) { LoseAndRepair({30, 150}, 6); }

// Every node has its own copy of the map, so memory grows with nodes times shards.
TEST(ScaleSimLong, FromAHundredToAThousandNodes) { RunAtTwoSizes({100, 500}, {1000, 5000}); }

TEST(ScaleSimLong, LosesFiftyOfAThousandNodes) { LoseAndRepair({1000, 5000}, 50); }

}  // namespace
}  // namespace coterie::sim
