#include <gtest/gtest.h>

#include <set>
#include <string>

#include "service/redis/testing/fixture.h"
#include "service/redis/testing/models.h"

namespace coterie::redis {
namespace {

class OrderedCollections : public OrderedTest {
 protected:
  std::size_t Records() {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(1, '\0'));
    request.set_range_end(std::string(1, '\0'));
    return static_cast<std::size_t>(node.store().Range(request)->kvs_size());
  }
  /// Runs a scan to its end: every element that it gave.
  std::multiset<std::string> ScanAll(const std::string& command, std::size_t each) {
    std::multiset<std::string> all;
    std::string cursor = "0";
    do {
      OwnedWords words = Split(command);
      const auto place = words[0] == "SCAN" ? 1 : 2;
      words.insert(words.begin() + place, cursor);
      std::string reply = Raw(*self, words);
      std::string_view in = reply;
      in.remove_prefix(in.find("\r\n") + 2);
      cursor = ReplyText::One(in);
      cursor = cursor.substr(1, cursor.size() - 2);
      std::size_t n = static_cast<std::size_t>(std::stoul(std::string(in.substr(1))));
      in.remove_prefix(in.find("\r\n") + 2);
      for (std::size_t i = 0; i < n; ++i) {
        std::string element = ReplyText::One(in);
        if (i % each == 0) all.insert(element);
      }
    } while (cursor != "0");
    return all;
  }
};

using ModelCollections = OnEveryModel<OrderedCollections>;
INSTANTIATE_TEST_SUITE_P(Of, ModelCollections, EveryModel(), ModelName);

// Hashes.
TEST_P(ModelCollections, Hashes) {
  Expect(R"(
    HSET h a 1 b 2 -> 2
    HSET h a 3 c 4 -> 1
    HSET h a -> -ERR wrong number of arguments for 'hset' command
    HGET h a -> "3"
    HGET h none -> (nil)
    HGET none a -> (nil)
    HMGET h a none c -> ["3" (nil) "4"]
    HGETALL h -> ["a" "3" "b" "2" "c" "4"]
    HKEYS h -> ["a" "b" "c"]
    HVALS h -> ["3" "2" "4"]
    HLEN h -> 3
    HEXISTS h a -> 1
    HEXISTS h none -> 0
    HSTRLEN h a -> 1
    HSTRLEN h none -> 0
    HSETNX h a 9 -> 0
    HSETNX h d 9 -> 1
    HINCRBY h d 5 -> 14
    HINCRBY h new -5 -> -5
    HINCRBY h d 9223372036854775807 -> -ERR increment or decrement would overflow
    HINCRBYFLOAT h d 0.5 -> "14.5"
    HINCRBY h d 1 -> -ERR hash value is not an integer
    HSET h t text -> 1
    HINCRBYFLOAT h t 1 -> -ERR hash value is not a float
    HMSET h a 1 -> OK
    HDEL h a b none -> 2
    HDEL none a -> 0
    TYPE h -> hash
    HDEL h c d new t -> 4
    EXISTS h -> 0
    HRANDFIELD none -> (nil)
    HRANDFIELD none 3 -> []
    HSET one f v -> 1
    HRANDFIELD one -> "f"
    HRANDFIELD one -2 WITHVALUES -> ["f" "v" "f" "v"]
    HRANDFIELD one 5 -> ["f"]
    HRANDFIELD one x -> -ERR value is not an integer or out of range
    DEL one -> 1
  )");
  EXPECT_EQ(Records(), 0u);
}

// Sets.
TEST_P(ModelCollections, Sets) {
  Expect(R"(
    SADD a 1 2 3 2 -> 3
    SADD a 3 4 -> 1
    SCARD a -> 4
    SMEMBERS a -> ["1" "2" "3" "4"]
    SISMEMBER a 1 -> 1
    SISMEMBER none 1 -> 0
    SMISMEMBER a 1 9 -> [1 0]
    SREM a 4 9 -> 1
    SADD b 2 3 5 -> 3
    SINTER a b -> ["2" "3"]
    SUNION a b none -> ["1" "2" "3" "5"]
    SDIFF a b -> ["1"]
    SDIFF none a -> []
    SINTER a none -> []
    SINTERCARD 2 a b -> 2
    SINTERCARD 2 a b LIMIT 1 -> 1
    SINTERCARD 0 a -> -ERR numkeys should be greater than 0
    SINTERCARD 3 a b -> -ERR Number of keys can't be greater than number of args
    SINTERCARD 2 a b LIMIT -1 -> -ERR LIMIT can't be negative
    SINTERSTORE c a b -> 2
    SMEMBERS c -> ["2" "3"]
    SUNIONSTORE c a b -> 4
    SDIFFSTORE c a b -> 1
    SINTERSTORE c a none -> 0
    EXISTS c -> 0
    SET s text -> OK
    SUNIONSTORE s a b -> 4
    TYPE s -> set
    SUNIONSTORE s s b -> 4
    SMOVE a b 1 -> 1
    SMOVE a b 1 -> 0
    SMOVE none b 1 -> 0
    SMOVE a a 2 -> 1
    SMEMBERS b -> ["1" "2" "3" "5"]
    SPOP none -> (nil)
    SPOP none 2 -> []
    SPOP a -1 -> -ERR value is out of range, must be positive
    SPOP a 0 -> []
    SPOP a 10 -> ["2" "3"]
    EXISTS a -> 0
    SADD one x -> 1
    SRANDMEMBER one -> "x"
    SRANDMEMBER one -3 -> ["x" "x" "x"]
    SRANDMEMBER one 3 -> ["x"]
    SPOP one -> "x"
    DEL b s -> 2
  )");
  EXPECT_EQ(Records(), 0u);
}

// Sorted sets: adding, scores, ranks, pops.
TEST_P(ModelCollections, SortedSets) {
  Expect(R"(
    ZADD z 1 a 2 b 3 c -> 3
    ZADD z NX 9 a 4 d -> 1
    ZADD z XX 9 none 5 d -> 0
    ZADD z CH 1.5 a 5 d -> 1
    ZADD z GT 1 a 3 b -> 0
    ZSCORE z a -> "1.5"
    ZSCORE z b -> "3"
    ZADD z LT CH 1 a 9 b -> 1
    ZADD z INCR 2 a -> "3"
    ZADD z NX INCR 2 a -> (nil)
    ZADD z XX INCR 2 none -> (nil)
    ZADD z NX XX 1 a -> -ERR XX and NX options at the same time are not compatible
    ZADD z GT LT 1 a -> -ERR GT, LT, and/or NX options at the same time are not compatible
    ZADD z INCR 1 a 2 b -> -ERR INCR option supports a single increment-element pair
    ZADD z 1 a 2 -> -ERR syntax error
    ZADD z x a -> -ERR value is not a valid float
    ZADD z nan a -> -ERR value is not a valid float
    ZINCRBY z -1 a -> "2"
    ZINCRBY new inf m -> "inf"
    ZINCRBY new -inf m -> -ERR resulting score is not a number (NaN)
    ZMSCORE z a none -> ["2" (nil)]
    ZCARD z -> 4
    ZRANK z a -> 0
    ZRANK z d -> 3
    ZREVRANK z d -> 0
    ZRANK z none -> (nil)
    ZRANGE z 0 -1 WITHSCORES -> ["a" "2" "b" "3" "c" "3" "d" "5"]
    ZREM z a none -> 1
    ZPOPMIN z -> ["b" "3"]
    ZPOPMAX z 5 -> ["d" "5" "c" "3"]
    ZPOPMIN z -> []
    ZPOPMIN z -1 -> -ERR value is out of range, must be positive
    EXISTS z -> 0
    ZADD neg -1 m -2.5 n 0 o inf p -inf q -> 5
    ZRANGE neg 0 -1 -> ["q" "n" "m" "o" "p"]
    ZRANDMEMBER none -> (nil)
    ZRANDMEMBER new 3 WITHSCORES -> ["m" "inf"]
    DEL neg new -> 2
  )");
  EXPECT_EQ(Records(), 0u);
}

// Ranges of sorted sets, in every form.
TEST_P(ModelCollections, SortedRanges) {
  Expect(R"(
    ZADD z 1 a 2 b 3 c 4 d 5 e -> 5
    ZRANGE z 1 2 -> ["b" "c"]
    ZRANGE z -2 -1 -> ["d" "e"]
    ZRANGE z 3 1 -> []
    ZRANGE z 4 100 -> ["e"]
    ZRANGE z 0 1 REV WITHSCORES -> ["e" "5" "d" "4"]
    ZREVRANGE z 0 1 -> ["e" "d"]
    ZREVRANGE z -1 -1 WITHSCORES -> ["a" "1"]
    ZRANGE z (1 3 BYSCORE -> ["b" "c"]
    ZRANGE z -inf +inf BYSCORE LIMIT 1 2 -> ["b" "c"]
    ZRANGE z 3 1 BYSCORE REV -> ["c" "b" "a"]
    ZRANGEBYSCORE z (1 (4 WITHSCORES -> ["b" "2" "c" "3"]
    ZRANGEBYSCORE z 2 4 LIMIT 1 -1 -> ["c" "d"]
    ZRANGEBYSCORE z 2 4 LIMIT 1 0 -> []
    ZRANGEBYSCORE z 4 2 -> []
    ZREVRANGEBYSCORE z 4 (2 -> ["d" "c"]
    ZREVRANGEBYSCORE z +inf -inf LIMIT 1 2 -> ["d" "c"]
    ZRANGEBYSCORE z x 4 -> -ERR min or max is not a float
    ZCOUNT z 2 4 -> 3
    ZCOUNT z (2 (4 -> 1
    ZCOUNT none 2 4 -> 0
    ZRANGE z 0 1 LIMIT 0 1 -> -ERR syntax error, LIMIT is only supported in combination with eit...
    ZRANGE z - + BYLEX WITHSCORES -> -ERR syntax error, WITHSCORES not supported in combination...
    ZRANGE z x 1 -> -ERR value is not an integer or out of range
    ZRANGE z 0 1 NONSENSE -> -ERR syntax error
    ZADD l 0 a 0 b 0 c 0 d -> 4
    ZRANGEBYLEX l - + -> ["a" "b" "c" "d"]
    ZRANGEBYLEX l [b (d -> ["b" "c"]
    ZRANGEBYLEX l - + LIMIT 1 2 -> ["b" "c"]
    ZREVRANGEBYLEX l + [b -> ["d" "c" "b"]
    ZRANGE l [b [c BYLEX -> ["b" "c"]
    ZRANGE l [c [b BYLEX REV -> ["c" "b"]
    ZRANGEBYLEX l b c -> -ERR min or max not valid string range item
    ZLEXCOUNT l [b + -> 3
    ZREMRANGEBYLEX l [b [c -> 2
    ZRANGE l 0 -1 -> ["a" "d"]
    ZREMRANGEBYRANK z 0 0 -> 1
    ZREMRANGEBYSCORE z 2 (4 -> 2
    ZRANGE z 0 -1 -> ["d" "e"]
    ZRANGESTORE copy z 0 0 -> 1
    ZRANGE copy 0 -1 WITHSCORES -> ["d" "4"]
    ZRANGESTORE copy none 0 0 -> 0
    EXISTS copy -> 0
    ZREMRANGEBYRANK z 0 -1 -> 2
    EXISTS z -> 0
  )");
}

// One key has one type; what is refused changes nothing.
TEST_P(ModelCollections, AKeyHasOneType) {
  Expect(R"(
    SET s v -> OK
    HSET h f v -> 1
    SADD m x -> 1
    ZADD z 1 x -> 1
    HSET s f v -> -WRONGTYPE Operation against a key holding the wrong kind of value
    GET h -> -WRONGTYPE Operation against a key holding the wrong kind of value
    INCR z -> -WRONGTYPE Operation against a key holding the wrong kind of value
    SADD z y -> -WRONGTYPE Operation against a key holding the wrong kind of value
    ZADD m 1 y -> -WRONGTYPE Operation against a key holding the wrong kind of value
    ZRANGE h 0 -1 -> -WRONGTYPE Operation against a key holding the wrong kind of value
    SET h v GET -> -WRONGTYPE Operation against a key holding the wrong kind of value
    SINTERSTORE d m h -> -WRONGTYPE Operation against a key holding the wrong kind of value
    SMOVE m h x -> -WRONGTYPE Operation against a key holding the wrong kind of value
    MGET s h -> ["v" (nil)]
    TYPE s -> string
    TYPE h -> hash
    TYPE m -> set
    TYPE z -> zset
    SET h v -> OK
    TYPE h -> string
    HGETALL h -> -WRONGTYPE Operation against a key holding the wrong kind of value
    DEL s h m z -> 4
  )");
  EXPECT_EQ(Records(), 0u);
}

// RENAME and COPY take everything along, expiry included.
TEST_P(ModelCollections, AreRenamedWhole) {
  Expect(R"(
    RENAME none x -> -ERR no such key
    ZADD z 1 a 2 b -> 2
    EXPIRE z 100 -> 1
    SET target v -> OK
    RENAME z target -> OK
    EXISTS z -> 0
    ZRANGE target 0 -1 WITHSCORES -> ["a" "1" "b" "2"]
    TTL target -> 100
    RENAME target target -> OK
    SET s v EX 50 -> OK
    RENAMENX s target -> 0
    RENAMENX s s2 -> 1
    TTL s2 -> 50
    HSET h f v -> 1
    COPY h h2 -> 1
    COPY h s2 -> 0
    COPY h s2 REPLACE -> 1
    HGETALL s2 -> ["f" "v"]
    TTL s2 -> -1
    DEL target s2 h h2 -> 4
  )");
  EXPECT_EQ(Records(), 0u);
}

// A collection expires as a whole, and a new one of the same name is not its heir.
TEST_P(ModelCollections, ExpireWhole) {
  Expect(R"(
    SADD s a b -> 2
    PEXPIRE s 1000 -> 1
    SADD s c -> 1
    PTTL s -> 1000
  )");
  world.executor().Advance(1s);
  Expect(R"(
    SCARD s -> 0
    SADD s x -> 1
    TTL s -> -1
    SMEMBERS s -> ["x"]
    PEXPIRE s 1000 -> 1
    SREM s x -> 1
    SADD s y -> 1
    TTL s -> -1
    DEL s -> 1
  )");
  EXPECT_EQ(Records(), 0u);
}

// Scans find everything exactly once, in pages, also with a pattern; cursors are of this node.
TEST_P(ModelCollections, AreScannedInPages) {
  std::multiset<std::string> keys, members;
  for (int i = 0; i < 60; ++i) {
    const std::string name = "k" + std::to_string(i);
    keys.insert('"' + name + '"');
    members.insert('"' + name + '"');
    if (i % 3 == 0) {
      Raw(*self, {"SADD", name, "x"});
    } else {
      Raw(*self, {"SET", name, "x"});
    }
    Raw(*self, {"SADD", "set", name});
    Raw(*self, {"HSET", "hash", name, "v"});
    Raw(*self, {"ZADD", "zset", std::to_string(i), name});
  }
  keys.insert({"\"set\"", "\"hash\"", "\"zset\""});
  EXPECT_EQ(ScanAll("SCAN", 1), keys);
  EXPECT_EQ(ScanAll("SCAN COUNT 1", 1), keys);
  EXPECT_EQ(ScanAll("SCAN COUNT 63", 1), keys);
  EXPECT_EQ(ScanAll("SCAN TYPE zset", 1), std::multiset<std::string>{"\"zset\""});
  EXPECT_EQ(ScanAll("SCAN MATCH k1? COUNT 7", 1).size(), 10u);
  EXPECT_EQ(ScanAll("SSCAN set", 1), members);
  EXPECT_EQ(ScanAll("HSCAN hash COUNT 7", 2), members);
  EXPECT_EQ(ScanAll("ZSCAN zset COUNT 60", 2), members);
  EXPECT_EQ(ScanAll("SSCAN set MATCH k2*", 1).size(), 11u);
  Expect(R"(
    SCAN x -> -ERR invalid cursor
    SCAN 12345 -> -ERR that cursor is not kept by this node: begin again at 0
    SCAN 0 COUNT 0 -> -ERR syntax error
    SCAN 0 COUNT -> -ERR syntax error
    SSCAN none 0 -> ["0" []]
    DBSIZE -> 63
    KEYS k50 -> ["k50"]
    FLUSHDB -> OK
    DBSIZE -> 0
    RANDOMKEY -> (nil)
    SET only 1 -> OK
    RANDOMKEY -> "only"
    FLUSHALL ASYNC -> OK
    FLUSHALL NONSENSE -> -ERR syntax error
  )");
  EXPECT_EQ(Records(), 0u);
}

// RESP3 has its own shapes.
TEST_P(ModelCollections, SpeakResp3) {
  auto three = Connect("main", 3);
  Expect(*three, R"(
    HSET h f v -> 1
    HGETALL h -> %["f" "v"]
    SADD s a -> 1
    SMEMBERS s -> ~["a"]
    ZADD z 1.5 a -> 1
    ZSCORE z a -> ,1.5
    ZRANGE z 0 -1 WITHSCORES -> [["a" ,1.5]]
    HRANDFIELD h 1 WITHVALUES -> [["f" "v"]]
    GET none -> (nil)
    ZPOPMIN z 1 -> [["a" ,1.5]]
  )");
}

// A change costs its own size: adding to a large set writes three records at most.
TEST_P(ModelCollections, AChangeCostsItsOwnSize) {
  for (int i = 0; i < 50; ++i) {
    OwnedWords words = {"ZADD", "z"};
    for (int j = 0; j < 100; ++j) {
      words.push_back(std::to_string(j));
      words.push_back("m" + std::to_string(i * 100 + j));
    }
    EXPECT_EQ(Raw(*self, words), ":100\r\n");
  }
  EXPECT_EQ(Do("ZADD z 5 new"), "1");
  EXPECT_LT(node.proposed.back().size(), 300u);
  EXPECT_EQ(Do("DEL z"), "1");
  EXPECT_LT(node.proposed.back().size(), 300u);
  commands.SweepExpired("main");
  world.executor().Advance(Duration(10s));
  EXPECT_EQ(Records(), 0u);
}

// Draws from a large collection are members, pops are different ones, and none is forgotten.
TEST_P(ModelCollections, LargeOnesAreDrawnFrom) {
  constexpr int kMembers = 2000;
  OwnedWords set = {"SADD", "s"}, hash = {"HSET", "h"};
  for (int i = 0; i < kMembers; ++i) {
    set.push_back("member:" + std::to_string(i));
    const std::string tail(static_cast<std::size_t>(i / 7), 'x');
    hash.push_back("field:" + std::to_string(i % 7) + tail);
    hash.push_back("v");
  }
  EXPECT_EQ(Raw(*self, set), ":2000\r\n");
  EXPECT_EQ(Raw(*self, hash), ":2000\r\n");
  const std::set<std::string> members(set.begin() + 2, set.end());
  std::set<std::string> drawn, popped;
  for (int i = 0; i < 300; ++i) {
    const std::string one = Do("SRANDMEMBER s");
    EXPECT_TRUE(members.contains(one.substr(1, one.size() - 2))) << one;
    drawn.insert(one);
  }
  EXPECT_GT(drawn.size(), 150u);
  for (int i = 0; i < 200; ++i) EXPECT_TRUE(popped.insert(Do("SPOP s")).second);
  EXPECT_EQ(Do("SCARD s"), "1800");
  Do("SPOP s 1790");
  for (int i = 0; i < 10; ++i) Do("SPOP s");
  EXPECT_EQ(Do("EXISTS s"), "0");
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Do("HRANDFIELD h").substr(0, 7), "\"field:");
  const std::string five = Do("HRANDFIELD h 5");
  EXPECT_EQ(std::count(five.begin(), five.end(), ':'), 5);
}

// More than one log entry may hold runs as a large transaction.
TEST_F(OrderedCollections, TakeLargeChanges) {
  OwnedWords words = {"SADD", "s"};
  for (int i = 0; i < 10'001; ++i) words.push_back(std::to_string(i));
  EXPECT_EQ(Raw(*self, words), ":10001\r\n");
  EXPECT_EQ(Do("SCARD s"), "10001");
}

/// The elements of large deleted collections are left for later.
class DeferredRemovals : public OrderedCollections {
 protected:
  static constexpr std::size_t kElements = 1001;

  /// `type`: the command that adds to it.
  void Fill(const std::string& type, const std::string& key) {
    OwnedWords words = {type, key};
    for (std::size_t i = 1; i <= kElements; ++i) {
      const std::string number = std::to_string(i);
      if (type == "XADD") Do("XADD " + key + " " + number + "-1 f v");
      words.insert(words.end(), type == "HSET" || type == "ZADD" ? 2 : 1, number);
    }
    ASSERT_EQ(
        type == "XADD" ? Do("XGROUP CREATE " + key + " 1 0") : ReplyText::Of(Raw(*self, words)),
        type == "XADD" ? "OK" : "1001");
  }
};

// The command that removes a large collection changes a few records; the elements go later, in
// transactions of bounded size.
TEST_F(DeferredRemovals, ElementsGoInTheBackground) {
  for (const std::string removal : {"DEL", "UNLINK", "SET", "PEXPIRE"}) {
    Fill("ZADD", removal);
    const std::size_t before = Records();
    Do(removal + " " + removal + (removal == "SET" || removal == "PEXPIRE" ? " 1" : ""));
    world.executor().Advance(Duration(2ms));
    EXPECT_EQ(Do("TYPE " + removal), removal == "SET" ? "string" : "none");
    EXPECT_GE(Records(), before) << removal;
  }
  EXPECT_EQ(Do("DBSIZE"), "1");
  const LogIndex before = node.status().last;
  commands.SweepExpired("main");
  world.executor().Advance(Duration(3s));
  EXPECT_EQ(Records(), 1u);
  EXPECT_GE(node.status().last.value - before.value, 4 * 2 * kElements / 400);
}

// No command can tell a key whose elements are still stored from one that never existed.
TEST_F(DeferredRemovals, NoCommandSeesTheElements) {
  const char* const lines[] = {"HGET K 1",
                               "HGETALL K",
                               "HSCAN K 0",
                               "HRANDFIELD K",
                               "HTTL K FIELDS 1 1",
                               "HDEL K 1",
                               "SISMEMBER K 1",
                               "SMEMBERS K",
                               "SPOP K",
                               "SUNION K K",
                               "SORT K",
                               "ZSCORE K 1",
                               "ZRANK K 1",
                               "ZRANGE K 0 -1",
                               "ZRANGEBYSCORE K -inf inf",
                               "ZRANGEBYLEX K - +",
                               "ZCOUNT K 0 9",
                               "ZPOPMAX K",
                               "LRANGE K 0 -1",
                               "LINDEX K 0",
                               "LPOS K 1",
                               "RPOP K",
                               "LREM K 0 1",
                               "XRANGE K - +",
                               "XREVRANGE K + -",
                               "XREAD STREAMS K 0",
                               "XDEL K 1-1",
                               "XTRIM K MINID 9",
                               "XACK K 1 1-1",
                               "XREADGROUP GROUP 1 c STREAMS K >",
                               "DUMP K",
                               "MEMORY USAGE K",
                               "EXISTS K"};
  const std::pair<std::string, std::string> creations[] = {
      {"HSET", "HSET K 1 new"},
      {"SADD", "SADD K 1"},
      {"ZADD", "ZADD K 5 1"},
      {"RPUSH", "LPUSH K new"},
      {"XADD", "XGROUP CREATE K 1 0 MKSTREAM"}};
  const auto expect_alike = [&](const std::string& line) {
    std::string replies[2];
    for (const int fresh : {0, 1}) {
      OwnedWords words = Split(line);
      std::ranges::replace(words, std::string("K"), std::string(fresh == 1 ? "new" : "old"));
      replies[fresh] = Raw(*self, words);
      const std::size_t name = replies[fresh].find(fresh == 1 ? "'new'" : "'old'");
      if (name != std::string::npos) replies[fresh].erase(name, 5);
    }
    EXPECT_EQ(replies[0], replies[1]) << line;
  };
  for (const auto& [type, creation] : creations) {
    Fill(type, "old");
    EXPECT_EQ(Do("DEL old"), "1");
    for (const char* line : lines) expect_alike(line);
    expect_alike(creation);
    expect_alike("DUMP K");
    EXPECT_EQ(Do("DEL old new"), "2");
    EXPECT_EQ(Records(), 0u) << type;
  }
}

// A key may be changed, deleted and created again in one transaction, or while its elements are
// being removed.
TEST_F(DeferredRemovals, CreatingTheKeyAgainEndsTheRemoval) {
  Fill("SADD", "s");
  Expect(R"(
    MULTI -> OK
    SADD s early -> QUEUED
    DEL s -> QUEUED
    SADD s 7 late -> QUEUED
    SMEMBERS s -> QUEUED
    EXEC -> [1 1 2 ["7" "late"]]
    DEL s -> 1
  )");
  EXPECT_EQ(Records(), 0u);
  Fill("SADD", "s");
  EXPECT_EQ(Do("DEL s"), "1");
  commands.SweepExpired("main");
  node.hold_proposals = true;
  Begin(*self, Split("SADD s 1"));
  world.executor().Advance(Duration(1100ms));  // the first part is proposed behind it
  node.Release();
  world.executor().Advance(Duration(3s));
  EXPECT_EQ(Do("SMEMBERS s"), "[\"1\"]");
  EXPECT_EQ(Records(), 2u);
}

// A full keyspace takes no record that marks garbage: there a deletion removes everything at once.
TEST_F(DeferredRemovals, FullKeyspacesGetPlainDeletions) {
  Fill("SADD", "s");
  node.propose_error = Error{ErrorCode::kQuota, Outcome::kNotApplied, ""};
  Do("DEL s");
  EXPECT_FALSE(node.store().Adds(node.proposed.back()));
}

}  // namespace
}  // namespace coterie::redis
