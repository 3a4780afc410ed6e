#include "sim/ranges_scenario.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <simdjson.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/assert.h"
#include "check/serializable.h"
#include "clock/wall_interval.h"
#include "json/writer.h"
#include "runtime/scope.h"
#include "sim/etcd_cluster.h"
#include "sim/http_client.h"

namespace coterie::sim {
namespace {

using check::ListTransaction;
using runtime::Task;
using runtime::World;
using Outcome = check::Operation::Outcome;

constexpr char kShards = 20;
constexpr std::uint64_t kAccounts = 5;
constexpr std::int64_t kEach = 100;
constexpr Duration kPatience = 5s;
constexpr std::uint32_t kBankDatabase = 9;

/// All over the shards, which begin at "", "b", "c", ...
std::string ListKey(std::uint64_t n) { return fmt::format("{}-list", "adgjmp"[n]); }
constexpr std::uint64_t kLists = 6;
std::string Account(std::uint64_t n) { return fmt::format("{}-account", "bdhmt"[n]); }

/// What is known of a transaction once its answer came, or did not.
struct Answer {
  Outcome outcome = Outcome::kUnknown;
  std::vector<std::optional<std::string>> values{};  // of its operations
  std::map<std::string, std::string> scanned{};
};

struct Run {
  Run(std::uint64_t seed, std::function<void(std::string_view)> log)
      : repeats_borders(seed % 5 == 0), random(seed), sim({.seed = seed, .log = std::move(log)}) {
    Plan plan;
    plan.seed = seed;
    plan.replicas = 3 + static_cast<std::uint32_t>(random.Below(2));
    if (repeats_borders) plan.replicas = 3;  // moves of replicas would hold up the merges
    nodes = plan.replicas;
    keyspace::Promise bank{.name = "bank", .partition = keyspace::Partition::kRange};
    bank.redis_database = kBankDatabase;
    for (char at = 1; at < kShards; ++at)
      bank.split_at.emplace_back(1, static_cast<char>('a' + at));
    if (repeats_borders) bank.split_at = {"b", "t"};
    borders.insert(bank.split_at.begin(), bank.split_at.end());
    cluster = EtcdClusterFactory({std::move(bank)}, 0, /*varied=*/true)(sim, plan);
    client = sim.AddNode("client", "10.0.1.1");
  }
  std::int64_t now_ns() { return sim.Now().time_since_epoch().count(); }

