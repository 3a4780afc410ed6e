// Claim: a keyspace that nobody leads as a whole keeps to its quota, whoever is asked: what adds is
// refused at every node, reads and deletes go on, and what they free is taken again.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "node/host/shard_locator.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::AskRedis;
using testing::Cluster;

Task<void> Post(World* world, std::string host, std::string path, std::string query,
                std::string body, std::string* out) {
  net::HttpRequest request{.method = "POST", .path = std::move(path), .query = std::move(query)};
  request.body = std::move(body);
  auto answer = co_await net::HttpCall(*world, {host, 7070}, std::move(request), world->Now() + 9s);
  *out = answer ? fmt::format("{} {}", answer->status, answer->body) : Describe(answer.error());
}

class QuotaSim : public ::testing::Test {
 protected:
  void Begin(std::uint32_t reactors = 1, bool sites = false) {
    cluster_.reset();
    cluster_ = std::make_unique<Cluster>(17, 3, [&](node::NodeConfig& config) {
      config.security.insecure = true;
      config.reactors = reactors;
      if (sites) config.failure_domain = config.name == "n3" ? "south" : "north";
    });
    cluster_->StartAll();
    cluster_->AwaitLeader();
    cluster_->sim().RunFor(5s);
  }
  std::string Http(int node, std::string path, std::string query, std::string body) {
    std::string answer;
    cluster_->Ask([&](World& world) {
      return Post(&world, fmt::format("10.0.0.{}", node), path, query, body, &answer);
    });
    return answer;
  }
  /// Of a Redis client of that node, on the keyspace with database 5.
  std::string Redis(int node, const std::string& lines) {
    std::string replies;
    cluster_->Ask([&](World& world) {
      return AskRedis(&world, fmt::format("10.0.0.{}", node), "SELECT 5\r\n" + lines + "\r\n",
                      &replies);
    });
    EXPECT_TRUE(replies.starts_with("+OK\r\n") && replies.ends_with("+OK\r\n")) << replies;
    return replies.size() < 10 ? "" : replies.substr(5, replies.size() - 10);
  }
  void Create(const std::string& kind, int shards = 4) {
    const std::string made = Http(1, "/keyspaces", "",
                                  fmt::format(R"({{"name":"cart","replication":"{}",)"
                                              R"("redis_database":5,"shards":{}}})",
                                              kind, shards));
    ASSERT_TRUE(made.starts_with("200")) << made;
    cluster_->sim().RunFor(3s);
  }
  void Set(const std::string& keyspace, const std::string& name, const std::string& value) {
    const std::string body =
        fmt::format(R"({{"keyspace":"{}","name":"{}","value":"{}"}})", keyspace, name, value);
    const std::string set = Http(2, "/settings", "", body);
    ASSERT_TRUE(set.starts_with("200")) << set;
  }
  /// Adds until that is refused for its quota.
  void Fill(const std::function<std::string(int i)>& add) {
    std::string answer;
    for (int i = 0; i < 200 && answer.find("COT-4033") == std::string::npos; ++i) {
      answer = add(i);
      cluster_->sim().RunFor(200ms);
    }
    EXPECT_NE(answer.find("COT-4033"), std::string::npos) << answer;
  }
  void Settle() { cluster_->sim().RunFor(8s); }

  /// What holds keys, whoever orders them.
  void FillAndEmpty() {
    const std::string value(100, 'x');
    Fill([&](int i) { return Redis(1 + i % 3, fmt::format("SET k{} {}", i, value)); });
    for (int node = 1; node <= 3; ++node) {
      EXPECT_TRUE(Redis(node, "SET more 1").starts_with("-OOM COT-4033")) << node;
      EXPECT_EQ(Redis(node, "GET k0"), "$100\r\n" + value + "\r\n");
    }
    for (int i = 0; i < 60; ++i) EXPECT_TRUE(Redis(3, fmt::format("DEL k{}", i)).starts_with(":"));
    Settle();
    for (int node = 1; node <= 3; ++node) EXPECT_EQ(Redis(node, "SET more 1"), "+OK\r\n");
  }

  std::unique_ptr<Cluster> cluster_;
};

TEST_F(QuotaSim, LeaderlessKeys) {
  Begin();
  Create("leaderless");
  Set("cart", "keys_max", "20");
  FillAndEmpty();
}

