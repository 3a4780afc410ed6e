// Raft groups on several reactors: clients see no difference, also while replicas move between
// reactors and nodes crash.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <charconv>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/random.h"
#include "node/host/shard_locator.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_group.h"
#include "runtime/scope.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::AskRedis;
using testing::Cluster;

constexpr std::size_t kRangeCount = 6;

/// Key `number` is in the range shard `number`.
char KeyOfRange(std::size_t number) { return static_cast<char>('a' + number); }

/// Bounds of a counter: increments that were acknowledged, and those that were sent.
struct Tally {
  std::int64_t acknowledged = 0;
  std::int64_t sent = 0;
};

/// The reply to one command that returns an integer; nullopt: there was none.
Task<std::optional<std::int64_t>> AskInteger(World* world, std::uint64_t node, std::size_t database,
                                             std::string line) {
  constexpr std::string_view kBefore = "+OK\r\n:";
  std::string replies;
  line = fmt::format("SELECT {}\r\n{}\r\n", database, line);
  co_await AskRedis(world, fmt::format("10.0.0.{}", node), std::move(line), &replies);
  if (!replies.starts_with(kBefore)) co_return std::nullopt;
  std::int64_t number = 0;
  std::from_chars(replies.data() + kBefore.size(), replies.data() + replies.size(), number);
  co_return number;
}

/// A command with each of `count` keys of the first range, followed by `value` unless that is
/// empty.
std::string CommandOnManyKeys(std::string_view name, std::size_t count, std::string_view value) {
  std::string command =
      fmt::format("*{}\r\n${}\r\n{}", 1 + (count * (value.empty() ? 1 : 2)), name.size(), name);
  for (std::size_t n = 0; n < count; ++n) {
    command += fmt::format("\r\n$7\r\n{}{:06}", KeyOfRange(0), n);
    if (!value.empty()) command += fmt::format("\r\n${}\r\n{}", value.size(), value);
  }
  return command;
}

Task<void> ExpectInteger(World* world, std::string command, std::int64_t expected) {
  const auto value = co_await AskInteger(world, 1, 7, std::move(command));
  EXPECT_EQ(value, expected);
}

Task<void> ExpectMove(Server* server, ShardId shard, std::size_t reactor) {
  const Status moved = co_await server->MoveReplica(shard, reactor);
  EXPECT_TRUE(moved) << Describe(moved.error());
}

Task<void> CreateRanges(node::Control* control, World* world) {
  keyspace::Promise promise{.name = "bank", .partition = keyspace::Partition::kRange};
  promise.replicas = static_cast<std::uint32_t>(control->map()->nodes.size());
  promise.redis_database = 7;
  for (std::size_t i = 1; i < kRangeCount; ++i) promise.split_at.emplace_back(1, KeyOfRange(i));
  const Status made = co_await control->CreateKeyspace(std::move(promise), world->Now() + 10s);
  EXPECT_TRUE(made) << Describe(made.error());
}

/// One keyspace for each counter, Raft and primary-backup in turns if there are several nodes.
Task<void> CreateKeyValues(node::Control* control, World* world) {
  for (std::uint32_t i = 0; i < kRangeCount; ++i) {
    keyspace::Promise promise{.name = fmt::format("counter{}", i)};
    if (i % 2 == 1 && control->map()->nodes.size() > 1)
      promise.replication = keyspace::Replication::kPrimary;
    promise.replicas = std::min(static_cast<std::uint32_t>(control->map()->nodes.size()), 3U);
    promise.redis_database = 7 + i;
    const Status made = co_await control->CreateKeyspace(std::move(promise), world->Now() + 10s);
    EXPECT_TRUE(made) << Describe(made.error());
  }
}

class ReactorsTest : public ::testing::Test {
 protected:
  void Begin(std::uint64_t seed, std::vector<std::uint32_t> reactors) {
    cluster_.reset();
    random_ = Random(seed);
    nodes_ = reactors.size();
    tallies_ = {};
    cluster_ = std::make_unique<Cluster>(seed, nodes_, [&](node::NodeConfig& config) {
      config.reactors = reactors[config.id.value - 1];
    });
    cluster_->StartAll();
    node::Control& control = cluster_->servers().at(cluster_->AwaitLeader())->node().control();
    cluster_->sim().RunFor(3s);
    cluster_->Ask([&](World& world) {
      return (key_value_ ? CreateKeyValues : CreateRanges)(&control, &world);
    });
    cluster_->sim().RunFor(3s);
  }