  /// One shard splits and merges at the same key without a pause, so a replica that falls behind
  /// replays changes that look like the current one.
  const bool repeats_borders;
  Random random;
  std::unique_ptr<Cluster> cluster;  // nodes that end with the simulation use it
  runtime::Simulation sim;
  const Instant began = sim.Now();
  runtime::NodeHandle client;
  std::uint32_t nodes = 0;
  std::set<std::string> borders;  ///< where shards begin, as far as is known
  std::vector<ListTransaction> history;
  std::vector<std::string> problems;
  std::vector<std::uint64_t> answered;  ///< of each client
  std::int64_t next_element = 1;
  RangesCoverage covered;
  std::uint32_t victim = 0;        ///< of the latest fault
  bool compares_replicas = false;  ///< after the next split, before a merge removes its shard
  bool ready = false, stop = false;
  std::size_t working = 0;
};

// Each operation ends with a comma, so that a transaction is their concatenation.
std::string Put(const std::string& key, std::string_view value) {
  return json::Object{{"op", "put"}, {"key", key}, {"value", value}}.text() + ',';
}
std::string Get(const std::string& key) {
  return json::Object{{"op", "get"}, {"key", key}}.text() + ',';
}
std::string Expect(const std::string& key, const std::string& value) {
  json::Object expect{{"op", "expect"}, {"key", key}};
  if (!value.empty()) expect.Add("value", value);
  return expect.text() + ',';
}
std::string Add(const std::string& key, std::int64_t amount) {
  return json::Object{{"op", "add"}, {"key", key}, {"amount", amount}}.text() + ',';
}

Answer Read(const Result<net::HttpResponse>& response) {
  Answer answer;
  if (!response) {
    const bool applied = response.error().outcome != coterie::Outcome::kNotApplied;
    return {.outcome = applied ? Outcome::kUnknown : Outcome::kFailed};
  }
  if (response->status != 200) {
    const bool refused = response->body.contains(R"("outcome":"not applied")");
    return {.outcome = refused ? Outcome::kFailed : Outcome::kUnknown};
  }
  simdjson::dom::parser parser;
  simdjson::dom::element all;
  simdjson::dom::array results;
  bool committed = false;
  const bool told = parser.parse(response->body).get(all) == simdjson::SUCCESS &&
                    all["committed"].get(committed) == simdjson::SUCCESS;
  COT_ASSERT(told);
  if (!committed || all["results"].get(results) != simdjson::SUCCESS) {
    return {.outcome = Outcome::kFailed};
  }
  for (const simdjson::dom::element result : results) {
    std::string_view value;
    const bool holds = result["value"].get(value) == simdjson::SUCCESS;
    answer.values.push_back(holds ? std::optional<std::string>(value) : std::nullopt);
    simdjson::dom::array items;
    if (result["items"].get(items) != simdjson::SUCCESS) continue;
    for (const simdjson::dom::element item : items) {
      std::string_view key;
      const bool whole = item["key"].get(key) == simdjson::SUCCESS &&
                         item["value"].get(value) == simdjson::SUCCESS;
      COT_ASSERT(whole);
      answer.scanned.emplace(key, value);
    }
  }
  answer.outcome = Outcome::kOk;
  return answer;
}

Task<Answer> Transact(Run* run, World* world, std::string operations) {
  operations.pop_back();
  const auto node = static_cast<std::uint32_t>(run->random.Below(run->nodes));
  const json::Object request{{"operations", json::Value::Raw('[' + operations + ']')}};
  const auto response =
      co_await AskAdmin(world, node, "POST", "/keyspaces/bank/txn", request.text(), kPatience);
  Answer answer = Read(response);
  ++(answer.outcome == Outcome::kOk ? run->covered.committed : run->covered.refused);
  co_return answer;
}

std::int64_t NumberOf(std::string_view text) {
  std::int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

std::vector<std::int64_t> ListOf(std::string_view text) {
  std::vector<std::int64_t> list;
  for (; !text.empty(); text.remove_prefix(text.find(',') + 1)) list.push_back(NumberOf(text));
  return list;
}

/// Appends to lists if they are what they were when they were read, and reads others; then, or if
/// somebody was faster, knows them anew.
class Lists {
 public:
  Lists(Run* run, World* world, std::uint64_t client) : run_(run), world_(world), client_(client) {}

  /// `all`: of them, as it does not know them any more.
  Task<bool> Operate(bool appends, bool all) {
    ListTransaction record{.process = client_, .steps = {}};
    std::string operations;
    std::vector<std::string> keys;
    const std::uint64_t first = run_->random.Below(kLists);
    for (std::uint64_t n = all ? kLists : 1 + run_->random.Below(3); n > 0; --n) {
      const std::string& key = keys.emplace_back(ListKey((first + n) % kLists));
      std::string& known = known_[key];
      if (!appends) {
        operations += Get(key);
        record.steps.push_back({.key = key, .seen = {}});
        continue;
      }
      const std::int64_t element = run_->next_element++;
      record.steps.push_back({.key = key, .seen = ListOf(known)});
      record.steps.push_back({.key = key, .append = true, .element = element, .seen = {}});
      operations += Expect(key, known);
      known += fmt::format("{},", element);
      operations += Put(key, known);
    }
    record.invoke_ns = run_->now_ns();
    const std::size_t place = run_->history.size();
    run_->history.push_back(record);  // of unknown outcome, until it is answered
    const Answer answer = co_await Transact(run_, world_, std::move(operations));
    record.outcome = answer.outcome;
    if (record.outcome != Outcome::kUnknown) record.return_ns = run_->now_ns();
    if (!appends && record.outcome == Outcome::kOk) {
      for (std::size_t n = 0; n < keys.size(); ++n) {
        known_[keys[n]] = answer.values[n].value_or("");
        record.steps[n].seen = ListOf(known_[keys[n]]);
      }
    }
    run_->history[place] = std::move(record);
    co_return answer.outcome == Outcome::kOk;
  }

 private:
  Run* const run_;
  World* const world_;
  const std::uint64_t client_;
  std::map<std::string, std::string> known_;
};

std::unique_ptr<RedisClient> ConnectToBank(Run& run, World& world) {
  const auto node = static_cast<std::uint32_t>(run.random.Below(run.nodes));
  return run.cluster->NewRedisClient(world, node, kBankDatabase);
}

Task<bool> TransferWithWatch(Run* run, World* world, std::string from, std::string to,
                             std::int64_t amount) {
  const std::unique_ptr<RedisClient> redis = ConnectToBank(*run, *world);
  std::vector<verify::RedisCommand> commands = {{"WATCH", from, to}, {"GET", from}, {"GET", to}};
  const auto read = co_await redis->Pipeline(commands, kPatience);
  if (!read || std::ranges::count(*read, RedisReply::Kind::kError, &RedisReply::kind) > 0)
    co_return false;
  commands = {{"MULTI"},
              {"SET", from, std::to_string(NumberOf((*read)[1].text) - amount)},
              {"SET", to, std::to_string(NumberOf((*read)[2].text) + amount)},
              {"EXEC"}};
  const auto written = co_await redis->Pipeline(commands, kPatience);
  const bool committed = written && written->back().kind == RedisReply::Kind::kArray;
  ++(committed ? run->covered.committed : run->covered.refused);
  if (committed) ++run->covered.watched_transfers;
  co_return committed;
}

Task<bool> Transfer(Run* run, World* world) {
  const std::uint64_t from = run->random.Below(kAccounts);
  const std::uint64_t to = (from + 1 + run->random.Below(kAccounts - 1)) % kAccounts;
  const std::int64_t amount = run->random.Between(1, 9);
  if (run->random.Chance(0.3))
    co_return co_await TransferWithWatch(run, world, Account(from), Account(to), amount);
  const Answer answer =
      co_await Transact(run, world, Add(Account(from), -amount) + Add(Account(to), amount));
  co_return answer.outcome == Outcome::kOk;
}

/// A missing account is "". There are none if the read has failed.
using Balances = std::vector<std::string>;

Task<Balances> GetBalances(Run* run, World* world) {
  std::string operations;
  for (std::uint64_t n = 0; n < kAccounts; ++n) operations += Get(Account(n));
  const Answer answer = co_await Transact(run, world, std::move(operations));
  Balances balances;
  for (const auto& value : answer.values) balances.push_back(value.value_or(""));
  co_return balances;
}

Task<Balances> ScanBalances(Run* run, World* world) {
  const json::Object scan{
      {"op", "scan"}, {"from", ""}, {"to", ""}, {"reverse", run->random.Chance(0.3)}};
  Answer answer = co_await Transact(run, world, scan.text() + ',');
  Balances balances;
  if (answer.outcome != Outcome::kOk) co_return balances;
  ++run->covered.scans;
  for (std::uint64_t n = 0; n < kAccounts; ++n) balances.push_back(answer.scanned[Account(n)]);
  co_return balances;
}

Task<Balances> MgetBalances(Run* run, World* world) {
  const std::unique_ptr<RedisClient> redis = ConnectToBank(*run, *world);
  verify::RedisCommand command = {"MGET"};
  for (std::uint64_t n = 0; n < kAccounts; ++n) command.push_back(Account(n));
  const auto reply = co_await redis->Command(std::move(command), kPatience);
  Balances balances;
  if (!reply || reply->kind != RedisReply::Kind::kArray) co_return balances;
  ++run->covered.mgets;
  for (const RedisReply& item : reply->items) balances.push_back(item.text);
  co_return balances;
}

Task<bool> SumUp(Run* run, World* world) {
  static constexpr std::array kReaders = {std::pair("gets", &GetBalances),
                                          std::pair("a scan", &ScanBalances),
                                          std::pair("MGET", &MgetBalances)};
  const auto [reader, read] = kReaders[run->random.Below(kReaders.size())];
  const Balances balances = co_await read(run, world);
  if (balances.empty()) co_return false;
  std::int64_t sum = 0;
  for (const std::string& balance : balances) sum += NumberOf(balance);
  if (sum != kEach * static_cast<std::int64_t>(kAccounts)) {
    run->problems.push_back(
        fmt::format("all money is {}: {} returned [{}]", sum, reader, fmt::join(balances, ",")));
  }
  co_return true;
}

Task<void> Work(Run* run, World* world, std::uint64_t client) {
  Lists lists(run, world, client);
  bool behind = true;
  while (!run->stop) {
    while (run->compares_replicas) co_await runtime::Sleep(world->executor(), 100ms);
    const std::uint64_t draw = run->random.Below(10);
    const bool appends = !behind && draw < 4;
    auto operation = draw < 6   ? lists.Operate(appends, behind)
                     : draw < 8 ? Transfer(run, world)
                                : SumUp(run, world);
    const bool done = co_await std::move(operation);
    if (draw < 6) behind = !done;
    run->answered[client] += done;
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(run->random.Below(200)));
  }
  --run->working;
}

/// Splits and merges shards, and has them led by others.
Task<void> ChangeShards(Run* run, World* world) {
  while (!run->stop) {
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(run->random.Below(800)));
    const auto node = static_cast<std::uint32_t>(run->random.Below(run->nodes));
    const bool merges = !run->borders.empty() && run->random.Chance(0.5);
    std::string at = fmt::format("{}-{}", static_cast<char>('a' + run->random.Below(kShards)),
                                 static_cast<char>('a' + run->random.Below(26)));
    if (merges) {
      const std::uint64_t place = run->random.Below(run->borders.size());
      at = *std::next(run->borders.begin(), static_cast<std::ptrdiff_t>(place));
    }
    const bool spreads = run->random.Chance(0.1);
    const char* const what = spreads ? "scatter" : merges ? "merge" : "split";
    const auto answer =
        co_await AskAdmin(world, node, "POST", fmt::format("/keyspaces/bank/{}", what),
                          spreads ? "{}" : json::Object().Add("at", at).text(), kPatience);
    if (spreads || !answer || answer->status != 200) continue;
    ++(merges ? run->covered.merges : run->covered.splits);
    if (merges) run->borders.erase(at);
    if (!merges) run->borders.insert(at);
  }
  --run->working;
}

/// Each replica serves a historical read from its own state, so this finds one that has diverged
/// even if it never leads.
Task<void> CompareReplicas(Run* run, World* world) {
  constexpr Duration kFollowerReadAge = 3500ms;
  const json::Object request{
      {"operations", json::Value::Raw(R"([{"op":"scan","from":"","to":""}])")},
      {"at_ms", clock::MiddleMs(world->WallNow())}};
  co_await runtime::Sleep(world->executor(), kFollowerReadAge);
  std::optional<Answer> first;
  for (std::uint32_t node = 0; node < run->nodes; ++node) {
    const Answer answer = Read(
        co_await AskAdmin(world, node, "POST", "/keyspaces/bank/txn", request.text(), kPatience));
    if (answer.outcome != Outcome::kOk) continue;
    if (!first) {
      first = answer;
      continue;
    }
    ++run->covered.compared_scans;
    if (answer.scanned != first->scanned) {
      run->problems.push_back(fmt::format("a historical scan returns {} at n{}, and {} elsewhere",
                                          answer.scanned, node + 1, first->scanned));
    }
  }
}

Task<void> RepeatBorders(Run* run, World* world) {
  for (bool merges = false; !run->stop; merges = !merges) {
    co_await runtime::Sleep(world->executor(), 1ms);
    const std::uint32_t node = (run->victim + 1) % run->nodes;
    const auto answer = co_await AskAdmin(
        world, node, "POST", merges ? "/keyspaces/bank/merge" : "/keyspaces/bank/split",
        R"({"at":"c"})", kPatience);
    if (answer && answer->status == 200) ++(merges ? run->covered.merges : run->covered.splits);
    if (merges || !run->compares_replicas) continue;
    co_await CompareReplicas(run, world);
    run->compares_replicas = false;
  }
  --run->working;
}

Task<void> ClientMain(Run* run, World* world) {
  std::string operations;
  for (std::uint64_t n = 0; n < kAccounts; ++n) {
    operations += Put(Account(n), std::to_string(kEach));
  }
  for (bool filled = false; !filled;) {
    const Answer answer = co_await Transact(run, world, operations);
    filled = answer.outcome == Outcome::kOk;
    co_await runtime::Sleep(world->executor(), 50ms);
  }
  run->answered.resize(run->nodes);
  run->working = run->answered.size() + 1;
  run->ready = true;
  runtime::Scope scope;
  for (std::uint64_t n = 0; n < run->answered.size(); ++n) scope.Spawn(Work(run, world, n));
  scope.Spawn(run->repeats_borders ? RepeatBorders(run, world) : ChangeShards(run, world));
  while (run->working > 0) co_await runtime::Sleep(world->executor(), 10ms);
}

void SetClock(Run& run, runtime::NodeHandle node) {
  const std::int64_t offset_ns = run.random.Between(-200, 200) * 1'000'000;
  const std::int64_t drift_ppb = run.random.Between(-50, 50) * 1'000'000;
  run.sim.SetClock(
      node, {.offset_ns = offset_ns, .drift_ppb = drift_ppb, .honest = run.random.Chance(0.5)});
}

/// Something befalls a node, and passes.
void Trouble(Run& run) {
  const auto victim = static_cast<std::uint32_t>(run.random.Below(run.nodes));
  const runtime::NodeHandle node = run.cluster->node(victim);
  run.victim = victim;
  const std::uint64_t kind = run.random.Below(5);
  if (kind == 0) run.sim.Kill(node, runtime::Death::kMachine);
  if (kind == 1) run.sim.Kill(node, runtime::Death::kPowerOff);
  if (kind == 2) run.sim.Pause(node);
  for (std::uint32_t i = 0; kind == 3 && i < run.nodes; ++i) {
    if (i != victim) run.sim.CutBoth(node, run.cluster->node(i));
  }
  if (kind == 4) SetClock(run, node);
  if (run.repeats_borders) {
    const std::uint64_t merges = run.covered.merges + 3;
    run.sim.RunUntil([&] { return run.covered.merges >= merges; }, 10s);
  }
  run.sim.RunFor(
      std::chrono::milliseconds(run.random.Between(100, run.repeats_borders ? 400 : 2000)));
  run.sim.HealAll();
  if (kind == 2) run.sim.Resume(node);
  if (!run.sim.running(node)) run.sim.Restart(node);
}

/// Whether every client gets on while nobody is at fault.
bool AllServed(Run& run) {
  const std::vector<std::uint64_t> before = run.answered;
  const auto served = [&] {
    return std::ranges::equal(run.answered, before, [](auto now, auto then) { return now > then; });
  };
  return run.sim.RunUntil(served, 60s);
}

}  // namespace

