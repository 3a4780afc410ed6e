// Claim: in a large cluster, idle map followers leave the stream catalog, the service registry and
// the control leader alone. They still learn of changes, also when their parent in the tree fails.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "net/http_call.h"
#include "node/control/large_cluster.h"
#include "node/host/shard_locator.h"
#include "placement/map_tree.h"
#include "server/testing/cluster.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;

/// Seven founders, each in its own data center, and further nodes in that of node 1. So nodes 8 to
/// 15 are children of node 1, and the others are children of node 8.
class MapTreeSim : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kNodes = 18;
  static constexpr std::uint64_t kParent = 8;
  static constexpr std::uint64_t kFirstLeaf = 16;
  static constexpr std::uint16_t kAdminPort = 7070;
  static constexpr std::uint16_t kConsulPort = 8500;

  MapTreeSim()
      : cluster_(1, 7, [](node::NodeConfig& config) {
          config.security.insecure = true;
          config.data_center = "dc-" + config.name;
          config.reactors = 2;
        }) {}

  void SetUp() override {
    cluster_.StartAll();
    cluster_.AwaitLeader();
    ASSERT_TRUE(Await([&] { return node::MayBeLarge(*map()); }));
    Post("/settings", R"({"name":"large_cluster","value":"yes"})");
  }
  void Grow() {
    for (std::uint64_t id = kParent; id <= kNodes; ++id) {
      cluster_.Join(NodeId(id));
      ASSERT_TRUE(Await([&] { return cluster_.servers().size() == id; }));
    }
    cluster_.sim().RunFor(3s);
    ASSERT_EQ(placement::UpstreamsOf(*map(), NodeId(kNodes)).front(), NodeId(kParent));
  }

  node::Node& At(std::uint64_t id) { return cluster_.servers().at(NodeId(id))->node(); }
  placement::ClusterMapPtr map() { return At(2).control().map(); }
  bool Await(const std::function<bool()>& done, Duration limit = 60s) {
    for (const Instant until = cluster_.sim().Now() + limit; !done(); cluster_.sim().RunFor(20ms)) {
      if (cluster_.sim().Now() >= until) return false;
    }
    return true;
  }
  net::HttpAnswer Http(std::uint64_t id, std::uint16_t port, const net::HttpRequest& request) {
    net::HttpAnswer answer;
    const runtime::Address address{fmt::format("10.0.0.{}", id), port};
    cluster_.Ask([&](World& world) { return Exchange(&world, address, &request, &answer); });
    return answer;
  }
  void Post(const std::string& path, const std::string& body) {
    const net::HttpAnswer answer =
        Http(2, kAdminPort, {.method = "POST", .path = path, .body = body});
    EXPECT_EQ(answer.status / 100, 2) << path << ' ' << answer.body;
  }

  /// Creates a stream and writes a key of the registry, and waits until all nodes have both.
  void ChangeAndAwait(const std::string& name, Duration limit) {
    Post("/streams", fmt::format(R"({{"name":"{}","partitions":"1"}})", name));
    EXPECT_EQ(Http(2, kConsulPort, {.method = "PUT", .path = "/v1/kv/k", .body = name}).status,
              200);
    cluster_.sim().RunFor(limit);
    for (const auto& [id, server] : cluster_.servers()) {
      for (const std::size_t reactor : {0, 1}) {
        EXPECT_NE(server->node().locator().reactor(reactor).streams->Find(name), nullptr)
            << name << " on node " << id.value;
      }
      const net::HttpRequest stale{.method = "GET", .path = "/v1/kv/k", .query = "raw&stale"};
      EXPECT_EQ(Http(id.value, kConsulPort, stale).body, name) << "node " << id.value;
    }
  }

  /// The map followers' reactors that call a remote replica of either shard within 12 s.
  int CountPollers() {
    const Instant since = cluster_.sim().Now();
    cluster_.sim().RunFor(12s);
    const ShardId catalog = map()->Find("streams")->shards.front().id;
    const ShardId registry = map()->Find("coterie-mesh")->shards.front().id;
    int pollers = 0;
    for (const auto& [id, server] : cluster_.servers()) {
      if (!placement::IsMapFollower(*map(), id)) continue;
      const Instant began = server->node().world().Now() - (cluster_.sim().Now() - since);
      for (const std::size_t reactor : {0, 1}) {
        const node::ShardClient& shards = *server->node().locator().reactor(reactor).shards;
        const auto called = [&](ShardId shard, node::Method method) {
          return !shards.HasReplica(shard) && shards.LeaderOf(shard, method).heard > began;
        };
        if (called(catalog, node::Method::kStream) || called(registry, node::Method::kMesh) ||
            called(registry, node::Method::kFeedPage)) {
          ++pollers;
        }
      }
    }
    return pollers;
  }

  void CutFromAllButTheParent(NodeId id) {
    for (const auto& [other, handle] : cluster_.handles()) {
      if (other.value < kParent) cluster_.sim().CutBoth(cluster_.handles().at(id), handle);
    }
  }

  testing::Cluster cluster_;

 private:
  static Task<void> Exchange(World* world, runtime::Address address,
                             const net::HttpRequest* request, net::HttpAnswer* out) {
    const auto answer =
        co_await net::AskHttp(*world, address, *request, world->Now() + 30s, nullptr, 8U << 20);
    *out = answer.value_or(net::HttpAnswer());
  }
};

