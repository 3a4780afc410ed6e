// Clients of a map follower, which has no replica of `main`.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/http.h"
#include "node/control/large_cluster.h"
#include "node/ordered/raft_replica.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;

constexpr char kFollower[] = "10.0.0.8";
constexpr std::uint16_t kEtcdPort = 2379;
constexpr std::uint16_t kAdminPort = 7070;

Task<void> Fetch(World* world, runtime::Address to, net::HttpRequest request, std::string* out) {
  auto response =
      co_await net::HttpCall(*world, std::move(to), std::move(request), world->Now() + 20s);
  *out = response ? std::to_string(response->status) + " " + response->body
                  : Describe(response.error());
}

/// Opens `count` watches of the key "w", and reads their confirmations.
Task<std::vector<std::unique_ptr<net::GrpcClientStream>>> Watch(net::GrpcChannel* channel,
                                                                int count) {
  std::vector<std::unique_ptr<net::GrpcClientStream>> watches;
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("w");
  for (int i = 0; i < count; ++i) {
    watches.push_back(channel->Open("/etcdserverpb.Watch/Watch"));
    co_await watches.back()->Send(request.SerializeAsString());
    const net::GrpcReply created = co_await watches.back()->Receive();
    EXPECT_TRUE(created.has_value()) << created.error().message;
  }
  co_return watches;
}

