// Claim: on a keyspace of ranges commands, transactions and scripts do what they do on one log, and
// leave alone what is not theirs. What they answer is compared with Redis in peer_test.cc.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <set>
#include <vector>

#include "model/redis/commands/known.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/places.h"
#include "model/redis/types/gather.h"
#include "service/redis/testing/range_commands.h"

namespace coterie::redis {
namespace {

using ordered::active_mutant;
using ordered::Mutant;

std::string Bytes(Random& random, std::uint64_t most) {
  constexpr std::string_view kLetters("\0\1\2\3ab\xff", 7);
  std::string out;
  for (std::uint64_t n = random.Below(most + 1); n > 0; --n) {
    out += kLetters[random.Below(kLetters.size())];
  }
  return out;
}

TEST(Places, KeepAllOfAKeyTogetherAndKeysInOrder) {
  using namespace ordered;
  EXPECT_EQ(PlaceOf(StringRecord("greeting")), "greeting");
  EXPECT_EQ(PlaceOf(HeaderRecord("basket")), std::string("basket\0\1\1", 9));
  EXPECT_EQ(PlaceOf(ElementRecord(ordered::Identity::OfName("basket"), "milk")),
            std::string("basket\0\1emilk", 13));
  EXPECT_EQ(PlaceOf(ScriptRecord("x")), ScriptRecord("x"));
  Random random(1);
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = Bytes(random, 5), other = Bytes(random, 5), rest = Bytes(random, 4);
    ASSERT_EQ(key < other, PlaceOfKey(key) < PlaceOfKey(other));
    const KeyRange head = PlacesOfHead(key);
    for (const std::string& record : {StringRecord(key), HeaderRecord(key), ExpiryRecord(key)}) {
      const std::string place = PlaceOf(record);
      ASSERT_TRUE(place >= head.begin && place < head.end && place >= kFirstPlace);
      ASSERT_EQ(PlacedAt(place).value().key, key);
      ASSERT_EQ(PlacedAt(place)->record, record);
    }
    const std::string element = ElementRecord(ordered::Identity::OfName(key), rest),
                      place = PlaceOf(element);
    ASSERT_TRUE(place >= head.end && place < BehindKey(key));
    ASSERT_TRUE(PlacedAt(place).value().record.empty());
    ASSERT_EQ(SectionOf(element).value().RecordAt(place), element);
    if (key < other) ASSERT_LE(BehindKey(key), PlaceOfKey(other));
  }
}

TEST(KnownParts, AreThoseThatWereAdded) {
  constexpr std::string_view kNames = "abcdefghij";
  Random random(2);
  for (int round = 0; round < 2000; ++round) {
    ordered::Known known;
    std::set<char> all;
    for (int n = 0; n < 4; ++n) {
      const char begin = kNames[random.Below(10)], end = kNames[random.Below(10)];
      const bool open = random.Chance(0.1);
      known.Add(std::string(1, begin), open ? "" : std::string(1, end));
      for (const char c : kNames) {
        if (c >= begin && (open || c < end)) all.insert(c);
      }
      for (const char c : kNames) {
        const std::string at(1, c);
        const std::string* const from = known.From(at);
        ASSERT_EQ(from != nullptr, all.contains(c));
        if (from != nullptr && !from->empty()) ASSERT_FALSE(all.contains(from->front()));
        const std::string* const before = known.Before(at);
        ASSERT_EQ(before != nullptr, c != 'a' && all.contains(static_cast<char>(c - 1)));
      }
    }
  }
}

class RangeCommands : public RangeCommandsTest {
 protected:
  void SetUp() override {
    self = ConnectToRanges();
    other = ConnectToRanges();
  }
  void TearDown() override { active_mutant = Mutant::kNone; }
  void ExpectHere(std::string_view script) {
    std::istringstream lines{std::string(script)};
    for (std::string line; std::getline(lines, line);) {
      const std::size_t begin = line.find_first_not_of(' '), arrow = line.find(" -> ");
      if (begin == line.npos) continue;
      EXPECT_EQ(DoOnRanges(*self, line.substr(begin, arrow - begin)), line.substr(arrow + 4))
          << line;
    }
  }
  std::string Held(const std::string& place) {
    std::string value = "(nothing)";
    runtime::Scope scope;
    scope.Spawn(Read(place, &value));
    world.executor().Settle();
    return value;
  }
  runtime::Task<void> Read(std::string place, std::string* value) {
    const auto body = [&](node::RangeTransaction& transaction) -> runtime::Task<Status> {
      return Get(&transaction, place, value);
    };
    EXPECT_TRUE((co_await ranges.Run("wide", body, Instant::max())).has_value());
  }
  static runtime::Task<Status> Get(node::RangeTransaction* transaction, std::string place,
                                   std::string* value) {
    COT_CO_ASSIGN(auto found, co_await transaction->Get(std::move(place)));
    if (found) *value = std::move(*found);
    co_return Ok();
  }
  runtime::Task<void> Write(std::string place, std::string value) {
    const auto body = [&](node::RangeTransaction& transaction) -> runtime::Task<Status> {
      return Put(&transaction, place, value);
    };
    EXPECT_TRUE((co_await ranges.Run("wide", body, Instant::max())).has_value());
  }
  static runtime::Task<Status> Put(node::RangeTransaction* transaction, std::string place,
                                   std::string value) {
    co_return transaction->Put(std::move(place), std::move(value));
  }
  /// Others change the key, and then it is again what it was.
  std::string ExecAfterAChange() {
    ExpectHere("SET k 1 -> OK\n WATCH k -> OK");
    DoOnRanges(*other, "SET k 2");
    DoOnRanges(*other, "SET k 1");
    ExpectHere("MULTI -> OK\n INCR k -> QUEUED");
    return DoOnRanges(*self, "EXEC");
  }

