// Key records, identities, chunks and the conversion: their results and what they cost.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/knob.h"
#include "model/redis/commands/mutants.h"
#include "service/redis/testing/blocked.h"
#include "service/redis/testing/models.h"
#include "service/redis/testing/random_commands.h"
#include "service/redis/testing/record_audit.h"

namespace coterie::redis {
namespace {

constexpr std::size_t kMiB = std::size_t{1} << 20;

/// Bytes in which a misplaced chunk shows.
std::string Pattern(std::size_t size, std::uint64_t seed) {
  Random random(seed);
  std::string out;
  while (out.size() < size) out += std::to_string(random.Next());
  out.resize(size);
  return out;
}

std::string BulkOf(const std::string& bytes) {
  return fmt::format("${}\r\n{}\r\n", bytes.size(), bytes);
}

class KeyRecords : public BlockedTest {
 protected:
  void TearDown() override {
    ordered::active_mutant = ordered::Mutant::kNone;
    knob_seed = 0;
  }

  std::string Send(const OwnedWords& words) { return Raw(*self, words); }
  std::string Audit() { return ordered::RecordAudit::Of(node.store()); }
  std::size_t Stored(const ordered::KeyRange& range = {std::string(1, '\0'),
                                                       std::string(1, '\0')}) {
    std::size_t count = 0;
    EXPECT_TRUE(node.store().VisitRange(range.begin, range.end,
                                        [&count](auto, auto, auto) { return ++count != 0; }));
    return count;
  }
  void Fill(const std::string& command, const std::string& key, int count) {
    OwnedWords words = {command, key};
    for (int i = 0; i < count; ++i) {
      words.insert(words.end(), command == "HSET" || command == "ZADD" ? 2 : 1, std::to_string(i));
    }
    ASSERT_EQ(Send(words), fmt::format(":{}\r\n", count));
  }
  void RunJobs() {
    commands.SweepExpired("main");
    world.executor().Advance(Duration(10s));
    commands.EndSweep("main");
  }
  void FinishConversion() {
    Commit([](ordered::Objects& objects) { objects.ConvertKeys(1'000'000); });
  }

  struct Cost {
    std::size_t records = 0;  ///< that it reads
    std::size_t bytes = 0;    ///< that it reads or writes
  };
  /// Runs a command without committing it.
  Cost CostOf(std::string_view line) {
    ordered::Cursors cursors(world.random());
    ordered::Objects objects(node.store(), {.random = world.random(), .cursors = cursors});
    objects.defers_removal = objects.chunks_values = true;
    const OwnedWords owned = Split(line);
    const std::vector<std::string_view> words(owned.begin(), owned.end());
    const Command& row = *FindCommand(words[0]);
    std::string out;
    Reply reply(out);
    ordered::HandlerOf(row.id)({objects, row, words, reply});
    EXPECT_FALSE(out.starts_with('-')) << line << ": " << out;
    return {objects.kv().visited(), objects.kv().bytes() + objects.kv().charged_bytes()};
  }

  static OwnedWords DrawLong(Random& random) {
    const auto key = [&random] { return "k" + std::to_string(random.Below(3)); };
    const auto size = [&random] { return random.Below(random.Chance(0.5) ? 40'000 : 3'000); };
    const auto at = [&](std::uint64_t unit) { return std::to_string(size() * unit); };
    const std::vector<OwnedWords> all = {
        {"SET", key(), Pattern(size(), random.Next())},
        {"APPEND", key(), Pattern(size() / 4, random.Next())},
        {"SETRANGE", key(), at(1), Pattern(size() / 2, random.Next())},
        {"GETRANGE", key(), at(1), at(1)},
        {"SETBIT", key(), at(7), "1"},
        {"BITCOUNT", key(), at(7), at(7), "BIT"},
        {"BITPOS", key(), "1", at(1)},
        {"BITFIELD", key(), "INCRBY", "i64", "65531", "77", "SET", "u9", at(7), "5", "GET", "i13",
         "65533"},
        {"BITOP", "XOR", key(), key(), key()},
        {"GET", key()},
        {"HPEXPIRE", key(), "50000", "FIELDS", "1", "a"},
        {"HSET", key(), "a", "1", "b", "2"}};
    return all[random.Below(all.size())];
  }

