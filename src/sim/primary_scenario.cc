#include "sim/primary_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "json/writer.h"
#include "runtime/scope.h"
#include "sim/etcd_cluster.h"
#include "sim/http_client.h"

namespace coterie::sim {
namespace {

using runtime::Task;
using runtime::World;

constexpr std::uint32_t kDatabase = 19;  // SELECT would create a lower one first
constexpr Duration kPatience = 4s;

struct Run {
  Run(std::uint64_t s, const keyspace::Promise& promise, const PrimaryOptions& o)
      : options(o), nodes(promise.replicas + 1), random(s), sim({.seed = s}) {
    Plan plan;
    plan.seed = s;
    plan.replicas = nodes;
    cluster = EtcdClusterFactory({promise}, options.sites)(sim, plan);
    for (std::uint32_t i = 0; i < nodes; ++i) sim.Start(cluster->node(i), cluster->MainOf(i));
    client = sim.AddNode("client", "10.0.1.1");
  }

  const PrimaryOptions options;
  const std::uint32_t nodes;  // one has no replica
  Random random;
  std::unique_ptr<Cluster> cluster;  // nodes that end with the simulation use it
  runtime::Simulation sim;
  runtime::NodeHandle client;
  std::vector<std::string> acknowledged;  // keys; each holds its own name
  std::set<std::string> missed;           // acknowledged, and a later read did not show them
  std::uint64_t reads = 0, altered = 0;
  std::uint64_t next = 0;
  bool stop = false;
  std::uint32_t writers = 0;  // that have not stopped
};

Task<void> WriteAndRead(Run* run, World* world, std::uint32_t at) {
  const auto redis = run->cluster->NewRedisClient(*world, at, kDatabase);
  while (!run->stop) {
    const std::string key = fmt::format("key{}", run->next++);
    std::vector<std::string> words = {"SET", key, key};
    const auto set = co_await redis->Command(std::move(words), kPatience);
    if (set && set->kind == RedisReply::Kind::kSimple) run->acknowledged.push_back(key);
    if (!run->acknowledged.empty()) {
      // The newest of anybody's is what a stale replica lacks.
      const std::size_t back =
          run->random.Below(std::min<std::size_t>(run->acknowledged.size(), 3));
      const std::string known = run->acknowledged[run->acknowledged.size() - 1 - back];
      words = {"GET", known};
      const auto read = co_await redis->Command(std::move(words), kPatience);
      const bool answered = read && read->kind != RedisReply::Kind::kError;
      run->reads += answered;
      if (answered && read->text != known) run->missed.insert(known);
    }
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(run->random.Below(80)));
  }
  --run->writers;
}

/// Has the keyspace wait for all copies, or for one, again and again: neither may lose anything.
Task<void> Alter(Run* run, World* world) {
  while (!run->stop) {
    const auto pause = std::chrono::milliseconds(run->random.Between(200, 2000));
    co_await runtime::Sleep(world->executor(), pause);
    const auto at = static_cast<std::uint32_t>(run->random.Below(run->nodes));
    const char* const ack = run->random.Chance(0.5) ? "sync" : "semi-sync";
    const json::Object change{{"ack", ack}};
    const auto altered =
        co_await AskAdmin(world, at, "POST", "/keyspaces/stock", change.text(), kPatience);
    run->altered += altered && altered->status == 200;
  }
}

Task<void> ClientMain(Run* run, World* world) {
  runtime::Scope scope;
  if (run->options.alters) scope.Spawn(Alter(run, world));
  run->writers = run->nodes;
  for (std::uint32_t i = 0; i < run->nodes; ++i) scope.Spawn(WriteAndRead(run, world, i));
  while (run->writers > 0) co_await runtime::Sleep(world->executor(), 10ms);
}

/// Something befalls the primary, or now and then another node.
void Trouble(Run& run) {
  std::uint32_t victim = run.cluster->PrimaryOf("stock").value_or(0);
  if (run.random.Chance(run.options.sites == 0 ? 0.2 : 0.6))
    victim = static_cast<std::uint32_t>(run.random.Below(run.nodes));
  const runtime::NodeHandle node = run.cluster->node(victim);
  const Duration length = std::chrono::milliseconds(run.random.Between(100, 4000));
  const std::uint64_t kind = run.random.Below(run.options.sites == 0 ? 4 : 5);
  if (kind == 0) {
    run.sim.Kill(node,
                 run.random.Chance(0.5) ? runtime::Death::kMachine : runtime::Death::kProcess);
  } else if (kind == 1) {
    run.sim.Pause(node);
  } else if (kind == 4) {  // one link of many
    const auto other = static_cast<std::uint32_t>(run.random.Below(run.nodes));
    if (other != victim) run.sim.Cut(node, run.cluster->node(other));
  } else {
    for (std::uint32_t i = 0; i < run.nodes; ++i) {
      if (i == victim) continue;
      run.sim.Cut(node, run.cluster->node(i));
      if (kind == 2) run.sim.Cut(run.cluster->node(i), node);
    }
  }
  run.sim.RunFor(length);
  run.sim.HealAll();
  if (kind == 1) run.sim.Resume(node);
  if (!run.sim.running(node)) run.sim.Restart(node);
  run.sim.RunFor(std::chrono::milliseconds(run.random.Between(100, 3000)));
}

struct Ending {
  std::set<std::string> there;
  std::optional<Result<std::set<std::string>>> lost;
};

/// What is there in the end, by a node that has answered all.
Task<void> ReadAll(Run* run, World* world, Ending* ending) {
  const auto redis = run->cluster->NewRedisClient(*world, 0, kDatabase);
  for (std::uint64_t i = 0; i < run->next; ++i) {
    const std::string key = fmt::format("key{}", i);
    for (;;) {
      std::vector<std::string> words = {"GET", key};
      const auto read = co_await redis->Command(std::move(words), kPatience);
      if (read && read->kind != RedisReply::Kind::kError) {
        if (read->text == key) ending->there.insert(key);
        break;
      }
    }
  }
}

Task<void> AskLost(Run* run, Ending* ending) {
  auto lost = co_await run->cluster->LostValues("stock");
  ending->lost = std::move(lost);
}

}  // namespace

