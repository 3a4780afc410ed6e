#include "sim/guarantees_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "check/history.h"
#include "check/linearizable.h"
#include "check/sequential.h"
#include "check/session_guarantees.h"
#include "keyspace/pbft.h"
#include "keyspace/proofs.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "runtime/scope.h"
#include "sim/etcd_cluster.h"
#include "sim/register_client.h"

namespace coterie::sim {
namespace {

using check::Operation;
using keyspace::ReadLevel;
using runtime::Task;
using runtime::World;

constexpr std::uint32_t kMachines = 4;
constexpr std::uint32_t kFirstDatabase = 20;
constexpr std::uint64_t kKeys = 3;
constexpr std::uint32_t kAgeMs = 500;
// A node gives up a request before its client does, and both before the window ends in which one
// must be answered.
constexpr Duration kRequestTimeout = 1s;
constexpr Duration kPatience = 1500ms;
constexpr Duration kWindow = 2500ms;
constexpr std::uint64_t kPauseMs = 700;
/// For an election, and for a primary's lease to end after one of the control keyspace's.
constexpr Duration kToSettle = 4s;

/// Clients of all machines on one keyspace at one level.
struct Load {
  const Way* way;
  std::string keyspace;
  std::uint32_t database;
  keyspace::ReadConsistency read;
  check::History history{};
  std::uint64_t values = 0, sessions = 0;
  std::array<Instant, kMachines> answered{};  ///< when the last read that was began, by machine
  std::map<std::string, std::set<std::string>>
      last{};  ///< what machines show of each key in the end

  std::string name() const { return fmt::format("{} {}", way->title, ToText(read)); }
};

/// `all`: also those that Redis's clients cannot read.
std::vector<keyspace::Promise> Promises(bool all) {
  std::vector<keyspace::Promise> promises;
  for (const Way& way : Ways()) {
    const auto number = static_cast<std::uint32_t>(promises.size());
    promises.push_back(way.promise);
    promises.back().name = fmt::format("way{}", number);
    promises.back().redis_database = kFirstDatabase + number;
  }
  const auto is_read = [](const keyspace::Promise& promise) {
    return promise.partition == keyspace::Partition::kUsual && !keyspace::IsByzantine(promise) &&
           !keyspace::HasSites(promise);
  };
  if (!all) std::erase_if(promises, std::not_fn(is_read));
  return promises;
}

struct Run {
  explicit Run(std::uint64_t seed, bool all = false) : random(seed), sim({.seed = seed}) {
    Plan plan;
    plan.seed = seed;
    plan.replicas = kMachines;
    plan.request_timeout = kRequestTimeout;
    cluster = EtcdClusterFactory(Promises(all))(sim, plan);
    for (std::uint32_t i = 0; i < kMachines; ++i) sim.Start(cluster->node(i), cluster->MainOf(i));
    client = sim.AddNode("client", "10.0.1.1");
    for (std::size_t i = 0; i < Ways().size(); ++i) {
      const Way& way = Ways()[i];
      const auto database = kFirstDatabase + static_cast<std::uint32_t>(i);
      for (const keyspace::ReadOffer& offer : keyspace::ReadOffersOf(way.promise)) {
        if (!offer.kept || keyspace::OwnReadTrial(way.promise) != nullptr) continue;
        const std::uint32_t age = offer.level == ReadLevel::kBounded ? kAgeMs : 0;
        loads.push_back({&way, fmt::format("way{}", i), database, {offer.level, age}});
      }
    }
  }

