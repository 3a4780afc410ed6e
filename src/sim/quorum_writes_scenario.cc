#include "sim/quorum_writes_scenario.h"

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>

#include "sim/etcd_cluster.h"
#include "sim/redis_client.h"

namespace coterie::sim {
namespace {

constexpr std::uint32_t kQuorumNodes = 3;
constexpr std::uint32_t kQuorumDatabase = 9;

/// The word K stands for a key that is new in each case.
struct DependentWrite {
  std::string_view everywhere, missed, write, reply, read, shown;
  bool crdt_only = false;
};
constexpr DependentWrite kDependentWrites[] = {
    {"PING", "SET K v", "DEL K", "1", "GET K", "nil"},
    {"SET K old", "SET K v", "UNLINK K", "1", "GET K", "nil"},
    {"PING", "SET K v", "PEXPIRE K 1", "1", "GET K", "nil"},
    {"PING", "SET K v", "GETEX K PX 1", "v", "GET K", "nil"},
    {"PING", "SET K v EX 900", "PERSIST K", "1", "TTL K", "-1"},
    {"PING", "SET K v EX 900", "SET K w", "OK", "TTL K", "-1"},
    {"PING", "SET K v EXAT 4000000000", "SET K w KEEPTTL", "OK", "EXPIRETIME K", "4000000000"},
    {"PING", "SET K v", "SET K w", "OK", "GET K", "w"},
    {"PING", "SET K v", "FLUSHDB", "OK", "GET K", "nil"},
    {"PING", "HSET K f v", "HDEL K f", "1", "HGET K f", "nil", true},
    {"PING", "HSET K f v", "HSET K f w", "0", "HGET K f", "w", true},
    {"PING", "SADD K m", "SREM K m", "1", "SCARD K", "0", true},
    {"PING", "ZADD K 1 m", "ZREMRANGEBYSCORE K 0 2", "1", "ZCARD K", "0", true},
    {"PING", "INCRBY K 5", "INCR K", "6", "GET K", "6", true},
    {"PING", "XADD K * f v", "XADD K MAXLEN 1 * f w", "", "XLEN K", "1", true},
};

class QuorumRun {
 public:
  QuorumRun(std::uint64_t seed, keyspace::Conflict conflict)
      : writer(static_cast<std::uint32_t>(seed % kQuorumNodes)),
        lagging((writer + 1) % kQuorumNodes),
        third((writer + 2) % kQuorumNodes),
        sim_({.seed = seed}) {
    Plan plan;
    plan.seed = seed;
    plan.replicas = kQuorumNodes;
    const keyspace::Promise promise{.name = "quorum",
                                    .replication = keyspace::Replication::kLeaderless,
                                    .read = 2,
                                    .write = 2,
                                    .conflict = conflict,
                                    .redis_database = kQuorumDatabase};
    cluster_ = EtcdClusterFactory({promise})(sim_, plan);
    for (std::uint32_t i = 0; i < kQuorumNodes; ++i)
      sim_.Start(cluster_->node(i), cluster_->MainOf(i));
    sim_.Start(sim_.AddNode("client", "10.0.1.1"),
               [this](runtime::World& world) { return Main(this, &world); });
    for (int tries = 0; tries < 600 && Ask(writer, "SET K 1", "warm") != "OK"; ++tries) Wait(100ms);
    Wait(5s);
  }

  /// An empty `expected` allows any reply.
  void Expect(std::uint32_t node, std::string_view line, const std::string& key,
              std::string_view expected) {
    const std::string reply = Ask(node, line, key);
    if (expected.empty() || reply == expected) return;
    problems.push_back(
        fmt::format("{} of {} at n{} returned {}, not {}", line, key, node + 1, reply, expected));
  }
  void Cut(std::uint32_t a, std::uint32_t b) { sim_.CutBoth(cluster_->node(a), cluster_->node(b)); }
  void Heal() {
    sim_.HealAll();
    Wait(5s);
  }
  void Wait(Duration duration) { sim_.RunFor(duration); }

  const std::uint32_t writer, lagging, third;
  std::vector<std::string> problems;

 private:
  static runtime::Task<void> Main(QuorumRun* run, runtime::World* world) {
    for (;;) {
      co_await runtime::Sleep(world->executor(), 1ms);
      if (run->words_.empty()) continue;
      const auto redis = run->cluster_->NewRedisClient(*world, run->node_, kQuorumDatabase);
      std::vector<std::string> words = std::exchange(run->words_, {});
      const Result<RedisReply> reply = co_await redis->Command(std::move(words), 15s);
      if (!reply) {
        run->reply_ = Describe(reply.error());
      } else if (reply->kind == RedisReply::Kind::kInteger) {
        run->reply_ = std::to_string(reply->integer);
      } else {
        run->reply_ = reply->kind == RedisReply::Kind::kNull ? std::string("nil") : reply->text;
      }
    }
  }

  std::string Ask(std::uint32_t node, std::string_view line, const std::string& key) {
    std::istringstream in{std::string(line)};
    for (std::string word; in >> word;) words_.push_back(word == "K" ? key : word);
    node_ = node;
    reply_.reset();
    return sim_.RunUntil([&] { return reply_.has_value(); }, 30s) ? *reply_ : "no reply";
  }

  std::uint32_t node_ = 0;
  std::vector<std::string> words_;
  std::optional<std::string> reply_;
  std::unique_ptr<Cluster> cluster_;  // nodes that end with the simulation use it
  runtime::Simulation sim_;
};

}  // namespace

std::vector<std::string> RunWritesAtLaggingReplica(std::uint64_t seed,
                                                   keyspace::Conflict conflict) {
  QuorumRun run(seed, conflict);
  int number = 0;
  for (const DependentWrite& one : kDependentWrites) {
    if (one.crdt_only && conflict != keyspace::Conflict::kCrdt) continue;
    const std::string key = fmt::format("key{}", ++number);
    run.Expect(run.third, one.everywhere, key, "");
    run.Wait(100ms);
    run.Cut(run.writer, run.lagging);
    run.Expect(run.writer, one.missed, key, "");
    run.Wait(5ms);  // a later timestamp, for `lww`
    run.Expect(run.lagging, one.write, key, one.reply);
    run.Heal();
    for (std::uint32_t node = 0; node < kQuorumNodes; ++node)
      run.Expect(node, one.read, key, one.shown);
  }
  return run.problems;
}

std::vector<std::string> RunMissedPersist(std::uint64_t seed) {
  QuorumRun run(seed, keyspace::Conflict::kCrdt);
  run.Expect(run.writer, "SET K v EX 3", "key", "OK");
  run.Wait(100ms);
  run.Cut(run.writer, run.lagging);
  run.Cut(run.third, run.lagging);
  run.Expect(run.writer, "PERSIST K", "key", "1");
  run.Wait(12s);
  run.Heal();
  run.Wait(5s);
  for (std::uint32_t node = 0; node < kQuorumNodes; ++node) run.Expect(node, "GET K", "key", "v");
  return run.problems;
}

}  // namespace coterie::sim