  std::unique_ptr<Client> other;
};

TEST_F(RangeCommands, ShareStringsWithWhoeverWritesThem) {
  ExpectHere("SET greeting hello EX 100 -> OK");
  EXPECT_EQ(Held("greeting"), "hello");
  runtime::Scope scope;
  scope.Spawn(Write("greeting", "ciao"));
  scope.Spawn(Write("\1sql", "a row"));
  world.executor().Settle();
  ExpectHere(R"(GET greeting -> "ciao"
                DBSIZE -> 1
                KEYS * -> ["greeting"]
                FLUSHDB -> OK
                DBSIZE -> 0)");
  EXPECT_EQ(Held("\1sql"), "a row");
}

TEST_F(RangeCommands, WatchSeesThatSomebodyHasWritten) {
  EXPECT_EQ(ExecAfterAChange(), "(nil array)");
  ExpectHere(R"(GET k -> "1"
                WATCH none k -> OK
                MULTI -> OK
                INCR k -> QUEUED
                EXEC -> [2]
                WATCH none -> OK)");
  DoOnRanges(*other, "SADD none a");
  DoOnRanges(*other, "SREM none a");
  ExpectHere("MULTI -> OK\n INCR k -> QUEUED\n EXEC -> (nil array)");
}

TEST_F(RangeCommands, AMutantThatWatchesNothingIsNoticed) {
  active_mutant = Mutant::kWatchNothing;
  EXPECT_EQ(ExecAfterAChange(), "[2]") << "survives";
}

TEST_F(RangeCommands, BeginAnewWhileOthersAreFaster) {
  ranges.contended = 3;
  ExpectHere(R"(SET n 1 -> OK
                EVAL 'return redis.call("INCR", "n")' 0 -> 2)");
  ranges.contended = 2;
  ExpectHere(R"(MULTI -> OK
                INCR n -> QUEUED
                RPUSH l a b -> QUEUED
                EXEC -> [3 2]
                GET n -> "3")");
}

/// As ranges that are elsewhere: the first transaction is under way when the next jobs come.
class DistantRanges final : public node::Ranges {
 public:
  DistantRanges(runtime::Executor& executor, node::Ranges& ranges)
      : executor_(executor), ranges_(ranges) {}
  runtime::Task<Result<clock::HybridTime>> Run(std::string keyspace, Body body, Instant deadline,
                                               txn::Isolation isolation) override {
    ++transactions;
    co_await runtime::Sleep(executor_, Duration(1ms));
    co_return co_await ranges_.Run(std::move(keyspace), std::move(body), deadline, isolation);
  }
  Result<std::unique_ptr<node::OpenTransaction>> Begin(const std::string& keyspace,
                                                       node::TransactionOptions options,
                                                       Instant deadline) override {
    return ranges_.Begin(keyspace, options, deadline);
  }
  runtime::Task<Status> ChangeBorder(std::string, std::string, bool, Instant) override {
    co_return Ok();
  }
  runtime::Task<Status> SetLimits(std::string, node::RangeLimits, Instant) override {
    co_return Ok();
  }
  runtime::Task<Result<Heat>> HeatOf(std::string, Instant) override { co_return Heat(); }

  int transactions = 0;