  Random random;
  std::unique_ptr<Cluster> cluster;  // nodes that end with the simulation use it
  runtime::Simulation sim;
  runtime::NodeHandle client;
  std::deque<Load> loads;
  std::vector<std::string> problems;
  std::uint32_t clients = 0;  // that have not stopped
  bool only_reads = false;
  bool stop = false;
};

std::unique_ptr<RegisterClient> NewRegisters(Run& run, World& world, const Load& load,
                                             std::uint32_t at) {
  return NewRedisRegisters(*run.cluster, world, at, load.database, load.read, kPatience);
}

std::string KeyOf(const Load& load, std::uint64_t i) {
  return fmt::format("{}{}", ToText(load.read.level), i);
}

Task<bool> Operate(Run* run, World* world, Load* load, RegisterClient* client, std::uint32_t at,
                   std::uint64_t session) {
  const std::string key = KeyOf(*load, run->random.Below(kKeys));
  const bool writes = !run->only_reads && run->random.Chance(0.3);
  const std::string value = fmt::format("v{}", ++load->values);
  const std::size_t i = load->history.operations.size();
  const Instant begun = world->Now();
  const bool connected =
      co_await Record(world, client, &load->history,
                      writes ? check::Put(session, key, value) : check::Get(session, key));
  const bool ok = load->history.operations[i].outcome == Operation::Outcome::kOk;
  if (!writes && ok) load->answered[at] = begun;
  co_return connected;
}

Task<void> Client(Run* run, World* world, Load* load, std::uint32_t at) {
  const auto client = NewRegisters(*run, *world, *load, at);
  while (!run->stop) {
    const bool begun = co_await client->Begin("");
    if (!begun) {
      co_await runtime::Sleep(world->executor(), 100ms);
      continue;
    }
    const std::uint64_t session = ++load->sessions;
    bool connected = true;
    while (connected && !run->stop) {
      connected = co_await Operate(run, world, load, client.get(), at, session);
      co_await runtime::Sleep(world->executor(),
                              std::chrono::milliseconds(run->random.Below(kPauseMs)));
    }
  }
  --run->clients;
}

/// In the end: what every machine shows of every key, read as the load reads.
Task<void> ReadAll(Run* run, World* world, Load* load, std::uint32_t at) {
  const auto client = NewRegisters(*run, *world, *load, at);
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    for (;;) {
      const bool begun = co_await client->Begin("");
      const std::size_t n = load->history.operations.size();
      if (begun) {
        (void)co_await Record(world, client.get(), &load->history,
                              check::Get(++load->sessions, KeyOf(*load, i)));
        const Operation& read = load->history.operations[n];
        if (read.outcome == Operation::Outcome::kOk) {
          const auto& seen = read.success[0].seen;
          load->last[read.success[0].key].insert(seen.empty() ? "" : seen[0].value);
          break;
        }
      }
      co_await runtime::Sleep(world->executor(), 100ms);
    }
  }
  --run->clients;
}

using Work = Task<void> (*)(Run*, World*, Load*, std::uint32_t);

Task<void> ForAll(Run* run, World* world, Work work) {
  runtime::Scope scope;
  run->clients = kMachines * static_cast<std::uint32_t>(run->loads.size());
  for (Load& load : run->loads) {
    for (std::uint32_t at = 0; at < kMachines; ++at) scope.Spawn(work(run, world, &load, at));
  }
  while (run->clients > 0) co_await runtime::Sleep(world->executor(), 10ms);
}

using Machines = std::set<std::uint32_t>;

/// Lets it last, and holds the clients of every machine that is not `dead` to the table. `apart`:
/// those that reach no majority.
void Hold(Run& run, Trouble trouble, const Machines& apart, const Machines& dead = {}) {
  run.sim.RunFor(kToSettle);
  run.only_reads = true;
  const Instant since = run.sim.Now();
  run.sim.RunFor(kWindow);
  run.only_reads = false;
  for (const Load& load : run.loads) {
    const Answered expected = AnsweredIn(load.way->promise, load.read.level, trouble);
    for (std::uint32_t at = 0; at < kMachines; ++at) {
      if (dead.contains(at)) continue;
      const bool answered = load.answered[at] >= since;
      const bool should = expected == Answered::kEverywhere ||
                          (expected == Answered::kWithMajority && !apart.contains(at));
      // A primary that hears of its successor discards writes, which its sessions may have seen.
      const bool may_lack_seen = trouble == Trouble::kOneWayCut && apart.contains(at) &&
                                 load.way->promise.ack == keyspace::Ack::kAsync &&
                                 load.read.level != ReadLevel::kEventual;
      if (answered == should || (should && may_lack_seen)) continue;
      run.problems.push_back(
          fmt::format("{}: n{} {}", load.name(), at + 1,
                      answered ? "answers, and cannot know" : "does not answer"));
    }
  }
}

void Cut(Run& run, std::uint32_t machine, bool hears) {
  for (std::uint32_t other = 0; other < kMachines; ++other) {
    if (other == machine) continue;
    run.sim.Cut(run.cluster->node(machine), run.cluster->node(other));
    if (!hears) run.sim.Cut(run.cluster->node(other), run.cluster->node(machine));
  }
}

void Play(Run& run, Trouble trouble) {
  const auto first = static_cast<std::uint32_t>(run.random.Below(kMachines));
  const runtime::NodeHandle one = run.cluster->node(first);
  switch (trouble) {
    case Trouble::kHealthy:
      return Hold(run, trouble, {});
    case Trouble::kMinorityCut:
    case Trouble::kOneWayCut:
      for (const std::uint32_t machine : {first, (first + 1) % kMachines}) {
        Cut(run, machine, trouble == Trouble::kOneWayCut);
        Hold(run, trouble, {machine});
        run.sim.HealAll();
        run.sim.RunFor(2s);
      }
      return;
    case Trouble::kMajorityCut:
      for (std::uint32_t machine = 0; machine < kMachines; ++machine) Cut(run, machine, false);
      return Hold(run, trouble, {});
    case Trouble::kLeaderKilled:
      for (std::uint32_t machine = 0; machine < kMachines; ++machine) {
        run.sim.Kill(run.cluster->node(machine), runtime::Death::kPowerOff);
        Hold(run, trouble, {}, {machine});
        run.sim.Restart(run.cluster->node(machine));
        run.sim.RunFor(3s);
      }
      return;
    case Trouble::kSiteCut:
      for (std::uint32_t other = 0; other < kMachines; ++other) {
        if (other == first) continue;
        const runtime::LinkKnobs far{.delay_min = 20ms, .delay_max = 22ms};
        run.sim.SetLink(one, run.cluster->node(other), far);
        run.sim.SetLink(run.cluster->node(other), one, far);
      }
      run.sim.RunFor(2s);
      Cut(run, first, false);
      return Hold(run, trouble, {first});
    case Trouble::kClockSkew:
      run.sim.SetClock(one,
                       {.offset_ns = 3'600'000'000'000, .drift_ppb = 50'000'000, .honest = false});
      return Hold(run, trouble, {});
    case Trouble::kSlowDisk:
      run.sim.SetDisk(one, {.slow = 0.2, .slow_max = 300ms});
      return Hold(run, trouble, {});
  }
}

/// Without the keys of which an async primary has lost a value: whoever read that cannot be right
/// any more.
check::History WithoutLost(const Load& load, const std::set<std::string>& lost) {
  std::set<std::string> gone;
  for (const Operation& operation : load.history.operations) {
    if (lost.contains(operation.success[0].value)) gone.insert(operation.success[0].key);
  }
  check::History rest;
  std::ranges::copy_if(load.history.operations, std::back_inserter(rest.operations),
                       [&](const Operation& o) { return !gone.contains(o.success[0].key); });
  return rest;
}

check::Verdict JudgeOf(const Load& load, const check::History& history) {
  switch (load.read.level) {
    case ReadLevel::kLinearizable:
      return check::CheckLinearizable(history);
    case ReadLevel::kSequential:
      return check::CheckSequential(history);
    case ReadLevel::kCausal:
      return check::CheckGuarantees(history, check::kCausal);
    case ReadLevel::kSession: {
      const bool merges =
          keyspace::TraitsOf(load.way->promise).agreement == keyspace::Agreement::kNone;
      constexpr std::uint8_t kOwn = check::kReadYourWrites | check::kMonotonicReads;
      return check::CheckGuarantees(history, merges ? kOwn : check::kCausal);
    }
    case ReadLevel::kBounded:
      return check::CheckBounded(history, load.read.age_ms);
    case ReadLevel::kEventual:
      break;
  }
  return check::CheckGuarantees(history, 0);  // nobody is shown what nobody wrote
}

Task<void> AskLost(Run* run, std::map<std::string, std::set<std::string>>* lost) {
  for (const Load& load : run->loads) {
    if (load.way->promise.ack != keyspace::Ack::kAsync || lost->contains(load.keyspace)) continue;
    auto values = co_await run->cluster->LostValues(load.keyspace);
    (*lost)[load.keyspace] = values ? std::move(*values) : std::set<std::string>();
  }
  (*lost)["all"];
}

}  // namespace

