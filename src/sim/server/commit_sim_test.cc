// Claim: transactions over ledgers outside of the cluster are carried out by all of them or by
// none, whoever coordinates and whatever dies, is frozen or cut off; and every one comes to its
// end.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <charconv>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "door/common/acceptor.h"
#include "server/testing/cluster.h"
#include "txn/atomic_commit/participant.h"

namespace coterie::server {
namespace {

using atomic_commit::Report;
using atomic_commit::Standing;
using atomic_commit::Verb;
using runtime::Task;
using runtime::World;
using testing::Cluster;

constexpr std::int64_t kEach = 100;

/// What follows `"name":` in a flat JSON text, up to the next quote, comma or brace.
std::string Member(std::string_view json, std::string_view name) {
  const std::size_t place = json.find(fmt::format("\"{}\":", name));
  if (place == std::string_view::npos) return "";
  std::string_view rest = json.substr(place + name.size() + 3);
  if (rest.starts_with('"')) rest.remove_prefix(1);
  return std::string(rest.substr(0, rest.find_first_of("\",}")));
}
std::int64_t NumberOf(const std::string& text) {
  std::int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// A service with a database of its own, which outlives its process.
struct Ledger {
  std::int64_t balance = kEach;
  std::int64_t promised = 0;  // of it, to transactions that may take it
  std::map<std::string, Report> standings;
  std::map<std::string, std::int64_t> amounts;

  std::string Serve(const std::string& body) {
    const std::string id = Member(body, "transaction");
    const std::string verb = Member(body, "do");
    atomic_commit::Request request{
        .ballot = static_cast<std::uint64_t>(NumberOf(Member(body, "ballot")))};
    for (const Verb one : {Verb::kPrepare, Verb::kPreCommit, Verb::kPreAbort, Verb::kCommit,
                           Verb::kAbort, Verb::kStatus}) {
      if (ToText(one) == verb) request.verb = one;
    }
    Report& report = standings[id];
    const Standing before = report.standing;
    const std::int64_t amount =
        before == Standing::kNone ? NumberOf(Member(body, "amount")) : amounts[id];
    const std::int64_t taken = std::max<std::int64_t>(-amount, 0);
    (void)atomic_commit::Take(report, request, balance - promised >= taken);
    if (before == Standing::kNone && report.standing == Standing::kPrepared) {
      amounts[id] = amount;
      promised += taken;
    }
    if (before != Standing::kNone && before != report.standing &&
        atomic_commit::IsFinal(report.standing) && amounts.contains(id)) {
      promised -= taken;
      if (report.standing == Standing::kCommitted) balance += amount;
    }
    return fmt::format(R"({{"state":"{}","elected":{},"attempt":{}}})", ToText(report.standing),
                       report.elected, report.attempt);
  }
};

class CommitSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  static constexpr std::size_t kLedgers = 4;

  static Task<net::HttpResponse> Answer(Ledger* ledger, net::HttpRequest request) {
    co_return net::HttpResponse{.content_type = "application/json",
                                .body = ledger->Serve(request.body)};
  }
  static Task<void> RunLedger(World* world, Ledger* ledger, std::string host) {
    const net::GrpcMethods methods;
    net::HttpServer server(*world, {}, methods, [ledger](net::HttpRequest request) {
      return Answer(ledger, std::move(request));
    });
    door::Acceptor acceptor(*world, "ledger", server);
    auto listener = world->network().Listen({host, 8000});
    if (!listener) ADD_FAILURE() << Describe(listener.error());
    if (!listener) co_return;
    acceptor.Serve(std::move(*listener));
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }

  void SetUp() override {
    cluster_.StartAll();
    cluster_.AwaitLeader();
    cluster_.sim().RunFor(3s);
    keyspace::Promise bank{
        .name = "bank", .partition = keyspace::Partition::kRange, .split_at = {"m"}};
    Make(std::move(bank));
    keyspace::Promise lock{.name = "votes"};
    lock.replication = keyspace::Replication::kPaxos;
    Make(std::move(lock));
    for (std::size_t i = 0; i < kLedgers; ++i) {
      const std::string host = fmt::format("10.0.2.{}", i + 1);
      machines_.push_back(cluster_.sim().AddNode("ledger", host));
      cluster_.sim().Start(machines_[i], [this, i, host](World& world) {
        return RunLedger(&world, &ledgers_[i], host);
      });
    }
  }
  void Make(keyspace::Promise promise) {
    Status made = Fail(ErrorCode::kIo, "not run");
    node::Control& control = cluster_.servers().at(NodeId(1))->node().control();
    cluster_.Ask([&](World& world) { return Create(&control, promise, world.Now() + 10s, &made); });
    ASSERT_TRUE(made) << Describe(made.error());
  }
  static Task<void> Create(node::Control* control, keyspace::Promise promise, Instant deadline,
                           Status* out) {
    *out = co_await control->CreateKeyspace(std::move(promise), deadline);
  }

  static Task<Result<std::string>> Ask(World* world, std::uint64_t node, std::string method,
                                       std::string path, std::string body) {
    net::HttpRequest request{.method = std::move(method), .path = std::move(path), .query = {}};
    request.body = std::move(body);
    const std::string host = fmt::format("10.0.0.{}", node);
    auto answer =
        co_await net::HttpCall(*world, {host, 7070}, std::move(request), world->Now() + 10s);
    if (!answer) co_return std::unexpected(answer.error());
    co_return answer->body;
  }

  /// What the operations of committed transactions have come to.
  static Task<void> Count(World* world, std::string* out) {
    const std::string get = R"({"operations":[{"op":"get","key":"count"}]})";
    *out = (co_await Ask(world, 1, "POST", "/keyspaces/bank/txn", get)).value_or("");
  }

  /// Money goes from one ledger to another; a third is asked, too, so that there is a majority.
  std::string Transfer(Random& random, bool in_ranges) const {
    const char* const protocols[] = {"2pc", "3pc", "paxos"};
    const std::size_t from = random.Below(kLedgers);
    const std::int64_t amount = random.Between(1, 30);
    const std::int64_t amounts[] = {-amount, amount, 0};
    std::string list;
    for (std::size_t i = 0; i < 3; ++i) {
      list += fmt::format(R"({}{{"url":"http://10.0.2.{}:8000/","payload":{{"amount":{}}}}})",
                          i == 0 ? "" : ",", (from + i) % kLedgers + 1, amounts[i]);
    }
    const std::string protocol = protocols[random.Below(3)];
    const bool counts = in_ranges && protocol == "2pc";
    return fmt::format(R"({{"protocol":"{}","participants":[{}],"vote_within_ms":2000{}}})",
                       protocol, list,
                       counts ? R"(,"operations":[{"op":"add","key":"count","amount":1}])" : "");
  }

  Task<void> RunClient(World* world, std::uint64_t client) {
    Random random(GetParam() * 100 + client);
    for (std::uint64_t n = 0; !stop_; ++n) {
      const bool in_ranges = random.Chance(0.6);
      const std::string id = fmt::format("c{}-{}", client, n);
      const std::string path =
          fmt::format("/keyspaces/{}/transactions/{}", in_ranges ? "bank" : "votes", id);
      const std::string transfer = Transfer(random, in_ranges);
      if (transfer.find("operations") != std::string::npos) counting_.insert("bank/" + id);
      const auto told = co_await Ask(world, 1 + random.Below(3), "POST", path, transfer);
      if (told) told_[(in_ranges ? "bank/" : "votes/") + id] = Member(*told, "outcome");
      co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(200)));
    }
  }

