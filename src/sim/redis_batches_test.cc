// No client of the Redis model sees a write that does not commit. Pipelines on shared keys arrive
// at all nodes while the leader is cut off, paused, replaced or killed with batches in flight.
// COTERIE_SIM_SEEDS sets the number of seeds, and COTERIE_SIM_FIRST the first one.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/text.h"
#include "model/kv/mutants.h"
#include "model/redis/commands/mutants.h"
#include "runtime/scope.h"
#include "sim/etcd_cluster.h"
#include "sim/http_client.h"
#include "sim/redis_history.h"

namespace coterie::sim::redis_batches_test {
namespace {

using runtime::Task;
using runtime::World;
using Words = std::vector<std::string>;
using Call = RedisCall;

constexpr std::uint32_t kNodes = 3;
constexpr std::uint32_t kDatabase = 20;
/// The cluster compares the replicas of keyspaces whose names begin so.
constexpr std::string_view kKeyspace = "ledger-batches";
constexpr Duration kServerTimeout = 4s;
constexpr Duration kClientTimeout = 8s;
constexpr std::size_t kIdBytes = 6;
/// A key is its type's letter and a digit: value, list, set, hash, sorted set, stream.
constexpr std::string_view kTypes = "vlshzx";
constexpr const char* kScript =
    "local n = redis.call(ARGV[1], KEYS[1], ARGV[2]) redis.pcall(unpack(ARGV, 3)) return n";

enum class Fault : std::uint8_t {
  kMute,  ///< the leader's entries reach no follower, and it hears of its successor at once
  kIsolate,
  kDeafen,  ///< its entries commit under its successor
  kPause,
  kTransfer,
  kCrash,
  kPowerCut,  ///< of all nodes
};
constexpr std::uint64_t kFaults = 7;

Words ReadCommand(const std::string& key) {
  switch (key.front()) {
    case 'l':
      return {"LRANGE", key, "0", "-1"};
    case 's':
      return {"SMEMBERS", key};
    case 'h':
      return {"HVALS", key};
    case 'z':
      return {"ZRANGE", key, "0", "-1"};
    case 'x':
      return {"XRANGE", key, "-", "+"};
    default:
      return {"GET", key};
  }
}

std::string ContentsOf(const std::string& key, const RedisReply& reply) {
  Words items;
  for (const RedisReply& item : reply.items)
    items.push_back(key.front() == 'x' ? item.items.at(1).items.at(1).text : item.text);
  if (key.front() == 's' || key.front() == 'h') std::ranges::sort(items);
  std::string contents = reply.text;
  for (const std::string& item : items) contents += item;
  return contents;
}

void RecordReply(Call& call, const RedisReply& reply) {
  const bool exec = call.kind == Call::Kind::kChange && !reply.items.empty();
  const RedisReply& first = exec ? reply.items.front() : reply;
  if (first.kind == RedisReply::Kind::kError) {
    if (verify::RedisFailure(first.text).error().outcome == Outcome::kNotApplied)
      call.end = Call::End::kRefused;
    return;
  }
  call.end = Call::End::kAnswered;
  call.journal_length = static_cast<std::size_t>(first.integer);
  if (exec) call.seen = ContentsOf(call.key, reply.items.back());
  if (call.kind == Call::Kind::kRead || call.kind == Call::Kind::kReadMark)
    call.seen = ContentsOf(call.key, reply);
}

class Scenario {
 public:
  explicit Scenario(std::uint64_t seed) : seed_(seed), random_(seed), sim_({.seed = seed}) {
    Plan plan;
    plan.seed = seed;
    plan.replicas = kNodes;
    plan.request_timeout = kServerTimeout;
    keyspace::Promise promise{.name = std::string(kKeyspace), .redis_database = kDatabase};
    promise.partition = keyspace::Partition::kBySlot;
    cluster_ = EtcdClusterFactory({promise}, 0, /*varied=*/true)(sim_, plan);
    for (std::uint32_t i = 0; i < kNodes; ++i) sim_.Start(cluster_->node(i), cluster_->MainOf(i));
  }

