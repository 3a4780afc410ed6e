// The Redis model in whole servers. Each client changes keys of its own, of every type, and knows
// exactly what they must hold, while nodes crash, lose power together and are cut off.
// COTERIE_SIM_SEEDS sets the number of seeds, and COTERIE_SIM_FIRST the first one.

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "runtime/scope.h"
#include "sim/etcd_cluster.h"
#include "sim/http_client.h"
#include "sim/redis_client.h"

namespace coterie::sim::redis_model_test {
namespace {

using runtime::Task;
using runtime::World;
using Words = std::vector<std::string>;
using Kind = RedisReply::Kind;

constexpr std::uint32_t kNodes = 3;
constexpr std::uint32_t kClients = 4;
constexpr std::uint32_t kDatabase = 20;
/// The cluster compares the replicas of keyspaces whose names begin so.
constexpr std::string_view kKeyspace = "ledger-objects";
constexpr Duration kFaults = 12s;
constexpr Duration kRequestTimeout = 5s;
/// Enough for a conversion of several steps.
constexpr std::size_t kUnchangedKeys = 450;
/// Enough for a deletion in the background.
constexpr std::size_t kManyItems = 1200;

enum class Type : std::uint8_t { kString, kList, kSet, kHash, kSortedSet };
constexpr std::array kTypes = {Type::kString, Type::kList, Type::kSet, Type::kHash,
                               Type::kSortedSet};

/// Items are ascending numbers of one width, so every type has them in the same order.
struct Object {
  Words items;
  bool expires = false;
};
using Objects = std::map<std::string, Object>;

Words AddCommand(Type type, const std::string& key, const Words& items) {
  if (type == Type::kString) return {"APPEND", key, fmt::format("{}", fmt::join(items, ""))};
  constexpr std::array kVerbs = {"", "RPUSH", "SADD", "HSET", "ZADD"};
  Words words = {kVerbs[std::to_underlying(type)], key};
  for (const std::string& item : items) {
    words.push_back(item);
    if (type == Type::kHash || type == Type::kSortedSet) words.push_back(item);
  }
  return words;
}

Words RemoveFirstCommand(Type type, const std::string& key, const std::string& item) {
  if (type == Type::kList) return {"LPOP", key};
  if (type == Type::kSortedSet) return {"ZPOPMIN", key};
  return {type == Type::kSet ? "SREM" : "HDEL", key, item};
}

Words ReadCommand(Type type, const std::string& key) {
  if (type == Type::kString) return {"GET", key};
  if (type == Type::kSet) return {"SMEMBERS", key};
  if (type == Type::kHash) return {"HVALS", key};
  return {type == Type::kList ? "LRANGE" : "ZRANGE", key, "0", "-1"};
}

struct Scenario {
  Scenario(std::uint64_t seed, bool starts_shared)
      : random(seed), converts(starts_shared), large_objects(seed % 2 == 0), sim({.seed = seed}) {
    Plan plan;
    plan.seed = seed;
    plan.replicas = kNodes;
    keyspace::Promise promise{.name = std::string(kKeyspace), .redis_database = kDatabase};
    if (!converts) promise.partition = keyspace::Partition::kBySlot;
    cluster = EtcdClusterFactory({promise}, 0, /*varied=*/true)(sim, plan);
    for (std::uint32_t i = 0; i < kNodes; ++i) sim.Start(cluster->node(i), cluster->MainOf(i));
  }

  Random random;
  const bool converts;
  /// Not with odd seeds, whose cache misses make each long scan restart many times.
  const bool large_objects;
  bool loaded = false;
  bool converting = false;
  bool faults = true;
  std::size_t steps = 0;
  std::size_t keys = kUnchangedKeys;  ///< that DBSIZE must count, once all clients have finished
  std::unique_ptr<Cluster> cluster;
  runtime::Simulation sim;
};

/// A connection that moves to another node after an error.
class Session {
 public:
  Session(Scenario* scenario, World* world) : scenario_(scenario), world_(world) {}