std::vector<std::string> RunGuarantees(std::uint64_t seed, Trouble trouble,
                                       GuaranteesCoverage* coverage) {
  Run run(seed);
  run.sim.Start(run.client, [&](World& world) { return ForAll(&run, &world, Client); });
  const auto serves = [&] {
    return std::ranges::all_of(run.loads, [](const Load& load) {
      return std::ranges::none_of(load.answered, [](Instant at) { return at == Instant(); });
    });
  };
  if (!run.sim.RunUntil(serves, 60s)) {
    for (const Load& load : run.loads) {
      if (std::ranges::count(load.answered, Instant()) > 0) {
        run.problems.push_back(load.name() + ": is not served at first");
      }
    }
    return run.problems;
  }
  Play(run, trouble);
  run.sim.HealAll();
  run.sim.RunFor(3s);
  run.stop = true;
  if (!run.sim.RunUntil([&] { return run.sim.finished(run.client); }, 20s)) {
    return {"the clients never end"};
  }
  run.sim.RunFor(1s);  // bounded reads, too, are of the end by then
  run.sim.Kill(run.client, runtime::Death::kProcess);
  run.sim.Start(run.client, [&](World& world) { return ForAll(&run, &world, ReadAll); });
  std::map<std::string, std::set<std::string>> lost;
  run.sim.Spawn(AskLost(&run, &lost));
  const auto ended = [&] { return run.sim.finished(run.client) && lost.contains("all"); };
  if (!run.sim.RunUntil(ended, 60s)) return {"what is there cannot be read"};
  for (const Load& load : run.loads) {
    const std::set<std::string>& gone = lost[load.keyspace];
    const check::Verdict verdict = JudgeOf(load, WithoutLost(load, gone));
    if (!verdict.ok()) run.problems.push_back(load.name() + ": " + verdict.explanation);
    const bool agree =
        std::ranges::all_of(load.last, [](const auto& key) { return key.second.size() == 1; });
    if (!agree) run.problems.push_back(load.name() + ": replicas differ in the end");
    if (coverage == nullptr) continue;
    ++coverage->histories;
    coverage->lost += gone.size();
    coverage->answered += static_cast<std::uint64_t>(
        std::ranges::count(load.history.operations, Operation::Outcome::kOk, &Operation::outcome));
  }
  return run.problems;
}

