#include <fmt/format.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "service/redis/testing/blocked.h"
#include "service/redis/testing/models.h"

namespace coterie::redis {
namespace {

using Blocked = BlockedTest;

runtime::Task<std::string> Refuse() {
  std::string reply;
  Reply(reply).Error(Error{ErrorCode::kNoKeyspace, Outcome::kNotApplied, "main"});
  co_return reply;
}

runtime::Task<std::string> ForwardSomeLate(runtime::World* world, OrderedCommands* replica,
                                           Context context, OwnedWords words) {
  const bool late = (context.listens && words.back() == "high") || words.front() == "BRPOP";
  context.forwarded = true;
  context.blocked = nullptr;
  std::string reply = co_await replica->Run(std::move(context), std::move(words));
  if (late) co_await runtime::Sleep(world->executor(), Duration(1s));
  co_return reply;
}

using ModelBlocked = OnEveryModel<Blocked>;
INSTANTIATE_TEST_SUITE_P(Of, ModelBlocked, EveryModel(), ModelName);

TEST_P(ModelBlocked, AnswersAsRedisDoes) {
  Do("RPUSH l a b c d e f");
  Do("ZADD z 1 one 2 two 3 three");
  EXPECT_EQ(Wait("BLPOP none l 0")->reply(), R"(["l" "a"])");
  EXPECT_EQ(Wait("BRPOP l 0")->reply(), R"(["l" "f"])");
  EXPECT_EQ(Wait("BLMOVE l m LEFT RIGHT 0")->reply(), R"("b")");
  EXPECT_EQ(Wait("BRPOPLPUSH l m 0")->reply(), R"("e")");
  EXPECT_EQ(Wait("BLMPOP 0 2 none l LEFT COUNT 9")->reply(), R"(["l" ["c" "d"]])");
  EXPECT_EQ(Wait("BZPOPMIN z 0")->reply(), R"(["z" "one" "1"])");
  EXPECT_EQ(Wait("BZPOPMAX z 0")->reply(), R"(["z" "three" "3"])");
  EXPECT_EQ(Wait("BZMPOP 0 1 z MIN")->reply(), R"(["z" [["two" "2"]]])");
  EXPECT_EQ(Wait("BLPOP l -1")->reply(), "-ERR timeout is negative");
  EXPECT_EQ(Wait("BLPOP l x")->reply(), "-ERR timeout is not a float or out of range");
  Do("SET s v");
  EXPECT_EQ(Wait("BLPOP s 0")->reply().substr(0, 10), "-WRONGTYPE");
  // In a transaction there is nothing to wait for.
  Expect("MULTI -> OK\n BLPOP none 0 -> QUEUED\n BRPOPLPUSH none m 0 -> QUEUED");
  Expect("EXEC -> [(nil array) (nil)]");
}

TEST_P(ModelBlocked, TimesOut) {
  const auto one = Wait("BLPOP a b 0.5"), moves = Wait("BRPOPLPUSH a b 1"),
             endless = Wait("BLPOP a 0");
  const auto modern = Wait("BZPOPMIN a 1", 3);
  world.executor().Advance(Duration(400ms));
  EXPECT_EQ(one->reply(), "(none)");
  world.executor().Advance(Duration(700ms));
  EXPECT_EQ(one->reply(), "(nil array)");
  EXPECT_EQ(moves->reply(), "(nil array)");
  EXPECT_EQ(modern->reply(), "(nil)");
  world.executor().Advance(Duration(1000s));
  EXPECT_EQ(endless->reply(), "(none)");
  Do("RPUSH a x");
  EXPECT_EQ(endless->reply(), R"(["a" "x"])");
}

// Who came first is served first, each once; a new client waits behind them, though there is
// something when it comes.
TEST_P(ModelBlocked, AreServedInTheirOrder) {
  std::vector<std::unique_ptr<Patient>> patients;
  for (int i = 0; i < 6; ++i) patients.push_back(Wait(i % 2 == 0 ? "BLPOP l 0" : "BLPOP k l 0"));
  node.hold_proposals = true;
  Begin(*self, {"RPUSH", "l", "0", "1", "2"});
  world.executor().Settle();
  for (int i = 0; i < 2; ++i) patients.push_back(Wait("BLPOP l 0"));
  node.Release();
  world.executor().Settle();
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(patients[i]->reply(), fmt::format(R"(["l" "{}"])", i));
  }
  for (int i = 3; i < 8; ++i) EXPECT_EQ(patients[i]->reply(), "(none)") << i;
  Do("RPUSH l 3 4 5 6 7");
  for (int i = 3; i < 8; ++i) {
    EXPECT_EQ(patients[i]->reply(), fmt::format(R"(["l" "{}"])", i));
  }
  EXPECT_EQ(Do("EXISTS l"), "0");
}

// What was there for a client that has gone is there for the next, also if its turn had come.
TEST_P(ModelBlocked, WhoHasGoneTakesNothing) {
  auto gone = Wait("BLPOP l 0");
  const auto next = Wait("BLPOP l 0");
  gone.reset();
  Do("RPUSH l a");
  EXPECT_EQ(next->reply(), R"(["l" "a"])");
  EXPECT_EQ(ReplyOfTheNext(), R"(["l" "a"])");
}

// Others may be faster: then it keeps its place.
TEST_F(Blocked, OthersMayBeFaster) {
  const auto patient = Wait("BLPOP l 0");
  Expect("MULTI -> OK\n RPUSH l a -> QUEUED\n LPOP l -> QUEUED\n EXEC -> [1 \"a\"]");
  EXPECT_EQ(patient->reply(), "(none)");
  Do("SET l string");
  EXPECT_EQ(patient->reply(), "(none)");
  EXPECT_EQ(Wait("BLPOP l 0")->reply().substr(0, 10), "-WRONGTYPE");
  Do("DEL l");
  Do("ZADD l 1 m");
  EXPECT_EQ(patient->reply(), "(none)");
  const auto scores = Wait("BZPOPMIN l 0");
  EXPECT_EQ(scores->reply(), R"(["l" "m" "1"])");
  Do("RPUSH other x");
  Do("RENAME other l");
  EXPECT_EQ(patient->reply(), R"(["l" "x"])");
}

// One that waits for several keys takes from one of them.
TEST_P(ModelBlocked, TakesOnce) {
  const auto first = Wait("BLPOP a b c 0"), second = Wait("BLMPOP 0 2 b c LEFT COUNT 2");
  Expect("MULTI -> OK\n RPUSH a 1 -> QUEUED\n RPUSH b 2 -> QUEUED\n RPUSH c 3 -> QUEUED");
  Expect("EXEC -> [1 1 1]");
  EXPECT_NE(first->reply(), "(none)");
  EXPECT_NE(second->reply(), "(none)");
  EXPECT_EQ(Do("EXISTS a b c"), "1");
}

// A target that is no list is an error, and nothing is taken.
TEST_P(ModelBlocked, MovesFailWhole) {
  const auto patient = Wait("BLMOVE l s LEFT LEFT 0"), next = Wait("BRPOP l 0");
  Do("SET s v");
  Do("RPUSH l a");
  EXPECT_EQ(patient->reply().substr(0, 10), "-WRONGTYPE");
  EXPECT_EQ(next->reply(), R"(["l" "a"])");
}

TEST_P(ModelBlocked, AreEnded) {
  const auto one = Wait("BLPOP l 0"), two = Wait("BLPOP l 0");
  EXPECT_TRUE(one->blocked.waits);
  one->blocked.End("");
  two->blocked.End("UNBLOCKED for a test");
  world.executor().Settle();
  EXPECT_EQ(one->reply(), "(nil array)");
  EXPECT_EQ(two->reply(), "-UNBLOCKED for a test");
  EXPECT_FALSE(one->blocked.waits);
  Do("RPUSH l a");
  EXPECT_EQ(Do("LLEN l"), "1");
}

// Without a leader nothing was taken, and who has waited waits on; but whoever may have taken
// something is told.
TEST_P(ModelBlocked, FailuresThatPassAreWaitedFor) {
  const auto patient = Wait("BLPOP l 0");
  node.propose_error = Error{ErrorCode::kNoLeader, Outcome::kNotApplied, ""};
  PushElsewhere("l", "a");
  world.executor().Advance(Duration(5s));
  EXPECT_EQ(patient->reply(), "(none)");
  node.propose_error.reset();
  world.executor().Advance(Duration(1s));
  EXPECT_EQ(patient->reply(), R"(["l" "a"])");
  const auto other = Wait("BLPOP l 0");
  node.propose_error = Error{ErrorCode::kTimedOut, Outcome::kUnknown, ""};
  PushElsewhere("l", "b");
  EXPECT_EQ(other->reply().substr(0, 13), "-COT COT-1005");
}

// A node without a replica asks one that has it. When the keyspace is dropped the client is told.
TEST_P(ModelBlocked, WaitAtNodesWithoutAReplica) {
  bool dropped = false;
  OrderedCommands elsewhere(world, {[](std::string_view) -> node::KvKeyspace* { return nullptr; },
                                    {},
                                    [&](Context context, OwnedWords words) {
                                      if (dropped) return Refuse();
                                      context.forwarded = true;
                                      context.blocked = nullptr;
                                      return commands.Run(std::move(context), std::move(words));
                                    }});
  std::vector<std::unique_ptr<Patient>> patients;
  for (int i = 0; i < 3; ++i) patients.push_back(WaitOn(elsewhere, "BLPOP k l 0"));
  const auto moves = WaitOn(elsewhere, "BLMOVE m s LEFT LEFT 0");
  world.executor().Advance(Duration(100s));
  Do("SET l string");
  Do("DEL l");
  Do("RPUSH l a b");
  EXPECT_EQ(patients[0]->reply(), R"(["l" "a"])");
  EXPECT_EQ(patients[1]->reply(), R"(["l" "b"])");
  EXPECT_EQ(patients[2]->reply(), "(none)");
  Do("RPUSH k c d");
  EXPECT_EQ(patients[2]->reply(), R"(["k" "c"])");
  Do("RPUSH m e");
  EXPECT_EQ(moves->reply(), R"("e")");
  EXPECT_EQ(Do("LRANGE s 0 -1"), R"(["e"])");
  const auto late = WaitOn(elsewhere, "BLPOP none 2"), last = WaitOn(elsewhere, "BLPOP none 0");
  world.executor().Advance(Duration(3s));
  EXPECT_EQ(late->reply(), "(nil array)");
  dropped = true;
  world.executor().Advance(Duration(30s));
  EXPECT_EQ(last->reply().substr(0, 13), "-COT COT-0011");
}

TEST_F(Blocked, TheFirstKeyWithElementsIsPoppedWhileOthersWait) {
  OrderedCommands elsewhere(world, {[](std::string_view) -> node::KvKeyspace* { return nullptr; },
                                    {},
                                    std::bind_front(ForwardSomeLate, &world, &commands)});
  const auto idle = WaitOn(elsewhere, "BLPOP idle 0");
  Do("RPUSH high a");
  Do("RPUSH low z");
  EXPECT_EQ(WaitOn(elsewhere, "BLPOP idle high low 0")->reply(), R"(["high" "a"])");
  const auto earlier = WaitOn(elsewhere, "BLPOP high 0");
  Do("RPUSH high b c");
  EXPECT_EQ(WaitOn(elsewhere, "BLPOP high 0.01")->reply(), R"(["high" "c"])");
  EXPECT_EQ(earlier->reply(), R"(["high" "b"])");
  const auto slow = WaitOn(elsewhere, "BRPOP q 0");
  world.executor().Advance(Duration(2s));
  Do("RPUSH q d e");
  EXPECT_EQ(slow->reply(), "(none)") << "it has popped, but its reply is late";
  EXPECT_EQ(WaitOn(elsewhere, "BLPOP q low 0")->reply(), R"(["q" "d"])");
}

TEST_F(Blocked, LateNewsDoesNotChangeThePriorityOfKeys) {
  OrderedCommands elsewhere(world, {[](std::string_view) -> node::KvKeyspace* { return nullptr; },
                                    {},
                                    std::bind_front(ForwardSomeLate, &world, &commands)});
  const auto first = WaitOn(elsewhere, "BLMPOP 0 2 high low LEFT");
  const auto second = WaitOn(elsewhere, "BLPOP text low 0");
  Do("SET text v");
  Do("RPUSH high a");
  Do("RPUSH low z");
  EXPECT_EQ(first->reply(), R"(["high" ["a"]])");
  EXPECT_EQ(second->reply(), R"(["low" "z"])");
}

class Overtaken : public Blocked {
 protected:
  /// A push and the pop of another client arrive together.
  void Race() {
    Begin(*pusher_, {"RPUSH", "l", "a"});
    Begin(*rival_, {"LPOP", "l"});
    world.executor().Settle();
  }
  std::unique_ptr<Patient> LoseOnce() {
    pusher_ = Connect();
    rival_ = Connect();
    auto patient = Wait("BLPOP l 0");
    Race();
    EXPECT_EQ(patient->reply(), "(none)");
    world.executor().Advance(Duration(5s));
    return patient;
  }
  void RaceForEntry(const std::string& id) {
    Begin(*pusher_, {"XADD", "s", id, "f", "a"});
    Begin(*rival_, Split("XREADGROUP GROUP g rival STREAMS s >"));
    world.executor().Settle();
    world.executor().Advance(Duration(10ms));
  }
  std::unique_ptr<Patient> LoseOneEntry() {
    pusher_ = Connect();
    rival_ = Connect();
    Do("XGROUP CREATE s g 0 MKSTREAM");
    auto patient = Wait("XREADGROUP GROUP g c BLOCK 8000 STREAMS s >");
    RaceForEntry("0-1");
    EXPECT_EQ(patient->reply(), "(none)");
    world.executor().Advance(Duration(5s));
    return patient;
  }

