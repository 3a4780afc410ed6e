#include "sim/session_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>

#include "sim/etcd_cluster.h"
#include "sim/redis_workload.h"

namespace coterie::sim {
namespace {

using runtime::Task;
using runtime::World;

constexpr std::uint32_t kNodes = 5;
constexpr std::uint64_t kKeys = 12;

std::string KeyOf(std::uint64_t i) { return fmt::format("key{}", i); }

/// A cluster, a client node, and what that is to do: the main below, one command after another.
struct Run {
  /// The client uses the keyspace `own` if there is one.
  explicit Run(std::uint64_t s, const std::vector<keyspace::Promise>& own = {})
      : seed(s),
        database(own.empty() ? kCartDatabase : own.front().redis_database),
        random(s),
        sim({.seed = s}) {
    Plan plan;
    plan.seed = seed;
    plan.replicas = kNodes;
    cluster = EtcdClusterFactory(own)(sim, plan);
    for (std::uint32_t i = 0; i < kNodes; ++i) sim.Start(cluster->node(i), cluster->MainOf(i));
    at = static_cast<std::uint32_t>(random.Below(kNodes));
    client = sim.AddNode("client", "10.0.1.1");
    sim.Start(client, [this](World& world) { return Main(this, &world); });
  }

  static Task<void> Main(Run* run, World* world) {
    const auto redis = run->cluster->NewRedisClient(*world, run->at, run->database);
    for (;;) {
      if (!run->next) {
        co_await runtime::Sleep(world->executor(), 1ms);
        continue;
      }
      std::vector<std::string> words = *std::exchange(run->next, std::nullopt);
      auto reply = co_await redis->Command(std::move(words), 8s);
      run->reply =
          reply ? std::move(*reply)
                : RedisReply{.kind = RedisReply::Kind::kError, .text = Describe(reply.error())};
    }
  }

  RedisReply Ask(std::vector<std::string> words) {
    reply.reset();
    next = std::move(words);
    if (!sim.RunUntil([&] { return reply.has_value(); }, 20s)) return {.text = "(no answer)"};
    return *reply;
  }

  /// Every key has been written once; sessions are spoken by all.
  bool Begin() {
    for (int tries = 0; tries < 600; ++tries) {
      if (Ask({"SET", "warm", "1"}).kind == RedisReply::Kind::kSimple) break;
      sim.RunFor(100ms);
    }
    sim.RunFor(15s);
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      if (Ask({"SET", KeyOf(i), "0"}).kind != RedisReply::Kind::kSimple) return false;
    }
    sim.RunFor(1s);
    return true;
  }

  /// One that the client is not connected to.
  std::uint32_t Other() {
    const auto i = static_cast<std::uint32_t>(random.Below(kNodes - 1));
    return i < at ? i : i + 1;
  }

  const std::uint64_t seed;
  const std::uint32_t database;
  Random random;
  std::unique_ptr<Cluster> cluster;  // nodes that end with the simulation use it
  runtime::Simulation sim;
  std::uint32_t at = 0;
  runtime::NodeHandle client;
  std::optional<std::vector<std::string>> next;
  std::optional<RedisReply> reply;
  bool held = false;  ///< a node is held back
};

Task<void> HoldBack(Run* run, std::uint32_t node) {
  run->held = true;
  run->sim.Pause(run->cluster->node(node));
  co_await runtime::Sleep(run->sim.executor(),
                          std::chrono::milliseconds(run->random.Between(120, 250)));
  run->sim.Resume(run->cluster->node(node));
  run->held = false;
}

/// What the client has done to one key.
struct Known {
  long written = 0;  ///< at least so much was acknowledged, or shown
  long attempted = 0;
};

}  // namespace

std::vector<std::string> RunSession(std::uint64_t seed) {
  Run run(seed);
  if (!run.Begin()) return {"the cluster does not serve"};
  std::vector<std::string> problems;
  std::map<std::uint64_t, Known> keys;
  int reads = 0;
  std::uint64_t last = 0;
  for (int step = 0; step < 400; ++step) {
    if (run.random.Chance(0.02)) run.sim.HealAll();
    const std::uint32_t from = run.Other();
    const std::uint32_t to = run.Other();
    if (from != to && run.random.Chance(0.2)) {
      run.sim.Cut(run.cluster->node(from), run.cluster->node(to));
    }
    const bool writes = run.random.Chance(0.4);
    const std::uint64_t i = !writes && run.random.Chance(0.5) ? last : run.random.Below(kKeys);
    Known& key = keys[last = i];
    if (writes) {
      const long value = ++key.attempted;
      const RedisReply reply = run.Ask({"SET", KeyOf(i), std::to_string(value)});
      if (reply.kind == RedisReply::Kind::kSimple) key.written = value;
      // Whoever took it is held back before it has told the others much.
      if (!run.held && run.random.Chance(0.5)) run.sim.Spawn(HoldBack(&run, run.Other()));
      continue;
    }
    const RedisReply reply = run.Ask({"GET", KeyOf(i)});
    if (reply.kind != RedisReply::Kind::kBulk) continue;
    const long shown = std::atol(reply.text.c_str());
    ++reads;
    if (shown < key.written) {
      problems.push_back(fmt::format("seed {} step {}: n{} showed {} of {}, which was at {}", seed,
                                     step, run.at + 1, shown, KeyOf(i), key.written));
    }
    key.written = std::max(key.written, shown);
  }
  if (reads < 100) problems.push_back(fmt::format("seed {}: {} reads were answered", seed, reads));
  return problems;
}

