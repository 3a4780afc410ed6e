#include "verify/run/runner.h"

#include <gtest/gtest.h>
#include <algorithm>
#include <set>
#include "runtime/sim/simulation.h"

namespace coterie::verify {
namespace {

/// From 5 s on, calls at endpoint 0 time out.
class StallingConnection final : public Connection {
 public:
  StallingConnection(runtime::World& world, Instant stalls_at)
      : world_(world), stalls_at_(stalls_at) {}

  Task<Status> Execute(check::Call* /*call*/) override {
    const bool stalls = world_.Now() >= stalls_at_;
    co_await runtime::Sleep(world_.executor(), stalls ? kRequestTimeout : Duration(1ms));
    if (stalls) co_return FailUnknown(ErrorCode::kTimedOut);
    co_return Ok();
  }

 private:
  runtime::World& world_;
  const Instant stalls_at_;
};

class StallingDriver final : public Driver {
 public:
  explicit StallingDriver(runtime::World& world) : world_(world), stalls_at_(world.Now() + 5s) {}

  Task<Status> SetUp() override { co_return Ok(); }
  Task<Status> TearDown() override { co_return Ok(); }
  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    co_return std::make_unique<StallingConnection>(world_,
                                                   endpoint == 0 ? stalls_at_ : Instant::max());
  }

 private:
  runtime::World& world_;
  const Instant stalls_at_;
};

class WriteOnlyGenerator final : public Generator {
 public:
  Task<void> Step(Client* client) override {
    check::Call call{.writes = true};
    std::ignore = co_await client->Perform(&call);
  }
  Task<void> Finish(Client* /*client*/, Instant /*deadline*/) override { co_return; }
};

Task<void> RunWithStalledEndpoint(runtime::World* world, check::Trace* trace) {
  const Instant start = world->Now();
  Runner runner(*world,
                {.driver = std::make_unique<StallingDriver>(*world),
                 .generator = std::make_unique<WriteOnlyGenerator>()},
                {.endpoints = {"n1", "n2", "n3"}, .rate = 100, .now_ns = [world, start] {
                   return (world->Now() - start).count();
                 }});
  runner.Start();
  co_await runtime::Sleep(world->executor(), 30s);
  co_await runner.Stop();
  *trace = runner.trace();
}

TEST(WorkloadRunner, ClientsMoveAndDoNotAllWaitAtOneEndpoint) {
  check::Trace trace;
  runtime::Simulation simulation({.seed = 1});
  const runtime::NodeHandle node = simulation.AddNode("client", "10.0.0.1");
  simulation.Start(node,
                   [&](runtime::World& world) { return RunWithStalledEndpoint(&world, &trace); });
  simulation.RunUntil([&] { return simulation.finished(node); }, 600s);
  std::set<std::string> endpoints_of_one_client;
  std::multiset<std::int64_t> waiting;  // by the time at which they return
  std::size_t waiting_max = 0;
  for (const check::Call& call : trace) {
    if (call.process == 0) endpoints_of_one_client.insert(call.endpoint);
    if (call.ok()) continue;
    waiting.erase(waiting.begin(), waiting.upper_bound(call.invoke_ns));
    waiting.insert(call.return_ns);
    waiting_max = std::max(waiting_max, waiting.size());
  }
  EXPECT_EQ(endpoints_of_one_client.size(), 3U);
  // Of the six clients, a second pair may arrive before the first one's calls count as stalled.
  EXPECT_GE(waiting_max, 2U);
  EXPECT_LE(waiting_max, 4U);
}

}  // namespace
}  // namespace coterie::verify