  /// Returns "" or the first violation.
  std::string Run() {
    if (!sim_.RunUntil([&] { return cluster_->begun(); }, 60s)) return "the cluster does not start";
    const runtime::NodeHandle clients = sim_.AddNode("clients", "10.0.1.1");
    sim_.Start(clients, [this](World& world) { return RunRounds(&world); });
    if (!sim_.RunUntil([&] { return sim_.finished(clients); }, 240s))
      return "the cluster does not recover: " + last_error_;
    if (!violation_.empty()) return violation_;
    if (2 * answered_ < calls_)
      return fmt::format("{} of {} calls are answered", answered_, calls_);
    constexpr std::array<std::uint32_t, kNodes> kAll = {0, 1, 2};
    for (int wait = 0; wait < 60 && !cluster_->Divergence(kAll).empty(); ++wait) sim_.RunFor(500ms);
    return cluster_->Divergence(kAll) + cluster_->BrokenInvariant();
  }

 private:
  Task<void> RunRounds(World* world) {
    world_ = world;
    // The cluster forms meanwhile.
    co_await runtime::Sleep(world->executor(), 2s);
    for (std::uint64_t number = 0; number <= kFaults && violation_.empty(); ++number) {
      const auto fault = static_cast<Fault>((seed_ + number) % kFaults);
      round_ = {};
      flushes_ = number % 4 == 2;
      journal_ = fmt::format("{}-journal{}", random_.Chance(0.5) ? 'l' : 'v', number);
      Words sentinel = {"SET", "unflushed", "yes"};
      co_await CallUntilAnswered(0, std::move(sentinel));
      if (number == 2 && knob_seed == 0) co_await AddBallast();
      co_await RunRound(fault);
      co_await ReadOutcome();
      violation_ = history_.Check(round_);
      for (std::uint32_t i = 0; i < kNodes && violation_.empty(); ++i) co_await CompareNode(i);
      if (!violation_.empty())
        violation_ += fmt::format(" (round {}, fault {})", number, std::to_underlying(fault));
    }
  }

  /// FLUSHDB deletes a small store record by record, and replaces a large one.
  Task<void> AddBallast() {
    for (int part = 0; part < 3; ++part) {
      Words words = {"SADD", "ballast"};
      for (int i = 0; i < 3400; ++i) words.push_back(fmt::format("{}/{}", part, i));
      co_await CallUntilAnswered(0, std::move(words));
    }
  }

  Task<void> RunRound(Fault fault) {
    runtime::Scope requests;
    leader_ = cluster_->LeaderOf(kKeyspace).value_or(0);
    co_await SendMany(&requests, 25, 2ms);
    faulty_ = true;
    sim_.Spawn(InjectFault(fault));
    if (fault == Fault::kTransfer) requests.Spawn(TransferLeadership());
    co_await SendMany(&requests, 3, 1ms);
    if (flushes_) requests.Spawn(SendPipeline(/*with_flush=*/true));
    co_await SendMany(&requests, 15, 3ms);
    while (faulty_) co_await SendMany(&requests, 1, 300ms);
    co_await SendMany(&requests, 10, 10ms);
    while (!requests.empty()) co_await runtime::Sleep(world_->executor(), 20ms);
    // A request can still take effect until its deadline, which in a pipeline begins with its turn.
    if (std::ranges::count(round_.calls, Call::End::kUnknown, &Call::end) > 0)
      co_await runtime::Sleep(world_->executor(), kServerTimeout);
    answered_ += std::ranges::count(round_.calls, Call::End::kAnswered, &Call::end);
  }

  Duration DrawUpTo(Duration most) { return Duration(random_.Between(0, most.count())); }

  Task<void> InjectFault(Fault fault) {
    co_await runtime::Sleep(sim_.executor(), DrawUpTo(5ms));
    const runtime::NodeHandle leader = cluster_->node(leader_);
    for (std::uint32_t i = 0; i < kNodes; ++i) {
      const runtime::NodeHandle node = cluster_->node(i);
      if (fault == Fault::kPowerCut) sim_.Kill(node);
      if (node == leader) continue;
      if (fault == Fault::kIsolate || fault == Fault::kMute) sim_.Cut(leader, node);
      if (fault == Fault::kIsolate || fault == Fault::kDeafen) sim_.Cut(node, leader);
    }
    if (fault == Fault::kPause) sim_.Pause(leader);
    if (fault == Fault::kCrash) sim_.Kill(leader, runtime::Death::kProcess);
    const Duration least = fault < Fault::kTransfer ? 1800ms : 0ms;
    co_await runtime::Sleep(sim_.executor(), least + DrawUpTo(1s));
    if (fault == Fault::kPause) sim_.Resume(leader);
    for (std::uint32_t i = 0; i < kNodes; ++i) {
      if (!sim_.running(cluster_->node(i))) sim_.Restart(cluster_->node(i));
    }
    sim_.HealAll();
    faulty_ = false;
  }