std::vector<std::string> RunPrimary(std::uint64_t seed, keyspace::Promise promise,
                                    PrimaryCoverage* coverage, PrimaryOptions options) {
  promise.name = "stock";
  promise.redis_database = kDatabase;
  const bool async = promise.ack == keyspace::Ack::kAsync;
  Run run(seed, promise, options);
  const auto fail = [&](std::string what) {
    return std::vector{fmt::format("seed {} {}: {}", seed, ToText(promise.ack), what)};
  };
  if (!run.sim.RunUntil([&] { return run.cluster->PrimaryOf("stock").has_value(); }, 60s)) {
    return fail("there is no primary");
  }
  run.sim.Start(run.client, [&](World& world) { return ClientMain(&run, &world); });
  if (!run.sim.RunUntil([&] { return run.acknowledged.size() > 20; }, 30s)) {
    return fail("it does not serve at first");
  }
  std::uint64_t successors = 0, relayed = 0;
  for (int i = 0; i < 6; ++i) {
    const auto before = run.cluster->PrimaryOf("stock");
    Trouble(run);
    successors += run.cluster->PrimaryOf("stock") != before;
    relayed += run.cluster->RelayedOf("stock");
  }
  const std::size_t before = run.acknowledged.size();
  if (!run.sim.RunUntil([&] { return run.acknowledged.size() > before + 20; }, 60s)) {
    return fail("it does not serve again");
  }
  run.sim.RunFor(10s);  // whoever was away has been rewound
  run.stop = true;
  if (!run.sim.RunUntil([&] { return run.sim.finished(run.client); }, 60s)) {
    return fail("the clients never end");
  }
  Ending ending;
  run.sim.Kill(run.client, runtime::Death::kProcess);
  run.sim.Start(run.client, [&](World& world) { return ReadAll(&run, &world, &ending); });
  run.sim.Spawn(AskLost(&run, &ending));
  const auto ended = [&] { return run.sim.finished(run.client) && ending.lost.has_value(); };
  if (!run.sim.RunUntil(ended, 300s)) return fail("what is there cannot be read");
  if (!*ending.lost) return fail(Describe(ending.lost->error()));
  const std::set<std::string>& lost = **ending.lost;
  std::vector<std::string> problems;
  std::uint64_t gone = 0;
  for (const std::string& key : run.acknowledged) {
    const bool there = ending.there.contains(key);
    gone += !there;
    if (!there && !async) problems.push_back(key + " was acknowledged, and is gone");
    if (!there && async && !lost.contains(key))
      problems.push_back(key + " is gone, and not listed");
    if (there && run.missed.contains(key)) {
      problems.push_back(key + " is there, and a read after its acknowledgement missed it");
    }
  }
  if (coverage != nullptr) {
    coverage->acknowledged += run.acknowledged.size();
    coverage->reads += run.reads;
    coverage->lost += gone;
    coverage->successors += successors;
    coverage->altered += run.altered;
    coverage->relayed += relayed;
    coverage->states += run.cluster->StatesPassedOn("stock");
  }
  for (std::string& problem : problems) {
    problem = fmt::format("seed {} {}: {}", seed, ToText(promise.ack), problem);
  }
  return problems;
}

}  // namespace coterie::sim
