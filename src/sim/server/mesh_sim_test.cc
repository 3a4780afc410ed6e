// The service mesh on four nodes, one of them without a replica of the registry, while nodes lose
// power, are cut off and hand over leadership. MESH_SEEDS sets the number of runs.
#include <fmt/format.h>
#include <gtest/gtest.h>
#include <algorithm>
#include <array>
#include <cstdlib>
#include <set>
#include <utility>
#include "base/text.h"
#include "mesh/fields.h"
#include "mesh/xds/testing/model_proxy.h"
#include "net/http_call.h"
#include "runtime/scope.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;

constexpr int kMeshNodes = 4;

runtime::Address AnyMeshNode(World* world, std::uint16_t port) {
  return {fmt::format("10.0.0.{}", world->random().Between(1, kMeshNodes)), port};
}

/// Status 0: there was no answer.
Task<net::HttpAnswer> CallMesh(World* world, std::string method, std::string path,
                               std::string body = "") {
  const runtime::Address node = AnyMeshNode(world, path.starts_with("/v1/") ? 8500 : 7070);
  const net::HttpRequest request{
      .method = std::move(method), .path = std::move(path), .body = std::move(body)};
  const auto answer =
      co_await net::AskHttp(*world, node, request, world->Now() + 1s, nullptr, 1u << 20);
  co_return answer.value_or(net::HttpAnswer());
}

class MeshRun {
 public:
  explicit MeshRun(std::uint64_t seed)
      : cluster_(seed, kMeshNodes, [seed](node::NodeConfig& config) {
          config.reactors = 1 + (seed + config.id.value) % 2;
          config.security.insecure = true;
        }) {}

