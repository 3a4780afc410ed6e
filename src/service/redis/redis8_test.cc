// The commands of Redis 7.2 to 8.8: what needs no oracle, and what the oracle cannot show.
#include <gtest/gtest.h>

#include <fmt/format.h>

#include <sstream>
#include <string>

#include "model/redis/types/gather.h"
#include "service/redis/testing/blocked.h"
#include "service/redis/testing/peer.h"
#include "service/redis/testing/redis8_examples.h"

namespace coterie::redis {
namespace {

/// Checks the lines of one of kRedis8Examples against the replies of `ask`.
void ExpectExample(const char* script, const auto& ask) {
  ASSERT_EQ(ask(OwnedWords{"FLUSHDB"}), "+OK\r\n");
  std::istringstream lines(script);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t arrow = line.find(" -> ");
    if (arrow == std::string::npos) continue;
    std::string reply = ReplyText::Of(ask(Split(line.substr(0, arrow))));
    const std::string expected = line.substr(arrow + 4);
    if (expected.ends_with("...")) reply = reply.substr(0, expected.size() - 3) + "...";
    EXPECT_EQ(reply, expected) << line;
  }
}

class Redis8Test : public OrderedPeer {
 protected:
  std::string Say(std::string_view line) { return ReplyText::Of(Ours(Split(line))); }
};
INSTANTIATE_TEST_SUITE_P(Keyspaces, Redis8Test,
                         testing::Values(On::kRaft, On::kRanges, On::kRedisModel, On::kConverting));

TEST_P(Redis8Test, GivesTheRepliesOfTheExamples) {
  for (const char* script : kRedis8Examples) {
    ExpectExample(script, [this](const OwnedWords& words) { return Ours(words); });
  }
  if (!HasRedis8() || GetParam() != On::kRaft) return;
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  for (const char* script : kRedis8Examples) {
    ExpectExample(script, [&redis](const OwnedWords& words) { return redis.Run(words); });
  }
}

TEST_P(Redis8Test, ClaimsTheLongestIdleEntriesFirst) {
  Say("XGROUP CREATE s g 0 MKSTREAM");
  for (int i = 1; i <= 5; ++i) Say(fmt::format("XADD s {} f v", i));
  Say("XREADGROUP GROUP g a COUNT 4 STREAMS s >");
  world.executor().Advance(1000ms);
  Say("XCLAIM s g a 0 1 JUSTID");
  Say("XDEL s 2");
  world.executor().Advance(1000ms);
  EXPECT_EQ(Say("XREADGROUP GROUP g b CLAIM 1500 COUNT 1 STREAMS s >"),
            R"([["s" [["3-0" ["f" "v"] 2000 1]]]])");
  Say("XACK s g 4");  // now that the group has its index
  world.executor().Advance(500ms);
  EXPECT_EQ(Say("XREADGROUP GROUP g c CLAIM 500 STREAMS s >"),
            R"([["s" [["1-0" ["f" "v"] 1500 1] ["3-0" ["f" "v"] 500 2] ["5-0" ["f" "v"] 0 0]]]])");
  EXPECT_EQ(Say("XREADGROUP GROUP g c CLAIM 1 STREAMS s >"), "(nil array)");
  EXPECT_EQ(Say("XPENDING s g"), R"([4 "1-0" "5-0" [["a" "1"] ["c" "3"]]])");
}

TEST_P(Redis8Test, TellsIdleConsumersFromInactiveOnes) {
  Say("XGROUP CREATE s g 0 MKSTREAM");
  Say("XREADGROUP GROUP g c STREAMS s >");
  EXPECT_EQ(Say("XINFO CONSUMERS s g"), R"([["name" "c" "pending" 0 "idle" 0 "inactive" -1]])");
  Say("XADD s 1 f v");
  Say("XREADGROUP GROUP g c STREAMS s >");
  world.executor().Advance(100ms);
  Say("XREADGROUP GROUP g c STREAMS s >");
  world.executor().Advance(10ms);
  const auto revision = node.store().revision();
  Say("XREADGROUP GROUP g c STREAMS s >");
  if (GetParam() != On::kConverting) EXPECT_EQ(node.store().revision(), revision);
  EXPECT_EQ(Say("XINFO CONSUMERS s g"), R"([["name" "c" "pending" 1 "idle" 10 "inactive" 110]])");
}

TEST_P(Redis8Test, ForgetsIdempotentIdsAfterTheirDuration) {
  Say("XADD s 1 f v");
  Say("XCFGSET s IDMP-DURATION 3");
  const std::string first = Say("XADD s IDMP p one * f v");
  world.executor().Advance(2000ms);
  const std::string second = Say("XADD s IDMP p two * f v");
  EXPECT_EQ(Say("XADD s IDMP p one * f v"), first);
  world.executor().Advance(2000ms);
  EXPECT_TRUE(Say("XINFO STREAM s").contains(R"("pids-tracked" 1 "iids-tracked" 1 )"));
  const std::string third = Say("XADD s IDMP p one * f v");
  EXPECT_NE(third, first);
  EXPECT_EQ(Say("XADD s IDMP p one * f v"), third);
  EXPECT_EQ(Say("XADD s IDMP p two * f v"), second);
}

TEST_P(Redis8Test, RestoresWhatItDumps) {
  for (const char* line : {"XADD s 1 f v", "XADD s 2 f v", "XGROUP CREATE s g 0",
                           "XREADGROUP GROUP g c STREAMS s >", "XNACK s g FAIL IDS 2 2 1",
                           "XADD s IDMP p one * f v", "ARMSET a 7 x 90000 12", "ARSEEK a 3"}) {
    ASSERT_FALSE(Say(line).starts_with('-')) << line;
  }
  const auto copy = [this](const std::string& key) {
    return Ours({"RESTORE", key + "2", "0", std::string(BytesOf(Ours({"DUMP", key})))});
  };
  ASSERT_EQ(copy("s") + copy("a"), "+OK\r\n+OK\r\n");
  EXPECT_EQ(Say("XINFO STREAM s2 FULL"), Say("XINFO STREAM s FULL"));
  EXPECT_EQ(Say("XADD s2 IDMP p one * f v"), Say("XADD s IDMP p one * f v"));
  EXPECT_TRUE(Say("XREADGROUP GROUP g c CLAIM 1 STREAMS s2 >").starts_with(R"([["s2" [["2-0")"));
  EXPECT_EQ(Say("ARSCAN a2 0 99999") + Say("ARNEXT a2"), R"([[7 "x"] [90000 "12"]]3)");
}

class Redis8Store : public BlockedTest {
 protected:
  std::uint64_t CountRecords() { return kv::TotalsOf(node.store())->all().records; }
};

// A SET that reads nothing is proposed without running on the key.
TEST_F(Redis8Store, AConditionalSetReadsItsKey) {
  Expect(R"(SET k x -> OK
            SET k y IFNE x -> (nil)
            SET k y IFDNE 0 -> -ERR must be exactly 16...
            GET k -> "x")");
}

TEST_F(Redis8Store, RegistersHaveTheStringCommands) {
  Expect(*Connect("slots"), R"(MSETEX 1 k 1 NX EX 100 -> 1
                               INCREX k BYINT 5 UBOUND 3 SATURATE -> [3 2]
                               SET k 4 IFEQ 3 KEEPTTL -> OK
                               TTL k -> 100
                               MSETEX 2 k 1 l 2 -> -NOTPAXOS...
                               DELEX k IFEQ 3 -> 0
                               DELEX k IFEQ 4 -> 1
                               DIGEST k -> (nil))");
}

TEST_F(Redis8Store, AWaitingClaimGetsReleasedAndIdleEntries) {
  UseModel(KeyModel::kRedis);
  Expect(R"(XGROUP CREATE other g 0 MKSTREAM -> OK
            XGROUP CREATE s g 0 MKSTREAM -> OK
            XADD s 1 f v -> "1-0"
            XREADGROUP GROUP g a STREAMS s > -> [["s"...)");
  const auto patient = Wait("XREADGROUP GROUP g b CLAIM 2000 BLOCK 0 STREAMS other s > >");
  const auto advance = [this](int tenths) {
    for (int i = 0; i < tenths; ++i) world.executor().Advance(100ms);
  };
  advance(19);
  EXPECT_EQ(patient->reply(), "(none)");
  advance(7);
  EXPECT_TRUE(patient->reply().starts_with(R"([["s" [["1-0")")) << patient->reply();
  const auto next = Wait("XREADGROUP GROUP g c CLAIM 3600000 BLOCK 0 STREAMS s >");
  Expect("XNACK s g FAIL IDS 1 1 -> 1");
  advance(6);
  EXPECT_TRUE(next->reply().starts_with(R"([["s" [["1-0")")) << next->reply();
}

TEST_F(Redis8Store, ProducersThatHaveStoppedLeaveNoRecords) {
  UseModel(KeyModel::kRedis);
  Expect(R"(XADD s 1 f v -> "1-0"
            XCFGSET s IDMP-DURATION 1 -> OK)");
  for (int i = 0; i < 600; ++i) {
    Do(fmt::format("XADD s IDMP {} one MAXLEN 1 * f v", i * 7919 % 1000));
    world.executor().Advance(100ms);  // so that ten producers are remembered at a time
  }
  EXPECT_LT(CountRecords(), 3 * 50u);
}

TEST_F(Redis8Store, GroupsAndArraysTakeTheirRecordsWithThem) {
  UseModel(KeyModel::kRedis);
  Expect(R"(XADD s 1 f v -> "1-0"
            XADD s 2 f v -> "2-0")");
  const std::uint64_t before = CountRecords();
  Expect(R"(XGROUP CREATE s g 0 -> OK
            XREADGROUP GROUP g c CLAIM 1 STREAMS s > -> [["s"...
            XNACK s g FAIL IDS 1 1 -> 1
            XGROUP DESTROY s g -> 1
            ARINSERT a x y -> 1
            ARDEL a 0 1 -> 2)");
  EXPECT_EQ(CountRecords(), before);
}

// More than a page, and more than a transaction holds.
TEST_F(Redis8Store, LargeArraysAreSearchedResizedAndRemoved) {
  UseModel(KeyModel::kRedis);
  OwnedWords fill = {"ARRING", "a", "12000"};
  for (int i = 0; i < 13'000; ++i) fill.push_back(std::to_string(i));
  EXPECT_EQ(Raw(*self, fill), ":999\r\n");
  Expect(R"(AROP a 11999 0 SUM -> "83994000"
            ARGREP a + - RE ^(1000|12000)$ -> [1000 0]
            ARRING a 5000 x -> 0
            ARLASTITEMS a 2 -> ["12999" "x"]
            ARGET a 1 -> "8001"
            ARDELRANGE a 1 18446744073709551614 -> 4999
            ARLEN a -> 1)");
}

}  // namespace
}  // namespace coterie::redis
