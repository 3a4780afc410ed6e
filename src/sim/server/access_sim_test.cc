// Users of whole clusters, in the simulated world: what is taken from one is taken everywhere that
// hears of it; and who is cut off changes nothing by what it knew, and goes on answering who looks.

#include <gtest/gtest.h>

#include <string>

#include "net/http.h"
#include "node/control/codec.h"
#include "node/host/transport.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::Cluster;

constexpr Duration kKept = 10s;

/// A request to a node's door: "200 {...}".
Task<void> Post(World* world, runtime::Address to, std::string path, std::string body,
                std::string token, std::string action, std::string* out) {
  net::HttpRequest request{.method = "POST", .path = std::move(path), .query = {}};
  request.body = std::move(body);
  if (!action.empty()) request.headers.emplace_back("x-amz-target", "AmazonSQS." + action);
  if (!token.empty()) request.headers.emplace_back("authorization", "Bearer " + token);
  const Instant deadline = world->Now() + 9s;
  auto answer = co_await net::HttpCall(*world, std::move(to), std::move(request), deadline);
  *out = answer ? std::to_string(answer->status) + " " + answer->body : Describe(answer.error());
}

class AccessSim : public ::testing::Test {
 protected:
  AccessSim() : cluster(41, 3, [](node::NodeConfig& config) { config.security.insecure = true; }) {}