  Server& First() { return *cluster_->servers().at(NodeId(1)); }
  ShardId Range(std::size_t number) {
    const placement::ClusterMapPtr map = First().node().control().map();
    if (key_value_) return map->Find(fmt::format("counter{}", number))->shards.front().id;
    return map->Find("bank")->shards.at(number).id;
  }
  std::vector<std::size_t> Placement() {
    std::vector<std::size_t> reactors(kRangeCount);
    for (std::size_t i = 0; i < kRangeCount; ++i) {
      reactors[i] = First().node().locator().ReactorOf(Range(i));
      EXPECT_NE(First().ReplicaOf(Range(i)), nullptr);
    }
    return reactors;
  }

  void RestartFirst(std::uint32_t reactors) {
    cluster_->Kill(NodeId(1), runtime::Death::kPowerOff);
    cluster_->config(NodeId(1)).reactors = reactors;
    cluster_->Start(NodeId(1));
    ASSERT_TRUE(cluster_->sim().RunUntil([this] { return IsFirstUp(); }, 30s));
  }
  bool IsFirstUp() { return cluster_->servers().contains(NodeId(1)); }

  Task<void> Increment(World* world, std::size_t range) {
    Tally& tally = tallies_.at(range);
    ++tally.sent;
    const std::int64_t least = tally.acknowledged + 1;
    const std::uint64_t node = 1 + random_.Below(nodes_);
    const auto value = co_await AskInteger(world, node, key_value_ ? 7 + range : 7,
                                           fmt::format("INCR {}", KeyOfRange(range)));
    if (!value) co_return;
    ++tally.acknowledged;
    EXPECT_GE(*value, least) << "an acknowledged increment was lost";
    EXPECT_LE(*value, tally.sent) << "an increment was applied twice";
  }
  Task<void> IncrementForever(World* world, std::size_t range) {
    for (;;) {
      co_await Increment(world, range);
      co_await runtime::Sleep(world->executor(), 5ms);
    }
  }
  Task<void> IncrementAll(World* world, std::vector<std::size_t> ranges) {
    runtime::Scope clients;
    for (const std::size_t range : ranges) clients.Spawn(IncrementForever(world, range));
    co_await runtime::Notification(world->executor()).Wait();
  }
  void StartClients(const std::vector<std::size_t>& ranges = {0, 1, 2, 3, 4, 5}) {
    cluster_->sim().Start(cluster_->client(),
                          [this, ranges](World& world) { return IncrementAll(&world, ranges); });
  }
  /// Whether every counter is incremented again.
  bool AllProgress() {
    const auto before = tallies_;
    const auto later = [](const Tally& now, const Tally& then) {
      return now.acknowledged > then.acknowledged + 1;
    };
    return cluster_->sim().RunUntil([&] { return std::ranges::equal(tallies_, before, later); },
                                    30s);
  }

  /// On the first node; it ends with the node's process.
  Task<void> MoveForever() {
    for (;;) {
      const ShardId shard = Range(random_.Below(kRangeCount));
      const std::size_t reactors = First().node().config().reactors;
      const std::size_t to = (First().node().locator().ReactorOf(shard) + 1) % reactors;
      const Status moved = co_await First().MoveReplica(shard, to);
      if (moved) ++moves_;
      co_await runtime::Sleep(First().node().world().executor(), 2ms);
    }
  }
  void StartMoves() { First().node().locator().reactor(0).lane->scope().Spawn(MoveForever()); }

  Random random_{0};
  bool key_value_ = false;  // the counters are in keyspaces of their own, not in ranges
  std::size_t nodes_ = 0;
  std::array<Tally, kRangeCount> tallies_{};
  std::size_t moves_ = 0;
  std::unique_ptr<Cluster> cluster_;
};

TEST_F(ReactorsTest, ShardsKeepTheirReactorsWhateverNumberANodeIsStartedWith) {
  Begin(1, {3});
  const std::vector<std::size_t> placed = Placement();
  EXPECT_EQ(std::set(placed.begin(), placed.end()).size(), 3U);
  for (const std::uint32_t reactors : {1U, 4U, 2U}) {
    RestartFirst(reactors);
    EXPECT_EQ(Placement(), placed);
    StartClients();
    EXPECT_TRUE(AllProgress()) << reactors;
    cluster_->sim().Kill(cluster_->client(), runtime::Death::kProcess);
  }
}

