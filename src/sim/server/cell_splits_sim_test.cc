// Redis clients of a leaderless keyspace while its shards split. SPLITS_SEEDS sets the number of
// runs under faults.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/control/operator_control.h"
#include "node/kind/cells.h"
#include "runtime/scope.h"
#include "server/testing/splits.h"
#include "sim/redis_client.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using sim::RedisReply;

constexpr std::uint32_t kSplitsDatabase = 9;
constexpr int kFixedKeys = 300;

/// What a read of one string or member may return; "" stands for none.
struct PossibleValues {
  std::string acknowledged;
  std::set<std::string> unknown;
  void Note(const std::string& value, bool ok) {
    if (ok) acknowledged = value;
    if (!ok) unknown.insert(value);
  }
  bool Allows(const std::string& value) const {
    return value == acknowledged || unknown.contains(value);
  }
};

class CellSplitsRun {
 public:
  CellSplitsRun(std::uint64_t seed, int nodes)
      : nodes_(nodes), cluster_(seed, nodes, [seed](node::NodeConfig& config) {
          config.reactors = 1 + ((seed + config.id.value) % 2);
        }) {
    cluster_.StartAll();
    cluster_.AwaitLeader();
    const std::uint32_t quorum = nodes == 1 ? 1 : 2;
    testing::CreateSplittingKeyspace(cluster_, {.name = "s",
                                                .replication = keyspace::Replication::kLeaderless,
                                                .replicas = nodes == 1 ? 1U : 3U,
                                                .read = quorum,
                                                .write = quorum,
                                                .conflict = keyspace::Conflict::kCrdt,
                                                .durability = keyspace::Durability::kQuorumFsync,
                                                .shards = 1,
                                                .redis_database = kSplitsDatabase});
    cluster_.sim().RunFor(2s);
    cluster_.Ask([this](World& world) { return Fill(&world); });
    cluster_.sim().RunFor(1s);
    cluster_.sim().SetAllLinks({.slow = 0.05, .slow_max = 20ms});
  }

  void StartClients(Duration pause) {
    pause_ = pause;
    cluster_.sim().Start(cluster_.client(), [this](World& world) { return RunClients(&world); });
  }
  /// The clients read all their keys once more.
  void StopClients() {
    stopped_ = true;
    runtime::Simulation& sim = cluster_.sim();
    EXPECT_TRUE(sim.RunUntil([&] { return sim.finished(cluster_.client()); }, 120s));
    sim.Kill(cluster_.client(), runtime::Death::kProcess);
  }

  void InjectFault() {
    runtime::Simulation& sim = cluster_.sim();
    const NodeId victim(sim.random().Between(1, nodes_));
    const bool kills = sim.random().Chance(0.6) && cluster_.servers().contains(victim);
    if (kills) cluster_.Kill(victim, static_cast<runtime::Death>(sim.random().Below(3)));
    for (const auto& [id, other] : cluster_.handles()) {
      if (!kills && id != victim) sim.CutBoth(cluster_.handles().at(victim), other);
    }
    sim.RunFor(
        std::chrono::milliseconds(sim.random().Below(sim.random().Chance(0.5) ? 100 : 6000)));
    sim.HealAll();
    if (kills) cluster_.Start(victim);
    sim.RunFor(2s);
  }

  void ExpectReplicasEqual() {
    cluster_.sim().RunFor(10s);
    const placement::ClusterMapPtr map = testing::NewestControl(cluster_).map();
    for (const placement::Shard& shard : map->Find("s")->shards) {
      std::set<std::uint64_t> digests;
      for (const placement::ShardReplica& replica : shard.replicas) {
        node::Cells& cells = cluster_.servers().at(replica.node)->CellsOf(shard.id);
        ASSERT_TRUE(cells.Serves(shard)) << shard.id.value << " on node " << replica.node.value;
        digests.insert(cells.store().Digest(shard.id).value_or(0));
      }
      EXPECT_EQ(digests.size(), 1U) << "shard " << shard.id.value;
    }
  }