  /// Sends drawn commands here and to a store of the shared layout. The first difference, or "".
  std::string CompareWithShared(std::uint64_t seed, int steps) {
    FakeNode shared(world);
    OrderedCommands on_shared(world, {[&shared](std::string_view) { return &shared; }, {}, {}});
    auto other = Connect();
    self = Connect();
    Send({"FLUSHDB"});
    Generator generator(seed);
    Random random(seed);
    for (int step = 0; step < steps; ++step) {
      if (random.Below(150) == 0) world.executor().Advance(Duration(60s));
      const OwnedWords words = random.Chance(0.2) ? DrawLong(random) : generator.Next();
      // A conversion breaks a WATCH, and removes expired keys that DBSIZE still counts.
      if (words[0] == "WATCH" || words[0] == "DBSIZE") continue;
      if (!FindCommand(words[0])->AcceptsWords(words.size())) continue;
      const std::string ours = Send(words);
      BeginOn(on_shared, *other, words);
      world.executor().Settle();
      const std::string theirs = other->reply.value_or("");
      const bool unordered = words[0] == "KEYS" || words[0] == "EXEC";
      if (ours != theirs && !(unordered && std::ranges::is_permutation(ours, theirs))) {
        return fmt::format("seed {}, step {}, {:.200}: {:.200} | {:.200}", seed, step,
                           fmt::to_string(fmt::join(words, " ")), ours, theirs);
      }
      if (step % 20 != 0 || !IsConverted()) continue;
      if (const std::string fault = Audit(); !fault.empty()) {
        return fmt::format("seed {}, step {}: {}", seed, step, fault);
      }
    }
    return "";
  }
  std::string CompareWithTinyKnobs(std::uint64_t seeds) {
    std::string difference;
    for (knob_seed = 1; knob_seed <= seeds && difference.empty(); ++knob_seed) {
      difference = CompareWithShared(knob_seed, 1500);
    }
    knob_seed = 0;
    return difference;
  }