  std::string Admin(int node, std::string body, std::string token = "") {
    return Ask({"10.0.0." + std::to_string(node), 7070}, "/users", std::move(body), token);
  }
  std::string Etcd(int node, std::string path, std::string body, std::string token = "") {
    return Ask({"10.0.0." + std::to_string(node), 2379}, std::move(path), std::move(body), token);
  }
  /// As Amazon's clients ask for queues.
  std::string Sqs(int node, std::string action, std::string body) {
    return Ask({"10.0.0." + std::to_string(node), 7072}, "/", std::move(body), root, action);
  }
  std::string Ask(runtime::Address to, std::string path, std::string body, std::string token,
                  std::string action = "") {
    std::string answer;
    cluster.Ask([&](World& world) { return Post(&world, to, path, body, token, action, &answer); });
    return answer;
  }
  std::string LogIn(const std::string& name) {
    const std::string answer =
        Etcd(1, "/v3/auth/authenticate", R"({"name":")" + name + R"(","password":"p"})");
    const std::size_t at = answer.find(R"("token":")");
    EXPECT_NE(at, std::string::npos) << answer;
    return at == std::string::npos ? "" : answer.substr(at + 9, answer.find('"', at + 9) - at - 9);
  }
  /// A read that needs no other node, of the key "a".
  std::string Read(int node) {
    return Etcd(node, "/v3/kv/range", R"({"key":"YQ==","serializable":true})", alice).substr(0, 3);
  }
  /// Something that a node may do by itself, and that is no look: alice gets a token.
  std::string Change(int node) {
    return Ask({"10.0.0." + std::to_string(node), 7070}, "/token", R"({"valid_for_s":"60"})", alice)
        .substr(0, 3);
  }
  void Cut(std::uint64_t node, bool cut) {
    for (const auto& [id, server] : cluster.servers()) {
      for (const auto& peer : server->node().transport().peers()) {
        if (id != NodeId(node) && peer.id != NodeId(node)) continue;
        server->node().transport().SetFault(peer.id, {.cut = cut});
      }
    }
  }
  void Begin() {
    cluster.StartAll();
    cluster.AwaitLeader();
    cluster.sim().RunFor(5s);  // all nodes know of users
    for (const char* name : {"root", "alice"}) {
      const std::string user = std::string(R"({"name":")") + name + R"(","password":"p"})";
      ASSERT_TRUE(Etcd(1, "/v3/auth/user/add", user).starts_with("200"));
    }
    ASSERT_TRUE(
        Etcd(1, "/v3/auth/user/grant", R"({"user":"root","role":"root"})").starts_with("200"));
    ASSERT_TRUE(Admin(1, kGrant).starts_with("200"));
    ASSERT_TRUE(Admin(1, R"({"do":"enable","kept_s":"10"})").starts_with("200"));
    root = LogIn("root");
    alice = LogIn("alice");
    cluster.sim().RunFor(1s);
  }

  static constexpr const char* kGrant =
      R"({"do":"grant","name":"alice","access":"read","keyspace":"main"})";
  static constexpr const char* kRevoke =
      R"({"do":"revoke","name":"alice","access":"read","keyspace":"main"})";
  Cluster cluster;
  std::string root, alice;
};

TEST_F(AccessSim, WhatIsTakenAwayIsGoneEverywhere) {
  Begin();
  for (int node = 1; node <= 3; ++node) EXPECT_EQ(Read(node), "200") << node;
  const auto leader = static_cast<int>(cluster.Leader().value);
  const int away = leader % 3 + 1;
  const int other = away % 3 + 1;
  Cut(static_cast<std::uint64_t>(away), true);
  cluster.sim().RunFor(2s);
  ASSERT_TRUE(Admin(leader, kRevoke, root).starts_with("200"));
  EXPECT_EQ(Read(leader), "403");  // from the answer on
  cluster.sim().RunFor(100ms);
  EXPECT_EQ(Read(other), "403");
  EXPECT_EQ(Read(away), "200");  // it cannot know yet
  EXPECT_EQ(Change(away), "200");
  cluster.sim().RunFor(kKept);
  EXPECT_EQ(Change(away), "503");  // it knows that it cannot know
  EXPECT_EQ(Read(away), "200");    // what has been there before she lost it
  Cut(static_cast<std::uint64_t>(away), false);
  cluster.sim().RunFor(5s);
  EXPECT_EQ(Read(away), "403");
  ASSERT_TRUE(Admin(leader, kGrant, root).starts_with("200"));
  cluster.sim().RunFor(100ms);
  for (int node = 1; node <= 3; ++node) EXPECT_EQ(Read(node), "200") << node;
}

TEST_F(AccessSim, WhoLooksForThemIsServed) {
  Begin();
  const std::string made = Sqs(1, "CreateQueue", R"({"QueueName":"jobs"})");
  ASSERT_TRUE(made.starts_with("200")) << made;
  const std::string url = made.substr(made.find("http"), made.rfind('"') - made.find("http"));
  const std::string message = R"({"MessageBody":"x","QueueUrl":")" + url + "\"}";
  const auto away = static_cast<int>(cluster.Leader().value % 3 + 1);
  cluster.sim().RunFor(1s);
  EXPECT_TRUE(Sqs(away, "SendMessage", message).starts_with("200"));
  Cut(static_cast<std::uint64_t>(away), true);
  cluster.sim().RunFor(kKept + 2s);
  EXPECT_TRUE(Sqs(away, "ListQueues", "{}").contains("/jobs"));
  EXPECT_TRUE(Sqs(away, "SendMessage", message).contains("cut off"));
}

// One that was down when the grant went, and starts cut off, lets nobody change anything by what it
// knew.
TEST_F(AccessSim, AStartAloneOnlyLetsLook) {
  Begin();
  const NodeId away(cluster.Leader().value % 3 + 1);
  const auto at = static_cast<int>(away.value);
  const int leader = static_cast<int>(cluster.Leader().value);
  cluster.Kill(away, runtime::Death::kProcess);
  ASSERT_TRUE(Admin(leader, kRevoke, root).starts_with("200"));
  for (const auto& [id, machine] : cluster.handles()) {
    if (id != away) cluster.Kill(id, runtime::Death::kProcess);
  }
  cluster.Start(away);
  cluster.sim().RunFor(3s);
  EXPECT_EQ(Change(at), "503");
  EXPECT_EQ(Read(at), "200");
  for (const auto& [id, machine] : cluster.handles()) {
    if (id != away) cluster.Start(id);
  }
  cluster.AwaitLeader();
  cluster.sim().RunFor(3s);
  EXPECT_EQ(Read(at), "403");
}

}  // namespace
}  // namespace coterie::server