  Task<void> TransferLeadership() {
    std::ignore = co_await AskAdmin(
        world_, leader_, "POST", fmt::format("/keyspaces/{}/lead", kKeyspace),
        fmt::format(R"({{"node":"n{}"}})", ((leader_ + 1) % kNodes) + 1), kClientTimeout);
  }

  /// Each request has its own connection, so that those which hang do not stop the load.
  Task<void> SendMany(runtime::Scope* requests, int count, Duration pause_max) {
    for (int i = 0; i < count; ++i) {
      requests->Spawn(random_.Chance(0.03) ? PutMark() : SendPipeline(/*with_flush=*/false));
      co_await runtime::Sleep(world_->executor(), DrawUpTo(pause_max));
    }
  }

  Call& AddCall(Call::Kind kind) {
    return round_.calls.emplace_back(Call{.kind = kind,
                                          .id = fmt::format("{:0{}}", ++calls_, kIdBytes),
                                          .pipeline = pipelines_,
                                          .began = world_->Now()});
  }

  /// A write of a key-value client, which enters the log between the batches.
  Task<void> PutMark() {
    ++pipelines_;
    const std::size_t index = round_.calls.size();
    std::string body = fmt::format(R"({{"operations":[{{"op":"put","key":"{}","value":"1"}}]}})",
                                   AddCall(Call::Kind::kMark).id);
    const auto response =
        co_await AskAdmin(world_, leader_, "POST", fmt::format("/keyspaces/{}/txn", kKeyspace),
                          std::move(body), kClientTimeout);
    round_.calls[index].ended = world_->Now();
    if (!response) co_return;
    EXPECT_NE(response->status, 400) << response->body;
    if (response->status == 200) round_.calls[index].end = Call::End::kAnswered;
  }

  /// Collections cross the size up to which they are packed, and lists and streams their chunks'.
  Words DrawChange(const std::string& key, const std::string& id) {
    const char type = key.front();
    const std::uint64_t draw = random_.Below(20);
    if (draw == 0) return {"DEL", key};
    if (draw == 1) return {"RENAME", key, {type, key.back() == '0' ? '1' : '0'}};
    if (draw < 7 && type != 'v') {
      const std::string count = std::to_string(random_.Between(1, 12));
      if (type == 'x') return {"XTRIM", key, "MAXLEN", count};
      if (type == 'z') return {"ZPOPMIN", key, count};
      if (type != 'l') return {type == 's' ? "SREM" : "HDEL", key, last_items_[key]};
      if (draw == 2) return {"LREM", key, "0", last_items_[key]};
      return {draw < 5 ? "LPOP" : "RPOP", key, count};
    }
    const std::string padding(random_.Below(key.back() == '0' ? 30 : 900), '.');
    if (type == 'v') return {draw < 7 ? "SET" : "APPEND", key, id + padding};
    if (type == 'x') return {"XADD", key, "*", "f", id + padding + padding};
    Words words = {draw < 12 ? "LPUSH" : "RPUSH", key};
    if (type != 'l') words.front() = type == 's' ? "SADD" : type == 'h' ? "HSET" : "ZADD";
    for (std::int64_t i = random_.Between(1, 4); i > 0; --i) {
      const std::string& item = last_items_[key] = fmt::format("{}/{}{}", id, i, padding);
      if (type == 'z' || type == 'h') words.push_back(type == 'z' ? "0" : item);
      words.push_back(item);
    }
    return words;
  }

  /// Often that of the last change, which may still be in flight.
  std::string DrawKey() {
    if (random_.Chance(0.4)) return last_key_;
    return {kTypes[random_.Below(kTypes.size())], random_.Chance(0.5) ? '0' : '1'};
  }

  void DrawRead(std::vector<Words>& commands) {
    const bool mark = random_.Chance(0.4);
    Call& call = AddCall(mark ? Call::Kind::kReadMark : Call::Kind::kRead);
    call.key = mark ? last_mark_ : DrawKey();
    commands.push_back(ReadCommand(call.key));
  }

