// The same random commands to a raft keyspace, or one of ranges, and to redis-server: Debian's 7.0,
// or 8.8 (testing/peer.h). Every reply must be the same; where Redis promises no order, the same
// elements.
#include <gtest/gtest.h>

#include <fmt/format.h>
#include <unistd.h>

#include <cmath>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/knob.h"
#include "model/redis/types/gather.h"
#include "service/redis/testing/peer.h"
#include "service/redis/testing/random_commands.h"

namespace coterie::redis {
namespace {

std::string KeyspaceName(const testing::TestParamInfo<On>& on) {
  const char* const names[] = {"Raft", "Ranges", "RedisModel", "Converting"};
  return names[static_cast<std::size_t>(on.param)];
}
INSTANTIATE_TEST_SUITE_P(Keyspaces, OrderedPeer,
                         testing::Values(On::kRaft, On::kRanges, On::kRedisModel, On::kConverting),
                         KeyspaceName);

const char* const kOddLines[] = {
    "HSET h f abc",
    "HINCRBYFLOAT h f 1",
    "HINCRBYFLOAT h g abc",
    "HINCRBYFLOAT h g inf",
    "HINCRBYFLOAT h g -inf",
    "HINCRBYFLOAT h g nan",
    "HINCRBYFLOAT h f inf",
    "HSET h x inf",
    "HINCRBYFLOAT h x 1",
    "HINCRBYFLOAT h y 3.0e3",
    "HINCRBYFLOAT h y 0x10",
    "HINCRBY h f 1",
    "HINCRBY h f x",
    "SET s abc",
    "HINCRBYFLOAT s f inf",
    "HINCRBYFLOAT s f 1",
    "INCRBYFLOAT s 1",
    "INCRBYFLOAT q abc",
    "INCRBYFLOAT q inf",
    "SET w 0x10",
    "INCRBYFLOAT w 1",
    "SET w ' 1'",
    "INCRBYFLOAT w 1",
    "ZADD z 0x10 m",
    "ZSCORE z m",
    "ZADD z 0x m",
    "ZADD z nan m",
    "ZINCRBY z 0x1p3 m",
    "ZADD z +1 b",
    "ZADD z '1 ' b",
    "ZADD z inf i",
    "ZINCRBY z -inf i",
    "ZRANGEBYSCORE z 0x1 0x20",
    "ZCOUNT z (0x1 +inf",
    "ZRANGE z 0 1 REV REV",
    "ZRANGE z 0 1 BYSCORE BYLEX",
    "ZPOPMIN z 1 2",
    "GETEX none EX 0",
    "GETEX z EX x",
    "SET twice v EXAT 4000000000 EXAT 4000000001",
    "EXPIRETIME twice",
    "PEXPIREAT s 4000000000501",
    "EXPIRETIME s",
    "PEXPIREAT s 4000000000500",
    "EXPIRETIME s",
    "PEXPIREAT s 4000000000499",
    "EXPIRETIME s",
    "PEXPIRETIME s",
    "COPY s t DB 0",
    "COPY s t DB 0",
    "COPY s t DB 0 REPLACE",
    "COPY s t REPLACE DB 0",
    "COPY s s DB 0",
    "COPY s t DB x",
    "COPY s t DB -1",
    "COPY s t DB",
    "COPY s t FOO",
    "COPY none t DB 0",
    "PEXPIRETIME t",
    "SETBIT bits 3 1",
    "SETBIT bits 3 1",
    "SETBIT bits 70 0",
    "STRLEN bits",
    "RPUSH l a b c a",
    "LPOP l x",
    "LPOP l -1",
    "LPOP l 0",
    "LPOP none 0",
    "LPOP s 0",
    "LPOP l 1 2",
    "LINDEX none x",
    "LINDEX l x",
    "LINDEX s x",
    "LSET none x y",
    "LSET l x y",
    "LSET l 9 y",
    "LINSERT none foo x y",
    "LINSERT none BEFORE x y",
    "LREM none x y",
    "LRANGE s x y",
    "LTRIM none 0 1",
    "LPOS l a RANK 0",
    "LPOS l a RANK -9223372036854775808",
    "LPOS l a RANK 2",
    "LPOS l a COUNT -1",
    "LPOS l a MAXLEN x",
    "LPOS l a COUNT",
    "LPOS l a FOO 1",
    "LPOS none a COUNT 1",
    "LMOVE l l up down",
    "LMOVE none s LEFT LEFT",
    "LMOVE l s LEFT LEFT",
    "LMPOP 0 l LEFT",
    "LMPOP 9 l LEFT",
    "LMPOP 1 l foo",
    "LMPOP 1 l LEFT COUNT 0",
    "LMPOP 1 l LEFT COUNT 1 COUNT 1",
    "ZMPOP 1 l MIN",
    "ZMPOP x l MIN",
    "BLPOP l -1",
    "BLPOP l x",
    "BLPOP l nan",
    "BLPOP l 1e300",
    "BLPOP none s l 0.001",
    "BLMOVE l l foo LEFT -1",
    "BLMOVE l l LEFT LEFT -1",
    "BLMPOP -1 0 l LEFT",
    "BLMPOP -1 1 l LEFT",
    "BLMPOP x 1 l LEFT",
    "BRPOPLPUSH l l -0.0001",
    "OBJECT ENCODING l",
    "HSET small f v",
    "OBJECT ENCODING small",
    "HSET small f aaaaaaaaaabbbbbbbbbbccccccccccddddddddddeeeeeeeeeeffffffffffgggggggggg",
    "OBJECT ENCODING small",
    "SADD numbers 1 2 3",
    "OBJECT ENCODING numbers",
    "SADD numbers x",
    "OBJECT ENCODING numbers",
    "ZADD scores 1 a",
    "OBJECT ENCODING scores",
    "XADD stream 1-1 f v",
    "OBJECT ENCODING stream",
    "OBJECT FREQ l",
    "OBJECT IDLETIME l",
    "OBJECT ENCODING none",
    "OBJECT HELP",
    "XGROUP HELP",
    "XINFO HELP",
    "XADD stream 0-0 f v",
    "XADD stream 0-* f v",
    "XADD new 0-* f v",
    "XADD stream 5-* f",
    "XADD stream -",
    "XADD stream x f v",
    "XADD stream MAXLEN -1 * f v",
    "XADD stream MAXLEN 1 MINID 1 * f v",
    "XADD stream LIMIT 5 * f v",
    "XADD stream MAXLEN = 1 LIMIT 5 * f v",
    "XADD stream 18446744073709551615-18446744073709551615 f v",
    "XADD stream * f v",
    "XTRIM stream",
    "XTRIM stream LIMIT 0",
    "XTRIM stream MAXLEN x",
    "XRANGE stream (18446744073709551615-18446744073709551615 +",
    "XRANGE stream - (0-0",
    "XRANGE stream 007 +5",
    "XRANGE stream - + COUNT",
    "XRANGE stream - + COUNT -1",
    "XREAD STREAMS stream",
    "XREAD STREAMS stream stream 0",
    "XREAD COUNT x STREAMS stream 0",
    "XREAD BLOCK x STREAMS stream 0",
    "XREAD BLOCK -1 STREAMS stream 0",
    "XREAD STREAMS stream >",
    "XREAD GROUP g c STREAMS stream 0",
    "XREAD NOACK STREAMS stream 0",
    "XREADGROUP GROUP g c STREAMS stream $",
    "XREADGROUP GROUP g c STREAMS stream >",
    "XREADGROUP COUNT 1 NOACK STREAMS stream stream > >",
    "XGROUP CREATE stream g x",
    "XGROUP CREATE none g 0",
    "XGROUP CREATE stream g 0 FOO",
    "XGROUP CREATE stream g 0 ENTRIESREAD -2",
    "XGROUP CREATE stream g 0",
    "XGROUP CREATE stream g 0",
    "XREADGROUP GROUP g c STREAMS stream $",
    "XGROUP SETID stream h 0",
    "XGROUP NOSUCH stream g",
    "XGROUP CREATE stream",
    "XACK stream g x",
    "XACK stream none x",
    "XPENDING stream none",
    "XPENDING stream g - +",
    "XPENDING stream g IDLE x - + 1",
    "XCLAIM stream g c x 1-1",
    "XCLAIM stream g c 0 1-1 FOO",
    "XCLAIM stream g c 0 1-1 IDLE x",
    "XCLAIM stream none c 0 1-1",
    "XAUTOCLAIM stream g c 0 x",
    "XAUTOCLAIM stream g c 0 - COUNT 0",
    "XAUTOCLAIM stream g c 0 - FOO",
    "XINFO STREAM none",
    "XINFO STREAM stream FOO",
    "XINFO STREAM stream FULL COUNT x",
    "XINFO CONSUMERS stream none",
    "XSETID stream x",
    "XSETID none 1-1",
    "XSETID stream 0-1",
    "XSETID stream 1-1 ENTRIESADDED -1",
    "PFADD l a",
    "SET h1 HYLLxxxxxxxxxxxxxxxxxxxx",
    "PFADD h1 a",
    "PFCOUNT h1",
    "PFADD hll",
    "PFADD hll",
    "GET hll",
    "PFDEBUG DECODE hll",
    "PFDEBUG FOO hll",
    "PFDEBUG DECODE none",
    "BITCOUNT none x y",
    "BITCOUNT s 1",
    "BITCOUNT s -1 -2 FOO",
    "BITPOS s 2",
    "BITPOS none 0",
    "BITPOS s 1 0 -1 FOO",
    "BITOP FOO a s",
    "BITOP NOT a s s",
    "BITOP AND a l",
    "BITFIELD s GET u64 0",
    "BITFIELD s GET i65 0",
    "BITFIELD s GET u8 -1",
    "BITFIELD s GET u8 #x",
    "BITFIELD s OVERFLOW FOO",
    "BITFIELD s SET u8 0",
    "BITFIELD s",
    "BITFIELD_RO s SET u8 0 1",
    "ZUNION 0 z",
    "ZUNION x z",
    "ZUNION 3 z z",
    "ZUNION 1 s",
    "ZUNION 1 z WEIGHTS x",
    "ZUNION 1 z WEIGHTS",
    "ZUNION 1 z AGGREGATE FOO",
    "ZDIFF 1 z WEIGHTS 1",
    "ZUNIONSTORE z2 1 z WITHSCORES",
    "ZINTERCARD 1 z LIMIT -1",
    "GEOADD geo 181 0 m",
    "GEOADD geo x 0 m",
    "GEOADD geo 0 0",
    "GEOADD geo NX XX 0 0 m",
    "GEOADD geo 0 0 m",
    "GEODIST geo m m parsecs",
    "GEODIST geo m none",
    "GEODIST none m m",
    "GEOSEARCH geo BYRADIUS 1 m FROMLONLAT 0 0 FROMMEMBER m",
    "GEOSEARCH geo FROMLONLAT 0 0 ASC ASC",
    "GEOSEARCH geo BYRADIUS 1 m ASC ASC",
    "GEOSEARCH geo FROMMEMBER none BYRADIUS 1 m",
    "GEOSEARCH geo FROMMEMBER m BYRADIUS -1 m",
    "GEOSEARCH geo FROMMEMBER m BYRADIUS 1 m ANY",
    "GEOSEARCH geo FROMMEMBER m BYRADIUS 1 m COUNT 0",
    "GEORADIUS geo 0 0 1 m WITHDIST STORE other",
    "GEORADIUS_RO geo 0 0 1 m STORE other",
    "GEORADIUSBYMEMBER none m x y",
    "SORT s",
    "SORT l FOO",
    "SORT l LIMIT x 1",
    "SORT l",
    "SORT_RO l STORE other",
    "LCS s l",
    "LCS s s LEN IDX",
    "LCS s s MINMATCHLEN x",
    "MOVE s x",
    "MOVE s 0",
    "MOVE s -1",
    "RESTORE s 0 x",
    "RESTORE new 0 x",
    "RESTORE new -1 x",
    "RESTORE new x x",
    "RESTORE new 0 x FREQ 256",
    "RESTORE new 0 x IDLETIME -1",
    "RESTORE new 0 x FOO",
    "DUMP none",
    "SET short 12",
    "DUMP short",
    "SET short hello",
    "DUMP short",
};
/// Those of them to which Redis 7.0 has another reply than 8.8.
const std::set<std::string_view> kChangedLines = {"LPOS l a RANK -9223372036854775808",
                                                  "BLPOP l 1e300",
                                                  "OBJECT ENCODING l",
                                                  "OBJECT ENCODING numbers",
                                                  "OBJECT HELP",
                                                  "XGROUP HELP",
                                                  "XREAD STREAMS stream stream 0",
                                                  "BITCOUNT none x y",
                                                  "BITCOUNT s -1 -2 FOO"};

}  // namespace

void OrderedPeer::CompareWithRedis(std::uint64_t first, std::uint64_t last) {
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    Generator generator(seed, HasRedis8());
    std::vector<OwnedWords> queued;
    bool multi = false;
    EXPECT_EQ(Ours({"DISCARD"}).substr(0, 1), redis.Run({"DISCARD"}).substr(0, 1));
    EXPECT_EQ(Ours({"FLUSHDB"}), redis.Run({"FLUSHDB"}));
    for (int i = 0; i < 1000; ++i) {
      OwnedWords words = generator.Next();
      // A transaction that reads all keys and changes some is refused here, and by name.
      if (multi && (words[0] == "KEYS" || words[0] == "DBSIZE")) words = {"EXEC"};
      // Converting a watched key counts as a change of it (key_records_test.cc).
      if (GetParam() == On::kConverting && words[0] == "WATCH") words = {"UNWATCH"};
      if (IsRefused(words, multi)) words = {"TOUCH", "k1"};
      const std::string theirs = redis.Run(words);
      const std::string ours = Ours(words);
      ASSERT_EQ(Comparable::Of(ours, words, queued), Comparable::Of(theirs, words, queued))
          << "seed " << seed << ", step " << i << ": " << Joined(words) << " of " << [&] {
               std::string all;
               for (const auto& one : queued) all += Joined(one) + "; ";
               return all;
             }();
      if (words[0] == "EXEC" || words[0] == "DISCARD" || words[0] == "MULTI") {
        if (words[0] != "MULTI" || !multi) queued.clear();
        multi = words[0] == "MULTI";
      } else if (multi && ours == "+QUEUED\r\n") {
        queued.push_back(words);
      }
    }
  }
}