  /// A write that another node decided before its key was converted commits afterwards.
  std::string WriteAcrossConversion() {
    Do("SET z 1");
    UseModel(KeyModel::kRedis);
    ordered::Cursors cursors(world.random());
    ordered::Objects objects(node.store(), {.random = world.random(), .cursors = cursors});
    objects.kv().may_be_mini = objects.kv().options.stored = true;
    objects.PutString("a", "raw", 0);
    const std::string command = objects.kv().Encode().value_or("");
    FinishConversion();
    return ordered::Succeeded(*node.Apply(command)).value_or(true) ? "it was applied" : Audit();
  }
};

TEST_F(KeyRecords, AnswerAsTheSharedLayoutDoes) {
  UseModel(KeyModel::kRedis);
  EXPECT_EQ(CompareWithShared(100, 4000), "");
  EXPECT_EQ(CompareWithTinyKnobs(4), "");
}

TEST_F(KeyRecords, AnswerAlikeWhenPacked) {
  UseModel(KeyModel::kPacked);
  EXPECT_EQ(CompareWithShared(102, 3000), "");
  EXPECT_EQ(CompareWithTinyKnobs(4), "");
}

TEST_F(KeyRecords, AnswerAlikeDuringAConversion) {
  UseModel(KeyModel::kConverting, 60);
  EXPECT_EQ(CompareWithShared(101, 3000), "");
  EXPECT_TRUE(IsConverted());
  EXPECT_EQ(CompareWithTinyKnobs(4), "");
}

TEST_F(KeyRecords, CostsDoNotDependOnAStringsLength) {
  UseModel(KeyModel::kRedis);
  Send({"SET", "s", Pattern(4 * kMiB, 1)});
  for (const char* line :
       {"EXISTS s", "TTL s", "TYPE s", "STRLEN s", "EXPIRE s 100", "DEL s", "RENAME s t", "SET s v",
        "GETBIT s 9999999", "SETBIT s 9999992 1", "SETBIT s 500000000 1", "APPEND s tail",
        "SETRANGE s 8190 across", "GETRANGE s 3000000 3000100", "BITCOUNT s 100 200", "BITPOS s 1",
        "BITFIELD s INCRBY u8 800000 1 GET u8 30000000", "OBJECT ENCODING s", "MEMORY USAGE s"}) {
    const Cost cost = CostOf(line);
    EXPECT_LE(cost.records, 4U) << line;
    EXPECT_LE(cost.bytes, 36'000U) << line;
  }
}

TEST_F(KeyRecords, CostsDoNotDependOnACollectionsSize) {
  UseModel(KeyModel::kRedis);
  for (const char* command : {"HSET", "SADD", "ZADD", "RPUSH"}) {
    Fill(command, "c", 3000);
    Fill(command, "d", 3000);
    for (const char* line : {"DEL c d", "RENAME c d", "SET c v", "EXPIRE c 100", "EXPIRE c -1"}) {
      const Cost cost = CostOf(line);
      EXPECT_LE(cost.records, 3U) << command << " " << line;
      EXPECT_LE(cost.bytes, 1'000U) << command << " " << line;
    }
    Do("DEL c d");
  }
  EXPECT_LE(CostOf("ZADD c 1 again").bytes, 1'000U);
  EXPECT_LE(CostOf("DBSIZE").records, 1U);
  EXPECT_EQ(Audit(), "");
}

TEST_F(KeyRecords, CommandsOnManyKeysAreLinear) {
  UseModel(KeyModel::kRedis);
  Fill("SADD", "first", 1000);
  std::string keys;
  for (int i = 0; i < 200; ++i) {
    Do(fmt::format("SADD s{} {} other", i, i));
    keys += fmt::format(" s{}", i);
  }
  for (const char* command : {"SDIFF first", "ZDIFF 201 first", "SUNION first", "DEL", "EXISTS"}) {
    EXPECT_LE(CostOf(command + keys).records, 2000U) << command;
  }
  EXPECT_EQ(Do("SDIFFSTORE d first" + keys), "800");
  EXPECT_EQ(Do("ZDIFFSTORE d 201 first" + keys), "800");
}

TEST_F(KeyRecords, TheJobRemovesWhatDeletedKeysLeave) {
  UseModel(KeyModel::kRedis);
  Fill("ZADD", "z", 1000);
  Send({"SET", "s", Pattern(kMiB, 1)});
  for (int i = 0; i < 300; ++i) Do(fmt::format("XADD x{} 1-1 f v", i));
  for (int i = 0; i < 300; ++i) Do(fmt::format("DEL x{}", i));
  Expect("DEL z s -> 2\n ZADD z 1 new -> 1\n ZRANGE z 0 -1 -> [\"new\"]");
  EXPECT_GT(Stored(), 2700U);
  const LogIndex before = node.status().last;
  RunJobs();
  EXPECT_LT(node.status().last.value - before.value, 20U);  // small keys share transactions
  EXPECT_EQ(Stored(), 4U);  // the layout, and the key with its member and its score
  Expect("ZRANGE z 0 -1 -> [\"new\"]\n DEL z -> 1");
  EXPECT_EQ(Stored(), 1U);
}

TEST_F(KeyRecords, DbsizeCountsItsOwnTransaction) {
  UseModel(KeyModel::kRedis);
  OwnedWords set = {"MSET"};
  for (int i = 0; i < 3000; ++i) set.insert(set.end(), 2, std::to_string(i));
  Send(set);
  Expect(
      "MULTI -> OK\n DEL 1 2 -> QUEUED\n SADD s m -> QUEUED\n DBSIZE -> QUEUED\n EXEC -> [2 1 "
      "2999]");
  Expect("DBSIZE -> 2999\n MULTI -> OK\n FLUSHDB -> QUEUED\n SET a b -> QUEUED\n DBSIZE -> QUEUED");
  Expect("EXEC -> [OK OK 1]");
}

TEST_F(KeyRecords, TheJobConvertsEveryKindOfKey) {
  const std::string odd("\0odd", 4);
  const std::string medium = Pattern(3 * kMiB / 2 - 100, 1), huge = Pattern(2 * kMiB + 5, 2);
  for (int i = 0; i < 500; ++i) Do(fmt::format("SET n{} {} EX 1000", i, i));
  for (const OwnedWords& words : std::vector<OwnedWords>{{"SET", "", "empty"},
                                                         {"SADD", odd, "m"},
                                                         {"SET", "medium", medium},
                                                         {"SET", "huge", huge},
                                                         {"RPUSH", "list", "a", huge}}) {
    ASSERT_FALSE(Send(words).starts_with('-'));
  }
  Fill("ZADD", "z", 1500);
  Fill("SADD", "deleted", 1500);
  Fill("SADD", "hidden", 5);
  Expect(R"(DEL deleted -> 1
            HSET h a 1 b 2 -> 2
            HEXPIRE h 500 FIELDS 1 a -> [1]
            XADD x 1-1 f v -> "1-1"
            XGROUP CREATE x g 0 -> OK
            SET renewed v EX 5 -> OK)");
  PutAsEtcd("hidden", "string");
  PutAsEtcd("renewed", "forever");
  PutAsEtcd(ordered::HeaderRecord("foreign"), "text");
  PutAsEtcd(ordered::ExpiryRecord("stray"), ordered::EncodeExpiry({.at_ms = 4'000'000'000'000}));
  UseModel(KeyModel::kRedis);
  const auto waiter = Wait("BLPOP queue 0");
  RunJobs();
  ASSERT_TRUE(IsConverted());
  EXPECT_EQ(Send({"GET", "medium"}), BulkOf(medium));
  EXPECT_EQ(Send({"GET", "huge"}), BulkOf(huge));
  EXPECT_EQ(Send({"LINDEX", "list", "1"}), BulkOf(huge));
  EXPECT_EQ(Send({"SCARD", odd}), ":1\r\n");
  EXPECT_LE(CostOf("SETBIT medium 8 1").bytes, 36'000U);
  Expect(R"(GET '' -> "empty"
            TTL n499 -> 990
            TTL renewed -> -1
            GET hidden -> "string"
            HTTL h FIELDS 2 a b -> [490 -1]
            XREADGROUP GROUP g c STREAMS x > -> [["x" [["1-1" ["f" "v"]]]]]
            GET foreign -> -COT COT-4013...
            DEL foreign -> 1
            RENAME z y -> OK
            ZADD z 1 new -> 1
            ZRANK y 1400 -> 1400
            ZCARD z -> 1
            SADD deleted 7 -> 1
            RPUSH queue job -> 1
            DBSIZE -> 512)");
  EXPECT_EQ(waiter->reply(), R"(["queue" "job"])");
  EXPECT_EQ(Audit(), "");
}

TEST_F(KeyRecords, AWriteInTheOldLayoutLosesAgainstTheConversion) {
  EXPECT_EQ(WriteAcrossConversion(), "");
}

TEST_F(KeyRecords, AConversionHidesNoChangeFromWatch) {
  Do("SET z 1");
  UseModel(KeyModel::kRedis);
  auto other = Connect();
  Do("WATCH k");
  Expect(*other, "SADD k m -> 1\n DEL k -> 1");
  FinishConversion();
  Expect("MULTI -> OK\n SET z 2 -> QUEUED\n EXEC -> (nil array)");
}

class LongElements : public OnEveryModel<KeyRecords> {
 protected:
  void TearDown() override { EXPECT_EQ(IsConverted() ? Audit() : "", ""); }
  const std::string one = Pattern(2 * kMiB + 77, 1);
  const std::string two = Pattern(kMiB + 1, 2);
};
INSTANTIATE_TEST_SUITE_P(Of, LongElements, EveryModel(), ModelName);

TEST_P(LongElements, InHashes) {
  EXPECT_EQ(Send({"HSET", "h", "f", one, "a field with a longer name", one, "empty", ""}),
            ":3\r\n");
  EXPECT_TRUE(Send({"HGET", "h", "f"}) == BulkOf(one));
  EXPECT_EQ(Do("HSTRLEN h f"), std::to_string(one.size()));
  EXPECT_LE(CostOf("HEXISTS h f").bytes, 300'000U);
  EXPECT_EQ(Send({"HSET", "h", "f", two}), ":0\r\n");
  Expect("COPY h c -> 1\n RENAME c r -> OK\n HSET h f '' -> 0\n HGET h f -> \"\"");
  EXPECT_TRUE(Send({"HVALS", "r"}) == "*3\r\n" + BulkOf(one) + BulkOf("") + BulkOf(two));
  Expect("HDEL r f -> 1\n HSET r f '' -> 1\n HSTRLEN r f -> 0");
  Expect("HPEXPIRE h 5 FIELDS 1 'a field with a longer name' -> [1]");
  world.executor().Advance(Duration(1s));
  Expect("HLEN h -> 2\n DEL h r -> 2");
  RunJobs();
  EXPECT_LE(Stored(), 1U);
}

TEST_P(LongElements, InListsAndStreams) {
  EXPECT_EQ(Send({"RPUSH", "l", two, "a", "b", "c", "d", "e", one, ""}), ":8\r\n");
  EXPECT_EQ(Send({"LPOS", "l", one}), ":6\r\n");
  EXPECT_EQ(Send({"LINSERT", "l", "BEFORE", one, two}), ":9\r\n");
  Expect(
      "LTRIM l 6 -1 -> OK\n LPUSH l '' '' '' '' '' '' -> 9\n LINDEX l 0 -> \"\"\n LTRIM l 6 -1 -> "
      "OK");
  EXPECT_TRUE(Send({"LRANGE", "l", "0", "-1"}) ==
              "*3\r\n" + BulkOf(two) + BulkOf(one) + BulkOf(""));
  EXPECT_TRUE(Send({"LMOVE", "l", "m", "LEFT", "LEFT"}) == BulkOf(two));
  EXPECT_EQ(Send({"LREM", "l", "0", one}), ":1\r\n");
  for (int i = 1; i <= 7; ++i)
    Send({"XADD", "x", fmt::format("{}-1", i), "f", i % 6 == 1 ? one : "v"});
  Expect("XTRIM x MAXLEN 1 -> 6");
  EXPECT_TRUE(Send({"XRANGE", "x", "-", "+"}) ==
              "*1\r\n*2\r\n" + BulkOf("7-1") + "*2\r\n" + BulkOf("f") + BulkOf(one));
  Expect("XDEL x 7-1 -> 1\n LSET m 0 short -> OK");
  EXPECT_LE(Stored(), 6U);
}

TEST_F(KeyRecords, MembersAndFieldsMayBeLong) {
  UseModel(KeyModel::kRedis);
  const std::string a = Pattern(2 * kMiB + 9, 1), b = a + "b", c = "z" + a;
  EXPECT_EQ(Send({"SADD", "s", a, b, a, "short"}), ":3\r\n");
  EXPECT_EQ(Send({"SMISMEMBER", "s", b, c}), "*2\r\n:1\r\n:0\r\n");
  EXPECT_EQ(Send({"SREM", "s", a, "short"}), ":2\r\n");
  EXPECT_TRUE(Send({"SRANDMEMBER", "s"}) == BulkOf(b));
  EXPECT_EQ(Send({"ZADD", "z", "1", c, "1", a, "2", b}), ":3\r\n");
  EXPECT_TRUE(Send({"ZADD", "z", "1", b}).starts_with("-COT COT-3004"));
  EXPECT_EQ(Send({"ZRANK", "z", b}), ":2\r\n");
  EXPECT_TRUE(Send({"ZPOPMAX", "z"}) == "*2\r\n" + BulkOf(b) + BulkOf("2"));
  EXPECT_TRUE(Send({"ZRANGEBYLEX", "z", "(" + a, "+"}) == "*1\r\n" + BulkOf(c));
  EXPECT_EQ(Send({"HSET", "h", a, b, b, "v", c, "v"}), ":3\r\n");
  EXPECT_EQ(Send({"HPEXPIRE", "h", "5", "FIELDS", "2", b, c}), "*2\r\n:1\r\n:1\r\n");
  Do("COPY h g");
  world.executor().Advance(Duration(1s));
  EXPECT_TRUE(Send({"HGETALL", "g"}) == "*2\r\n" + BulkOf(a) + BulkOf(b));
  EXPECT_EQ(Audit(), "");
}

TEST_F(KeyRecords, MutantsOfTheLayoutDie) {
  using ordered::Mutant;
  UseModel(KeyModel::kRedis);
  for (const Mutant mutant : {Mutant::kReuseIdentity, Mutant::kForgetGarbage,
                              Mutant::kKeepIndexRecord, Mutant::kKeepOldChunks}) {
    ordered::active_mutant = mutant;
    EXPECT_NE(CompareWithTinyKnobs(4), "") << static_cast<int>(mutant) << " survives";
  }
}

TEST_F(KeyRecords, MutantWithoutALayoutGuardDies) {
  ordered::active_mutant = ordered::Mutant::kLayoutUnguarded;
  EXPECT_NE(WriteAcrossConversion(), "");
}

TEST_F(KeyRecords, MutantThatKeepsAStrayExpiryDies) {
  ordered::active_mutant = ordered::Mutant::kKeepStrayExpiry;
  PutAsEtcd(ordered::ExpiryRecord("stray"), ordered::EncodeExpiry({.at_ms = 4'000'000'000'000}));
  UseModel(KeyModel::kRedis);
  FinishConversion();
  EXPECT_NE(Audit(), "");
}

}  // namespace
}  // namespace coterie::redis
