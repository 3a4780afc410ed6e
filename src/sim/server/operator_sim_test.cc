// An operator who takes a node away whenever the verdict of `coterie status` allows it must lose no
// acknowledged data of any model. OPERATOR_SEEDS sets the number of runs.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/testing/test_selection.h"
#include "client/json.h"
#include "health/mutants.h"
#include "keyspace/traits.h"
#include "net/http_call.h"
#include "runtime/scope.h"
#include "server/testing/cluster.h"
#include "server/testing/cql_client.h"

namespace coterie::server {
namespace {

constexpr int kOperatedNodes = 4;
constexpr int kOperatedSteps = 4;  // so that no node of the first cluster is left

/// The keyspaces that take `coterie kv` requests, by their declarations.
constexpr std::string_view kOperatedKeyspaces[] = {
    R"({"name":"kv"})", R"({"name":"registers","replication":"paxos","shards":2})",
    R"({"name":"cells","replication":"leaderless","shards":2})",
    R"({"name":"ranges","partition":"range","split_at":["<5"]})"};
constexpr std::string_view kOperatedModels[] = {"kv",      "registers", "cells",  "ranges",
                                                "streams", "events",    "tables", "files"};

class OperatedCluster {
 public:
  explicit OperatedCluster(std::uint64_t seed)
      : seed_(seed), cluster_(seed, kOperatedNodes, [](node::NodeConfig& config) {
          config.security.insecure = true;
          config.reactors = 1;
          config.chunk_repair_rate = 6u << 10;  // so that chunks take far longer than shards
          config.chunk_delete_delay = 1s;
        }) {
    for (const auto& [id, handle] : cluster_.handles()) members_.push_back(id);
    cluster_.StartAll();
    cluster_.AwaitLeader();
    cluster_.sim().RunFor(3s);
  }

  void Run() {
    RunClient([this](runtime::World& world) { return Create(&world); });
    for (int step = 0; step < kOperatedSteps && !::testing::Test::HasFailure(); ++step) {
      RunClient(
          [this, step](runtime::World& world) { return WriteAll(&world, step == 0 ? 24 : 3); });
      if (step % 2 == 1) WriteDuringOutage();
      TakeNodeAway(step);
    }
    if (!::testing::Test::HasFailure())
      RunClient([this](runtime::World& world) { return Check(&world); });
  }

 private:
  /// The node that comes back lacks writes, of which the next one to go may have half the copies.
  void WriteDuringOutage() {
    RunClient([this](runtime::World& world) { return AwaitSafe(&world); });
    if (::testing::Test::HasFailure()) return;
    const NodeId absent = members_[1];
    cluster_.Kill(absent);
    members_.erase(members_.begin() + 1);
    RunClient([this](runtime::World& world) { return WriteAll(&world, 6); });
    cluster_.Start(absent);
    members_.insert(members_.begin() + 1, absent);
  }

  /// The new node joins before the old one is drained or destroyed, or only after its loss.
  void TakeNodeAway(int step) {
    const NodeId fresh(static_cast<std::uint64_t>(kOperatedNodes + step + 1));
    const bool drains = (seed_ + static_cast<std::uint64_t>(step)) % 4 == 0;
    const bool joins_first = drains || cluster_.sim().random().Below(2) == 0;
    if (joins_first) cluster_.Join(fresh);
    RunClient([this](runtime::World& world) { return AwaitSafe(&world); });
    if (::testing::Test::HasFailure()) return;
    const NodeId victim = members_.front();
    members_.erase(members_.begin());
    if (!drains) cluster_.Kill(victim);
    if (!joins_first) cluster_.Join(fresh);
    RunClient(
        [this, victim, drains](runtime::World& world) { return Retire(&world, victim, drains); });
    if (drains) cluster_.Kill(victim);
    members_.push_back(fresh);
  }