namespace {

// Redis and such a keyspace cannot be told apart by what they answer.
TEST_P(OrderedPeer, AnswersAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  // --gtest_random_seed=N draws other commands. UnitTest::random_seed() would follow the clock.
  const auto from = 1000 * static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed));
  CompareWithRedis(from + 1, from + 20 * static_cast<std::uint64_t>(Rounds()));
}

// Nor when small collections cross every page size and threshold.
TEST_P(OrderedPeer, AnswersAsRedisDoesWithTinyKnobs) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  for (knob_seed = 1; knob_seed <= 5 * static_cast<std::uint64_t>(Rounds()); ++knob_seed) {
    SCOPED_TRACE(fmt::format("knob seed {}", knob_seed));
    self = ConnectHere();  // without a MULTI or WATCH, like the new server
    CompareWithRedis(knob_seed, knob_seed);
  }
  knob_seed = 0;
}

// Words that a generator does not draw.
TEST_P(OrderedPeer, AnswersOddWordsAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  for (const char* line : kOddLines) {
    const OwnedWords words = Split(line);
    // DUMP writes the oldest version that has the value's type.
    const bool differs = HasRedis8() ? words[0] == "DUMP" : kChangedLines.contains(line);
    if (!differs && !IsRefused(words)) EXPECT_EQ(Ours(words), redis.Run(words)) << line;
  }
}