TEST_F(ReactorsTest, KeyValueKeyspacesSurvivePowerLossAndAnyNumberOfReactors) {
  key_value_ = true;
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    SCOPED_TRACE(seed);
    const std::uint32_t first = seed % 4 == 0 ? 1 : 3;
    Begin(seed, seed % 3 == 0 ? std::vector{first} : std::vector{first, 2U, 4U});
    const std::vector<std::size_t> placed = Placement();
    EXPECT_EQ(std::set(placed.begin(), placed.end()).size(), first);
    StartClients();
    for (const std::uint32_t reactors : {1U, 4U, 2U}) {
      cluster_->sim().RunFor(std::chrono::microseconds(random_.Below(300'000)));
      RestartFirst(reactors);
      cluster_->sim().Kill(cluster_->client(), runtime::Death::kProcess);
      StartClients();
      ASSERT_TRUE(AllProgress()) << reactors;
      if (reactors > 1) StartMoves();
      EXPECT_EQ(Placement(), placed);
    }
  }
  EXPECT_EQ(moves_, 0U);
}

TEST_F(ReactorsTest, NoRequestFailsWhileReplicasMove) {
  for (const auto& reactors : std::vector<std::vector<std::uint32_t>>{{2}, {3, 2, 1}}) {
    Begin(2, reactors);
    moves_ = 0;
    StartClients();
    StartMoves();
    ASSERT_TRUE(cluster_->sim().RunUntil([this] { return moves_ >= 10; }, 60s));
    EXPECT_TRUE(AllProgress());
    for (const Tally& tally : tallies_) EXPECT_LE(tally.sent, tally.acknowledged + 1);
  }
}

TEST_F(ReactorsTest, PowerLossDuringAMoveLosesNothing) {
  constexpr std::uint64_t kSeeds = 30;
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    // A single node has no other replica that could repair a loss.
    Begin(seed,
          seed % 3 == 0 ? std::vector<std::uint32_t>{3, 2, 4} : std::vector<std::uint32_t>{3});
    StartClients();
    for (int round = 0; round < 3; ++round) {
      StartMoves();
      cluster_->sim().RunFor(std::chrono::microseconds(random_.Below(300'000)));
      RestartFirst(2 + static_cast<std::uint32_t>(random_.Below(3)));
      // They would wait forever for replies from before the power loss.
      cluster_->sim().Kill(cluster_->client(), runtime::Death::kProcess);
      StartClients();
      ASSERT_TRUE(AllProgress());
    }
  }
  EXPECT_GT(moves_, kSeeds);
}

TEST_F(ReactorsTest, ACommittedRunMovesBeforeItIsConverted) {
  constexpr std::size_t kKeys = 10'000;  // so many are streamed
  Begin(1, {2});
  const ShardId shard = Range(0);
  const node::ShardLocator& locator = First().node().locator();
  const std::size_t from = locator.ReactorOf(shard);
  const auto unconverted = [&](std::size_t reactor) -> std::uint64_t {
    const auto* const group =
        dynamic_cast<node::RangeGroup*>(locator.reactor(reactor).groups->range(shard));
    return group == nullptr ? 0 : group->store().unconverted().records;
  };
  cluster_->Ask([](World& world) {
    return ExpectInteger(&world, CommandOnManyKeys("MSETNX", kKeys, "v"), 1);
  });
  ASSERT_TRUE(cluster_->sim().RunUntil([&] { return unconverted(from) > 0; }, 30s));
  locator.reactor(0).lane->scope().Spawn(ExpectMove(&First(), shard, 1 - from));
  ASSERT_TRUE(cluster_->sim().RunUntil([&] { return unconverted(1 - from) > 0; }, 30s));
  ASSERT_TRUE(cluster_->sim().RunUntil([&] { return unconverted(1 - from) == 0; }, 30s));
  const auto count = [](World& world) {
    return ExpectInteger(&world, CommandOnManyKeys("EXISTS", kKeys, ""), kKeys);
  };
  cluster_->Ask(count);
  RestartFirst(2);
  cluster_->Ask(count);
}

TEST_F(ReactorsTest, BusyShardsSpreadToReactorsThatARestartHasAdded) {
  Begin(3, {1});
  RestartFirst(2);
  StartClients();
  cluster_->sim().RunFor(15s);
  const std::vector<std::size_t> placed = Placement();
  EXPECT_EQ(std::ranges::count(placed, 1U), 3);
  cluster_->sim().RunFor(10s);
  EXPECT_EQ(Placement(), placed);
}

}  // namespace
}  // namespace coterie::server