  /// `plain`: without MULTI and scripts, so that the pipeline runs as one job.
  void DrawWrite(bool plain, std::vector<Words>& commands) {
    if (flushes_ || random_.Chance(plain ? 0.5 : 0.1)) {
      last_mark_ = AddCall(Call::Kind::kMark).id;
      commands.push_back({"SET", last_mark_, "1"});
      return;
    }
    Call& call = AddCall(Call::Kind::kChange);
    const Words append = {journal_.front() == 'l' ? "RPUSH" : "APPEND", journal_, call.id};
    if (plain) {
      commands.push_back(append);
      return;
    }
    call.key = last_key_ = DrawKey();
    call.change = DrawChange(call.key, call.id);
    if (random_.Chance(0.6)) {
      commands.insert(commands.end(),
                      {{"MULTI"}, append, call.change, ReadCommand(call.key), {"EXEC"}});
    } else {
      commands.push_back({"EVAL", kScript, "1", journal_, append.front(), call.id});
      commands.back().insert(commands.back().end(), call.change.begin(), call.change.end());
    }
  }

  Task<void> SendPipeline(bool with_flush) {
    enum Style : std::uint8_t {
      kEventualReads,
      kReads,
      kQueuedReads,
      kPlain,
      kMixed = 5,
      kStyles = 9
    };
    const std::uint64_t style = with_flush ? std::uint64_t{kPlain} : random_.Below(kStyles);
    const std::size_t first = round_.calls.size();
    ++pipelines_;
    std::vector<Words> commands;
    if (style == kEventualReads) commands.push_back({"COTERIE", "READ", "eventual"});
    // The reads then run in a batch, on top of those in flight, although it writes nothing.
    if (style == kQueuedReads) commands.push_back({"DEL", "absent"});
    std::vector<std::size_t> reply_of;
    for (std::int64_t left = random_.Between(with_flush ? 3 : 1, 6); left > 0; --left) {
      if (with_flush && left == 3) {
        commands.push_back(AddCall(Call::Kind::kFlush).change = {"FLUSHDB"});
      } else if (style < kPlain || random_.Chance(0.3)) {
        DrawRead(commands);
      } else {
        DrawWrite(style < kMixed, commands);
      }
      reply_of.push_back(commands.size() - 1);
    }
    const auto node =
        static_cast<std::uint32_t>(random_.Chance(0.4) ? leader_ : random_.Below(kNodes));
    const auto client = cluster_->NewRedisClient(*world_, node, kDatabase);
    const auto replies = co_await client->Pipeline(std::move(commands), kClientTimeout);
    for (std::size_t i = 0; i < reply_of.size(); ++i) {
      Call& call = round_.calls[first + i];
      call.eventual = style == kEventualReads;
      call.ended = world_->Now();
      if (replies) RecordReply(call, (*replies)[reply_of[i]]);
      if (journal_.front() == 'v') call.journal_length /= kIdBytes;
    }
  }

  Task<RedisReply> CallUntilAnswered(std::uint32_t node, Words words) {
    const auto client = cluster_->NewRedisClient(*world_, node, kDatabase);
    for (;;) {
      auto reply = co_await client->Command(words, kClientTimeout);
      if (reply && reply->kind != RedisReply::Kind::kError) co_return std::move(*reply);
      last_error_ = reply ? reply->text : Describe(reply.error());
      co_await runtime::Sleep(world_->executor(), 100ms);
    }
  }

  /// Also deletes the keys that tell it.
  Task<void> ReadOutcome() {
    const std::uint32_t node = (leader_ + 1) % kNodes;
    const RedisReply journal = co_await CallUntilAnswered(node, ReadCommand(journal_));
    const std::string ids = ContentsOf(journal_, journal);
    for (std::size_t at = 0; at < ids.size(); at += kIdBytes)
      round_.committed.push_back(ids.substr(at, kIdBytes));
    Words words = {"MGET", "unflushed"};
    for (const Call& call : round_.calls) {
      if (call.kind == Call::Kind::kMark) words.push_back(call.id);
    }
    const RedisReply values = co_await CallUntilAnswered(node, words);
    for (std::size_t i = 1; i < values.items.size(); ++i) {
      if (!values.items[i].text.empty()) round_.marks.insert(words[i + 1]);
    }
    if (values.items.at(0).text.empty()) {
      const auto flush = std::ranges::find(round_.calls, Call::Kind::kFlush, &Call::kind);
      round_.committed.push_back(flushes_ ? flush->id : "of a FLUSHDB that was not sent");
    }
    words.front() = "DEL";
    words.insert(words.end(), {journal_, "ballast"});
    co_await CallUntilAnswered(node, std::move(words));
  }