// Scores, geohashes, distances and the order of unsorted searches are Redis's, at every scale and
// at the edges of the map.
TEST_P(OrderedPeer, SearchesPlacesAsRedisDoes) {
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  Random random(3);
  const auto within = [&](double most) {
    return most * static_cast<double>(random.Between(-100'000, 100'000)) / 100'000;
  };
  for (int round = 0; round < 30 * Rounds(); ++round) {
    const double east = within(200), north = within(90), spread = std::ldexp(200, -(round % 15));
    const auto place = [&] {
      const double longitude = std::clamp(east + within(spread), -180.0, 180.0);
      return fmt::format("{} {}", longitude,
                         std::clamp(north + within(spread), -85.05112878, 85.05112878));
    };
    std::vector<std::string> lines = {"GEOADD g"};
    for (int i = 0; i < 30; ++i) lines.back() += fmt::format(" {} m{}", place(), i);
    lines.insert(lines.end(),
                 {"ZRANGE g 0 -1 WITHSCORES", "GEOHASH g m0 m1 m2", "GEODIST g m0 m1"});
    for (int i = 0; i < 8; ++i) {
      const double a = std::abs(within(spread * 200)), b = std::abs(within(spread * 200));
      lines.push_back(fmt::format("GEORADIUS g {} {} km WITHDIST WITHCOORD", place(), a));
      lines.push_back(fmt::format("GEOSEARCH g FROMLONLAT {} BYBOX {} {} km", place(), a, b));
    }
    for (const std::string& line : lines) {
      OwnedWords words = Split(line);
      words[1] += std::to_string(round);
      ASSERT_EQ(Comparable::Of(Ours(words), words, {}), Comparable::Of(redis.Run(words), words, {}))
          << line << " after " << lines[0];
    }
  }
}

