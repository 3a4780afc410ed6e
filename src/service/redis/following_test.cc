#include "service/redis/following.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "model/redis/commands/notifications.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/models.h"

namespace coterie::redis {
namespace {

class OrderedFollowing : public OrderedTest {
 protected:
  struct Heard {
    std::vector<std::string> keys;
    int lost = 0;
    runtime::Scope scope;
  };
  void Follow(Heard& heard) {
    heard.scope.Spawn(commands.Follow(self->context, [&heard](const ordered::Changes& changes) {
      heard.lost += changes.lost ? 1 : 0;
      for (const auto& one : changes.keys) heard.keys.push_back(one.key);
    }));
    world.executor().Settle();
  }
  static std::vector<std::string> Take(Heard& heard) { return std::exchange(heard.keys, {}); }
  using Keys = std::vector<std::string>;
};

using ModelFollowing = OnEveryModel<OrderedFollowing>;
INSTANTIATE_TEST_SUITE_P(Of, ModelFollowing,
                         testing::Values(KeyModel::kShared, KeyModel::kRedis, KeyModel::kPacked),
                         ModelName);

// Every key that changes is told once a change, whoever changes it and whatever it holds.
TEST_P(ModelFollowing, TellsChangedKeys) {
  Heard heard;
  Follow(heard);
  EXPECT_EQ(heard.lost, 1);  // what was before is not known
  Do("SET a 1 EX 100");
  EXPECT_EQ(Take(heard), Keys{"a"});
  Do("HSET h f v g w");
  EXPECT_EQ(Take(heard), Keys{"h"});
  PutAsEtcd("b", "1");
  world.executor().Settle();
  EXPECT_EQ(Take(heard), Keys{"b"});
  Do("EXPIRE h 100");
  EXPECT_EQ(Take(heard), Keys{"h"});
  Do("GET a");
  EXPECT_EQ(Take(heard), Keys{});
  world.executor().Advance(Duration(200s));
  Do("EXISTS a h");
  Keys expired = Take(heard);
  std::ranges::sort(expired);
  EXPECT_EQ(expired, (Keys{"a", "h"}));
  Do("SET '' 1");
  EXPECT_EQ(Take(heard), Keys{""});
  EXPECT_EQ(heard.lost, 1);
}

// Also what changes while it is taken in what changed before.
TEST_P(ModelFollowing, TellsWhatChangesBetween) {
  Keys heard;
  runtime::Scope scope;
  scope.Spawn(commands.Follow(self->context, [&](const ordered::Changes& changes) {
    for (const auto& one : changes.keys) heard.push_back(one.key);
    if (heard.size() == 1) PutAsEtcd("between", "1");
  }));
  world.executor().Settle();
  Do("SET first 1");
  EXPECT_EQ(heard, (Keys{"first", "between"}));
}

// Who reaches no majority cannot know what has changed, and says so.
TEST_F(OrderedFollowing, TellsWhenItCannotKnow) {
  Heard heard;
  Follow(heard);
  node.barrier_error = Error{ErrorCode::kNoLeader, Outcome::kNotApplied, ""};
  world.executor().Advance(Duration(20s));
  EXPECT_GT(heard.lost, 1);
  node.barrier_error.reset();
  world.executor().Advance(Duration(20s));
  Take(heard);
  Do("SET a 1");
  EXPECT_EQ(Take(heard), Keys{"a"});
}

TEST_P(ModelFollowing, KnowsWhoWrote) {
  Heard heard;
  std::int64_t last = 0;
  heard.scope.Spawn(commands.Follow(self->context, [&last](const ordered::Changes& changes) {
    for (const auto& one : changes.keys) last = one.revision;
  }));
  world.executor().Settle();
  self->context.client = 7;
  for (const char* line : {"SET a 1", "INCR a", "HSET h f v"}) {
    Do(line);
    EXPECT_EQ(commands.WriterOf("main", last), 7u) << line;
  }
  PutAsEtcd("a", "2");
  world.executor().Settle();
  EXPECT_EQ(commands.WriterOf("main", last), 0u);
}

TEST(OrderedChanges, AnyBytesAreRead) {
  const ordered::Changes changes{7, true, {{"k", 6}, {"", 7}}};
  const std::string bytes = EncodeChanges(changes);
  const auto read = ordered::DecodeChanges(bytes);
  ASSERT_TRUE(read.has_value());
  EXPECT_EQ(read->keys, changes.keys);
  EXPECT_FALSE(ordered::DecodeChanges(bytes.substr(0, bytes.size() - 1)));
  EXPECT_EQ(ordered::DecodeFollows(ordered::EncodeFollows(9)), 9);
}

/// Messages that a command sends, as "event key".
class OrderedEvents : public OrderedTest {
 protected:
  std::string Events(std::string_view line) {
    told.clear();
    BeginOn(telling, *self, Split(line));
    world.executor().Settle();
    return told;
  }
  std::string told;
  OrderedCommands telling{
      world,
      {.kv = [this](std::string_view) { return &node; },
       .publishing = {.publish = [this](std::string_view channel, std::string_view text) {
         if (!channel.starts_with("__keyevent@0__:")) return;
         told += std::string(channel.substr(15)) + " " + std::string(text) + "; ";
       }}}};
};

TEST_F(OrderedEvents, AreToldByTheirNames) {
  EXPECT_EQ(Events("SET a 1"), "");
  Events("CONFIG SET notify-keyspace-events KEA");
  EXPECT_EQ(ReplyText::Of(*self->reply), "OK");
  Events("CONFIG GET notify-keyspace-events");
  EXPECT_EQ(ReplyText::Of(*self->reply), "[\"notify-keyspace-events\" \"AKE\"]");
  EXPECT_EQ(Events("SET a 1 EX 10"), "set a; expire a; ");
  EXPECT_EQ(Events("HSET h f v"), "hset h; ");
  EXPECT_EQ(Events("HDEL h f"), "hdel h; del h; ");
  EXPECT_EQ(Events("EVAL 'redis.call(\"LPUSH\", \"l\", 1) redis.call(\"RPOP\", \"l\")' 0"),
            "lpush l; rpop l; del l; ");
  told.clear();
  world.executor().Advance(Duration(20s));
  EXPECT_EQ(Events("GET a"), "expired a; ");
  Events("CONFIG SET notify-keyspace-events m");
  EXPECT_TRUE(ReplyText::Of(*self->reply).starts_with("-ERR CONFIG SET failed"));
  Events("CONFIG SET notify-keyspace-events ''");
  EXPECT_EQ(Events("SET a 1"), "");
}

TEST_F(OrderedEvents, FollowASettingOfAnotherNodeAtOnce) {
  EXPECT_EQ(Events("SET a 1"), "");
  Expect("CONFIG SET notify-keyspace-events KEA -> OK");
  EXPECT_EQ(Events("SET a 1"), "set a; ");
  Expect("CONFIG SET notify-keyspace-events '' -> OK");
  EXPECT_EQ(Events("SET a 1"), "");
}

// One that lost against another writer and is run again is told once.
TEST_F(OrderedEvents, AreToldOnceItHappened) {
  Events("CONFIG SET notify-keyspace-events KEA");
  told.clear();
  node.hold_proposals = true;
  BeginOn(telling, *self, {"INCR", "n"});
  world.executor().Settle();
  EXPECT_EQ(told, "");
  PutAsEtcd("n", "5");
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(told, "incrby n; ");
}

}  // namespace
}  // namespace coterie::redis