  std::unique_ptr<Client> pusher_, rival_;
};

TEST_F(Overtaken, ABlockedClientGetsTheNextElement) {
  const auto patient = LoseOnce();
  Race();
  world.executor().Advance(Duration(10ms));
  EXPECT_EQ(patient->reply(), R"(["l" "a"])");
  EXPECT_EQ(rival_->reply.value_or(""), "$-1\r\n");
}

TEST_F(Overtaken, TheReservationOfADisconnectedClientExpires) {
  LoseOnce().reset();
  Race();
  EXPECT_EQ(Do("LLEN l"), "1");
  world.executor().Advance(Duration(100ms));
  EXPECT_EQ(rival_->reply.value_or(""), "$1\r\na\r\n");
  Expect("RPUSH l b -> 1\n LPOP l -> \"b\"");
}

TEST_F(Overtaken, APipelineThatPushesAndPopsWinsAtMostOnce) {
  const auto patient = Wait("BLPOP l 0");
  const auto rival = Connect();
  std::vector<std::string> replies;
  for (int round = 0; round < 2 && !patient->client->reply; ++round) {
    replies = Pipeline(*rival, {{"RPUSH", "l", "a"}, {"LPOP", "l"}});
  }
  EXPECT_EQ(patient->reply(), R"(["l" "a"])");
  EXPECT_EQ(replies, (std::vector<std::string>{":1\r\n", "$-1\r\n"}));
}

TEST_F(Overtaken, ARacingScriptWinsAtMostThreeTimes) {
  const auto patient = LoseOnce();
  for (int round = 0; round < 3 && !patient->client->reply; ++round) {
    Begin(*pusher_, {"EVAL", "return redis.call('RPUSH', KEYS[1], 'a')", "1", "l"});
    Begin(*rival_, {"EVAL", "return redis.call('LPOP', KEYS[1])", "1", "l"});
    world.executor().Settle();
    world.executor().Advance(Duration(10ms));
  }
  EXPECT_EQ(patient->reply(), R"(["l" "a"])");
  EXPECT_EQ(rival_->reply.value_or(""), "$-1\r\n");
}

TEST_F(Overtaken, ABlockedConsumerGoesBeforeOthersOfItsGroup) {
  const auto patient = LoseOneEntry();
  RaceForEntry("1-1");
  EXPECT_EQ(patient->reply(), R"([["s" [["1-1" ["f" "a"]]]]])");
  EXPECT_EQ(rival_->reply.value_or(""), "*-1\r\n");
}

TEST_F(Overtaken, AConsumerThatHasLostNothingDelaysNobody) {
  Do("XGROUP CREATE s g 0 MKSTREAM");
  Wait("XREADGROUP GROUP g c BLOCK 0 STREAMS s >").reset();
  Do("XADD s 1-1 f a");
  EXPECT_EQ(Wait("XREADGROUP GROUP g d STREAMS s >")->reply(), R"([["s" [["1-1" ["f" "a"]]]]])");
}

TEST_F(Overtaken, AConsumerThatTimesOutLeavesNoReservation) {
  const auto patient = LoseOneEntry();
  world.executor().Advance(Duration(5s));
  Do("XADD s 1-1 f a");
  EXPECT_EQ(Wait("XREADGROUP GROUP g d STREAMS s >")->reply(), R"([["s" [["1-1" ["f" "a"]]]]])");
}

TEST_F(Overtaken, AReservationDelaysNoOtherGroup) {
  LoseOneEntry().reset();
  Do("XGROUP CREATE s h $");
  Do("XADD s 1-1 f a");
  EXPECT_EQ(Wait("XREADGROUP GROUP h c STREAMS s >")->reply(), R"([["s" [["1-1" ["f" "a"]]]]])");
  EXPECT_EQ(Wait("XACK s h 1-1")->reply(), "1");
}

// All who read a stream are given what comes, from where each has read.
TEST_P(ModelBlocked, ReadersOfStreamsAreAllServed) {
  Do("XADD s 1-1 f a");
  EXPECT_EQ(Wait("XREAD BLOCK 0 STREAMS s 0")->reply(), R"([["s" [["1-1" ["f" "a"]]]]])");
  const auto one = Wait("XREAD BLOCK 0 STREAMS s $"), two = Wait("XREAD BLOCK 0 STREAMS t s $ 1-1"),
             later = Wait("XREAD BLOCK 0 STREAMS s 5"),
             late = Wait("XREAD BLOCK 500 STREAMS t $", 3);
  EXPECT_EQ(one->reply(), "(none)");
  Do("XDEL s 1-1");
  EXPECT_EQ(two->reply(), "(none)");
  Do("XADD s 2-1 f b");
  EXPECT_EQ(one->reply(), R"([["s" [["2-1" ["f" "b"]]]]])");
  EXPECT_EQ(two->reply(), one->reply());
  EXPECT_EQ(later->reply(), "(none)");
  Do("DEL s");
  Do("XADD s 6-1 f c");
  EXPECT_EQ(later->reply(), R"([["s" [["6-1" ["f" "c"]]]]])");
  world.executor().Advance(Duration(1s));
  EXPECT_EQ(late->reply(), "(nil)");
  EXPECT_EQ(Wait("XREAD BLOCK -1 STREAMS s $")->reply(), "-ERR timeout is negative");
  Do("SET l v");
  EXPECT_EQ(Wait("XREAD BLOCK 0 STREAMS l $")->reply().substr(0, 10), "-WRONGTYPE");
}

// Of a consumer group each entry is given to one; who waits for a group that goes is told.
TEST_P(ModelBlocked, ConsumersShareAStream) {
  Do("XGROUP CREATE s g 0 MKSTREAM");
  Do("XGROUP CREATE s h 0");
  std::vector<std::unique_ptr<Patient>> patients;
  for (int i = 0; i < 4; ++i) {
    patients.push_back(Wait(fmt::format("XREADGROUP GROUP g c{} COUNT 1 BLOCK 0 STREAMS s >", i)));
  }
  const auto other = Wait("XREADGROUP GROUP h c BLOCK 0 STREAMS s >");
  Do("XADD s 1-1 f a");
  EXPECT_EQ(patients[0]->reply(), R"([["s" [["1-1" ["f" "a"]]]]])");
  EXPECT_EQ(patients[1]->reply(), "(none)");
  EXPECT_EQ(other->reply(), patients[0]->reply());
  Expect(
      "MULTI -> OK\n XADD s 2-1 f b -> QUEUED\n XADD s 3-1 f c -> QUEUED\n EXEC -> [\"2-1\" "
      "\"3-1\"]");
  EXPECT_EQ(patients[1]->reply(), R"([["s" [["2-1" ["f" "b"]]]]])");
  EXPECT_EQ(patients[2]->reply(), R"([["s" [["3-1" ["f" "c"]]]]])");
  EXPECT_EQ(patients[3]->reply(), "(none)");
  EXPECT_EQ(Do("XPENDING s g"), R"([3 "1-1" "3-1" [["c0" "1"] ["c1" "1"] ["c2" "1"]]])");
  Do("XGROUP DESTROY s g");
  EXPECT_EQ(patients[3]->reply(),
            "-NOGROUP the consumer group this client was blocked on no longer exists");
  const auto last = Wait("XREADGROUP GROUP h c BLOCK 0 STREAMS s >");
  Do("XREADGROUP GROUP h c STREAMS s >");
  Do("DEL s");
  EXPECT_EQ(last->reply().substr(0, 10), "[[\"s\" [[\"2");
  Do("XGROUP CREATE s h 0 MKSTREAM");
  const auto told = Wait("XREADGROUP GROUP h c BLOCK 0 STREAMS s >");
  Do("DEL s");
  EXPECT_EQ(told->reply(), "-UNBLOCKED the stream key no longer exists");
}

}  // namespace
}  // namespace coterie::redis