// A HyperLogLog has the same bytes as in Redis, from its first element until it is dense.
TEST_P(OrderedPeer, StoresHyperLogLogsAsRedisDoes) {
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  Random random(4);
  for (int i = 0; i < 100 * Rounds(); ++i) {
    if (i % 100 == 0) ASSERT_EQ(Ours({"DEL", "h"}), redis.Run({"DEL", "h"}));
    OwnedWords add = {"PFADD", "h"};
    for (int n = 0; n < 20; ++n) add.push_back(std::to_string(random.Next() >> random.Below(50)));
    for (const OwnedWords& words : {add, OwnedWords{"GET", "h"}}) {
      ASSERT_EQ(Ours(words), redis.Run(words)) << "step " << i;
    }
  }
  for (const char* line : {"PFDEBUG ENCODING h", "PFCOUNT h"}) {
    EXPECT_EQ(Ours(Split(line)), redis.Run(Split(line)));
  }
  // Short runs of low ranks, which adding an element splits and joins.
  for (int i = 0; i < 10 * Rounds(); ++i) {
    std::string value("HYLL\1\0\0\0\0\0\0\0\0\0\0\x80", 16);
    for (std::uint64_t left = 16384; left > 0;) {
      const bool zeros = random.Chance(0.3);
      const std::uint64_t size = std::min(left, 1 + random.Below(zeros ? 64 : 4));
      value += static_cast<char>((zeros ? 0 : 0x80 | random.Below(2) << 2) | (size - 1));
      left -= size;
    }
    OwnedWords add = {"PFADD", "h"};
    for (int n = 0; n < 300; ++n) add.push_back(std::to_string(random.Next()));
    for (const OwnedWords& words : {OwnedWords{"SET", "h", value}, add, OwnedWords{"GET", "h"}}) {
      ASSERT_EQ(Ours(words), redis.Run(words)) << "value " << i;
    }
  }
}