  void RunClient(std::function<runtime::Task<void>(runtime::World&)> work) {
    runtime::Simulation& sim = cluster_.sim();
    sim.Start(cluster_.client(), std::move(work));
    EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(cluster_.client()); }, 900s)) << last_;
    sim.Kill(cluster_.client(), runtime::Death::kProcess);
  }

  std::string AnyHost(runtime::World* world) const {
    return fmt::format("10.0.0.{}", members_[world->random().Below(members_.size())].value);
  }

  /// The body of a successful response. The method "CQL" runs `body`, and "S3" is a GET or a PUT.
  runtime::Task<std::optional<std::string>> Try(runtime::World* world, std::string method,
                                                std::string target, std::string body) {
    if (method == "CQL") {
      const auto frame = co_await runtime::WithDeadline(
          world->executor(), testing::ExchangeQuorumCql(world, AnyHost(world), body),
          world->Now() + 15s);
      last_ = frame.value_or("");
      if (last_.size() < 9 || last_[4] != 8) co_return std::nullopt;
      co_return frame;
    }
    const bool s3 = method.starts_with("S3 ");
    const std::size_t mark = std::min(target.find('?'), target.size());
    net::HttpRequest request{.method = method.substr(s3 ? 3 : 0),
                             .path = target.substr(0, mark),
                             .query = target.substr(std::min(mark + 1, target.size()))};
    if (target == "/bucket") request.headers.emplace_back("x-amz-coterie-redundancy", "replicas-2");
    request.body = std::move(body);
    const runtime::Address address{AnyHost(world), static_cast<std::uint16_t>(s3 ? 9000 : 7070)};
    const auto answer =
        co_await net::AskHttp(*world, address, request, world->Now() + 30s, nullptr, 8u << 20);
    last_ = target + ": " + (answer ? answer->body.substr(0, 300) : Describe(answer.error()));
    if (!answer || answer->status != 200) co_return std::nullopt;
    co_return answer->body;
  }

  /// Retries, and fails the test in the end.
  runtime::Task<std::string> Insist(runtime::World* world, std::string method, std::string target,
                                    std::string body = {}) {
    for (int attempt = 0; attempt < 40 && !::testing::Test::HasFailure(); ++attempt) {
      auto response = co_await Try(world, method, target, body);
      if (response) co_return std::move(*response);
      co_await runtime::Sleep(world->executor(), 500ms);
    }
    if (!::testing::Test::HasFailure()) ADD_FAILURE() << method << " " << last_;
    co_return std::string();
  }

  runtime::Task<void> Create(runtime::World* world) {
    for (const std::string_view declaration : kOperatedKeyspaces)
      co_await Insist(world, "POST", "/keyspaces", std::string(declaration));
    const std::string events = fmt::format(R"({{"name":"events","partition":"{}"}})",
                                           keyspace::ToText(keyspace::Partition::kByAggregate));
    co_await Insist(world, "POST", "/keyspaces", events);
    co_await Insist(world, "POST", "/streams", R"({"name":"log","partitions":"1"})");
    co_await Insist(world, "CQL", "",
                    "CREATE KEYSPACE IF NOT EXISTS wide WITH replication = {'class': "
                    "'SimpleStrategy', 'replication_factor': 3}");
    co_await Insist(world, "CQL", "", "CREATE TABLE IF NOT EXISTS wide.t (k text PRIMARY KEY)");
    co_await Insist(world, "S3 PUT", "/bucket");
    std::set<keyspace::Model> models;
    const placement::ClusterMapPtr map = cluster_.servers().at(NodeId(1))->node().control().map();
    for (const auto& [name, one] : map->keyspaces)
      models.insert(keyspace::TraitsOf(one.promise).model);
    EXPECT_EQ(models.size() + 1, std::size(kOperatedModels));  // files are ranges with chunks
  }

  /// A value is its own key, and no part of another.
  static std::string ValueOf(int number) { return fmt::format("<{}-{}>", number % 10, number); }
  static std::string ObjectOf(int number) { return std::string(66'000, 'x') + ValueOf(number); }

  runtime::Task<void> WriteAll(runtime::World* world, int count) {
    for (int i = 0; i < count; ++i) {
      const int number = written_;
      const std::string value = ValueOf(number);
      for (std::size_t k = 0; k < std::size(kOperatedKeyspaces); ++k) {
        co_await Insist(
            world, "POST", fmt::format("/keyspaces/{}/txn", kOperatedModels[k]),
            fmt::format(R"({{"operations":[{{"op":"put","key":"{0}","value":"{0}"}}]}})", value));
      }
      co_await Insist(world, "POST", "/streams/log/records?partition=0",
                      fmt::format(R"({{"records":[{{"value":"{}"}}]}})", value));
      co_await Insist(
          world, "POST", "/events/events/append",
          fmt::format(R"({{"writes":[{{"stream":"s","events":[{{"type":"t","text":"{}"}}]}}]}})",
                      value));
      co_await Insist(world, "CQL", "", fmt::format("INSERT INTO wide.t (k) VALUES ('{}')", value));
      co_await Insist(world, "S3 PUT", fmt::format("/bucket/{}", number), ObjectOf(number));
      ++written_;
    }
  }

  runtime::Task<void> AwaitSafe(runtime::World* world) {
    for (;;) {
      const std::string body = co_await Insist(world, "GET", "/cluster");
      const cli::Json verdict = cli::Json::Parse(body).value_or(cli::Json());
      bool safe = verdict["healthy"].Bool();
      last_.clear();
      for (const cli::Json& one : verdict["keyspaces"].items()) {
        safe = safe && one["can_lose"].Int() > 0;
        last_ += one["sentence"].Text() + "\n";
      }
      if (safe || ::testing::Test::HasFailure()) co_return;
      co_await runtime::Sleep(world->executor(), 500ms);
    }
  }

  /// Returns when the node has left the cluster map. Only the verdict protects the data here, since
  /// a destroyed node is gone whatever the removal's own check says.
  runtime::Task<void> Retire(runtime::World* world, NodeId victim, bool drains) {
    const std::string path = fmt::format("/nodes/n{}", victim.value);
    const std::string listed = fmt::format(R"("name":"n{}")", victim.value);
    for (;;) {
      const std::string method = drains ? "POST" : "DELETE";
      const std::string target = path + (drains ? "/drain" : "?allow_data_loss=1");
      co_await Try(world, method, target, "");
      const std::string nodes = co_await Insist(world, "GET", "/nodes");
      if (!nodes.contains(listed)) co_return;
      co_await runtime::Sleep(world->executor(), 1s);
    }
  }

  runtime::Task<void> Check(runtime::World* world) {
    const std::string records = co_await Insist(world, "GET", "/streams/log/records?partition=0");
    const std::string events =
        co_await Insist(world, "GET", "/events/events/read?stream=s&count=1000");
    const std::string rows = co_await Insist(world, "CQL", "", "SELECT k FROM wide.t");
    for (int number = 0; number < written_ && !::testing::Test::HasFailure(); ++number) {
      const std::string value = ValueOf(number);
      EXPECT_TRUE(records.contains(value)) << "streams lost " << value;
      EXPECT_TRUE(events.contains(value)) << "events lost " << value;
      EXPECT_TRUE(rows.contains(value)) << "tables lost " << value;
      for (std::size_t k = 0; k < std::size(kOperatedKeyspaces); ++k) {
        const std::string read =
            co_await Insist(world, "POST", fmt::format("/keyspaces/{}/txn", kOperatedModels[k]),
                            fmt::format(R"({{"operations":[{{"op":"get","key":"{}"}}]}})", value));
        EXPECT_TRUE(read.contains(value)) << kOperatedModels[k] << " lost " << value;
      }
      const std::string object =
          co_await Insist(world, "S3 GET", fmt::format("/bucket/{}", number));
      EXPECT_TRUE(object == ObjectOf(number)) << "files lost " << value;
    }
  }

  const std::uint64_t seed_;
  testing::Cluster cluster_;
  std::vector<NodeId> members_;  // the oldest first
  int written_ = 0;              // values that every model has acknowledged
  std::string last_;             // the last response, for a failure's message
};

TEST(OperatorSim, FollowingTheVerdictLosesNothing) {
  const char* const given = std::getenv("OPERATOR_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  const std::uint64_t seeds = given == nullptr ? 2 : std::strtoull(given, nullptr, 10);
  for (std::uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    OperatedCluster(seed).Run();
  }
}

TEST(OperatorMutants, VerdictIgnoresChunks) {
  const TestSelection tests{{"sim/server/operator_sim_test.cc"}, "OperatorSim.*"};
  EXPECT_TRUE(Detects(tests, cli::active_health_mutant, cli::HealthMutant::kIgnoreChunks));
}

}  // namespace
}  // namespace coterie::server