std::vector<std::string> RunRanges(std::uint64_t seed, RangesCoverage* coverage,
                                   std::function<void(std::string_view)> log) {
  Run run(seed, std::move(log));
  const auto end = [&](std::string problem) {
    if (!problem.empty()) run.problems.push_back(std::move(problem));
    for (std::string& one : run.problems) one = fmt::format("seed {}: {}", seed, one);
    if (coverage != nullptr) {
      coverage->committed += run.covered.committed;
      coverage->refused += run.covered.refused;
      coverage->splits += run.covered.splits;
      coverage->merges += run.covered.merges;
      coverage->scans += run.covered.scans;
      coverage->compared_scans += run.covered.compared_scans;
      coverage->mgets += run.covered.mgets;
      coverage->watched_transfers += run.covered.watched_transfers;
      coverage->simulated += run.sim.Now() - run.began;
    }
    return run.problems;
  };
  const bool skewed = run.random.Chance(0.5);
  for (std::uint32_t i = 0; i < run.nodes; ++i) {
    if (skewed) SetClock(run, run.cluster->node(i));
    // Slow disks make a split last long enough for a node to return during it.
    if (run.repeats_borders) run.sim.SetDisk(run.cluster->node(i), {.sync_max = 20ms});
    run.sim.Start(run.cluster->node(i), run.cluster->MainOf(i));
  }
  run.sim.Start(run.client, [&](World& world) { return ClientMain(&run, &world); });
  if (!run.sim.RunUntil([&] { return run.ready; }, 60s)) return end("it does not begin");
  for (int round = 0; round < (run.repeats_borders ? 3 : 2); ++round) {
    run.sim.RunFor(std::chrono::milliseconds(run.random.Below(1000)));
    Trouble(run);
    if (run.repeats_borders) {
      run.sim.RunFor(std::chrono::milliseconds(run.random.Below(200)));
      run.compares_replicas = true;
      if (!run.sim.RunUntil([&] { return !run.compares_replicas; }, 60s))
        return end("the replicas are never compared");
    }
    if (!AllServed(run)) return end("a client is not answered any more");
  }
  run.stop = true;
  if (!run.sim.RunUntil([&] { return run.sim.finished(run.client); }, 60s)) {
    return end("the clients never end");
  }
  const check::Verdict verdict = check::CheckSerializable(run.history, check::RealTime::kPerKey);
  return end(verdict.ok() ? "" : verdict.explanation);
}

}  // namespace coterie::sim
