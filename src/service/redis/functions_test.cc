#include <gtest/gtest.h>

#include <string>

#include "model/redis/commands/layout.h"
#include "model/redis/rdb/value.h"
#include "service/redis/testing/fixture.h"

namespace coterie::redis {
namespace {

class OrderedFunctions : public OrderedTest {
 protected:
  static std::string Library(const std::string& name, const std::string& body) {
    return "#!lua name=" + name + "\n" + body;
  }
  std::string Ask(const OwnedWords& words) { return ReplyText::Of(Raw(*self, words)); }
  const std::string text = Library(
      "lib",
      "redis.register_function('put', function(k, a) return redis.call('SET', k[1], a[1]) end) "
      "redis.register_function{function_name='get', flags={'no-writes'}, "
      "callback=function(k) return redis.call('GET', k[1]) end}");
};

TEST_F(OrderedFunctions, AreCalledByName) {
  EXPECT_EQ(Ask({"FUNCTION", "LOAD", text}), "\"lib\"");
  Expect(R"(
    FCALL put 1 k v -> OK
    FCALL GET 1 k -> "v"
    FCALL_RO get 1 k -> "v"
    FCALL_RO put 1 k w -> -ERR Can not execute a script with write flag using *_ro command.
    FUNCTION STATS -> ["running_script" (nil) "engines" ["LUA" ["libraries_count" 1 "func...
    FLUSHALL -> OK
    FCALL get 1 k -> (nil)
    FUNCTION DELETE lib -> OK
    FCALL get 1 k -> -ERR Function not found
    DBSIZE -> 0
  )");
}

// Libraries are in the keyspace: another node has them at once, and after a restart.
TEST_F(OrderedFunctions, AreKnownEverywhere) {
  OrderedCommands elsewhere(world, {.kv = [this](std::string_view) { return &node; }});
  const auto there = [&](const OwnedWords& words) {
    BeginOn(elsewhere, *self, words);
    world.executor().Settle();
    return ReplyText::Of(self->reply.value_or(""));
  };
  Ask({"FUNCTION", "LOAD", text});
  EXPECT_EQ(there({"FCALL", "put", "1", "k", "v"}), "OK");
  const std::string other =
      Library("lib", "redis.register_function('put', function() return 'other' end)");
  Ask({"FUNCTION", "LOAD", "REPLACE", other});
  EXPECT_EQ(there({"FCALL", "put", "1", "k", "v"}), "\"other\"");
  EXPECT_EQ(there({"FCALL", "get", "1", "k"}), "-ERR Function not found");
}

// A call that is under way when its library is replaced runs the new one: its place in the log is
// behind it.
TEST_F(OrderedFunctions, CallsAreGuardedByTheirLibrary) {
  Ask({"FUNCTION", "LOAD", text});
  auto other = Connect();
  node.hold_proposals = true;
  Begin(*other, {"FUNCTION", "LOAD", "REPLACE",
                 Library("lib",
                         "redis.register_function('put', function(k) return "
                         "redis.call('SET', k[1], 'new') end)")});
  world.executor().Settle();
  Begin(*self, {"FCALL", "put", "1", "k", "old"});
  world.executor().Settle();
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(Do("GET k"), "\"new\"");
}

TEST_F(OrderedFunctions, AreDumpedAndRestored) {
  Ask({"FUNCTION", "LOAD", text});
  const std::string dump = Ask({"FUNCTION", "DUMP"});
  const std::string payload = dump.substr(1, dump.size() - 2);
  EXPECT_EQ(Ask({"FUNCTION", "RESTORE", payload}), "-ERR Library lib already exists");
  EXPECT_EQ(Ask({"FUNCTION", "RESTORE", payload, "REPLACE"}), "OK");
  EXPECT_EQ(Do("FUNCTION FLUSH"), "OK");
  EXPECT_EQ(Ask({"FUNCTION", "RESTORE", payload}), "OK");
  EXPECT_EQ(Do("FCALL put 1 k v"), "OK");
  for (std::size_t i = 0; i < payload.size(); ++i) {
    std::string damaged = payload;
    damaged[i] ^= 4;
    EXPECT_TRUE(Ask({"FUNCTION", "RESTORE", damaged, "FLUSH"}).starts_with("-ERR")) << i;
  }
  // What is well sealed may still be anything.
  EXPECT_EQ(Ask({"FUNCTION", "RESTORE", rdb::Seal("\xf5\xc3\x03\x40\xff\x01xx")}),
            "-ERR Failed loading library data");
}

}  // namespace
}  // namespace coterie::redis
