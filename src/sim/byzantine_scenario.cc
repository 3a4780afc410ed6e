#include "sim/byzantine_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "check/linearizable.h"
#include "consensus/pbft/codec.h"
#include "keyspace/pbft.h"
#include "model/proven/asker.h"
#include "runtime/disk.h"
#include "runtime/scope.h"
#include "security/base64.h"
#include "sim/etcd_cluster.h"
#include "sim/http_client.h"
#include "sim/workload.h"

namespace coterie::sim {
namespace {

using proven::Op;
using runtime::Task;
using runtime::World;

constexpr std::uint32_t kNodes = 5;  // one has no replica
constexpr std::uint32_t kReplicas = 4;
constexpr std::uint64_t kClients = 3;
constexpr Duration kPatience = 3s;
constexpr std::array<std::string_view, 8> kBehaviours = {
    "honest", "silent", "equivocate", "slow", "lie-state", "bad-view-change", "replay", "censor"};

std::string Bytes32(Random& random) {
  std::string bytes;
  while (bytes.size() < 32) bytes += static_cast<char>(random.Below(256));
  return bytes;
}

/// What follows `"name":"` in a flat JSON object, up to the next quote, decoded.
std::string MemberOf(std::string_view json, std::string_view name) {
  const std::string begin = fmt::format("\"{}\":\"", name);
  const std::size_t at = json.find(begin);
  if (at == std::string_view::npos) return "";
  json.remove_prefix(at + begin.size());
  return security::FromBase64(json.substr(0, json.find('"'))).value_or("");
}

struct Run {
  Run(std::uint64_t seed, std::function<void(std::string_view)> log)
      : random(seed), sim({.seed = seed, .log = std::move(log)}) {
    Plan plan;
    plan.seed = seed;
    plan.replicas = kNodes;
    cluster = EtcdClusterFactory({{.name = "vault",
                                   .replication = keyspace::Replication::kPbft,
                                   .replicas = kReplicas,
                                   .redis_database = 9}},
                                 0, /*varied=*/true)(sim, plan);
    client = sim.AddNode("client", "10.0.1.1");
    for (std::uint64_t i = 0; i < kClients; ++i) keys.push_back(Bytes32(random));
  }

