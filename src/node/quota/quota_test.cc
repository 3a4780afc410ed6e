#include <gtest/gtest.h>

#include <string>

#include "base/random.h"
#include "node/quota/admission.h"
#include "node/quota/census.h"
#include "node/quota/quota_keeper.h"
#include "runtime/jobs.h"
#include "runtime/sim/simulation.h"

namespace coterie::node {
namespace {

TEST(Held, IsReadAsItWasWritten) {
  Random random(5);
  for (int round = 0; round < 200; ++round) {
    HeldByShard held;
    for (std::uint64_t i = random.Below(9); i > 0; --i) {
      held[ShardId(random.Below(1000))] = {.bytes = random.Next() >> random.Below(64),
                                           .keys = random.Below(1 << 20)};
    }
    const std::string bytes = EncodeHeld(held);
    ASSERT_EQ(DecodeHeld(bytes), held);
    // Cut short it is another one, or none: never read beyond its end.
    (void)DecodeHeld(std::string_view(bytes).substr(0, random.Below(bytes.size() + 1)));
  }
  EXPECT_EQ(DecodeHeld("\xff"), std::nullopt);
  EXPECT_EQ(DecodeHeld("\x01"), std::nullopt);
}

runtime::Task<void> Admit(runtime::World* world) {
  Admission admission(*world);
  EXPECT_TRUE(admission.Check("cart"));
  admission.Set({{"cart", {.full = true}}, {"lock", {.writes_per_second = 10}}});
  EXPECT_EQ(admission.Check("cart").error().code, ErrorCode::kQuota);
  EXPECT_TRUE(admission.Check("main"));
  int taken = 0;
  for (int i = 0; i < 1000; ++i) {
    if (admission.Check("lock")) {
      admission.Count("lock");
      ++taken;
    }
    co_await runtime::Sleep(world->executor(), 10ms);
  }
  EXPECT_GE(taken, 10 * 10);
  EXPECT_LE(taken, 10 * 11 + 1);
  admission.Set({});
  for (int i = 0; i < 100; ++i) admission.Count("lock");
  EXPECT_TRUE(admission.Check("lock"));
  EXPECT_TRUE(admission.Check("cart"));
  EXPECT_TRUE(CheckMayAdd(*world, nullptr, "cart"));
  world->Raise(ConditionKind::kDiskFull, "disk", "");
  EXPECT_EQ(CheckMayAdd(*world, &admission, "cart").error().code, ErrorCode::kDiskFull);
}

// Over ten seconds as many writes as ten seconds allow, and nothing into what is full.
TEST(Admission, KeepsToItsBounds) {
  runtime::Simulation sim({.seed = 2});
  const runtime::NodeHandle node = sim.AddNode("n1", "10.0.0.1");
  sim.Start(node, [](runtime::World& world) { return Admit(&world); });
  ASSERT_TRUE(sim.RunUntil([&] { return sim.finished(node); }, 60s));
}

runtime::Task<std::optional<QuotaUse>> CountThreeSteps(runtime::World* world,
                                                       std::optional<Census>* census,
                                                       std::vector<runtime::JobStatus>* jobs) {
  for (int i = 0; i < 3; ++i) co_await (*census)->Pace(10);
  *jobs = world->jobs().List();
  co_return QuotaUse{.bytes = 300, .keys = 30};
}

runtime::Task<void> TakeCensus(runtime::World* world) {
  std::vector<runtime::JobStatus> jobs;
  std::optional<Census> census;
  census.emplace(*world, [&](ShardId) { return CountThreeSteps(world, &census, &jobs); });
  while (!census->Of(ShardId(7))) co_await runtime::Sleep(world->executor(), 10ms);
  EXPECT_EQ(census->Of(ShardId(7))->keys, 30U);
  EXPECT_EQ(jobs.size(), 1U);
  for (const runtime::JobStatus& job : jobs) {
    EXPECT_EQ(job.subject, "quota of shard 7");
    EXPECT_EQ(job.done, 30U);
  }
  EXPECT_TRUE(world->jobs().List().empty());
}

// A count is a job for as long as it takes.
TEST(Census, CountsAsAJob) {
  runtime::Simulation sim({.seed = 2});
  const runtime::NodeHandle node = sim.AddNode("n1", "10.0.0.1");
  sim.Start(node, [](runtime::World& world) { return TakeCensus(&world); });
  ASSERT_TRUE(sim.RunUntil([&] { return sim.finished(node); }, 60s));
}

}  // namespace
}  // namespace coterie::node