/// More watches than one connection to a voter carries get an event of 300 KB.
Task<void> WatchMany(World* world, int* events) {
  auto channel = co_await net::GrpcChannel::Connect(*world, {kFollower, kEtcdPort}, 1s);
  const auto watches = co_await Watch(channel->get(), 20);
  const std::string value(300'000, 'v');
  Status put;
  co_await testing::PutOne(world, kFollower, "w", value, &put);
  EXPECT_TRUE(put.has_value());
  for (const auto& watch : watches) {
    const net::GrpcReply reply = co_await watch->Receive();
    etcdserverpb::WatchResponse response;
    if (reply && response.ParseFromString(*reply) && response.events_size() == 1 &&
        response.events(0).kv().value() == value) {
      ++*events;
    }
  }
}

Task<void> WatchUntilEnded(World* world, std::function<void()> fault, net::GrpcStatus* end) {
  auto channel = co_await net::GrpcChannel::Connect(*world, {kFollower, kEtcdPort}, 1s);
  const auto watches = co_await Watch(channel->get(), 1);
  fault();
  const net::GrpcReply reply = co_await watches.front()->Receive();
  if (!reply) *end = reply.error();
}

class LargeClusterSim : public ::testing::Test {
 protected:
  LargeClusterSim()
      : cluster(58, 7, [](node::NodeConfig& config) { config.security.insecure = true; }) {}

  void SetUp() override {
    cluster.StartAll();
    const NodeId leader = cluster.AwaitLeader();
    const node::Control& control = cluster.servers().at(leader)->node().control();
    ASSERT_TRUE(cluster.sim().RunUntil([&] { return node::MayBeLarge(*control.map()); }, 60s));
    cluster.Join(NodeId(8));
    ASSERT_TRUE(cluster.sim().RunUntil(
        [&] { return cluster.servers().size() == 8 && follower().ready(); }, 60s));
    const std::string set =
        Http(kAdminPort, "POST", "/settings", R"({"name":"large_cluster","value":"yes"})");
    ASSERT_TRUE(set.starts_with("200")) << set;
    ASSERT_TRUE(cluster.sim().RunUntil(
        [&] { return follower().raft_replica(node::kMainShard)->status().last == LogIndex(); },
        60s));
  }
  node::Node& follower() { return cluster.servers().at(NodeId(8))->node(); }
  std::string Http(std::uint16_t port, const std::string& method, const std::string& path,
                   const std::string& body = "", const std::string& token = "") {
    net::HttpRequest request{.method = method, .path = path, .query = {}, .body = body};
    if (!token.empty()) request.headers.emplace_back("authorization", token);
    std::string out;
    cluster.Ask([&](World& world) { return Fetch(&world, {kFollower, port}, request, &out); });
    return out;
  }
  std::string Etcd(const std::string& path, const std::string& body,
                   const std::string& token = "") {
    return Http(kEtcdPort, "POST", "/v3/" + path, body, token);
  }
  /// The node that has served a call, by the response's header.
  NodeId Voter() {
    const std::string response = Etcd("kv/range", R"({"key":"YQ=="})");
    const std::size_t at = response.find(R"("member_id":")");
    return at == std::string::npos ? NodeId() : NodeId(std::stoull(response.substr(at + 13)));
  }

  testing::Cluster cluster;
};

TEST_F(LargeClusterSim, AFollowerServesMainThroughEveryProtocol) {
  EXPECT_TRUE(Etcd("kv/put", R"({"key":"YQ==","value":"Yg=="})").starts_with("200"));
  EXPECT_TRUE(Etcd("kv/range", R"({"key":"YQ==","serializable":true})").contains(R"("Yg==")"));
  EXPECT_TRUE(Etcd("kv/range", R"({"key":"YQ==","revision":"99"})").contains("future revision"));
  const std::string members = Etcd("cluster/member/list", "{}");
  EXPECT_TRUE(members.contains(R"("n7")") && !members.contains(R"("n8")")) << members;
  int events = 0;
  cluster.Ask([&](World& world) { return WatchMany(&world, &events); });
  EXPECT_EQ(events, 20);

  std::string redis;
  cluster.Ask([&](World& world) {
    return testing::AskRedis(&world, kFollower, "SELECT 1\r\nGET a\r\nSET c d\r\nGET c\r\n",
                             &redis);
  });
  EXPECT_EQ(redis, "+OK\r\n$1\r\nb\r\n+OK\r\n$1\r\nd\r\n+OK\r\n");

  for (const char* page : {"/health", "/readyz", "/livez"}) {
    EXPECT_TRUE(Http(kEtcdPort, "GET", page).starts_with("200")) << page;
  }
  EXPECT_TRUE(Http(kEtcdPort, "GET", "/metrics").contains("etcd_server_has_leader 1"));
  EXPECT_EQ(Http(kAdminPort, "GET", "/healthz"), "200 ok\n");
  const std::string status = Http(kAdminPort, "GET", "/status");
  EXPECT_TRUE(status.contains(R"("role":"map follower")") && status.contains(R"("ready":true)"))
      << status;
  const std::string undone =
      Http(kAdminPort, "POST", "/settings", R"({"name":"large_cluster","value":"no"})");
  EXPECT_TRUE(undone.contains("cannot be turned off")) << undone;
}

TEST_F(LargeClusterSim, TheVoterAuthorizesTheFollowersClient) {
  for (const std::string name : {"root", "alice"}) {
    const std::string user = R"({"name":")" + name + R"(","password":"p"})";
    ASSERT_TRUE(Etcd("auth/user/add", user).starts_with("200"));
  }
  ASSERT_TRUE(Etcd("auth/user/grant", R"({"user":"root","role":"root"})").starts_with("200"));
  const std::string grant = R"({"do":"grant","name":"alice","access":"read","keyspace":"main"})";
  ASSERT_TRUE(Http(kAdminPort, "POST", "/users", grant).starts_with("200"));
  ASSERT_TRUE(
      Http(kAdminPort, "POST", "/users", R"({"do":"enable","kept_s":"10"})").starts_with("200"));
  cluster.sim().RunFor(25s);  // the follower must keep its users current by itself
  const std::string login = Etcd("auth/authenticate", R"({"name":"alice","password":"p"})");
  const std::size_t at = login.find(R"("token":")");
  ASSERT_NE(at, std::string::npos) << login;
  const std::string token = login.substr(at + 9, login.find('"', at + 9) - at - 9);
  EXPECT_TRUE(Etcd("kv/range", R"({"key":"YQ=="})").contains("user name is empty"));
  EXPECT_TRUE(Etcd("kv/range", R"({"key":"YQ=="})", token).starts_with("200"));
  EXPECT_TRUE(Etcd("kv/put", R"({"key":"YQ=="})", token).contains("permission denied"));
  EXPECT_TRUE(Http(kAdminPort, "POST", "/token", R"({"valid_for_s":"60"})", "Bearer " + token)
                  .starts_with("200"));
}

TEST_F(LargeClusterSim, AWatchEndsWhenItsVoterIsLostOrDemoted) {
  const NodeId first = Voter();
  ASSERT_NE(first, NodeId());
  net::GrpcStatus end;
  const auto power_off = [&] { cluster.Kill(first, runtime::Death::kPowerOff); };
  cluster.Ask([&](World& world) { return WatchUntilEnded(&world, power_off, &end); });
  EXPECT_EQ(end.code, net::GrpcCode::kUnavailable) << end.message;

  const NodeId second = Voter();
  ASSERT_TRUE(second != NodeId() && second != first);
  std::string drained;
  const auto drain = [&] {
    const net::HttpRequest request{.method = "POST",
                                   .path = "/nodes/n" + std::to_string(second.value) + "/drain",
                                   .query = {}};
    const runtime::NodeHandle admin = cluster.sim().AddNode("admin", "10.0.1.2");
    cluster.sim().Start(admin, [&drained, request](World& world) {
      return Fetch(&world, {kFollower, kAdminPort}, request, &drained);
    });
  };
  end = {};
  cluster.Ask([&](World& world) { return WatchUntilEnded(&world, drain, &end); });
  EXPECT_EQ(end.code, net::GrpcCode::kUnavailable) << end.message << drained;
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return follower().serves_main(); }, 60s)) << drained;
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return !drained.empty(); }, 60s));
  EXPECT_EQ(Voter(), NodeId(8));
}

}  // namespace
}  // namespace coterie::server