  Random random;
  std::unique_ptr<Cluster> cluster;  // nodes that end with the simulation use it
  runtime::Simulation sim;
  runtime::NodeHandle client;
  std::vector<std::string> keys;  ///< of clients; the first one owns the keyspace
  std::shared_ptr<proven::Lineage> lineage;
  Recorder recorder;
  std::vector<std::uint64_t> answered = std::vector<std::uint64_t>(kClients);
  std::uint64_t refused = 0, next = 0, accusations = 0;
  std::set<NodeId> accused;
  bool ready = false, stop = false;
  std::uint64_t running = 0;
};

/// A node's answer to a request, or to the question for what it knows (""); "": none.
Task<std::string> Send(World* world, std::uint32_t node, std::string request) {
  const char* const method = request.empty() ? "GET" : "POST";
  const auto answer =
      co_await AskAdmin(world, node, method, "/keyspaces/vault/bft", std::move(request), kPatience);
  co_return answer && answer->status == 200 ? answer->body : "";
}

/// All that nodes prove of who orders, and of who has lied.
Task<void> Learn(Run* run, World* world) {
  for (std::uint32_t node = 0; node < kNodes; ++node) {
    const std::string report = co_await Send(world, node, "");
    auto told = proven::DecodeLineage(MemberOf(report, "lineage"));
    if (!told) continue;
    if (!run->lineage) run->lineage = std::make_shared<proven::Lineage>(told->rosters().front());
    (void)run->lineage->Follow(*told);
    const std::size_t list = report.find("\"contradictions\":[");
    const std::string bytes = MemberOf("\"one\":" + report.substr(list + 18), "one");
    const auto found = pbft::DecodeContradiction(bytes);
    for (const proven::Roster& roster : run->lineage->rosters()) {
      if (!found || !pbft::IsProven(roster.group(), proven::RosterKeys(roster), *found)) continue;
      run->accused.insert(found->first.replica);
    }
  }
}

/// Asks one node after the other until an answer proves itself.
Task<Result<proven::Asker::Outcome>> Ask(Run* run, World* world, const proven::Asker* asker,
                                         proven::Request* request, std::uint32_t first) {
  const auto number = static_cast<std::uint64_t>(world->Now().time_since_epoch() / 1us);
  const std::string bytes = asker->Sign(*request, number);
  for (std::uint32_t turn = 0; turn < 2 * kNodes; ++turn) {
    const std::uint32_t node = (first + turn) % kNodes;
    const std::string answer = co_await Send(world, node, bytes);
    auto outcome = asker->Judge(*request, MemberOf(answer, "answer"));
    if (outcome) co_return std::move(*outcome);
    if (turn % kNodes == kNodes - 1) co_await Learn(run, world);
  }
  co_return FailUnknown(ErrorCode::kTimedOut, "no node proves an answer");
}

check::KeyValue Seen(const std::string& key, const std::string& value) {
  return {.key = key, .value = value};
}

/// One operation, and what is proven of it.
Task<void> Operate(Run* run, World* world, const proven::Asker* asker, std::uint64_t client,
                   std::string* seen) {
  const std::string key = fmt::format("k{}", run->random.Below(2));
  const std::string value = fmt::format("v{}", run->next++);
  const std::uint64_t draw = run->random.Below(3);
  proven::Request request{.group = {}, .client = {}, .op = Op::kRead, .key = key};
  check::Operation op = check::Get(client, key);
  if (draw > 0) {
    request.op = draw == 1 ? Op::kPut : Op::kSwap;
    request.value = value;
    op = draw == 1 ? check::Put(client, key, value)
                   : check::CompareAndSwap(client, key, *seen, value);
    if (draw == 2) request.expected = *seen;
  }
  const auto first = static_cast<std::uint32_t>(run->random.Below(kNodes));
  const std::size_t number = run->recorder.Begin(op, world->Now());
  const auto outcome = co_await Ask(run, world, asker, &request, first);
  if (!outcome) {
    ++run->refused;
    run->recorder.End(number, std::unexpected(outcome.error()), world->Now());
    co_return;
  }
  const std::optional<std::string>& held = outcome->answer.value;
  op.succeeded = outcome->verdict == proven::Verdict::kDone;
  check::Step* const read = draw == 0 ? &op.success[0] : !op.succeeded ? &op.failure[0] : nullptr;
  if (read != nullptr && held) {
    read->seen = {Seen(key, *held)};
    read->count = 1;
    *seen = *held;
  }
  run->recorder.End(number, op, world->Now());
  ++run->answered[client];
}

Task<void> Work(Run* run, World* world, std::uint64_t client) {
  const proven::Asker asker(*security::SigningKey::Read(run->keys[client]), run->lineage);
  std::string seen = "none";
  while (!run->stop) {
    co_await Operate(run, world, &asker, client, &seen);
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(run->random.Below(60)));
  }
  --run->running;
}

Task<void> ClientMain(Run* run, World* world) {
  while (!run->lineage) {
    co_await Learn(run, world);
    co_await runtime::Sleep(world->executor(), 200ms);
  }
  const proven::Asker owner(*security::SigningKey::Read(run->keys[0]), run->lineage);
  for (std::uint64_t i = 0; i < kClients; ++i) {
    proven::Request request{.group = {}, .client = {}, .op = Op::kClaim, .key = {}};
    if (i > 0) request.op = Op::kAllow;
    if (i > 0) request.key = security::SigningKey::Read(run->keys[i])->public_key();
    for (bool done = false; !done;) {
      const auto outcome = co_await Ask(run, world, &owner, &request, 0);
      done = outcome.has_value();
    }
  }
  run->ready = true;
  runtime::Scope scope;
  run->running = kClients;
  for (std::uint64_t i = 0; i < kClients; ++i) scope.Spawn(Work(run, world, i));
  while (run->running > 0) co_await runtime::Sleep(world->executor(), 10ms);
  co_await Learn(run, world);
}

/// A node's key, so that nothing is drawn from the system.
Task<void> WriteKey(World* world, std::string seed) {
  for (const char* const dir : {"/data", "/data/pbft"}) {
    const Status made = co_await world->disk().MakeDir(dir);
    COT_ASSERT(made.has_value());
  }
  const Status written = co_await runtime::ReplaceFile(world->disk(), "/data/pbft/key", seed);
  COT_ASSERT(written.has_value());
}

/// Something befalls a replica that does not lie.
void Trouble(Run& run, std::uint32_t liar) {
  std::uint32_t victim = liar;
  while (victim == liar) victim = static_cast<std::uint32_t>(run.random.Below(kNodes));
  const runtime::NodeHandle node = run.cluster->node(victim);
  const Duration length = std::chrono::milliseconds(run.random.Between(100, 3000));
  const std::uint64_t kind = run.random.Below(4);
  if (kind == 0) run.sim.Kill(node, runtime::Death::kMachine);
  if (kind == 1) run.sim.Pause(node);
  for (std::uint32_t i = 0; kind == 2 && i < kNodes; ++i) {
    if (i != victim) run.sim.CutBoth(node, run.cluster->node(i));
  }
  run.sim.RunFor(length);
  run.sim.HealAll();
  if (kind == 1) run.sim.Resume(node);
  if (!run.sim.running(node)) run.sim.Restart(node);
}

/// Whether every client gets on while nobody is at fault but the liar.
bool AllServed(Run& run) {
  const std::vector<std::uint64_t> before = run.answered;
  return run.sim.RunUntil(
      [&] {
        for (std::uint64_t i = 0; i < kClients; ++i) {
          if (run.answered[i] < before[i] + 3) return false;
        }
        return true;
      },
      120s);
}

}  // namespace