 private:
  runtime::Executor& executor_;
  node::Ranges& ranges_;
};

TEST_F(RangeCommands, ShareTransactionsOnHotKeys) {
  DistantRanges distant(world.executor(), ranges);
  OrderedCommands commands_there(world, {.ranges = [&] { return &distant; }});
  std::vector<std::unique_ptr<Client>> clients;
  const auto all = [&](const OwnedWords& words) {
    for (const auto& client : clients) BeginOn(commands_there, *client, words);
    world.executor().Advance(Duration(100ms));
    std::multiset<std::string> replies;
    for (const auto& client : clients) replies.insert(ReplyText::Of(client->reply.value_or("")));
    return replies;
  };
  for (int i = 0; i < 9; ++i) clients.push_back(ConnectToRanges());
  EXPECT_EQ(all({"INCR", "n"}),
            (std::multiset<std::string>{"1", "2", "3", "4", "5", "6", "7", "8", "9"}));
  EXPECT_EQ(distant.transactions, 2);
  // Who has watched it goes by what the others have left.
  all({"WATCH", "n"});
  all({"MULTI"});
  all({"INCR", "n"});
  const auto replies = all({"EXEC"});
  EXPECT_EQ(replies.count("(nil array)"), 8u);
  EXPECT_EQ(replies.count("[10]"), 1u);
}

TEST_F(RangeCommands, ExpireByThemselves) {
  ExpectHere("SET short x PX 500 -> OK\n SADD set a -> 1\n EXPIRE set 2 -> 1\n SET long x -> OK");
  world.executor().Advance(Duration(500ms));
  ExpectHere(R"(GET short -> (nil)
                KEYS * -> ["long" "set"])");
  EXPECT_EQ(Held("short"), "(nothing)");
  world.executor().Advance(Duration(2000ms));
  ExpectHere(R"(KEYS s* -> []
                DBSIZE -> 1)");
}

// More than a page, and than one look at a collection.
TEST_F(RangeCommands, ReadWhatIsLarge) {
  for (int part = 0; part < 5; ++part) {
    OwnedWords add = {"HSET", "large"}, push = {"RPUSH", "list"};
    for (int i = 0; i < 400; ++i) {
      add.push_back("f" + std::to_string(400 * part + i));
      add.push_back("v");
      push.push_back(std::to_string(400 * part + i));
    }
    AskRanges(*self, add);
    AskRanges(*self, push);
  }
  ExpectHere(R"(HLEN large -> 2000
                HGET large f1234 -> "v"
                LINDEX list 1234 -> "1234"
                LRANGE list -2 -1 -> ["1998" "1999"]
                LPOS list 1500 -> 1500)");
  const std::string all = AskRanges(*self, {"HGETALL", "large"});
  EXPECT_EQ(ElementsOf(all).value().size(), 4000u);
  std::set<std::string> seen;
  for (std::string cursor = "0"; seen.empty() || cursor != "0";) {
    const std::string page = AskRanges(*self, {"HSCAN", "large", cursor, "COUNT", "300"});
    const auto parts = ElementsOf(page).value();
    cursor = BytesOf(parts[0]);
    const auto elements = ElementsOf(parts[1]).value();
    for (std::size_t i = 0; i < elements.size(); i += 2) seen.emplace(elements[i]);
  }
  EXPECT_EQ(seen.size(), 2000u);
  // Each goes, though no transaction of these ranges can remove so much.
  ExpectHere(R"(SET other x -> OK
                DEL none large other -> 2
                HLEN large -> 0
                EXPIRE list 1 -> 1)");
  world.executor().Advance(Duration(1000ms));
  ExpectHere("RPUSH list a -> 1\n DBSIZE -> 1");
  EXPECT_EQ(ranges.CountOf(""), 2u);  // the list's header, and its element
}

TEST_F(RangeCommands, ScanPassesEachKeyOnceHoweverLargeItIs) {
  std::set<std::string> made;
  for (int i = 0; i < 60; ++i) {
    const std::string key = "k" + std::to_string(i);
    OwnedWords words = {i % 3 == 0 ? "SET" : i % 3 == 1 ? "SADD" : "ZADD", key};
    for (int n = 0; i % 3 != 0 && n < 50; ++n) {
      if (i % 3 == 2) words.push_back(std::to_string(n));
      words.push_back("m" + std::to_string(n));
    }
    if (i % 3 == 0) words.emplace_back("v");
    AskRanges(*self, words);
    made.insert(key);
  }
  std::multiset<std::string> seen;
  for (std::string cursor = "0"; seen.empty() || cursor != "0";) {
    const std::string page = AskRanges(*self, {"SCAN", cursor, "COUNT", "7"});
    const auto parts = ElementsOf(page).value();
    cursor = BytesOf(parts[0]);
    const auto keys = ElementsOf(parts[1]).value();
    for (const auto key : keys) seen.emplace(BytesOf(key));
  }
  EXPECT_TRUE(std::ranges::equal(seen, made));
  ExpectHere("EVAL 'return #redis.call(\"KEYS\", \"k*\")' 0 -> 60");
  EXPECT_TRUE(DoOnRanges(*self, "RANDOMKEY").starts_with("\"k"));
}

TEST_F(RangeCommands, SayWhatServesTheOthers) {
  const auto refused = [](CommandId id) {
    return RefusalOf(RowOf(id), KindOf({.partition = keyspace::Partition::kRange}), "use x");
  };
  EXPECT_EQ(refused(CommandId::kBlpop),
            "NOTRANGE BLPOP is refused: a range keyspace does not signal changes of keys; use x");
  EXPECT_TRUE(DoOnRanges(*self, "XREAD BLOCK 5 STREAMS s $").starts_with("-NOTRANGE XREAD is"));
  ExpectHere("MULTI -> OK\n SET k 1 -> QUEUED\n FLUSHDB -> QUEUED");
  EXPECT_TRUE(DoOnRanges(*self, "EXEC").starts_with("-COT COT-0005"));
  ExpectHere("GET k -> (nil)");
}

}  // namespace
}  // namespace coterie::redis