  Task<RedisReply> Call(Words words) {
    if (client_ == nullptr) {
      const auto node = static_cast<std::uint32_t>(world_->random().Below(kNodes));
      client_ = scenario_->cluster->NewRedisClient(*world_, node, kDatabase);
    }
    auto reply = co_await client_->Command(std::move(words), kRequestTimeout);
    if (reply && reply->kind != Kind::kError) co_return std::move(*reply);
    client_.reset();
    co_await runtime::Sleep(world_->executor(), 50ms);
    co_return RedisReply{.kind = Kind::kError, .text = {}, .items = {}};
  }

  /// For commands that may be repeated.
  Task<RedisReply> CallUntilAnswered(Words words) {
    for (;;) {
      RedisReply reply = co_await Call(words);
      if (reply.kind != Kind::kError) co_return reply;
    }
  }

  /// Runs `change` exactly once: with it, `counter` goes from `number` - 1 to `number`.
  Task<void> ApplyOnce(std::string counter, std::size_t number, Words change) {
    const std::string before = number == 1 ? "" : std::to_string(number - 1);
    const std::string after = std::to_string(number);
    std::vector<Words> commands = {
        {"UNWATCH"}, {"WATCH", counter},      {"GET", counter}, {"MULTI"},
        change,      {"SET", counter, after}, {"EXEC"}};
    for (std::size_t next = 1;;) {
      const RedisReply reply = co_await Call(commands[next]);
      if (reply.kind == Kind::kArray) co_return;
      if (reply.kind == Kind::kError || next + 1 == commands.size()) {
        next = 0;
        continue;
      }
      if (commands[next++].front() != "GET") continue;
      if (reply.text == after) break;
      EXPECT_EQ(reply.text, before) << counter << " has lost acknowledged writes";
    }
    co_await Call(commands.front());
  }

 private:
  Scenario* const scenario_;
  World* const world_;
  std::unique_ptr<RedisClient> client_;
};

class Owner {
 public:
  Owner(Scenario* scenario, World* world, std::uint32_t number)
      : scenario_(scenario), world_(world), number_(number), session_(scenario, world) {}

  Task<void> Run() {
    Random& random = world_->random();
    while (scenario_->faults) {
      const Type type = kTypes[random.Below(kTypes.size())];
      const std::uint64_t which = random.Below(2);
      Words change = DrawChange(type, KeyOf(type, which), KeyOf(type, 1 - which));
      co_await session_.ApplyOnce(fmt::format("steps/{}", number_), ++steps_, std::move(change));
      if (random.Chance(0.4)) co_await Compare(type, KeyOf(type, random.Below(2)));
      co_await runtime::Sleep(world_->executor(), std::chrono::milliseconds(random.Below(60)));
    }
    for (const Type type : kTypes) {
      co_await Compare(type, KeyOf(type, 0));
      co_await Compare(type, KeyOf(type, 1));
    }
    scenario_->steps += steps_;
    scenario_->keys += objects_.size() + 1;
  }

 private:
  /// The two keys of a type lie at both ends of the order in which keys are converted.
  std::string KeyOf(Type type, std::uint64_t which) const {
    return fmt::format("{}/{}/{}", which == 0 ? 'a' : 'z', number_, std::to_underlying(type));
  }

  /// Applies it to `objects_`.
  Words DrawChange(Type type, const std::string& key, const std::string& other) {
    const auto found = objects_.find(key);
    const std::uint64_t draw = world_->random().Below(found == objects_.end() ? 10 : 20);
    if (draw < 10) {
      Words items(scenario_->large_objects && world_->random().Chance(0.02) ? kManyItems : 2);
      for (std::string& item : items) item = fmt::format("{:015}", ++items_);
      std::ranges::copy(items, std::back_inserter(objects_[key].items));
      return AddCommand(type, key, items);
    }
    Object& object = found->second;
    if (draw < 14 && type != Type::kString) {
      Words words = RemoveFirstCommand(type, key, object.items.front());
      object.items.erase(object.items.begin());
      if (object.items.empty()) objects_.erase(found);
      return words;
    }
    if (draw < 16) {
      object.expires = !object.expires;
      return object.expires ? Words{"EXPIRE", key, "100000"} : Words{"PERSIST", key};
    }
    if (draw < 18) objects_[other] = std::move(object);
    objects_.erase(found);
    return draw < 18 ? Words{"RENAME", key, other} : Words{"DEL", key};
  }