// What one writes the other reads, whatever it is.
TEST_P(OrderedPeer, ReadsAndWritesValuesAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  const std::string keys[] = {"k0", "k1", "k2", "k3", "k4", "k5", "t0",
                              "t1", "p0", "j0", "h0", "a0", "i0"};
  const auto payload = [](const std::string& reply) { return std::string(BytesOf(reply)); };
  const auto content = [&](const auto& ask, const std::string& key) {
    const std::string type = ask(OwnedWords{"TYPE", key});
    OwnedWords words = {"SMEMBERS", key};
    if (type == "+string\r\n") words = {"GETRANGE", key, "0", "-1"};
    if (type == "+list\r\n") words = {"LRANGE", key, "0", "-1"};
    if (type == "+hash\r\n") words = {"HGETALL", key};
    if (type == "+zset\r\n") words = {"ZRANGE", key, "0", "-1", "WITHSCORES"};
    if (type == "+array\r\n") return ask({"ARSCAN", key, "0", "9999"}) + ask({"ARNEXT", key});
    if (type == "+stream\r\n") words = {"XINFO", "STREAM", key, "FULL", "COUNT", "0"};
    if (IsRefused(words)) words = {"XRANGE", key, "-", "+"};
    std::string text = type + Comparable::Of(ask(words), words, {});
    if (type == "+hash\r\n" && HasRedis8())
      text += ask(Split("HPEXPIRETIME " + key + " FIELDS 6 a b c d e f"));
    // A payload that Redis 7.0 can read has no room for it.
    static const std::regex kActive("\"active-time\" [^ ]+");
    return std::regex_replace(text, kActive, "");
  };
  const auto ask_us = [&](const OwnedWords& words) { return Ours(words); };
  const auto ask_them = [&](const OwnedWords& words) { return redis.Run(words); };
  Generator generator(5, HasRedis8());
  std::size_t compared = 0;
  for (int i = 0; i < 8000; ++i) {
    const OwnedWords words = generator.Next();
    if (FindCommand(words[0])->group == "transactions" || words[0] == "PFCOUNT") continue;
    if (IsRefused(words)) continue;
    Ours(words);
    redis.Run(words);
    if (i % 100 != 0) continue;
    for (const std::string& key : keys) {
      const std::string ours = payload(Ours({"DUMP", key})),
                        theirs = payload(redis.Run({"DUMP", key}));
      ASSERT_EQ(ours.empty(), theirs.empty()) << key;
      if (ours.empty()) continue;
      ASSERT_EQ(redis.Run({"RESTORE", "from", "0", ours, "REPLACE"}), "+OK\r\n") << key;
      ASSERT_EQ(Ours({"RESTORE", "from", "0", theirs, "REPLACE"}), "+OK\r\n") << key;
      ASSERT_EQ(content(ask_them, "from"), content(ask_us, key)) << key;
      ASSERT_EQ(content(ask_us, "from"), content(ask_them, key)) << key;
      ++compared;
    }
    for (const auto& ask : {std::function(ask_us), std::function(ask_them)}) ask({"DEL", "from"});
  }
  EXPECT_GT(compared, 100u);
}

