// Large results, reads that wait for memory, and FLUSHDB of many keys.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "base/knob.h"
#include "model/kv/clear.h"
#include "service/redis/raft.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/record_audit.h"

namespace coterie::redis {
namespace {

class LargeOperations : public OrderedTest {
 protected:
  void SetUp() override { UseModel(KeyModel::kPacked); }
  void TearDown() override { knob_seed = 0; }

  /// Sends `command` with `each` for all numbers from `first` up to before `end`.
  void Fill(std::string_view command, std::string_view each, int first, int end) {
    while (first < end) {
      std::string line(command);
      for (const int stop = std::min(first + 2000, end); first < stop; ++first) {
        line += " " + fmt::format(fmt::runtime(each), first);
      }
      ASSERT_FALSE(Do(line).starts_with('-')) << command;
    }
  }
  /// Applies the proposals that wait, and holds those that follow.
  void CommitWaiting() {
    node.Release();
    runtime::Scope scope;
    scope.Spawn(HoldAgain());
    world.executor().Settle();
  }
  runtime::Task<void> HoldAgain() {
    co_await runtime::Yield(world.executor());
    node.hold_proposals = true;
  }
  /// Begins a command, and lets two of its prewrites commit.
  std::unique_ptr<Client> BeginPrewriting(std::string_view line) {
    auto client = Connect();
    node.hold_proposals = true;
    Begin(*client, Split(line));
    world.executor().Settle();
    CommitWaiting();
    CommitWaiting();
    EXPECT_FALSE(client->reply.has_value()) << line;
    EXPECT_GE(Stored('r'), 1) << line;
    return client;
  }
  void Finish() {
    node.Release();
    world.executor().Settle();
  }
  void Purge() {
    commands.SweepExpired("main");
    world.executor().Advance(Duration(30s));
    commands.EndSweep("main");
  }
  std::int64_t Stored(char section) { return kv::TotalsOf(node.store())->Of(section).records; }
  std::size_t Reserved() { return world.memory().reserved(runtime::MemoryConsumer::kRedis); }
  std::string Audit() { return ordered::RecordAudit::Of(node.store()); }
};

TEST_F(LargeOperations, AResultIsNotHeldInMemory) {
  Fill("ZADD a", "{0} m{0}", 0, 24'000);
  Fill("SADD b", "m{}", 12'000, 26'000);
  const std::pair<std::string_view, int> cases[] = {
      {"ZUNIONSTORE to 2 a b", 26'000},  {"ZINTERSTORE to 2 a b", 12'000},
      {"ZDIFFSTORE to 2 a b", 12'000},   {"SUNIONSTORE to b", 14'000},
      {"ZRANGESTORE to a 9 -1", 23'991}, {"COPY a to REPLACE", 1}};
  for (const auto& [line, reply] : cases) {
    const auto client = BeginPrewriting(line);
    std::size_t peak = 0;
    for (int entries = 0; !client->reply && entries < 100; ++entries) {
      peak = std::max(peak, Reserved());
      CommitWaiting();
    }
    EXPECT_EQ(client->reply, fmt::format(":{}\r\n", reply)) << line;
    EXPECT_LT(peak, 2U << 20) << line;
    EXPECT_LT(node.proposed.back().size(), 500U) << line;
  }
  EXPECT_EQ(kv::StagedTxnOf(node.store()).phase, kv::StagedTxn::kNone);
}

TEST_F(LargeOperations, ASortedListIsPrewritten) {
  Fill("RPUSH l", "{:0400}", 0, 5000);
  const auto sort = BeginPrewriting("SORT l DESC STORE l");
  Finish();
  EXPECT_EQ(sort->reply, ":5000\r\n");
  EXPECT_EQ(Do("LINDEX l 1000"), fmt::format("\"{:0400}\"", 3999));
  EXPECT_LT(node.proposed.back().size(), 500U);
  EXPECT_EQ(Audit(), "");
}

TEST_F(LargeOperations, PrewrittenResultsEqualOthers) {
  const std::string long_name(300'000, 'n');
  const auto run = [&] {
    Do("FLUSHDB");
    Fill("ZADD a", "{0} member{0}", 0, 900);
    Fill("ZADD same", "0 member{}", 0, 900);
    Fill("SADD b", "member{}", 450, 1200);
    Fill("SADD long " + long_name, "member{}", 0, 600);
    Fill("HSET h", "field{0} {0}", 0, 700);
    Fill("RPUSH l", "{:0200}", 0, 2000);
    Fill("GEOADD g", "1.{0} 2 place{0}", 0, 600);
    std::vector<std::string> replies;
    for (const char* line :
         {"ZUNIONSTORE to 3 a b same WEIGHTS 2 3 4", "ZINTERSTORE to 2 to b AGGREGATE MAX",
          "ZDIFFSTORE to 2 a b", "SUNIONSTORE to long b", "SINTERSTORE to to b",
          "SDIFFSTORE to b long", "ZRANGESTORE to a 7 -9 REV",
          "ZRANGESTORE to a (5 800 BYSCORE LIMIT 3 700", "ZRANGESTORE to same (member8 - BYLEX REV",
          "ZRANGESTORE to a - (member8 BYLEX", "COPY h to REPLACE", "COPY l to REPLACE",
          "COPY long to REPLACE", "SORT a ALPHA DESC STORE to", "SORT b BY none STORE to",
          "GEOSEARCHSTORE to g FROMLONLAT 1 2 BYRADIUS 500 km"}) {
      for (const char* each :
           {"MULTI", line, "DUMP to", "ZINCRBY to 5 member500", "ZRANK to member500",
            "RPUSH to last", "COPY to brief", "DEL brief", "EXEC", "DUMP to"}) {
        replies.push_back(line + Do(each));
      }
    }
    for (const char* each : {"MULTI", "COPY a new", "DBSIZE", "EXEC"}) replies.push_back(Do(each));
    EXPECT_EQ(Audit(), "");
    return replies;
  };
  const std::vector<std::string> expected = run();
  knob_seed = 1;
  const std::vector<std::string> replies = run();
  for (std::size_t i = 0; i < replies.size(); ++i) {
    EXPECT_TRUE(replies[i] == expected[i]) << replies[i].substr(0, 200);
  }
}

TEST_F(LargeOperations, OthersGoOnBesidePrewrites) {
  Fill("ZADD a", "{0} m{0}", 0, 6000);
  const auto store = BeginPrewriting("ZUNIONSTORE to 1 a");
  const auto other = Connect(), of_source = Connect();
  Begin(*other, Split("SET other 1"));
  Begin(*of_source, Split("ZADD a 0 late"));
  world.executor().Settle();
  CommitWaiting();
  EXPECT_EQ(other->reply, "+OK\r\n");
  EXPECT_FALSE(of_source->reply || store->reply);
  EXPECT_EQ(Do("EXISTS to"), "0");
  commands.SweepExpired("main");  // must leave the marked identity alone
  world.executor().Advance(Duration(3s));
  Finish();
  commands.EndSweep("main");
  EXPECT_EQ(store->reply, ":6000\r\n");
  EXPECT_EQ(of_source->reply, ":1\r\n");
  EXPECT_EQ(Audit(), "");
}

TEST_F(LargeOperations, PrewritesOfAnEarlierTermAreNotAdopted) {
  Fill("ZADD a", "{0} m{0}", 0, 6000);
  const auto store = BeginPrewriting("ZUNIONSTORE to 1 a");
  node.mutable_status().term = Term(5);
  Commit([](ordered::Objects& objects) {  // as the purge job of a leader in between
    const auto mark = objects.kv().Scan(ordered::DroppedIdentities(), 1).at(0);
    objects.kv().Erase(ordered::Elements(*ordered::ParseDroppedRecord(mark.record)));
  });
  Finish();
  EXPECT_EQ(store->reply, ":6000\r\n");
  EXPECT_EQ(Audit(), "");
}

TEST_F(LargeOperations, AFlushByAnotherNodeEndsPrewrites) {
  Fill("ZADD a", "{0} m{0}", 0, 6000);
  const auto store = BeginPrewriting("ZUNIONSTORE to 1 a");
  Commit([](ordered::Objects& objects) { objects.Flush(); });
  Finish();
  EXPECT_EQ(store->reply, ":0\r\n");
  EXPECT_EQ(Audit(), "");
}

TEST_F(LargeOperations, AFailedResultIsPurged) {
  Fill("ZADD a", "{0} m{0}", 0, 6000);
  const auto store = BeginPrewriting("COPY a to");
  node.propose_error = Error{ErrorCode::kTimedOut, Outcome::kUnknown, {}};
  Finish();
  EXPECT_TRUE(store->reply.value_or("").contains("not applied"));
  node.propose_error.reset();
  Purge();
  EXPECT_EQ(Stored('e') + Stored('s') + Stored('r'), 12'000);
}

TEST_F(LargeOperations, RepliesWaitForMemory) {
  Fill("MSET", "{:0200} 1", 0, 2500);
  Fill("HSET h", "{0} {0:0200}", 0, 2500);
  Fill("RPUSH l", "{:0200}", 0, 2500);
  Do("SETRANGE s 500000 x");
  world.memory().pool()->SetLimit(2U << 20);
  for (const char* line :
       {"KEYS *", "HGETALL h", "LRANGE l 0 -1", "LRANGE l 1 -1", "GET s", "GETEX s EX 9999"}) {
    const std::string expected = Raw(*self, Split(line));
    ASSERT_GT(expected.size(), 500'000U) << line;
    runtime::Reservation others(world, runtime::MemoryConsumer::kSql);
    others.Resize(1536U << 10);
    std::vector<std::unique_ptr<Client>> clients;
    while (clients.size() < 16) Begin(*clients.emplace_back(Connect()), Split(line));
    world.executor().Advance(Duration(10s));
    EXPECT_EQ(world.memory().waiting(), 1U) << line;
    EXPECT_EQ(Do("HSTRLEN h 1"), "200");
    others.Resize(0);
    world.executor().Advance(Duration(1s));
    const auto served = [&](const auto& client) { return client->reply == expected; };
    EXPECT_EQ(std::ranges::count_if(clients, served), 16) << line;
    EXPECT_EQ(Reserved(), 0U) << line;
  }
}

TEST_F(LargeOperations, AClientThatHoldsMemoryDoesNotWaitForMore) {
  Fill("HSET h", "{0} {0:0200}", 0, 2500);
  world.memory().pool()->SetLimit(2U << 20);
  self->context.memory = RequestAccount().On(world);
  runtime::Reservation own(*self->context.memory.account),
      others(world, runtime::MemoryConsumer::kSql);
  own.Resize(700'000);
  others.Resize(700'000);
  EXPECT_TRUE(Do("HGETALL h").starts_with("-OOM"));
}

TEST_F(LargeOperations, AFlushOfManyKeysIsOneShortCommand) {
  const std::string sha1 = Do("SCRIPT LOAD 'return 1'").substr(1, 40);
  for (const char* flush :
       {"FLUSHALL -> OK\nSET k1 new -> OK",
        R"(MULTI -> OK
                               GET k1 -> QUEUED
                               FLUSHDB -> QUEUED
                               APPEND k1 new -> QUEUED
                               DBSIZE -> QUEUED
                               EXEC -> ["1" OK 3 1])",
        R"(MULTI -> OK
                               DBSIZE -> QUEUED
                               FLUSHDB -> QUEUED
                               APPEND k1 new -> QUEUED
                               KEYS * -> QUEUED
                               EXEC -> [11000 OK 3 ["k1"]])",
        R"(EVAL 'redis.call("FLUSHDB") return redis.call("APPEND", "k1", "new")' 0 -> 3)"}) {
    Fill("MSET", "k{} 1", 0, 11'000);
    const auto watcher = Connect();
    Expect(*watcher, "WATCH k2 -> OK\nMULTI -> OK");
    node.proposed.clear();
    Expect(flush);
    EXPECT_TRUE(kv::DecodeClear(node.proposed.at(0)).has_value()) << flush;
    EXPECT_LT(node.proposed.at(0).size(), 500U) << flush;
    Expect("DBSIZE -> 1\nMGET k1 k2 -> [\"new\" (nil)]");
    Expect(*watcher, "EXEC -> (nil array)");
    EXPECT_EQ(Audit(), "");
  }
  BeginOn(elsewhere, *self, {"EVALSHA", sha1, "0"});
  world.executor().Settle();
  EXPECT_EQ(self->reply, ":1\r\n");
}

TEST_F(LargeOperations, AFlushMayBeFollowedByManyWrites) {
  Fill("MSET", "k{} 1", 0, 11'000);
  Expect("MULTI -> OK\nFLUSHDB -> QUEUED");
  Fill("MSET", "k{} 2", 5000, 17'000);
  Expect("EXEC -> [OK OK OK OK OK OK OK]\nDBSIZE -> 12000\nMGET k1 k5000 -> [(nil) \"2\"]");
  EXPECT_EQ(Audit(), "");
}

TEST_F(LargeOperations, AWriteOfManyKeysIsNotTriedInOneTurn) {
  ordered::Cursors cursors(world.random());
  const auto outgrows_unread = [&](std::string_view name, std::size_t arguments) {
    ordered::Job job;
    job.commands.push_back({FindCommand(name), {std::string(name)}});
    for (std::size_t i = 0; i < arguments; ++i) job.commands[0].words.push_back(std::to_string(i));
    ordered::Objects objects(
        node.store(), {.now_ms = world.wall_ms, .random = world.random(), .cursors = cursors});
    objects.kv().may_grow = true;
    ordered::RunCommands(objects, job);
    return objects.kv().outgrown() && objects.kv().operations() == 0;
  };
  EXPECT_TRUE(outgrows_unread("MSET", 20'002));
  EXPECT_TRUE(outgrows_unread("MSETEX", 20'003));
  EXPECT_FALSE(outgrows_unread("MSET", 10'002));
  EXPECT_FALSE(outgrows_unread("DEL", 10'001));

  std::string line = "MSET";
  for (int i = 0; i < 10'001; ++i) line += fmt::format(" k{} 1", i);
  EXPECT_EQ(Do(line), "OK");
  Expect("DBSIZE -> 10001");
}

}  // namespace
}  // namespace coterie::redis
