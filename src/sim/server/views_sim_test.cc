// Claim: a view that is read through any node shows whole transactions only, whichever nodes die,
// and comes to what its keyspace holds; building it anew is noticed by nobody.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::Cluster;

constexpr int kAccounts = 6;
constexpr int kEach = 100;

class ViewsSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  static Task<Result<std::string>> Ask(World* world, std::uint64_t node, std::string method,
                                       std::string path, std::string query, std::string body) {
    net::HttpRequest request{
        .method = std::move(method), .path = std::move(path), .query = std::move(query)};
    request.body = std::move(body);
    const std::string host = fmt::format("10.0.0.{}", node);
    auto answer =
        co_await net::HttpCall(*world, {host, 7070}, std::move(request), world->Now() + 10s);
    if (!answer) co_return std::unexpected(answer.error());
    if (answer->status != 200) co_return Fail(ErrorCode::kIo, answer->body);
    co_return answer->body;
  }
  /// Of any node, until one does it.
  static Task<std::string> Must(World* world, std::string method, std::string path,
                                std::string query, std::string body) {
    for (std::uint64_t i = 0;; ++i) {
      const auto done = co_await Ask(world, 1 + i % 3, method, path, query, body);
      if (done) co_return *done;
      co_await runtime::Sleep(world->executor(), 100ms);
    }
  }

  static Task<void> Prepare(World* world) {
    (void)co_await Must(world, "POST", "/keyspaces", "",
                        R"({"name":"bank","replication":"raft","partition":"range",)"
                        R"("split_at":["c3"],"replicas":3})");
    std::string puts;
    for (int i = 0; i < kAccounts; ++i) {
      puts +=
          fmt::format(R"({}{{"op":"put","key":"c{}","value":"{}"}})", i == 0 ? "" : ",", i, kEach);
    }
    (void)co_await Must(world, "POST", "/keyspaces/bank/txn", "",
                        "{\"operations\":[" + puts + "]}");
    (void)co_await Must(
        world, "POST", "/views", "",
        R"({"name":"total","from":["bank"],"select":"SELECT sum(value::int) FROM bank"})");
  }

  Task<void> Transfer(World* world) {
    while (!stopping_) {
      Random& random = world->random();
      const std::uint64_t from = random.Below(kAccounts);
      const std::uint64_t to = (from + 1 + random.Below(kAccounts - 1)) % kAccounts;
      (void)co_await Ask(world, 1 + random.Below(3), "POST", "/keyspaces/bank/txn", "",
                         fmt::format(R"({{"operations":[{{"op":"add","key":"c{}","amount":-1}},)"
                                     R"({{"op":"add","key":"c{}","amount":1}}]}})",
                                     from, to));
      co_await runtime::Sleep(world->executor(), 10ms);
    }
  }
  Task<void> Read(World* world) {
    while (!stopping_) {
      const auto row =
          co_await Ask(world, 1 + world->random().Below(3), "GET", "/views/total/rows/all", "", "");
      if (row) seen_.insert(*row);
      reads_ += row.has_value();
      co_await runtime::Sleep(world->executor(), 10ms);
    }
  }
  Task<void> Use(World* world) {
    runtime::Scope scope;
    scope.Spawn(Transfer(world));
    scope.Spawn(Transfer(world));
    scope.Spawn(Read(world));
    while (!stopping_) co_await runtime::Sleep(world->executor(), 100ms);
    co_await runtime::Sleep(world->executor(), 11s);  // until their requests have ended
  }
  /// Everything that was there when it is asked.
  Task<void> Finish(World* world) {
    last_ = co_await Must(world, "GET", "/views/total/rows/all", "after=now&wait_ms=10000", "");
    shown_ = co_await Must(world, "GET", "/views/total", "", "");
  }

  Cluster cluster_{GetParam(), 3, [](node::NodeConfig& config) {
                     config.security.insecure = true;
                     config.reactors =
                         static_cast<std::uint32_t>(1 + ((GetParam() + config.id.value) % 3));
                   }};
  bool stopping_ = false;
  std::set<std::string> seen_;
  int reads_ = 0;
  std::string last_, shown_;
};

TEST_P(ViewsSim, ShowWholeTransactionsWhoeverDies) {
  cluster_.StartAll();
  cluster_.AwaitLeader();
  cluster_.sim().RunFor(3s);
  cluster_.Ask([](World& world) { return Prepare(&world); });
  const runtime::NodeHandle user = cluster_.sim().AddNode("user", "10.0.3.1");
  cluster_.sim().Start(user, [this](World& world) { return Use(&world); });
  Random random(GetParam());
  for (int round = 0; round < 5; ++round) {
    cluster_.sim().RunFor(std::chrono::milliseconds(2000 + random.Below(2000)));
    if (round == 2) {
      cluster_.Ask([](World& world) -> Task<void> {
        (void)co_await Must(&world, "POST", "/views/total", "", "");
      });
    }
    const NodeId node(1 + random.Below(3));
    cluster_.Kill(node, runtime::Death::kProcess);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(8000)));
    cluster_.Start(node);
  }
  cluster_.sim().RunFor(5s);
  stopping_ = true;
  cluster_.sim().RunFor(15s);
  cluster_.Ask([this](World& world) { return Finish(&world); });
  const std::string whole = fmt::format("{{\"sum\":{}}}\n", kAccounts * kEach);
  EXPECT_EQ(last_, whole);
  EXPECT_EQ(seen_, std::set<std::string>{whole});
  EXPECT_GT(reads_, 100);
  EXPECT_EQ(shown_.find("building"), std::string::npos) << shown_;
}

INSTANTIATE_TEST_SUITE_P(Seeds, ViewsSim, ::testing::Values(1));

}  // namespace
}  // namespace coterie::server