TEST_F(MapTreeSim, RelaysTheVersionsOfTheCatalogAndTheRegistry) {
  ChangeAndAwait("first", 1s);
  ASSERT_NO_FATAL_FAILURE(Grow());
  cluster_.sim().RunFor(30s);
  EXPECT_EQ(CountPollers(), 0);
  ChangeAndAwait("second", 100ms);
  cluster_.sim().RunFor(1s);
  EXPECT_EQ(CountPollers(), 0);

  cluster_.Kill(NodeId(kParent), runtime::Death::kPowerOff);
  cluster_.sim().RunFor(5s);  // it may have led a shard
  ChangeAndAwait("third", 6s);
  cluster_.sim().RunFor(20s);
  EXPECT_EQ(CountPollers(), 0);
  ChangeAndAwait("fourth", 100ms);
  const std::string cluster = Http(kNodes, kAdminPort, {"GET", "/cluster"}).body;
  EXPECT_TRUE(cluster.contains(R"("omitted_below")") && cluster.contains(R"("healthy":false)"));
}

TEST_F(MapTreeSim, RelaysTheRenewalsOfLeases) {
  ASSERT_NO_FATAL_FAILURE(Grow());
  std::string name;
  const auto leadership = [&] { return map()->Find(name)->shards.front().leadership; };
  for (int i = 0; name.empty() || leadership().primary.value < kFirstLeaf; ++i) {
    ASSERT_LT(i, 30) << "no primary is a leaf of the tree";
    name = fmt::format("p{}", i);
    Post("/keyspaces",
         fmt::format(R"({{"name":"{}","replication":"primary","confine_to":"dc-n1"}})", name));
    ASSERT_TRUE(Await([&] { return leadership().primary != NodeId(); }));
  }
  cluster_.sim().RunFor(12s);
  const primary::Leadership before = leadership();
  ASSERT_GE(before.primary.value, kFirstLeaf);

  // It reaches no voter, so only the tree can renew its lease.
  CutFromAllButTheParent(before.primary);
  cluster_.sim().RunFor(3s);
  EXPECT_EQ(leadership().epoch, before.epoch);
  cluster_.sim().HealAll();
  cluster_.sim().RunFor(10s);

  cluster_.Kill(NodeId(kParent), runtime::Death::kPowerOff);
  cluster_.sim().RunFor(15s);
  EXPECT_EQ(leadership().epoch, before.epoch);

  cluster_.Kill(before.primary, runtime::Death::kPowerOff);
  EXPECT_TRUE(Await([&] { return leadership().epoch > before.epoch; }, 2s));
}

}  // namespace
}  // namespace coterie::server
