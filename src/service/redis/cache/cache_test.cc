#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "model/kv/redis_model.h"
#include "model/redis/types/gather.h"
#include "service/redis/cache/cache_mutants.h"
#include "service/redis/cache/victim_picker.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/record_audit.h"

namespace coterie::redis {
namespace {

using ordered::CacheMutant;

constexpr std::string_view kOom = "-OOM command not allowed when used memory > 'maxmemory'.";

TEST(VictimPicker, FallsBackToWhatAFruitlessLapHasSeen) {
  ordered::VictimPicker picker;
  picker.Aim(0.2, 1000);
  for (const int expected : {0, 20, 0}) {
    int picked = 0;
    for (std::uint64_t coldness = 0; coldness < 100; ++coldness) {
      picked += picker.Picks(coldness) ? 1 : 0;
    }
    EXPECT_EQ(picked, expected);
    EXPECT_EQ(picker.EndLap(), 100U);
  }
}

class RedisCache : public OrderedTest {
 protected:
  RedisCache() {
    UseModel(KeyModel::kRedis);
    Say("GET none");  // the jobs learn the version from a command
    commands.SweepExpired("main");
  }
  void TearDown() override {
    ordered::active_cache_mutant = CacheMutant::kNone;
    EXPECT_EQ(ordered::RecordAudit::Of(node.store()), "");
  }

