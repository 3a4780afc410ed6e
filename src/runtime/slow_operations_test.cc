#include "runtime/slow_operations.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "runtime/sim/simulation.h"
#include "runtime/sync.h"

namespace coterie::runtime {
namespace {

struct OneNode {
  OneNode() {
    const NodeHandle node = sim.AddNode("n1", "10.0.0.1");
    sim.Start(node, [](World& world) -> Task<void> { return Idle(&world); });
    world = &sim.world(node);
  }
  static Task<void> Idle(World* world) {
    Notification never(world->executor());
    co_await never.Wait();
  }
  std::vector<std::string> lines;
  Simulation sim{{.log = [this](std::string_view line) { lines.emplace_back(line); }}};
  World* world = nullptr;
};

SlowOperation Get(std::string key) {
  return {.door = "redis",
          .verb = "get",
          .words = {"get", std::move(key)},
          .took = 1500ms,
          .waits = {}};
}

// One line tells all of it, `key=value`, and has nothing that the client sent.
TEST(SlowOperations, AreOneLineEach) {
  OneNode node;
  SlowOperation slow = Get("a \"b\"\n\x01");
  slow.waits.Begin(Waits::For::kLog, Instant(0s));
  slow.waits.Begin(Waits::For::kQuorum, Instant(250ms));
  slow.waits.Begin(Waits::For::kNothing, Instant(1250ms));
  slow.outcome = "OK";
  slow.client = "10.0.1.1:5000";
  slow.trace = "00-af-b7-01";
  node.world->slow().Note(std::move(slow));
  ASSERT_EQ(node.lines.size(), 1U);
  EXPECT_TRUE(node.lines[0].ends_with(
      "slow: id=0 door=redis request=get took=1.500s log=0.250s quorum=1.000s "
      "outcome=OK client=10.0.1.1:5000 trace=00-af-b7-01"))
      << node.lines[0];
}

// However many there are, the log does not grow with them; the last are kept, by growing numbers.
TEST(SlowOperations, BoundsHold) {
  OneNode node;
  SlowOperations& slow = node.world->slow();
  for (int i = 0; i < 1000; ++i) slow.Note(Get(std::to_string(i)));
  EXPECT_EQ(node.lines.size(), SlowOperations::kLinesMax);
  ASSERT_EQ(slow.kept().size(), SlowOperations::kKept);
  EXPECT_EQ(slow.kept().front().id, 1000 - SlowOperations::kKept);
  EXPECT_EQ(slow.kept().back().words[1], "999");
  node.sim.RunFor(SlowOperations::kLinesTime);
  slow.Note(Get("later"));
  ASSERT_EQ(node.lines.size(), SlowOperations::kLinesMax + 2);
  EXPECT_TRUE(node.lines[SlowOperations::kLinesMax].ends_with("slow: unlogged=990"));
  slow.Forget();
  slow.Note(Get("after"));
  EXPECT_EQ(slow.kept().front().id, 1001U);
}

Task<Waits*> Innermost(Executor* executor) {
  co_await Yield(*executor);
  Waits* const found = co_await CurrentWaits();
  co_return found;
}
Task<Waits*> Middle(Executor* executor) {
  Waits* const found = co_await Innermost(executor);
  co_return found;
}
Task<void> Outermost(Executor* executor, Waits* own, std::vector<Waits*>* found) {
  auto of_nobody = Middle(executor);
  found->push_back(co_await std::move(of_nobody));
  auto of_somebody = Middle(executor);
  of_somebody.WorkFor(own);
  found->push_back(co_await std::move(of_somebody));
}

// Whoever works for a request finds its Waits, however deep; whoever works for none finds none.
TEST(Waits, AreFoundByWhoWorksForTheRequest) {
  OneNode node;
  Waits own;
  std::vector<Waits*> found;
  Scope scope;
  scope.Spawn(Outermost(&node.world->executor(), &own, &found));
  node.sim.RunFor(1ms);
  EXPECT_EQ(found, (std::vector<Waits*>{nullptr, &own}));
}

// Time is given to what was waited for last, and only while something was.
TEST(Waits, AddUp) {
  Waits waits;
  waits.Begin(Waits::For::kQueue, Instant(1s));
  waits.Begin(Waits::For::kNothing, Instant(2s));
  waits.Begin(Waits::For::kLog, Instant(5s));
  waits.Begin(Waits::For::kQueue, Instant(6s));
  waits.Begin(Waits::For::kNothing, Instant(8s));
  EXPECT_EQ(waits.SpentOn(Waits::For::kQueue), 3s);
  EXPECT_EQ(waits.SpentOn(Waits::For::kLog), 1s);
  EXPECT_EQ(waits.SpentOn(Waits::For::kQuorum), 0s);
}

}  // namespace
}  // namespace coterie::runtime