  void Run() {
    runtime::Simulation& sim = cluster_.sim();
    cluster_.StartAll();
    cluster_.AwaitLeader();
    sim.SetAllLinks({.slow = 0.05, .slow_max = 30ms});
    sim.Start(cluster_.client(), [this](World& world) { return RunClients(&world); });
    for (int fault = 0; fault < 5 && !::testing::Test::HasFailure(); ++fault) {
      sim.RunFor(1ms * sim.random().Between(3000, 6000));
      const NodeId victim(sim.random().Between(1, kMeshNodes));
      const bool kills = sim.random().Chance(0.4);
      if (kills) cluster_.Kill(victim);
      for (const auto& [id, other] : cluster_.handles()) {
        if (!kills && id != victim) sim.CutBoth(cluster_.handles().at(victim), other);
      }
      sim.RunFor(1ms * sim.random().Between(0, 12'000));
      sim.HealAll();
      if (kills) cluster_.Start(victim);
    }
    stopped_ = true;
    EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(cluster_.client()); }, 120s));
    sim.Kill(cluster_.client(), runtime::Death::kProcess);
  }

 private:
  Task<void> RunClients(World* world) {
    std::array<xds::testing::ModelProxy, 3> proxies;
    runtime::Scope scope;
    for (auto& proxy : proxies) {
      scope.Spawn(Subscribe(world, &proxy));
      scope.Spawn(Increment(world));
    }
    co_await Churn(world);
    co_await runtime::Sleep(world->executor(), 15s);
    const net::HttpAnswer history = co_await CallMesh(world, "GET", "/mesh/policies/web");
    const std::string tag = (*mesh::Field::Parse(history.body))["versions"]
                                .Items()
                                .back()["policy"]["split"]
                                .Items()
                                .front()["tag"]
                                .Text();
    const net::HttpAnswer catalog =
        co_await CallMesh(world, "GET", "/v1/catalog/service/web?tag=" + tag);
    std::set<std::uint32_t> ports;
    for (const mesh::Field& one : mesh::Field::Parse(catalog.body)->Items())
      ports.insert(one["ServicePort"].Number(1, 99));
    for (const auto& proxy : proxies) EXPECT_EQ(proxy.Ports(), ports);
    EXPECT_GT(counted_.size(), 20u);
  }

  Task<void> Churn(World* world) const {
    Random& random = world->random();
    while (!stopped_) {
      co_await CallMesh(
          world, "POST", "/mesh/services",
          fmt::format(
              R"({{"Name":"web","ID":"{0}","Address":"10.0.2.1","Port":{0},"Tags":["{1}"]}})",
              random.Between(1, 30), random.Below(4)));
      co_await CallMesh(
          world, "POST", "/mesh/policies",
          fmt::format(R"({{"service":"web","split":[{{"tag":"{}"}}]}})", random.Below(4)));
      co_await CallMesh(world, "DELETE",
                        fmt::format("/mesh/services/web/{}", random.Between(1, 30)));
      for (int i = 0; i < 2; ++i)
        co_await CallMesh(world, "POST", "/keyspaces/coterie-mesh/lead",
                          fmt::format(R"({{"node":"n{}"}})", random.Between(1, kMeshNodes)));
      co_await runtime::Sleep(world->executor(), 1ms * random.Between(0, 300));
    }
  }

  /// A read sees every acknowledged increment, and no number is counted twice.
  Task<void> Increment(World* world) {
    while (!stopped_ && !::testing::Test::HasFailure()) {
      co_await runtime::Sleep(world->executor(), 1ms * world->random().Between(0, 30));
      const std::uint64_t known = *counted_.rbegin();
      const net::HttpAnswer read = co_await CallMesh(world, "GET", "/v1/kv/counter?raw");
      if (read.status != 200 && read.status != 404) continue;
      const std::uint64_t count = text::ParseUnsigned(read.body).value_or(0);
      EXPECT_GE(count, known);
      const std::string index = count == 0 ? "0"
                                           : std::ranges::find(read.headers, "x-consul-index",
                                                               &net::Headers::value_type::first)
                                                 ->second;
      const net::HttpAnswer written =
          co_await CallMesh(world, "PUT", "/v1/kv/counter?cas=" + index, std::to_string(count + 1));
      EXPECT_TRUE(written.body != "true" || counted_.insert(count + 1).second) << count;
    }
  }

  Task<void> Subscribe(World* world, xds::testing::ModelProxy* proxy) const {
    for (std::uint64_t newest = 0;;) {
      co_await runtime::Sleep(world->executor(), 1ms * world->random().Between(0, 1000));
      const auto channel = co_await net::GrpcChannel::Connect(*world, AnyMeshNode(world, 8502), 1s);
      if (!channel) continue;
      const auto stream = (*channel)->Open(
          "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources");
      for (auto requests = proxy->Connect(); stopped_ || !world->random().Chance(0.03);) {
        for (const auto& request : requests) co_await stream->Send(request.SerializeAsString());
        auto reply =
            co_await runtime::WithDeadline(world->executor(), stream->Receive(), world->Now() + 5s);
        // Repeating an acknowledgement stands in for a keepalive, which finds a dead connection.
        if (!reply) continue;
        xds::DiscoveryResponse response;
        if (!*reply || !response.ParseFromString(**reply)) break;
        requests = proxy->Receive(response);
        EXPECT_TRUE(proxy->Ports()) << "a route names a cluster that the proxy lacks";
        const std::uint64_t version = std::stoull(response.version_info());
        EXPECT_GE(version, std::exchange(newest, version));
      }
    }
  }

  bool stopped_ = false;
  std::set<std::uint64_t> counted_{0};
  testing::Cluster cluster_;
};

TEST(MeshSimulation, SubscribersConvergeAndWritesAreLinearizable) {
  const char* const given = std::getenv("MESH_SEEDS");  // NOLINT(concurrency-mt-unsafe): one thread
  const std::uint64_t seeds = text::ParseUnsigned(given == nullptr ? "" : given).value_or(6);
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    MeshRun(seed).Run();
  }
}

}  // namespace

}  // namespace coterie::server