  void RunUntil(const std::function<bool()>& done) {
    world.executor().Settle();
    for (int ms = 0; ms < 10'000 && !done(); ++ms) world.executor().Advance(1ms);
    ASSERT_TRUE(done());
  }
  void Wait(Duration time) {
    for (const Instant end = world.Now() + time; world.Now() < end;) {
      world.executor().Advance(10ms);
    }
  }
  /// As Do, for a command that may wait for a job.
  std::string Say(std::string_view line) {
    Begin(*self, Split(line));
    RunUntil([this] { return self->reply.has_value(); });
    return ReplyText::Of(self->reply.value_or(""));
  }
  /// Sends `pattern` with each number from `first` on, in pipelines. Returns how often the reply
  /// was `counted`.
  int Each(std::string_view pattern, int first, int count, std::string_view counted = "OK") {
    int matches = 0;
    for (int at = first; at < first + count;) {
      std::vector<Request> requests;
      for (; at < first + count && requests.size() < 100; ++at) {
        OwnedWords words = Split(fmt::format(fmt::runtime(pattern), at, value));
        self->context.command = FindCommand(words[0]);
        self->context.deadline = world.Now() + Duration(5s);
        requests.push_back({self->context, std::move(words)});
      }
      std::optional<std::vector<std::string>> replies;
      self->scope.Spawn(CollectAll(commands.RunTogether(std::move(requests)), &replies));
      RunUntil([&] { return replies.has_value(); });
      for (const std::string& reply : replies.value_or(std::vector<std::string>())) {
        matches += ReplyText::Of(reply) == counted ? 1 : 0;
      }
    }
    return matches;
  }
  int Existing(const std::string& prefix, int first, int count) {
    return Each("EXISTS " + prefix + "{0}", first, count, "1");
  }
  std::int64_t Stat(std::size_t field) {
    const std::string reply = Raw(*self, {"MEMORY", "STATS"});
    return IntegerOf(ElementsOf(reply).value().at(field)).value_or(-1);
  }
  std::int64_t Used() { return Stat(0); }
  std::int64_t Evicted() { return Stat(1); }
  int Keys() { return std::stoi(Say("DBSIZE")); }
  /// Returns the limit.
  std::int64_t LimitToUsed(std::string_view policy) {
    EXPECT_EQ(Say(fmt::format("CONFIG SET maxmemory-policy {}", policy)), "OK");
    const std::int64_t limit = Used() + 400;  // for the settings
    EXPECT_EQ(Say(fmt::format("CONFIG SET maxmemory {}", limit)), "OK");
    return limit;
  }

  const std::string value = std::string(100, 'v');
};

// A new leader has not run the CONFIG SET itself.
TEST_F(RedisCache, ALimitOfAnotherNodeHoldsAtOnce) {
  const auto set_limit = [this](const char* bytes) {
    Commit([=](ordered::Objects& objects) {
      objects.kv().Put(ordered::SettingRecord("maxmemory"), bytes);
    });
  };
  EXPECT_EQ(Do("SET a 1"), "OK");
  set_limit("1");
  EXPECT_EQ(Do("SET a 2"), kOom);
  set_limit("1000000");
  EXPECT_EQ(Do("SET a 3"), "OK");
}

TEST_F(RedisCache, SettingsAreCheckedAndSetTogether) {
  Expect(R"(
    CONFIG GET maxmemory maxmemory-policy -> ["maxmemory" "0" "maxmemory-policy" "noeviction"]
    CONFIG SET MAXMEMORY 2Gb maxmemory-policy ALLKEYS-lru -> OK
    CONFIG SET maxmemory 1k maxmemory-samples 0 -> -ERR CONFIG SET failed (possibly related to ...
    CONFIG SET maxmemory 1k maxmemory 2k -> -ERR CONFIG SET failed (possibly related to ...
    CONFIG SET maxmemory 1.5mb -> -ERR CONFIG SET failed (possibly related to ...
    CONFIG SET maxmemory -1 -> -ERR CONFIG SET failed (possibly related to ...
    CONFIG SET maxmemory-policy oldest -> -ERR CONFIG SET failed (possibly related to ...
    FLUSHDB -> OK
    CONFIG GET maxmemory -> ["maxmemory" "2147483648"]
    CONFIG GET maxmemory-policy -> ["maxmemory-policy" "allkeys-lru"]
    CONFIG SET maxmemory 99999999999999999999gb -> OK
    CONFIG GET maxmemory -> ["maxmemory" "18446744073709551615"])");
}

TEST_F(RedisCache, WithoutEvictionAFullDatabaseRefusesOnlyWhatAddsData) {
  Each("SET k{0} {1}", 0, 100);
  EXPECT_EQ(Say("CONFIG SET maxmemory 5000"), "OK");
  EXPECT_EQ(Say("SET a 1"), kOom);
  EXPECT_EQ(Say("XGROUP CREATE s g 0 MKSTREAM"), kOom);
  EXPECT_EQ(Say("EVAL '#!lua\nreturn 1' 0"), kOom);
  EXPECT_EQ(Say("EVAL '#!lua flags=no-writes\nreturn 1' 0"), "1");
  EXPECT_EQ(Say("EVAL '#!lua flags=allow-oom\nreturn redis.call(ARGV[1],1,1)' 0 SET"), "OK");
  EXPECT_TRUE(Say("EVAL 'return redis.call(ARGV[1],2,1)' 0 SET").starts_with(kOom));
  EXPECT_EQ(Say("EVAL 'redis.call(ARGV[1],1) return redis.call(ARGV[2],2,1)' 0 DEL SET"), "OK");
  Expect(R"(
    STRLEN k1 -> 100
    EXPIRE k1 100 -> 1
    MULTI -> OK
    DEL k1 -> QUEUED
    SET a 1 -> QUEUED
    EXEC -> -EXECABORT Transaction discarded because of: OOM ...
    EXISTS k1 -> 1)");
  EXPECT_EQ(Each("DEL k{0}", 0, 100, "1"), 100);
  EXPECT_EQ(Say("SET a 1"), "OK");
  EXPECT_EQ(Evicted(), 0);
}

TEST_F(RedisCache, EveryPolicyKeepsTheLimit) {
  for (const std::string_view scope : {"allkeys-", "volatile-"}) {
    for (const std::string_view order : {"lru", "lfu", "lrm", "random", "ttl"}) {
      if (scope == "allkeys-" && order == "ttl") continue;
      const std::string policy = fmt::format("{}{}", scope, order);
      SCOPED_TRACE(policy);
      Say("CONFIG SET maxmemory 0");
      Say("FLUSHDB");
      const std::int64_t evicted = Evicted();
      Each("SET keep{0} {1}", 0, 100);
      Each("SET k{0} {1} EX 1000", 0, 200);
      const std::int64_t limit = LimitToUsed(policy);
      for (int first = 200; first < 700; first += 100) {
        ASSERT_EQ(Each("SET k{0} {1} EX 1000", first, 100), 100);
        ASSERT_LE(Used(), limit * 1.01);
      }
      EXPECT_GE(Used(), limit * 0.97);
      EXPECT_EQ(Evicted() - evicted, 800 - Keys());
      EXPECT_EQ(Existing("keep", 0, 100) == 100, scope == "volatile-");
    }
  }
}

// The hot keys are neighbors, so comparing keys only with their neighbors would evict some.
TEST_F(RedisCache, ReadsProtectKeysUnderLruAndLfuButNotUnderLrm) {
  for (const std::string_view policy : {"allkeys-lru", "allkeys-lfu", "allkeys-lrm"}) {
    Say(fmt::format("CONFIG SET maxmemory 0 maxmemory-policy {}", policy));
    Say("FLUSHDB");
    Each("SET hot{0} {1}", 0, 300);
    Wait(20ms);
    Each("SET k{0} {1}", 0, 700);
    LimitToUsed(policy);
    for (int first = 700; first < 2200; first += 100) {
      Wait(20ms);
      Each("STRLEN hot{0}", 0, 300);
      Each("SET k{0} {1}", first, 100);
    }
    const int hot = Existing("hot", 0, 300);
    EXPECT_TRUE(policy == "allkeys-lrm" ? hot == 0 : hot >= 295) << policy << ": " << hot;
  }
}

TEST_F(RedisCache, VolatileTtlEvictsTheEarliestDeadlinesAndThenRefuses) {
  Each("SET k{0} {1} EX 1{0}", 100, 200);
  Say("HSET fields f v");
  Say("HEXPIRE fields 50 FIELDS 1 f");
  LimitToUsed("volatile-ttl");
  Each("SET keep{0} {1}", 0, 100);
  const int left = Existing("k", 100, 200);
  EXPECT_LT(left, 150);
  EXPECT_EQ(Existing("k", 300 - left, left), left);
  EXPECT_GT(Each("SET keep{0} {1}", 100, 500, kOom), 100);
  EXPECT_EQ(Existing("k", 100, 200), 0);
  EXPECT_EQ(Say("EXISTS fields"), "1");
  EXPECT_EQ(Each("EXPIRE keep{0} 100", 0, 200, "1"), 200);
  EXPECT_EQ(Say("SET more 1"), "OK");
}

TEST_F(RedisCache, VolatileTtlIgnoresTheDeadlinesOfFields) {
  Each("SET k{0} {1} EX 1{0}", 100, 100);
  for (const std::string key : {"early", "late"}) {
    Say("HSET " + key + " f v");
    Say("HEXPIRE " + key + " 50 FIELDS 1 f");
  }
  Expect("EXPIRE early 1105 -> 1\n EXPIRE late 9000 -> 1");
  LimitToUsed("volatile-ttl");
  Each("SET keep{0} {1}", 0, 50);
  Expect("EXISTS early -> 0\n EXISTS late -> 1");
  EXPECT_GT(Each("SET keep{0} {1}", 50, 400, kOom), 0);
  EXPECT_EQ(Say("EXISTS late"), "0");
}

TEST_F(RedisCache, LrmCountsOnlyTheKeysThatACommandChanges) {
  Say("CONFIG SET maxmemory-policy allkeys-lrm");
  Expect("SADD source a -> 1\n SADD target b -> 1");
  Wait(3s);
  Expect(R"(
    SUNIONSTORE target source -> 1
    SADD source a -> 0
    OBJECT IDLETIME source -> 3
    OBJECT IDLETIME target -> 0)");
}

TEST_F(RedisCache, WritersWaitForEviction) {
  for (const auto mutant : {CacheMutant::kNone, CacheMutant::kNoBackpressure}) {
    ordered::active_cache_mutant = mutant;
    Say("CONFIG SET maxmemory 50000 maxmemory-policy allkeys-random");
    Each("SET k{0} {1}", 0, 1000);
    commands.EndSweep("main");
    Begin(*self, {"SET", "large", std::string(10'000, 'v')});
    Wait(100ms);
    EXPECT_EQ(self->reply.has_value(), mutant != CacheMutant::kNone);
    commands.SweepExpired("main");
    RunUntil([this] { return self->reply.has_value(); });
  }
}

TEST_F(RedisCache, ALoweredLimitEvictsCollectionsWithoutOvershooting) {
  for (const auto mutant : {CacheMutant::kNone, CacheMutant::kIgnoreGarbage}) {
    ordered::active_cache_mutant = mutant;
    Say("CONFIG SET maxmemory 0 maxmemory-policy allkeys-lru");
    for (int key = 0; key < 20; ++key) Each(fmt::format("HSET h{} {{0}} {{1}}", key), 0, 50);
    Say(fmt::format("CONFIG SET maxmemory {}", Used() / 2));
    Wait(3s);
    EXPECT_EQ(Keys() >= 8 && Keys() <= 10, mutant == CacheMutant::kNone) << Keys();
  }
}

TEST_F(RedisCache, AKeyThatLosesItsTtlAfterItWasPickedStays) {
  for (const auto mutant : {CacheMutant::kNone, CacheMutant::kTrustPicks}) {
    ordered::active_cache_mutant = mutant;
    commands.EndSweep("main");
    Say("CONFIG SET maxmemory 0");
    Say("SET only v EX 100");
    Say("CONFIG SET maxmemory 1 maxmemory-policy volatile-ttl");
    node.hold_proposals = true;
    Begin(*self, {"PERSIST", "only"});
    commands.SweepExpired("main");
    Wait(50ms);
    node.Release();
    Wait(3s);
    EXPECT_EQ(Say("EXISTS only"), mutant == CacheMutant::kNone ? "1" : "0");
  }
}

TEST_F(RedisCache, ObjectReportsIdleTimesAndFrequencies) {
  Say("SET k v");
  Wait(3s);
  Expect(R"(
    TTL k -> -1
    EXISTS k -> 1
    TYPE k -> string
    OBJECT IDLETIME k -> 3
    OBJECT FREQ k -> -ERR An LFU maxmemory policy is not selected...
    TOUCH k -> 1
    OBJECT IDLETIME k -> 0)");
  const std::string payload(BytesOf(Raw(*self, {"DUMP", "k"})));
  Raw(*self, {"RESTORE", "old", "0", payload, "IDLETIME", "1000"});
  EXPECT_EQ(Say("OBJECT IDLETIME old"), "1000");
  Say("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0");
  Raw(*self, {"RESTORE", "often", "0", payload, "FREQ", "100"});
  Expect(R"(
    OBJECT IDLETIME k -> -ERR An LFU maxmemory policy is selected...
    RENAME often renamed -> OK
    OBJECT FREQ renamed -> 100
    SET new v -> OK
    OBJECT FREQ new -> 5
    EVAL 'for i = 1, 10 do redis.call("GET", "new") end' 0 -> (nil)
    OBJECT FREQ new -> 15
    DEL new -> 1
    SET new v -> OK
    OBJECT FREQ new -> 5)");
}

TEST_F(RedisCache, ExpiryRemovesOnlyTheFrontOfTheIndexInBatches) {
  Each("SET long{0} v EX 3600", 0, 1000);
  Each("SET short{0} v PX 500", 0, 3000);
  Say("PERSIST short7");
  Say("PEXPIRE short8 3600000");
  const LogIndex before = node.status().last;
  Wait(2s);
  EXPECT_EQ(Keys(), 1002);
  EXPECT_LE(node.status().last.value - before.value, 12U);
  EXPECT_EQ(kv::TotalsOf(node.store())->Of('d').records, 1001);
  const LogIndex idle = node.status().last;
  Wait(3s);
  EXPECT_EQ(node.status().last, idle);
}

TEST_F(RedisCache, ExpiryRemovesTheFieldsOfALargeHash) {
  Each("HSET h {0} v", 0, 1001);
  Each("HPEXPIRE h 500 FIELDS 1 {0}", 0, 1000);
  Wait(2s);
  EXPECT_EQ(kv::TotalsOf(node.store())->Of('e').records, 1);
  EXPECT_EQ(kv::TotalsOf(node.store())->Of('d').records, 0);
}

// Each commit here takes in more keys than one batch of expiry removes.
TEST_F(RedisCache, ExpiryKeepsPaceWithWritersThatFillEveryBatch) {
  for (const auto mutant : {CacheMutant::kNone, CacheMutant::kFixedExpiryStep}) {
    ordered::active_cache_mutant = mutant;
    const auto client = Connect();
    const std::string script = "for i = 1, 1000 do redis.call('SET', ARGV[1] .. i, 1, 'PX', 1) end";
    Wait(1s);
    for (int round = 0; round < 12; ++round) {
      node.hold_proposals = true;
      Begin(*client, {"EVAL", script, "0", fmt::format("{}:", round)});
      Wait(1s);
      node.Release();
      RunUntil([&] { return client->reply.has_value(); });
    }
    EXPECT_EQ(Keys() <= 3000, mutant == CacheMutant::kNone) << Keys();
  }
}

}  // namespace
}  // namespace coterie::redis