  void Trouble(Random& random) {
    const NodeId node(1 + random.Below(3));
    const std::size_t ledger = random.Below(kLedgers);
    runtime::Simulation& sim = cluster_.sim();
    const auto while_it_lasts = std::chrono::milliseconds(random.Below(4000));
    switch (random.Below(4)) {
      case 0:
        cluster_.Kill(node, runtime::Death::kProcess);
        sim.RunFor(while_it_lasts);
        cluster_.Start(node);
        return;
      case 1:
        sim.Kill(machines_[ledger], runtime::Death::kProcess);
        sim.RunFor(while_it_lasts);
        sim.Restart(machines_[ledger]);
        return;
      case 2:
        sim.CutBoth(cluster_.handles()[node], machines_[ledger]);
        break;
      default:
        sim.Pause(cluster_.handles()[node]);
    }
    sim.RunFor(while_it_lasts);
    sim.HealAll();
    if (sim.paused(cluster_.handles()[node])) sim.Resume(cluster_.handles()[node]);
  }

  bool AllEnded() const {
    for (const Ledger& ledger : ledgers_) {
      for (const auto& [id, report] : ledger.standings) {
        if (!atomic_commit::IsFinal(report.standing)) return false;
      }
    }
    return true;
  }

  Cluster cluster_{GetParam(), 3,
                   [](node::NodeConfig& config) { config.security.insecure = true; }};
  std::array<Ledger, kLedgers> ledgers_;
  std::vector<runtime::NodeHandle> machines_;
  std::map<std::string, std::string> told_;
  std::set<std::string> counting_;  // whose operations add one to a key
  bool stop_ = false;
};

TEST_P(CommitSim, AllOrNoneOfThem) {
  Random random(GetParam());
  std::vector<runtime::NodeHandle> clients;
  for (std::uint64_t client = 0; client < 4; ++client) {
    clients.push_back(cluster_.sim().AddNode("user", fmt::format("10.0.3.{}", client + 1)));
    cluster_.sim().Start(clients.back(),
                         [this, client](World& world) { return RunClient(&world, client); });
  }
  for (int round = 0; round < 8; ++round) {
    Trouble(random);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(1500)));
  }
  stop_ = true;
  EXPECT_TRUE(cluster_.sim().RunUntil([&] { return AllEnded(); }, 200s));

  std::int64_t sum = 0;
  std::map<std::string, std::set<Standing>> ends;
  for (const Ledger& ledger : ledgers_) {
    sum += ledger.balance;
    EXPECT_EQ(ledger.promised, 0);
    EXPECT_GE(ledger.balance, 0);
    for (const auto& [id, report] : ledger.standings) ends[id].insert(report.standing);
  }
  EXPECT_EQ(sum, kEach * static_cast<std::int64_t>(kLedgers));
  std::int64_t committed = 0;
  std::int64_t counted = 0;
  for (const auto& [id, standings] : ends) {
    EXPECT_EQ(standings.size(), 1u) << id;
    const bool yes = standings.contains(Standing::kCommitted);
    committed += yes;
    counted += yes && counting_.contains(id);
    const std::string& told = told_[id];
    if (told == "committed") EXPECT_TRUE(yes) << id;
    if (told == "aborted") EXPECT_FALSE(yes) << id;
  }
  EXPECT_GT(committed, 20);
  EXPECT_GT(static_cast<std::int64_t>(ends.size()), committed);
  std::string answer;
  cluster_.Ask([&answer](World& world) { return Count(&world, &answer); });
  EXPECT_EQ(NumberOf(Member(answer, "value")), counted) << answer;
}

INSTANTIATE_TEST_SUITE_P(Seeds, CommitSim, ::testing::Range<std::uint64_t>(1, 6));

}  // namespace
}  // namespace coterie::server
