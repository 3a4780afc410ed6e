// Fields of hashes that expire, on a raft keyspace and on one of ranges.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "model/redis/commands/mutants.h"
#include "service/redis/testing/range_commands.h"

namespace coterie::redis {
namespace {

class FieldExpiry : public RangeCommandsTest, public ::testing::WithParamInterface<bool> {
 protected:
  void TearDown() override { ordered::active_mutant = ordered::Mutant::kNone; }

  std::string Ask(std::string_view line) { return GetParam() ? DoOnRanges(*wide, line) : Do(line); }
  std::string Dump(const std::string& key) {
    const std::string reply =
        GetParam() ? AskRanges(*wide, {"DUMP", key}) : Raw(*self, {"DUMP", key});
    const std::size_t begin = reply.find('\n') + 1;
    return reply.substr(begin, reply.size() - begin - 2);
  }
  std::string Restore(const std::string& key, const std::string& payload) {
    const OwnedWords words = {"RESTORE", key, "0", payload};
    return ReplyText::Of(GetParam() ? AskRanges(*wide, words) : Raw(*self, words));
  }
  void Pass(std::int64_t ms) { world.executor().Advance(std::chrono::milliseconds(ms)); }

  /// So many fields of `key` that expire in 1 ms, before anybody sweeps, and one that stays.
  void Fill(const std::string& key, int count) {
    Ask("HSET " + key + " stays 1");
    for (int first = 0; first < count; first += 400) {
      std::string pairs, fields;
      const int last = std::min(first + 400, count);
      for (int i = first; i < last; ++i) {
        pairs += fmt::format(" f{} v", i);
        fields += fmt::format(" f{}", i);
      }
      EXPECT_EQ(Ask("HSET " + key + pairs), std::to_string(last - first));
      Ask(fmt::format("HPEXPIRE {} 1 FIELDS {}{}", key, last - first, fields));
    }
    EXPECT_EQ(Ask("HLEN " + key), std::to_string(count + 1));
  }

  /// The first answer that differs from that of a map which knows the time; "": none does.
  std::string FirstDifference(std::uint64_t seed) {
    Random random(seed);
    std::map<std::string, std::int64_t> left;  // of each field, in ms; -1: it stays
    Ask("DEL h");
    for (int step = 0; step < 300; ++step) {
      const std::string field = fmt::format("f{}", random.Below(6));
      const auto ms = static_cast<std::int64_t>(random.Below(40));
      const bool there = left.contains(field);
      std::string line, expected;
      switch (random.Below(8)) {
        case 0:
          line = "HSET h " + field + " 0", expected = there ? "0" : "1", left[field] = -1;
          break;
        case 1:
          line = "HINCRBY h " + field + " 0", expected = "0";
          left.emplace(field, -1);
          break;
        case 2:
        case 3:
          line = fmt::format("HPEXPIRE h {} FIELDS 1 {}", ms, field);
          expected = !there ? "[-2]" : ms == 0 ? "[2]" : "[1]";
          if (there) left[field] = ms;
          break;
        case 4:
          line = "HPERSIST h FIELDS 1 " + field;
          expected = !there ? "[-2]" : std::exchange(left[field], -1) < 0 ? "[-1]" : "[1]";
          break;
        case 5:
          line = "HDEL h " + field, expected = std::to_string(left.erase(field));
          break;
        case 6:
          line = "HPTTL h FIELDS 1 " + field;
          expected = fmt::format("[{}]", there ? left[field] : -2);
          break;
        default:
          line = "HLEN h", expected = std::to_string(left.size());
      }
      const std::string got = Ask(line);
      if (got != expected) return fmt::format("step {}: {}: {}, not {}", step, line, got, expected);
      Pass(ms / 4);
      for (auto& [name, one] : left) one = one < 0 ? one : std::max<std::int64_t>(one - ms / 4, 0);
      std::erase_if(left, [](const auto& one) { return one.second == 0; });
    }
    return "";
  }