  Task<void> CompareNode(std::uint32_t node) {
    Words count = {"DBSIZE"};
    const RedisReply size = co_await CallUntilAnswered(node, std::move(count));
    if (std::cmp_not_equal(size.integer, history_.keys()))
      violation_ = fmt::format("n{} has {} keys, not {}", node + 1, size.integer, history_.keys());
    for (std::size_t i = 0; i < 2 * kTypes.size(); ++i) {
      const std::string key = fmt::format("{}{}", kTypes[i / 2], i % 2);
      const RedisReply reply = co_await CallUntilAnswered(node, ReadCommand(key));
      if (ContentsOf(key, reply) != history_.Contents(key))
        violation_ = fmt::format("{} at n{} is not what has committed", key, node + 1);
    }
  }

  const std::uint64_t seed_;
  Random random_;
  World* world_ = nullptr;  // of the clients
  RedisHistory history_;
  std::size_t calls_ = 0;
  std::size_t answered_ = 0;
  std::size_t pipelines_ = 0;
  std::string violation_;
  std::string last_error_;
  std::string last_key_ = "v0";
  std::string last_mark_ = "absent";
  std::map<std::string, std::string> last_items_;

  RedisHistory::Round round_;
  std::string journal_;
  std::uint32_t leader_ = 0;  // when the round began
  bool flushes_ = false;
  bool faulty_ = false;

  std::unique_ptr<Cluster> cluster_;
  runtime::Simulation sim_;
};

std::uint64_t Setting(const char* name, std::uint64_t otherwise) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no test changes the environment meanwhile
  const char* const value = std::getenv(name);
  return value == nullptr ? otherwise : text::ParseUnsigned(value).value_or(otherwise);
}

/// Tiny knobs make batches small, and checkpoints so frequent that crashes fall into them.
std::string FirstViolation(std::uint64_t seeds) {
  const std::uint64_t first = Setting("COTERIE_SIM_FIRST", 1);
  for (std::uint64_t seed = first; seed < first + Setting("COTERIE_SIM_SEEDS", seeds); ++seed) {
    const std::uint64_t knobs = std::exchange(knob_seed, seed % 3 == 2 ? seed : 0);
    const std::string violation = Scenario(seed).Run();
    knob_seed = knobs;
    if (!violation.empty()) return fmt::format("seed {}: {}", seed, violation);
  }
  return "";
}

template <class Mutant>
void ExpectKilled(Mutant& selector, Mutant mutant) {
  selector = mutant;
  const std::string violation = FirstViolation(40);
  selector = Mutant::kNone;
  EXPECT_NE(violation, "");
  fmt::print("{}\n", violation);
}

TEST(RedisBatchesSim, ClientsSeeOnlyWhatCommits) { EXPECT_EQ(FirstViolation(2), ""); }
TEST(RedisBatchesSimLong, ManySeeds) { EXPECT_EQ(FirstViolation(42), ""); }

TEST(RedisBatchesSimLong, KillsKeepLostWrites) {
  ExpectKilled(kv::active_mutant, kv::Mutant::kKeepLostWrites);
}
TEST(RedisBatchesSimLong, KillsKeepAbandonedWrites) {
  ExpectKilled(kv::active_mutant, kv::Mutant::kKeepAbandonedWrites);
}
TEST(RedisBatchesSimLong, KillsReplyBeforeCommit) {
  ExpectKilled(redis::ordered::active_mutant, redis::ordered::Mutant::kReplyBeforeCommit);
}
TEST(RedisBatchesSimLong, KillsReplyToUncommittedRead) {
  ExpectKilled(redis::ordered::active_mutant, redis::ordered::Mutant::kReplyToUncommittedRead);
}
TEST(RedisBatchesSimLong, KillsBelieveTheLost) {
  ExpectKilled(redis::ordered::active_mutant, redis::ordered::Mutant::kBelieveTheLost);
}
TEST(RedisBatchesSimLong, KillsIgnoreInFlight) {
  ExpectKilled(redis::ordered::active_mutant, redis::ordered::Mutant::kIgnoreInFlight);
}

}  // namespace
}  // namespace coterie::sim::redis_batches_test
