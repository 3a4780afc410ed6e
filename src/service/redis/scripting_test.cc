#include <gtest/gtest.h>

#include <string>

#include "model/redis/scripts/interpreter.h"
#include "service/redis/testing/fixture.h"

namespace coterie::redis {
namespace {

class OrderedScripts : public OrderedTest {
 protected:
  std::string Eval(Client& client, std::string_view text, const OwnedWords& rest = {"0"}) {
    OwnedWords words = {"EVAL", std::string(text)};
    words.insert(words.end(), rest.begin(), rest.end());
    return ReplyText::Of(Raw(client, words));
  }
  std::string Eval(std::string_view text, const OwnedWords& rest = {"0"}) {
    return Eval(*self, text, rest);
  }
};

// What it changed before an error stays, as in Redis; of one that does not end, nothing.
TEST_F(OrderedScripts, ErrorsKeepWhatWasWrittenAndBoundsNothing) {
  EXPECT_TRUE(Eval("redis.call('SET', 'a', 1) return redis.call('HGET', 'a', 'f')")
                  .starts_with("-WRONGTYPE"));
  EXPECT_EQ(Do("GET a"), "\"1\"");
  EXPECT_EQ(Do("CONFIG SET script-cpu-limit 20"), "OK");
  const char* const over[] = {
      "redis.call('SET', 'b', 1) while true do end",
      "redis.call('SET', 'b', 1) while true do redis.pcall('GET', 'b') end",
  };
  for (const char* text : over) {
    EXPECT_TRUE(Eval(text).starts_with("-COT COT-3004 ")) << text;
    EXPECT_EQ(Do("DBSIZE"), "1") << text;
  }
  // In an EXEC it takes the others with it; in a pipeline it is alone.
  Expect("MULTI -> OK\n SET c 1 -> QUEUED");
  EXPECT_EQ(Eval(over[0]), "QUEUED");
  EXPECT_TRUE(Do("EXEC").starts_with("-COT COT-3004 "));
  const auto replies = Pipeline(*self, {{"SET", "d", "1"}, {"EVAL", over[0], "0"}, {"INCR", "d"}});
  EXPECT_EQ(replies[0], "+OK\r\n");
  EXPECT_TRUE(replies[1].starts_with("-COT COT-3004 ")) << replies[1];
  EXPECT_EQ(replies[2], ":2\r\n");
  Expect("MGET a b c d -> [\"1\" (nil) (nil) \"2\"]");
}

// A script that lost against another writer is run again, on what that one left; it publishes once.
TEST_F(OrderedScripts, IsOneTransaction) {
  std::vector<std::string> published;
  OrderedCommands with(
      world, {.kv = [this](std::string_view) { return &node; },
              .publishing = {.publish = [&](auto, auto text) { published.emplace_back(text); },
                             .receivers = [](auto) { return std::size_t{3}; }}});
  node.hold_proposals = true;
  BeginOn(with, *self,
          {"EVAL",
           "local n = redis.call('GET', 'n') or 0 redis.call('SET', 'n', n * 2) "
           "return {n, redis.call('PUBLISH', 'c', 'was ' .. n)}",
           "0"});
  world.executor().Settle();
  PutAsEtcd("n", "21");
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(ReplyText::Of(self->reply.value_or("")), "[\"21\" 3]");
  EXPECT_EQ(published, std::vector<std::string>{"was 21"});
  EXPECT_EQ(Do("GET n"), "\"42\"");
}

// What it found among all keys is still so when it happens.
TEST_F(OrderedScripts, ReadsAllKeysOfOneState) {
  auto other = Connect();
  node.hold_proposals = true;
  Begin(*other, {"SET", "new", "1"});
  world.executor().Settle();
  Begin(*self, {"EVAL", "return redis.call('SET', 'size', #redis.call('KEYS', '*'))", "0"});
  world.executor().Settle();
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(Do("GET size"), "\"1\"");
}

// Scripts are in the keyspace: another node knows them, and this one after it was started again.
TEST_F(OrderedScripts, StayInTheKeyspace) {
  const std::string sha1 = scripts::Sha1Hex("return KEYS[1]");
  EXPECT_EQ(Do("SCRIPT LOAD 'return KEYS[1]'"), "\"" + sha1 + "\"");
  EXPECT_EQ(Do("FLUSHALL"), "OK");
  EXPECT_EQ(Eval("return 'passing'"), "\"passing\"");
  const std::string passing = scripts::Sha1Hex("return 'passing'");
  EXPECT_EQ(Do("EVALSHA " + passing + " 0"), "\"passing\"");
  OrderedCommands elsewhere(world, {.kv = [this](std::string_view) { return &node; }});
  const auto ask = [&](const OwnedWords& words) {
    BeginOn(elsewhere, *self, words);
    world.executor().Settle();
    return ReplyText::Of(self->reply.value_or(""));
  };
  EXPECT_EQ(ask({"SCRIPT", "EXISTS", sha1, passing}), "[1 0]");
  EXPECT_EQ(ask({"EVALSHA", sha1, "1", "k"}), "\"k\"");
  EXPECT_EQ(ask({"EVALSHA", passing, "0"}), "-NOSCRIPT No matching script. Please use EVAL.");
  EXPECT_EQ(ask({"SCRIPT", "FLUSH"}), "OK");
  EXPECT_EQ(ask({"SCRIPT", "EXISTS", sha1}), "[0]");
  Expect("DBSIZE -> 0\n SCAN 0 -> [\"0\" []]");
}

// It has one date from its beginning to its end, and no other script has the same.
TEST_F(OrderedScripts, DatesDiffer) {
  const std::string text =
      "local t, u = redis.call('TIME'), redis.call('TIME') "
      "return t[1] == u[1] and t[2] == u[2] and t[1] * 1000000 + t[2]";
  const std::int64_t first = std::stoll(Eval(text));
  EXPECT_LT(first, std::stoll(Eval(text)));
  EXPECT_GE(first, world.wall_ms * 1000);
}

TEST_F(OrderedScripts, RunInTransactionsAndElsewhere) {
  Expect("MULTI -> OK\n SET a 1 -> QUEUED");
  EXPECT_EQ(Eval("return redis.call('INCR', KEYS[1])", {"1", "a"}), "QUEUED");
  EXPECT_EQ(Do("EXEC"), "[OK 2]");
  replica_here = false;
  OwnedWords passed;
  pass_on = [&](Context, OwnedWords words) -> runtime::Task<std::string> {
    passed = std::move(words);
    co_return "+there\r\n";
  };
  EXPECT_EQ(Eval("return 1"), "there");
  EXPECT_EQ(passed, (OwnedWords{"EVAL", "return 1", "0"}));
}

}  // namespace
}  // namespace coterie::redis