  const std::unique_ptr<Client> wide = ConnectToRanges();
};

TEST_P(FieldExpiry, FieldsGoOneByOneAndTheHashWithTheLast) {
  Ask("HSET h a 1 b 2 c 3");
  EXPECT_EQ(Ask("HEXPIRE h 10 FIELDS 2 a none"), "[1 -2]");
  EXPECT_EQ(Ask("HEXPIRE h 20 NX FIELDS 2 a b"), "[0 1]");
  EXPECT_EQ(Ask("HEXPIRE h 15 GT FIELDS 3 a b c"), "[1 0 0]");
  EXPECT_EQ(Ask("HEXPIRE h 17 LT FIELDS 3 a b c"), "[0 1 1]");
  EXPECT_EQ(Ask("HPERSIST h FIELDS 1 c"), "[1]");
  EXPECT_EQ(Ask("HEXPIRE h 1 XX FIELDS 1 c"), "[0]");
  Pass(14'001);
  EXPECT_EQ(Ask("HTTL h FIELDS 4 a b c none"), "[1 3 -1 -2]");
  EXPECT_EQ(Ask("TTL h"), "-1");
  Pass(999);
  EXPECT_EQ(Ask("HGETALL h"), R"(["b" "2" "c" "3"])");
  EXPECT_EQ(Ask("HEXPIREAT h 0 FIELDS 1 c"), "[2]");
  Pass(2000);
  EXPECT_EQ(Ask("KEYS *"), "[]");
  EXPECT_EQ(Ask("HTTL h FIELDS 1 b"), "[-2]");
}

TEST_P(FieldExpiry, WhatIsWrongIsSaidAsRedisSaysIt) {
  Ask("SET s 1");
  EXPECT_TRUE(Ask("HTTL s FIELDS 1 a").starts_with("-WRONGTYPE"));
  EXPECT_EQ(Ask("HEXPIRE h -1 FIELDS 1 a"), "-ERR invalid expire time, must be >= 0");
  EXPECT_EQ(Ask("HPEXPIREAT h 70368744177664 FIELDS 1 a"),
            "-ERR invalid expire time in 'hpexpireat' command");
  EXPECT_EQ(Ask("HEXPIRE h 1 NX FIELDS 1"),
            "-ERR FIELDS requires at least numfields and one field argument");
  EXPECT_EQ(Ask("HPERSIST h FIELDS 0 a"), "-ERR Number of fields must be a positive integer");
}

TEST_P(FieldExpiry, TheKeysOwnTimeIsAnotherOne) {
  Ask("HSET h a 1 b 2");
  Ask("HEXPIRE h 10 FIELDS 1 a");
  EXPECT_EQ(Ask("EXPIRE h 20"), "1");
  EXPECT_EQ(Ask("PERSIST h"), "1");
  EXPECT_EQ(Ask("PERSIST h"), "0");
  Ask("EXPIRE h 20");
  Pass(10'000);
  EXPECT_EQ(Ask("HKEYS h"), R"(["b"])");
  EXPECT_EQ(Ask("TTL h"), "10");
  Pass(10'000);
  EXPECT_EQ(Ask("EXISTS h"), "0");
}

TEST_P(FieldExpiry, CopiesExpireTooAndSuccessorsDoNot) {
  Ask("HSET h a 1 b 2");
  Ask("HEXPIRE h 10 FIELDS 1 a");
  const std::string payload = Dump("h");
  EXPECT_EQ(Restore("restored", payload), "OK");
  Ask("COPY h copied");
  Ask("RENAME h renamed");
  Ask("HSET h a 1");
  Pass(10'000);
  EXPECT_EQ(Restore("late", payload), "OK");
  for (const std::string key : {"restored", "copied", "renamed", "late"}) {
    EXPECT_EQ(Ask("HKEYS " + key), R"(["b"])") << key;
  }
  EXPECT_EQ(Ask("HTTL h FIELDS 1 a"), "[-1]");
}

TEST_P(FieldExpiry, MoreGoAtOnceThanOneTransactionHolds) {
  Fill("h", 6000);
  Fill("whole", 3000);
  Fill("counted", 1200);
  Pass(1);
  EXPECT_EQ(Ask("HLEN h"), "1");
  EXPECT_EQ(Ask("HKEYS whole"), R"(["stays"])");
  EXPECT_EQ(Ask("EVAL 'redis.call(\"INCR\", \"n\") return redis.call(\"HLEN\", \"counted\")' 0"),
            "1");
  EXPECT_EQ(Ask("GET n"), "\"1\"");
}

TEST_P(FieldExpiry, WhatNobodyAsksForGoesAllTheSame) {
  commands.SweepExpired("main");
  Fill("h", 1200);
  Ask("HDEL h stays");
  for (int i = 0; i < 100; ++i) world.executor().Advance(100ms);
  EXPECT_EQ(Ask("DBSIZE"), "0");  // which looks at no deadline
}

TEST_P(FieldExpiry, AnswersAsAMapThatKnowsTheTime) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) EXPECT_EQ(FirstDifference(seed), "") << seed;
}

TEST_P(FieldExpiry, MutantsDie) {
  ordered::active_mutant = ordered::Mutant::kKeepDeadline;
  EXPECT_NE(FirstDifference(1) + FirstDifference(2), "");
  ordered::active_mutant = ordered::Mutant::kAnswerOverdue;
  Fill("many", 1200);
  Pass(1);
  EXPECT_NE(Ask("HLEN many"), "1");
}

INSTANTIATE_TEST_SUITE_P(Of, FieldExpiry, ::testing::Bool(),
                         [](const auto& one) { return one.param ? "Ranges" : "Raft"; });

}  // namespace
}  // namespace coterie::redis
