// Claim: the nodes of a large cluster serve through connections that open on demand, and close them
// again, on every reactor. Health checks, quotas and sagas work without the other connections.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "door/common/acceptor.h"
#include "node/host/transport.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;

class SparseSim : public ::testing::Test {
 protected:
  static constexpr int kNodes = 16;

  void Begin(std::uint32_t reactors) {
    cluster_ = std::make_unique<testing::Cluster>(3, 3, [reactors](node::NodeConfig& config) {
      config.security.insecure = true;
      config.reactors = reactors;
    });
    cluster_->StartAll();
    cluster_->AwaitLeader();
    RunFor(3s);
    ExpectOk(Http(1, "POST", "/settings", R"({"name":"large_cluster","value":"yes"})"));
    for (std::uint64_t id = 4; id <= kNodes; ++id) {
      cluster_->Join(NodeId(id));
      ASSERT_TRUE(cluster_->sim().RunUntil([&] { return cluster_->servers().size() == id; }, 30s));
    }
    RunFor(5s);
  }

  void RunFor(Duration span) { cluster_->sim().RunFor(span); }
  static void ExpectOk(const std::string& response) {
    EXPECT_TRUE(response.starts_with("200")) << response;
  }

  std::string Http(int node, const std::string& method, const std::string& path,
                   const std::string& body = "") {
    net::HttpRequest request{.method = method, .path = path};
    request.body = body;
    std::string response;
    cluster_->Ask([&](World& world) { return Request(&world, node, request, &response); });
    return response;
  }

  std::string Redis(int node, const std::string& command) {
    std::string replies;
    cluster_->Ask([&](World& world) {
      return testing::AskRedis(&world, fmt::format("10.0.0.{}", node),
                               "SELECT 5\r\n" + command + "\r\n", &replies);
    });
    return replies.size() < 10 ? replies : replies.substr(5, replies.size() - 10);
  }

  std::uint64_t WritesIn(Duration span) {
    const auto total = [this] {
      std::uint64_t writes = 0;
      for (const auto& [id, handle] : cluster_->handles()) {
        writes += cluster_->sim().traffic(handle).writes_sent;
      }
      return writes;
    };
    const std::uint64_t before = total();
    RunFor(span);
    return total() - before;
  }

  void CreateLeaderless() {
    ExpectOk(Http(1, "POST", "/keyspaces",
                  R"({"name":"cart","replication":"leaderless","redis_database":5,"shards":8})"));
  }

  static Task<void> RunService(World* world, int* calls) {
    const net::GrpcMethods methods;
    net::HttpServer server(*world, {}, methods, [calls](const net::HttpRequest&) {
      ++*calls;
      return Respond();
    });
    door::Acceptor acceptor(*world, "service", server);
    auto listener = world->network().Listen({"10.0.2.1", 8000});
    COT_ASSERT(listener.has_value());
    acceptor.Serve(std::move(*listener));
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }

  int service_calls_ = 0;
  std::unique_ptr<testing::Cluster> cluster_;

 private:
  static Task<net::HttpResponse> Respond() {
    co_return net::HttpResponse{.content_type = "application/json", .body = "{}"};
  }

  static Task<void> Request(World* world, int node, net::HttpRequest request, std::string* out) {
    const std::string host = fmt::format("10.0.0.{}", node);
    const auto response =
        co_await net::HttpCall(*world, {host, 7070}, std::move(request), world->Now() + 20s);
    *out = response ? fmt::format("{} {}", response->status, response->body)
                    : Describe(response.error());
  }
};

TEST_F(SparseSim, ConnectionsOfAllReactorsCloseAfterUse) {
  Begin(/*reactors=*/2);
  CreateLeaderless();
  RunFor(40s);
  const std::uint64_t idle = WritesIn(10s);
  for (int round = 0; round < 2; ++round) {
    for (int key = 0; key < 4 * kNodes; ++key) {
      EXPECT_EQ(Redis(1 + (key % kNodes), fmt::format("SET k{} {}", key, round)), "+OK\r\n");
      EXPECT_EQ(Redis(1 + ((key + 5) % kNodes), fmt::format("GET k{}", key)),
                fmt::format("$1\r\n{}\r\n", round));
    }
    EXPECT_GT(WritesIn(10s), idle + (idle / 4));
    RunFor(40s);
    EXPECT_LT(WritesIn(10s), idle + (idle / 4));
  }
  for (int node = 1; node <= kNodes; ++node) ExpectOk(Http(node, "GET", "/healthz"));
  EXPECT_NE(Http(kNodes, "GET", "/cluster").find(R"("healthy":true)"), std::string::npos);
  const node::Transport& transport = cluster_->servers().at(NodeId(kNodes))->node().transport();
  EXPECT_LT(transport.ActivePeers().size(), transport.peers().size());
}

TEST_F(SparseSim, AQuotaHolds) {
  Begin(/*reactors=*/1);
  CreateLeaderless();
  ExpectOk(Http(2, "POST", "/settings", R"({"keyspace":"cart","name":"keys_max","value":"20"})"));
  RunFor(3s);
  for (int key = 0; key < 20; ++key) {
    EXPECT_EQ(Redis(1 + (key % kNodes), fmt::format("SET k{} 1", key)), "+OK\r\n");
  }
  RunFor(8s);
  EXPECT_TRUE(Redis(kNodes, "SET more 1").starts_with("-OOM COT-4033"));
}

TEST_F(SparseSim, TheSagaOfADeadNodeIsTakenOver) {
  Begin(/*reactors=*/1);
  ExpectOk(Http(1, "POST", "/keyspaces/sagas/saga-definitions",
                R"({"saga":"s","steps":[{"id":"a","http":{"url":"http://10.0.2.1:8000/"},)"
                R"("compensate":{"http":{"url":"http://10.0.2.1:8000/"}},"timeout":"2s"}]})"));
  RunFor(5s);
  ExpectOk(Http(kNodes, "POST", "/keyspaces/sagas/sagas", R"({"saga":"s","id":"s1","input":{}})"));
  cluster_->Kill(NodeId(kNodes));
  const runtime::NodeHandle service = cluster_->sim().AddNode("service", "10.0.2.1");
  cluster_->sim().Start(service,
                        [this](World& world) { return RunService(&world, &service_calls_); });
  EXPECT_TRUE(cluster_->sim().RunUntil([this] { return service_calls_ > 0; }, 15s));
}

}  // namespace
}  // namespace coterie::server