TEST_F(QuotaSim, LeaderlessBytesOnSeveralLanes) {
  Begin(/*reactors=*/3);
  Create("leaderless");
  Set("cart", "bytes_max", "2KiB");
  FillAndEmpty();
}

TEST_F(QuotaSim, PaxosKeysOnAnotherReactor) {
  Begin(/*reactors=*/3);
  Create("paxos");
  node::Node& node = cluster_->servers().at(NodeId(1))->node();
  ASSERT_NE(node.locator().ReactorOf(node.control().map()->Find("cart")->shards.front().id), 0U);
  Set("cart", "keys_max", "20");
  FillAndEmpty();
}

// Sites answer before they know of each other's writes, and are full together all the same.
TEST_F(QuotaSim, KeysOfSeveralSites) {
  Begin(/*reactors=*/1, /*sites=*/true);
  Create("multi-leader", /*shards=*/1);
  Set("cart", "keys_max", "20");
  FillAndEmpty();
}

TEST_F(QuotaSim, BytesOfSeveralSites) {
  Begin(/*reactors=*/1, /*sites=*/true);
  Create("multi-leader", /*shards=*/1);
  Set("cart", "bytes_max", "2KiB");
  FillAndEmpty();
}

TEST_F(QuotaSim, PaxosBytes) {
  Begin();
  Create("paxos");
  Set("cart", "bytes_max", "2KiB");
  FillAndEmpty();
}

// Each node counts what it is asked.
TEST_F(QuotaSim, WritesPerSecond) {
  for (const char* kind : {"leaderless", "paxos"}) {
    SCOPED_TRACE(kind);
    Begin();
    Create(kind);
    Set("cart", "writes_per_second", "5");
    Settle();
    std::string burst = "SET k0 0";
    for (int i = 1; i < 40; ++i) burst += fmt::format("\r\nSET k{0} {0}", i);
    (void)Redis(1, burst);  // those that are under way together may go over
    EXPECT_NE(Redis(1, burst).find("-TRYAGAIN COT-4034"), std::string::npos);
    EXPECT_TRUE(Redis(1, "GET k0").starts_with("$"));
    cluster_->sim().RunFor(10s);  // what went over is made up for
    EXPECT_EQ(Redis(1, "SET k0 0"), "+OK\r\n");
  }
}

TEST_F(QuotaSim, Streams) {
  Begin();
  const std::string made = Http(1, "/streams", "", R"({"name":"clicks","partitions":"1"})");
  ASSERT_TRUE(made.starts_with("200")) << made;
  Settle();
  Set("streams", "bytes_max", "20KiB");
  const std::string record =
      fmt::format(R"({{"records":[{{"value":"{}"}}]}})", std::string(900, 'x'));
  const auto append = [&](int i) {
    std::string answer;
    for (int node = 1; node <= 3; ++node) {  // one of them leads the partition
      answer = Http(1 + (i + node) % 3, "/streams/clicks/records", "partition=0", record);
      if (answer.starts_with("200") || answer.find("COT-4033") != std::string::npos) break;
    }
    return answer;
  };
  Fill(append);
  for (int node = 1; node <= 3; ++node) {
    Http(node, "/streams/clicks/trim", "partition=0&before=end", "");
  }
  Settle();
  EXPECT_TRUE(append(0).starts_with("200"));
}

TEST_F(QuotaSim, Events) {
  Begin();
  const std::string event = fmt::format(
      R"({{"writes":[{{"stream":"order-1","events":[{{"type":"paid","text":"{}"}}]}}]}})",
      std::string(900, 'x'));
  const auto append = [&](int i) {
    return Http(1 + i % 3, "/events/eventstore/append", "", event);
  };
  EXPECT_TRUE(append(0).starts_with("200")) << append(0);
  Set("eventstore", "bytes_max", "30KiB");
  Fill(append);
  Set("eventstore", "bytes_max", "1MiB");
  Settle();
  EXPECT_TRUE(append(1).starts_with("200"));
}

// What is refused says why.
TEST_F(QuotaSim, WhatCannotBeCountedIsRefused) {
  Begin();
  (void)Http(1, "/streams", "", R"({"name":"clicks","partitions":"1"})");
  Settle();
  const std::string refused =
      Http(1, "/settings", "", R"({"keyspace":"streams","name":"keys_max","value":"9"})");
  EXPECT_NE(refused.find("bytes_max bounds it"), std::string::npos) << refused;
}

}  // namespace
}  // namespace coterie::server
