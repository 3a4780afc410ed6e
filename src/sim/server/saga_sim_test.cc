// Claim: sagas that move money between services end, each with both of its effects or with none,
// whichever nodes and services die, freeze or are cut off meanwhile; and no money is made or lost.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <charconv>
#include <map>
#include <string>
#include <vector>

#include "door/common/acceptor.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::Cluster;

constexpr std::size_t kLedgers = 3;
constexpr std::int64_t kEach = 3000;

/// What follows `"name":` in a JSON text, up to the next quote, comma or brace.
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

/// A service with a database of its own, which outlives its process, and does what
/// docs/use/sagas.md asks of participants.
struct Ledger {
  struct Entry {
    std::int64_t amount = 0;
    bool done = false;
    bool refused = false;
    bool undone = false;
    std::uint64_t epoch = 0;
  };
  std::int64_t balance = kEach;
  std::map<std::string, Entry> entries;  // by the key without its last word

  int Serve(std::string key, std::uint64_t epoch, const std::string& body) {
    const bool undo = key.ends_with("/undo");
    Entry& entry = entries[key.substr(0, key.rfind('/'))];
    if (epoch < entry.epoch) return 412;  // from a node that does not coordinate it any more
    entry.epoch = epoch;
    if (undo) {
      if (entry.done && !entry.undone) balance -= entry.amount;
      entry.undone = true;
      return 200;
    }
    if (entry.done && !entry.undone) return 200;
    if (entry.refused || entry.undone) return 409;
    entry.amount = NumberOf(Member(body, "amount"));
    entry.refused = balance + entry.amount < 0 || Member(body, "refuse") == "true";
    if (entry.refused) return 409;
    entry.done = true;
    balance += entry.amount;
    return 200;
  }
};

class SagaSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  static Task<net::HttpResponse> Answer(World* world, Ledger* ledger, net::HttpRequest request) {
    std::string key;
    std::uint64_t epoch = 0;
    for (const auto& [name, value] : request.headers) {
      if (name == "idempotency-key") key = value.substr(1, value.size() - 2);
      if (name == "coterie-epoch") epoch = static_cast<std::uint64_t>(NumberOf(value));
    }
    const int status = ledger->Serve(std::move(key), epoch, request.body);
    // Now and then it answers later than anybody waits.
    const bool slow = world->random().Chance(0.02);
    co_await runtime::Sleep(world->executor(), slow ? 3s : Duration(1ms));
    co_return net::HttpResponse{.status = status, .content_type = "application/json", .body = "{}"};
  }
  static Task<void> RunLedger(World* world, Ledger* ledger, std::string host) {
    const net::GrpcMethods methods;
    net::HttpServer server(*world, {}, methods, [world, ledger](net::HttpRequest request) {
      return Answer(world, ledger, std::move(request));
    });
    door::Acceptor acceptor(*world, "ledger", server);
    auto listener = world->network().Listen({host, 8000});
    if (!listener) ADD_FAILURE() << Describe(listener.error());
    if (!listener) co_return;
    acceptor.Serve(std::move(*listener));
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }

  static Task<Result<std::string>> Ask(World* world, std::uint64_t node, std::string method,
                                       std::string path, std::string query, std::string body) {
    net::HttpRequest request{
        .method = std::move(method), .path = "/keyspaces/sagas/" + path, .query = std::move(query)};
    request.body = std::move(body);
    const std::string host = fmt::format("10.0.0.{}", node);
    auto answer =
        co_await net::HttpCall(*world, {host, 7070}, std::move(request), world->Now() + 10s);
    if (!answer) co_return std::unexpected(answer.error());
    if (answer->status != 200) co_return Fail(ErrorCode::kIo, answer->body);
    co_return answer->body;
  }

  /// From one ledger to another; services are named by definitions alone.
  static std::string Definition(std::size_t from, std::size_t to) {
    const auto call = [](std::size_t ledger, std::string_view sign, std::string_view more) {
      return fmt::format(
          R"("http":{{"url":"http://10.0.2.{}:8000/","body":{{"amount":"${{input.{}}}"{}}}}})",
          ledger + 1, sign, more);
    };
    return fmt::format(R"({{"saga":"from{}to{}","steps":[)"
                       R"({{"id":"take",{},"compensate":{{{}}},"timeout":"2s"}},)"
                       R"({{"id":"give",{},"timeout":"2s","compensate":{{{}}}}}]}})",
                       from, to, call(from, "minus", ""), call(from, "minus", ""),
                       call(to, "plus", R"(,"refuse":"${input.refuse}")"), call(to, "plus", ""));
  }
  static Task<void> Define(World* world) {
    for (std::size_t i = 0; i < kLedgers * kLedgers; ++i) {
      if (i / kLedgers == i % kLedgers) continue;
      for (;;) {
        const std::string definition = Definition(i / kLedgers, i % kLedgers);
        const auto made = co_await Ask(world, 1, "POST", "saga-definitions", "", definition);
        if (made) break;
        co_await runtime::Sleep(world->executor(), 100ms);
      }
    }
  }

  void SetUp() override {
    cluster_.StartAll();
    cluster_.AwaitLeader();
    cluster_.sim().RunFor(3s);
    for (std::size_t i = 0; i < kLedgers; ++i) {
      const std::string host = fmt::format("10.0.2.{}", i + 1);
      machines_.push_back(cluster_.sim().AddNode("ledger", host));
      cluster_.sim().Start(machines_[i], [this, i, host](World& world) {
        return RunLedger(&world, &ledgers_[i], host);
      });
    }
    cluster_.Ask([](World& world) { return Define(&world); });
  }

  /// Asks for one until somebody says that it has begun.
  Task<void> Begin(World* world, std::size_t number) {
    Random random(GetParam() * 10'000 + number);
    const std::size_t from = random.Below(kLedgers);
    const std::size_t to = (from + 1 + random.Below(kLedgers - 1)) % kLedgers;
    const std::int64_t amount = random.Between(1, 30);
    const std::string body = fmt::format(
        R"({{"saga":"from{}to{}","id":"s{}","input":{{"minus":{},"plus":{},"refuse":{}}}}})", from,
        to, number, -amount, amount, random.Chance(0.3));
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(500)));
    for (;;) {
      const auto begun = co_await Ask(world, 1 + random.Below(3), "POST", "sagas", "", body);
      if (begun) break;
      co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(300)));
    }
    ++begun_;
  }
  Task<void> BeginAll(World* world, std::size_t count) {
    runtime::Scope scope;
    for (std::size_t i = 0; i < count; ++i) scope.Spawn(Begin(world, i));
    while (begun_ < count) co_await runtime::Sleep(world->executor(), 100ms);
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

  /// What has become of each, as the cluster says.
  static Task<void> ListAll(World* world, std::map<std::string, std::string>* out) {
    out->clear();
    for (std::string after;;) {
      const auto page = co_await Ask(world, 1, "GET", "sagas", "after=" + after, "");
      if (!page) co_return;
      for (std::size_t at = page->find("{\"id\""); at != std::string::npos;
           at = page->find("{\"id\"", at + 1)) {
        const std::string_view one = std::string_view(*page).substr(at);
        (*out)[Member(one, "id")] = Member(one, "state");
      }
      after = Member(*page, "next");
      if (after.empty()) co_return;
    }
  }
  bool AllEnded(std::size_t count) {
    cluster_.Ask([this](World& world) { return ListAll(&world, &states_); });
    return states_.size() == count && std::ranges::all_of(states_, [](const auto& one) {
             return one.second == "completed" || one.second == "compensated";
           });
  }

  Cluster cluster_{GetParam(), 3, [](node::NodeConfig& config) {
                     config.security.insecure = true;
                     config.reactors =
                         static_cast<std::uint32_t>(1 + ((GetParam() + config.id.value) % 3));
                   }};
  std::array<Ledger, kLedgers> ledgers_;
  std::vector<runtime::NodeHandle> machines_;
  std::map<std::string, std::string> states_;
  std::size_t begun_ = 0;
};

TEST_P(SagaSim, NoMoneyIsMadeOrLost) {
  const std::size_t count = GetParam() == 1 ? 1000 : 150;
  Random random(GetParam());
  const runtime::NodeHandle user = cluster_.sim().AddNode("user", "10.0.3.1");
  cluster_.sim().Start(user, [this, count](World& world) { return BeginAll(&world, count); });
  for (int round = 0; round < 6; ++round) {
    Trouble(random);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(1500)));
  }
  EXPECT_TRUE(cluster_.sim().RunUntil([&] { return begun_ == count; }, 100s)) << begun_;
  bool ended = false;
  for (int i = 0; i < 60 && !ended; ++i) {
    cluster_.sim().RunFor(5s);
    ended = AllEnded(count);
  }
  EXPECT_TRUE(ended);

  std::int64_t sum = 0;
  std::map<std::string, int> effects;  // by saga
  for (const Ledger& ledger : ledgers_) {
    sum += ledger.balance;
    for (const auto& [key, entry] : ledger.entries) {
      effects[key.substr(6, key.rfind('/') - 6)] += entry.done && !entry.undone;
    }
  }
  EXPECT_EQ(sum, kEach * static_cast<std::int64_t>(kLedgers));
  std::size_t completed = 0;
  for (const auto& [id, state] : states_) {
    EXPECT_EQ(effects[id], state == "completed" ? 2 : 0) << id << " " << state;
    completed += state == "completed";
  }
  EXPECT_GT(completed, count / 3);
  EXPECT_LT(completed, count);
}

INSTANTIATE_TEST_SUITE_P(Seeds, SagaSim, ::testing::Range<std::uint64_t>(1, 5));

}  // namespace
}  // namespace coterie::server