std::vector<std::string> RunByzantine(std::uint64_t seed, ByzantineCoverage* coverage,
                                      std::function<void(std::string_view)> log) {
  Run run(seed, std::move(log));
  const auto fail = [&](std::string_view what) {
    return std::vector{fmt::format("seed {}: {}", seed, what)};
  };
  for (std::uint32_t i = 0; i < kNodes; ++i) {
    const runtime::NodeHandle node = run.cluster->node(i);
    run.sim.Start(node,
                  [key = Bytes32(run.random)](World& world) { return WriteKey(&world, key); });
    if (!run.sim.RunUntil([&] { return run.sim.finished(node); }, 10s)) return fail("no disk");
    run.sim.Kill(node, runtime::Death::kProcess);
    run.sim.Start(node, run.cluster->MainOf(i));
  }
  run.sim.Start(run.client, [&](World& world) { return ClientMain(&run, &world); });
  if (!run.sim.RunUntil([&] { return run.ready; }, 120s)) return fail("it does not begin");
  // One replica may lie, and it is always the same: a second one would be one too many.
  std::vector<NodeId> members;
  for (const auto& [replica, key] : run.lineage->current().keys) members.push_back(replica);
  const NodeId liar = members[run.random.Below(members.size())];
  const auto place = static_cast<std::uint32_t>(liar.value - 1);
  std::uint64_t lies = 0, moved = 0;
  for (int round = 0; round < 4; ++round) {
    const std::string_view behaviour = kBehaviours[run.random.Below(kBehaviours.size())];
    if (run.cluster->Misbehave(place, "vault", behaviour)) ++lies;
    if (round == 1 && run.random.Chance(0.4)) {
      const std::uint32_t leaves =
          static_cast<std::uint32_t>(members[run.random.Below(4)].value - 1);
      run.sim.Spawn([](Cluster* cluster, std::uint32_t machine) -> Task<void> {
        (void)co_await cluster->Ask(MapChange::kDrain, machine);
      }(run.cluster.get(), leaves));
    }
    if (run.random.Chance(0.7)) Trouble(run, place);
    run.sim.RunFor(2s);
    if (!AllServed(run)) {
      return fail(fmt::format("a client starves while node {} is {}", liar.value, behaviour));
    }
  }
  moved = run.lineage->current().number;
  run.stop = true;
  if (!run.sim.RunUntil([&] { return run.sim.finished(run.client); }, 120s)) {
    return fail("the clients never end");
  }
  std::vector<std::string> problems;
  for (const NodeId accused : run.accused) {
    if (accused == liar) continue;
    problems.push_back(
        fmt::format("seed {}: node {} is accused, and did not lie", seed, accused.value));
  }
  const check::Verdict verdict = check::CheckLinearizable(run.recorder.history());
  if (verdict.answer != check::Answer::kOk) {
    problems.push_back(fmt::format("seed {}: {}", seed, verdict.explanation));
  }
  if (coverage != nullptr) {
    for (const std::uint64_t answered : run.answered) coverage->answered += answered;
    coverage->refused += run.refused;
    coverage->simulated += run.sim.Now().time_since_epoch();
    coverage->lies += lies;
    coverage->named += run.accused.size();
    coverage->moved += moved;
  }
  return problems;
}

}  // namespace coterie::sim