namespace {

Task<void> AskLevels(Run* run, World* world, std::vector<std::string>* refusals) {
  for (std::size_t i = 0; i < Ways().size(); ++i) {
    const Way& way = Ways()[i];
    const auto database = kFirstDatabase + static_cast<std::uint32_t>(i);
    const auto redis = run->cluster->NewRedisClient(*world, 0, database);
    for (const keyspace::ReadOffer& offer : keyspace::ReadOffersOf(way.promise)) {
      if (offer.kept) continue;
      const std::uint32_t age = offer.level == ReadLevel::kBounded ? kAgeMs : 0;
      const std::string level = ToText(keyspace::ReadConsistency{offer.level, age});
      for (;;) {
        std::vector<std::string> words = {"COTERIE", "READ", level};
        const auto reply = co_await redis->Command(std::move(words), kPatience);
        if (reply) {
          refusals->push_back(fmt::format("{} {}: {}", way.title, level, reply->text));
          break;
        }
        co_await runtime::Sleep(world->executor(), 100ms);
      }
    }
  }
}

}  // namespace

std::vector<std::string> RefusalsOfLevels() {
  Run run(1, /*all=*/true);
  std::vector<std::string> refusals;
  run.sim.RunFor(10s);
  run.sim.Start(run.client, [&](World& world) { return AskLevels(&run, &world, &refusals); });
  run.sim.RunUntil([&] { return run.sim.finished(run.client); }, 60s);
  return refusals;
}

}  // namespace coterie::sim