  Task<void> SetLargeKey(World* world) {
    const std::vector<std::string> words{"SET", "large", std::string(200'000, 'x')};
    const RedisReply reply = co_await Ask(world, words);
    EXPECT_EQ(reply.text, "OK");
  }

  testing::Cluster& cluster() { return cluster_; }
  const std::vector<std::string>& errors() const { return errors_; }

 private:
  struct OwnKeys {
    std::map<std::string, PossibleValues> strings;
    std::map<std::string, PossibleValues> members;  // of the set
    std::int64_t added = 0;
    std::int64_t maybe_added = 0;
    std::string set;
    std::string counter;
  };

  /// Through any node. A failure of the connection is an error reply too.
  Task<RedisReply> Ask(World* world, std::vector<std::string> words) {
    const std::string host = fmt::format("10.0.0.{}", world->random().Between(1, nodes_));
    sim::RedisClient client(*world, {host, 6379}, kSplitsDatabase);
    const std::string name = words.front();
    Result<RedisReply> reply = co_await client.Command(std::move(words), 10s);
    if (!reply)
      reply = RedisReply{.kind = RedisReply::Kind::kError, .text = Describe(reply.error())};
    if (reply->kind == RedisReply::Kind::kError) errors_.push_back(name + ": " + reply->text);
    co_return std::move(*reply);
  }
  static bool IsOk(const RedisReply& reply) { return reply.kind != RedisReply::Kind::kError; }

  Task<void> Fill(World* world) {
    std::vector<std::string> words{"MSET"};
    for (int i = 0; i < kFixedKeys; ++i) {
      words.push_back(fmt::format("fixed{}", i));
      words.emplace_back(300, 'v');
    }
    const RedisReply reply = co_await Ask(world, std::move(words));
    EXPECT_EQ(reply.text, "OK");
  }

  Task<void> Write(World* world, OwnKeys* own, std::string key, std::string other) {
    const std::string value = std::to_string(++writes_);
    const std::uint64_t roll = world->random().Below(6);
    const std::vector<std::vector<std::string>> commands{{"SET", key, value},
                                                         {"DEL", key},
                                                         {"MSET", key, value, other, value},
                                                         {"SADD", own->set, key},
                                                         {"SREM", own->set, key},
                                                         {"INCR", own->counter}};
    const RedisReply reply = co_await Ask(world, commands[roll]);
    const bool ok = IsOk(reply);
    if (roll <= 2) own->strings[key].Note(roll == 1 ? "" : value, ok);
    if (roll == 2) own->strings[other].Note(value, ok);
    if (roll == 3 || roll == 4) own->members[key].Note(roll == 3 ? "1" : "", ok);
    if (roll == 5) ++(ok ? own->added : own->maybe_added);
  }

  /// Returns whether all reads had replies.
  Task<bool> Check(World* world, OwnKeys* own, std::string key, std::string other) {
    const std::vector<std::string> get{"MGET", key, other, own->counter};
    const RedisReply values = co_await Ask(world, get);
    if (IsOk(values)) {
      EXPECT_TRUE(own->strings[key].Allows(values.items[0].text)) << key;
      EXPECT_TRUE(own->strings[other].Allows(values.items[1].text)) << other;
      const std::int64_t sum = std::strtoll(values.items[2].text.c_str(), nullptr, 10);
      EXPECT_TRUE(sum >= own->added && sum <= own->added + own->maybe_added) << own->counter;
    }
    const std::vector<std::string> contains{"SISMEMBER", own->set, key};
    const RedisReply member = co_await Ask(world, contains);
    if (IsOk(member)) EXPECT_TRUE(own->members[key].Allows(member.integer == 1 ? "1" : "")) << key;
    co_return IsOk(values) && IsOk(member);
  }

  Task<void> UseOwnKeys(World* world, int number) {
    constexpr std::uint64_t kOwnKeys = 40;
    OwnKeys own{.set = fmt::format("set{}", number), .counter = fmt::format("counter{}", number)};
    const auto key = [number](std::uint64_t i) {
      return fmt::format("k{}.{}", number, i % kOwnKeys);
    };
    while (!stopped_ && !::testing::Test::HasFailure()) {
      const std::uint64_t i = world->random().Below(kOwnKeys);
      co_await Write(world, &own, key(i), key(i + 1));
      if (world->random().Chance(0.3)) co_await Check(world, &own, key(i), key(i + 1));
      co_await runtime::Sleep(world->executor(), pause_);
    }
    for (std::uint64_t i = 0; i < kOwnKeys;) {
      const bool checked = co_await Check(world, &own, key(i), key(i + 1));
      if (checked) ++i;
      if (!checked) co_await runtime::Sleep(world->executor(), 200ms);
    }
  }

  Task<void> ListFixedKeys(World* world) {
    const std::vector<std::string> words{"KEYS", "fixed*"};
    while (!stopped_) {
      const RedisReply keys = co_await Ask(world, words);
      if (IsOk(keys)) EXPECT_EQ(std::ssize(keys.items), kFixedKeys);
      co_await runtime::Sleep(world->executor(), 5 * pause_);
    }
  }

  Task<void> RunClients(World* world) {
    runtime::Scope scope;
    for (int number = 0; number < 4; ++number) scope.Spawn(UseOwnKeys(world, number));
    scope.Spawn(ListFixedKeys(world));
    while (!scope.empty()) co_await runtime::Sleep(world->executor(), 100ms);
  }

  const int nodes_;
  Duration pause_{};
  bool stopped_ = false;
  std::uint64_t writes_ = 0;
  std::vector<std::string> errors_;
  testing::Cluster cluster_;
};

TEST(CellSplitsSim, ClientsSeeNoError) {
  for (const int nodes : {1, 4}) {
    SCOPED_TRACE(nodes);
    CellSplitsRun run(static_cast<std::uint64_t>(nodes), nodes);
    run.StartClients(5ms);
    // A shard that is being moved does not split.
    for (int i = 0; i < 100 && testing::CountShards(run.cluster(), "s") < 6; ++i) {
      testing::SplitUntil(run.cluster(), "s", testing::SplitStage::kEnded);
      run.cluster().sim().RunFor(100ms);
    }
    run.StopClients();
    EXPECT_EQ(testing::CountShards(run.cluster(), "s"), 6U);
    EXPECT_EQ(run.errors(), std::vector<std::string>());
    run.ExpectReplicasEqual();
  }
}

void SplitCellsUnderFaults(std::uint64_t seed) {
  SCOPED_TRACE(seed);
  CellSplitsRun run(seed, 3 + static_cast<int>(seed % 2));
  run.StartClients(50ms);
  for (int i = 0; i < 10 && !::testing::Test::HasFailure(); ++i) {
    testing::SplitUntilAnyStage(run.cluster(), "s");
    run.InjectFault();
  }
  run.StopClients();
  EXPECT_GT(testing::CountShards(run.cluster(), "s"), 1U);
  run.ExpectReplicasEqual();
}

TEST(CellSplitsSim, KeepsWritesUnderFaults) { SplitCellsUnderFaults(1); }

TEST(CellSplitsSim, KeepsWritesUnderFaultsWithMoreSeeds) {
  const char* const given =
      std::getenv("SPLITS_SEEDS");  // NOLINT(concurrency-mt-unsafe): one thread
  const std::uint64_t seeds = given == nullptr ? 30 : std::strtoull(given, nullptr, 10);
  for (std::uint64_t seed = 2; seed <= seeds && !HasFailure(); ++seed) SplitCellsUnderFaults(seed);
}

TEST(CellSplitsSim, ShardsSplitAtTheirLimitButNotForOneLargeKey) {
  CellSplitsRun run(1, 3);
  testing::Cluster& cluster = run.cluster();
  runtime::Simulation& sim = cluster.sim();
  cluster.Ask([&run](World& world) { return run.SetLargeKey(&world); });
  sim.RunFor(25s);
  EXPECT_EQ(testing::CountShards(cluster, "s"), 1U);
  node::OperatorControl& operators = cluster.servers().begin()->second->node().operators();
  ASSERT_TRUE(sim.BlockOn(operators.Set({"s", "split_bytes"}, "32KiB", sim.Now() + 10s)));
  sim.RunFor(30s);
  // Four shards hold about 25 KiB each. The one with the large key splits until little else is
  // left.
  const std::size_t shards = testing::CountShards(cluster, "s");
  EXPECT_GE(shards, 4U);
  EXPECT_LE(shards, 9U);
  const std::uint64_t version = testing::NewestControl(cluster).map()->version;
  sim.RunFor(40s);
  EXPECT_EQ(testing::NewestControl(cluster).map()->version, version);
}

}  // namespace
}  // namespace coterie::server
