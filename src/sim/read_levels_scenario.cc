#include "sim/read_levels_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "check/history.h"
#include "check/sequential.h"
#include "check/session_guarantees.h"
#include "runtime/scope.h"
#include "sim/etcd_cluster.h"
#include "sim/register_client.h"

namespace coterie::sim {
namespace {

using check::Operation;
using runtime::Task;
using runtime::World;

constexpr std::uint32_t kNodes = 4;  // one has no replica
constexpr std::uint32_t kClients = 4;
constexpr std::uint32_t kDatabase = 19;  // SELECT would create a lower one first
constexpr std::uint64_t kKeys = 3;
constexpr Duration kPatience = 4s;

struct Run {
  Run(std::uint64_t s, const keyspace::Promise& promise, const keyspace::ReadConsistency& r)
      : random(s), read(r), sim({.seed = s}) {
    Plan plan;
    plan.seed = s;
    plan.replicas = kNodes;
    cluster = EtcdClusterFactory({promise})(sim, plan);
    for (std::uint32_t i = 0; i < kNodes; ++i) sim.Start(cluster->node(i), cluster->MainOf(i));
    client = sim.AddNode("client", "10.0.1.1");
  }

  Random random;
  const keyspace::ReadConsistency read;
  std::unique_ptr<Cluster> cluster;  // nodes that end with the simulation use it
  runtime::Simulation sim;
  runtime::NodeHandle client;
  check::History history;
  std::uint64_t sessions = 0, moves = 0, values = 0;
  std::uint64_t answered = 0;
  std::uint32_t clients = 0;  // that have not stopped
  bool stop = false;
};

/// One operation, into the history. False: the connection is gone, and with it what the session had
/// seen.
Task<bool> Operate(Run* run, World* world, RegisterClient* client, std::uint64_t session) {
  const std::string key = fmt::format("k{}", run->random.Below(kKeys));
  const bool writes = run->random.Chance(0.35);
  const std::string value = fmt::format("v{}", ++run->values);
  const std::size_t at = run->history.operations.size();
  const bool connected =
      co_await Record(world, client, &run->history,
                      writes ? check::Put(session, key, value) : check::Get(session, key));
  run->answered += run->history.operations[at].outcome == Operation::Outcome::kOk;
  co_return connected;
}

Task<void> Client(Run* run, World* world) {
  std::string token;  // "": its session has ended
  std::uint64_t session = 0;
  while (!run->stop) {
    const auto at = static_cast<std::uint32_t>(run->random.Below(kNodes));
    const auto client =
        NewRedisRegisters(*run->cluster, *world, at, kDatabase, run->read, kPatience);
    const bool goes_on = !token.empty();
    const bool begun = co_await client->Begin(token);
    if (!begun) {
      co_await runtime::Sleep(world->executor(), 20ms);
      continue;
    }
    if (!goes_on) session = ++run->sessions;
    run->moves += goes_on;
    bool connected = true;
    for (std::uint64_t n = run->random.Between(3, 25); connected && n > 0 && !run->stop; --n) {
      connected = co_await Operate(run, world, client.get(), session);
      const auto pause = std::chrono::milliseconds(run->random.Below(60));
      if (run->random.Chance(0.5)) co_await runtime::Sleep(world->executor(), pause);
    }
    token.clear();
    if (connected) token = co_await client->Token();
  }
  --run->clients;
}

Task<void> ClientMain(Run* run, World* world) {
  runtime::Scope scope;
  run->clients = kClients;
  for (std::uint32_t i = 0; i < kClients; ++i) scope.Spawn(Client(run, world));
  while (run->clients > 0) co_await runtime::Sleep(world->executor(), 10ms);
}

/// Something befalls a node, and passes.
void Trouble(Run& run) {
  const auto victim = static_cast<std::uint32_t>(run.random.Below(kNodes));
  const runtime::NodeHandle node = run.cluster->node(victim);
  const std::uint64_t kind = run.random.Below(4);
  if (kind == 0) {
    run.sim.Kill(node, runtime::Death::kMachine);
  } else if (kind == 1) {
    run.sim.Pause(node);
  } else {
    for (std::uint32_t i = 0; i < kNodes; ++i) {
      if (i == victim) continue;
      run.sim.Cut(run.cluster->node(i), node);
      if (kind == 2) run.sim.Cut(node, run.cluster->node(i));
    }
  }
  run.sim.RunFor(std::chrono::milliseconds(run.random.Between(100, 1500)));
  run.sim.HealAll();
  if (kind == 1) run.sim.Resume(node);
  if (!run.sim.running(node)) run.sim.Restart(node);
  run.sim.RunFor(std::chrono::milliseconds(run.random.Between(100, 1500)));
}

/// Reads that showed less than what had been acknowledged before they began.
std::uint64_t StaleIn(const check::History& history) {
  using Kind = check::Step::Kind;
  std::map<std::string, const Operation*> writes;
  for (const Operation& operation : history.operations) {
    if (operation.success[0].kind == Kind::kPut) writes[operation.success[0].value] = &operation;
  }
  return static_cast<std::uint64_t>(
      std::ranges::count_if(history.operations, [&](const Operation& read) {
        const check::Step& step = read.success[0];
        if (step.kind != Kind::kGet || step.seen.empty()) return false;
        const Operation* const seen = writes.at(step.seen[0].value);
        return std::ranges::any_of(writes, [&](const auto& other) {
          const Operation& newer = *other.second;
          return newer.success[0].key == step.key && newer.outcome == Operation::Outcome::kOk &&
                 newer.invoke_ns > seen->return_ns && newer.return_ns < read.invoke_ns;
        });
      }));
}

std::vector<std::string> Judge(const Run& run) {
  std::vector<std::string> problems;
  const auto take = [&](std::string_view judge, const check::Verdict& verdict) {
    if (!verdict.ok()) problems.push_back(fmt::format("{}: {}", judge, verdict.explanation));
  };
  if (run.read.versions > 0) {
    take("bounded", check::CheckBehind(run.history, run.read.versions));
  } else if (run.read.level == keyspace::ReadLevel::kBounded) {
    take("bounded", check::CheckBounded(run.history, run.read.age_ms));
  } else {
    take("sequential", check::CheckSequential(run.history));
    take("causal", check::CheckGuarantees(run.history, check::kCausal));
  }
  return problems;
}

}  // namespace

std::vector<std::string> RunReadLevel(std::uint64_t seed, keyspace::Promise promise,
                                      keyspace::ReadConsistency read, ReadLevelCoverage* coverage) {
  promise.name = "stock";
  promise.redis_database = kDatabase;
  Run run(seed, promise, read);
  const auto told = [&](std::vector<std::string> problems) {
    for (std::string& problem : problems) {
      problem = fmt::format("seed {} {}: {}", seed, ToText(read), problem);
    }
    return problems;
  };
  run.sim.Start(run.client, [&](World& world) { return ClientMain(&run, &world); });
  if (!run.sim.RunUntil([&] { return run.answered > 20; }, 90s)) {
    return told({"it does not serve at first"});
  }
  for (int i = 0; i < 6; ++i) Trouble(run);
  run.stop = true;
  if (!run.sim.RunUntil([&] { return run.sim.finished(run.client); }, 60s)) {
    return told({"the clients never end"});
  }
  if (coverage != nullptr) {
    coverage->reads += run.answered;
    coverage->stale += StaleIn(run.history);
    coverage->moves += run.moves;
  }
  return told(Judge(run));
}

}  // namespace coterie::sim