  Task<void> Compare(Type type, std::string key) {
    const auto found = objects_.find(key);
    const Object expected = found == objects_.end() ? Object() : found->second;
    const RedisReply reply = co_await session_.CallUntilAnswered(ReadCommand(type, key));
    Words items;
    for (const RedisReply& item : reply.items) items.push_back(item.text);
    if (type == Type::kSet) std::ranges::sort(items);
    const std::string has = fmt::format("{}{}", reply.text, fmt::join(items, ""));
    const std::string wanted = fmt::format("{}", fmt::join(expected.items, ""));
    EXPECT_TRUE(has == wanted) << key << " has " << has.size() << " bytes, not " << wanted.size();
    Words ttl = {"TTL", key};
    const RedisReply left = co_await session_.CallUntilAnswered(std::move(ttl));
    EXPECT_EQ(left.integer > 0, expected.expires) << key;
    EXPECT_EQ(left.integer == -2, expected.items.empty()) << key;
  }

  Scenario* const scenario_;
  World* const world_;
  const std::uint32_t number_;
  Session session_;
  Objects objects_;
  std::size_t steps_ = 0;
  std::size_t items_ = 0;
};

Task<void> Convert(Scenario* scenario, World* world) {
  co_await runtime::Sleep(world->executor(), 3s);
  for (std::uint32_t attempt = 0; !scenario->converting; ++attempt) {
    const auto response =
        co_await AskAdmin(world, attempt % kNodes, "POST", fmt::format("/keyspaces/{}", kKeyspace),
                          R"({"model":"redis"})", kRequestTimeout);
    scenario->converting = response && response->status == 200;
    if (!scenario->converting) co_await runtime::Sleep(world->executor(), 100ms);
  }
}

Task<void> RunClients(Scenario* scenario, World* world) {
  Session session(scenario, world);
  Words fill = {"MSET"};
  for (std::size_t i = 0; i < kUnchangedKeys; ++i) {
    fill.push_back(fmt::format("m/{}", i));
    fill.push_back(std::to_string(i));
  }
  co_await session.CallUntilAnswered(fill);
  scenario->loaded = true;
  std::vector<std::unique_ptr<Owner>> owners;
  runtime::Scope scope;
  for (std::uint32_t i = 0; i < kClients; ++i)
    scope.Spawn(owners.emplace_back(std::make_unique<Owner>(scenario, world, i))->Run());
  if (scenario->converts) scope.Spawn(Convert(scenario, world));
  while (!scope.empty()) co_await runtime::Sleep(world->executor(), 100ms);
  // Only the Redis model accepts this, so the run does not end without a conversion.
  Words limit = {"CONFIG", "SET", "maxmemory", "10gb"};
  co_await session.CallUntilAnswered(std::move(limit));
  Words read = {"MGET"};
  for (std::size_t i = 1; i < fill.size(); i += 2) read.push_back(fill[i]);
  const RedisReply values = co_await session.CallUntilAnswered(std::move(read));
  EXPECT_EQ(values.items.size(), kUnchangedKeys);
  for (std::size_t i = 0; i < values.items.size(); ++i)
    EXPECT_EQ(values.items[i].text, std::to_string(i));
  Words count = {"DBSIZE"};
  const RedisReply size = co_await session.CallUntilAnswered(std::move(count));
  EXPECT_EQ(size.integer, static_cast<std::int64_t>(scenario->keys));
}

Task<void> InjectFault(Scenario* scenario) {
  runtime::Simulation& sim = scenario->sim;
  const std::uint64_t draw = scenario->random.Below(4);
  const auto victim = static_cast<std::uint32_t>(scenario->random.Below(kNodes));
  std::vector<runtime::NodeHandle> killed;
  for (std::uint32_t i = 0; i < kNodes; ++i) {
    const runtime::NodeHandle node = scenario->cluster->node(i);
    if (draw == 0 && i != victim) sim.CutBoth(node, scenario->cluster->node(victim));
    if (draw == 1 || (draw > 1 && i == victim)) killed.push_back(node);
  }
  for (const runtime::NodeHandle node : killed)
    sim.Kill(node, draw == 3 ? runtime::Death::kProcess : runtime::Death::kMachine);
  co_await runtime::Sleep(sim.executor(),
                          std::chrono::milliseconds(scenario->random.Between(100, 1500)));
  for (const runtime::NodeHandle node : killed) sim.Restart(node);
  sim.HealAll();
}

/// One fault comes within milliseconds of the start of a conversion.
Task<void> InjectFaults(Scenario* scenario) {
  runtime::Simulation& sim = scenario->sim;
  while (!scenario->loaded) co_await runtime::Sleep(sim.executor(), 100ms);
  for (const Instant end = sim.Now() + kFaults;
       sim.Now() < end || scenario->converts != scenario->converting;) {
    const bool converting = scenario->converting;
    const Instant next =
        sim.Now() + std::chrono::milliseconds(scenario->random.Between(1500, 3500));
    while (sim.Now() < next && converting == scenario->converting)
      co_await runtime::Sleep(sim.executor(),
                              std::chrono::milliseconds(scenario->random.Between(1, 40)));
    co_await InjectFault(scenario);
  }
  scenario->faults = false;
}

std::uint64_t Setting(const char* name, std::uint64_t otherwise) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no test changes the environment meanwhile
  const char* const value = std::getenv(name);
  return value == nullptr ? otherwise : text::ParseUnsigned(value).value_or(otherwise);
}

void RunSeeds(bool converts, std::uint64_t seeds) {
  const std::uint64_t first = Setting("COTERIE_SIM_FIRST", 1);
  const std::uint64_t end = first + Setting("COTERIE_SIM_SEEDS", seeds);
  for (std::uint64_t seed = first; seed < end && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    Scenario scenario(seed, converts);
    runtime::Simulation& sim = scenario.sim;
    ASSERT_TRUE(sim.RunUntil([&] { return scenario.cluster->begun(); }, 60s));
    const runtime::NodeHandle clients = sim.AddNode("clients", "10.0.1.1");
    sim.Start(clients, [&scenario](World& world) { return RunClients(&scenario, &world); });
    sim.Spawn(InjectFaults(&scenario));
    ASSERT_TRUE(sim.RunUntil([&] { return sim.finished(clients); }, 120s));
    constexpr std::array<std::uint32_t, kNodes> kAll = {0, 1, 2};
    for (int wait = 0; wait < 60 && !scenario.cluster->Divergence(kAll).empty(); ++wait)
      sim.RunFor(500ms);
    EXPECT_EQ(scenario.cluster->Divergence(kAll), "");
    EXPECT_EQ(scenario.cluster->BrokenInvariant(), "");
    EXPECT_GT(scenario.steps, 50U);
  }
}

TEST(RedisModelSim, CrashesBetweenCheckpointsLoseNothing) { RunSeeds(/*converts=*/false, 2); }
TEST(RedisModelSim, ConversionUnderFaultsLosesNothing) { RunSeeds(/*converts=*/true, 2); }

TEST(RedisModelSimLong, ManySeeds) {
  RunSeeds(/*converts=*/false, 60);
  RunSeeds(/*converts=*/true, 60);
}

}  // namespace
}  // namespace coterie::sim::redis_model_test