std::vector<std::string> RunReadAtLaggingReplica(std::uint64_t seed) {
  Run run(seed);
  if (!run.Begin()) return {"the cluster does not serve"};
  std::vector<std::string> problems;
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    // The write goes to one of them, and the scenario does not know which.
    for (std::uint32_t node = 0; node < kNodes; ++node) {
      if (node == run.at) continue;
      for (std::uint32_t to = 0; to < kNodes; ++to) {
        if (to != node && to != run.at) run.sim.Cut(run.cluster->node(node), run.cluster->node(to));
      }
      const std::string value = std::to_string(node + 1);
      const bool written = run.Ask({"SET", KeyOf(i), value}).kind == RedisReply::Kind::kSimple;
      run.sim.Spawn(HoldBack(&run, node));
      const RedisReply reply = run.Ask({"GET", KeyOf(i)});
      if (!written || reply.text != value) {
        problems.push_back(fmt::format("seed {}: {} is \"{}\" after a write of {}{}", seed,
                                       KeyOf(i), reply.text, value, written ? "" : " that failed"));
      }
      run.sim.HealAll();
      run.sim.RunFor(2s);
    }
  }
  return problems;
}

std::vector<std::string> RunSilentNode(std::uint64_t seed) {
  Run run(seed);
  if (!run.Begin()) return {"the cluster does not serve"};
  std::vector<std::string> problems;
  const std::uint32_t silent = run.Other();
  run.sim.Pause(run.cluster->node(silent));
  for (std::uint64_t i = 0; i < 2 * kKeys; ++i) {
    const Instant begun = run.sim.Now();
    const RedisReply reply = run.Ask({"SET", KeyOf(i), "1"});
    const Duration took = run.sim.Now() - begun;
    if (took <= 3s) continue;
    problems.push_back(fmt::format("seed {}: SET {} was answered \"{}\" after {} ms", seed,
                                   KeyOf(i), reply.text, took / 1ms));
  }
  return problems;
}

namespace {

/// Writes every key twice, while one node that may be asked to is silent. Those whose first write
/// was given up, its outcome unknown, and whose second was acknowledged.
std::vector<std::uint64_t> WriteTwice(Run& run) {
  std::vector<std::uint64_t> given_up;
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    if (run.Ask({"SET", KeyOf(i), "older"}).kind == RedisReply::Kind::kSimple) continue;
    const RedisReply again = run.Ask({"SET", KeyOf(i), "newer"});
    if (again.kind == RedisReply::Kind::kSimple) given_up.push_back(i);
  }
  return given_up;
}

std::vector<std::string> NotNewer(Run& run, const std::vector<std::uint64_t>& keys) {
  std::vector<std::string> problems;
  for (const std::uint64_t i : keys) {
    const RedisReply reply = run.Ask({"GET", KeyOf(i)});
    if (reply.text == "newer") continue;
    problems.push_back(fmt::format("seed {}: {} is \"{}\"", run.seed, KeyOf(i), reply.text));
  }
  return problems;
}

}  // namespace

std::vector<std::string> RunLateWrites(std::uint64_t seed) {
  Run run(seed);
  if (!run.Begin()) return {"the cluster does not serve"};
  const std::uint32_t silent = run.Other();
  run.sim.Pause(run.cluster->node(silent));
  const std::vector<std::uint64_t> given_up = WriteTwice(run);
  run.sim.Resume(run.cluster->node(silent));
  run.sim.RunFor(3s);
  return NotNewer(run, given_up);
}

std::vector<std::string> RunWritesThatWait(std::uint64_t seed) {
  constexpr Duration kHop = 20ms;
  Run run(seed, {{.name = "quorum",
                  .replication = keyspace::Replication::kLeaderless,
                  .read = 2,
                  .write = 2,
                  .conflict = keyspace::Conflict::kCrdt,
                  .redis_database = 9}});
  if (!run.Begin()) return {"the cluster does not serve"};
  run.sim.SetAllLinks({.delay_min = kHop, .delay_max = kHop});
  std::vector<std::uint64_t> given_up;
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    for (std::uint32_t node = 0; node < kNodes && given_up.size() < 2; ++node) {
      if (node == run.at) continue;
      run.reply.reset();
      run.next = std::vector<std::string>{"SET", KeyOf(i), "older"};
      run.sim.RunFor(3 * kHop);  // a forwarded write arrives after two
      run.sim.Pause(run.cluster->node(node));
      run.sim.RunUntil([&] { return run.reply.has_value(); }, 20s);
      const bool replaced = run.reply && run.reply->kind == RedisReply::Kind::kError &&
                            run.Ask({"SET", KeyOf(i), "newer"}).kind == RedisReply::Kind::kSimple;
      run.sim.Resume(run.cluster->node(node));
      run.sim.RunFor(replaced ? 5s : 100ms);
      if (!replaced) continue;
      given_up.push_back(i);
      break;
    }
  }
  if (given_up.empty()) return {"no write was given up"};
  return NotNewer(run, given_up);
}

std::vector<std::string> RunSlowStart(std::uint64_t seed) {
  Run run(seed);
  if (!run.Begin()) return {"the cluster does not serve"};
  const std::uint32_t slow = run.Other();
  for (std::uint32_t i = 0; i < kNodes; ++i) run.sim.Kill(run.cluster->node(i));
  run.sim.SetDisk(run.cluster->node(slow), {.slow = 1, .slow_max = 400ms});
  for (std::uint32_t i = 0; i < kNodes; ++i) run.sim.Restart(run.cluster->node(i));
  const std::vector<std::uint64_t> given_up = WriteTwice(run);
  run.sim.SetDisk(run.cluster->node(slow), {});
  run.sim.RunFor(10s);
  return NotNewer(run, given_up);
}

}  // namespace coterie::sim