// A watched key is broken by a command of another connection exactly when Redis says so.
TEST_P(OrderedPeer, WatchesBreakAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  auto other = ConnectHere();
  Generator generator(77, HasRedis8());
  for (int i = 0; i < 6000; ++i) {
    OwnedWords words = generator.Next();
    const Command& row = *FindCommand(words[0]);
    if (row.group == "transactions" || !row.AcceptsWords(words.size())) continue;
    if (IsRefused(words)) continue;
    // These change the record of the stream that a WATCH looks at; in Redis no watched key.
    if (words[0] == "XSETID" || (words[0] == "XGROUP" && words[1] == "DESTROY")) continue;
    const OwnedWords watch = {"WATCH", "k" + std::to_string(i % 6)};
    for (const OwnedWords& one : {watch, OwnedWords{"MULTI"}, OwnedWords{"INCR", "done"}}) {
      ASSERT_EQ(Ask(*other, one), redis.Run(one, 1));
      if (one.front() != "WATCH") continue;
      Ask(*self, words);
      redis.Run(words);
    }
    const OwnedWords exec = {"EXEC"};
    ASSERT_EQ(Ask(*other, exec), redis.Run(exec, 1)) << watch[1] << " and " << Joined(words);
  }
}

class OrderedEventsPeer : public OrderedTest {};

// Subscribers are told of a key's changes in the same words, in the same order. One that a command
// names twice is told of once here.
TEST_F(OrderedEventsPeer, TellsOfChangesAsRedisDoes) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  RedisServer redis;
  ASSERT_TRUE(redis.connected());
  if (HasRedis8()) UseModel(KeyModel::kRedis);
  std::string told;
  OrderedCommands telling(
      world, {.kv = [this](std::string_view) { return &node; },
              .publishing = {.publish = [&](std::string_view channel, std::string_view text) {
                told +=
                    fmt::format("*4\r\n$8\r\npmessage\r\n$3\r\n__*\r\n${}\r\n{}\r\n${}\r\n{}\r\n",
                                channel.size(), channel, text.size(), text);
              }}});
  const auto ours = [&](const OwnedWords& words) {
    BeginOn(telling, *self, words);
    world.executor().Settle();
  };
  const OwnedWords set = {"CONFIG", "SET", "notify-keyspace-events",
                          HasRedis8() ? "KEAnocSTIV" : "KEAn"};
  ours(set);
  redis.Run(set);
  redis.Run({"PSUBSCRIBE", "__*"}, 1);
  Generator generator(5, HasRedis8());
  for (int i = 0; i < 8000; ++i) {
    const OwnedWords words = generator.Next();
    const Command& row = *FindCommand(words[0]);
    if (row.group == "transactions" || !row.AcceptsWords(words.size())) continue;
    const bool twice = row.step == 2 && words.size() > 3 && words[1] == words[3];
    const bool consumers = row.name.ends_with("claim") || row.name.ends_with("group");
    if (twice || (consumers && !HasRedis8())) continue;
    told.clear();
    ours(words);
    redis.Run(words);
    // What is published here comes behind all that the command told.
    redis.Run({"PUBLISH", "__end", "x"});
    const std::string end = "*4\r\n$8\r\npmessage\r\n$3\r\n__*\r\n$5\r\n__end\r\n$1\r\nx\r\n";
    std::string theirs;
    for (std::string one = redis.Next(1); one != end; one = redis.Next(1)) theirs += one;
    EXPECT_EQ(told, theirs) << "step " << i << ": " << Joined(words);
  }
}

}  // namespace
}  // namespace coterie::redis
