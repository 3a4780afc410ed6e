#include "import/rdb_file.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "import/redis_changes.h"
#include "import/redis_target.h"

namespace coterie::cli {
namespace {

namespace rdb = redis::rdb;

/// Type, then key, then the value: as a file has them.
std::string Record(const std::string& key, const rdb::Value& value) {
  const std::string encoded = rdb::Encode(value);
  return encoded.substr(0, 1) + static_cast<char>(key.size()) + key + encoded.substr(1);
}

// However the file is cut into parts, the same records come out of it.
TEST(RdbFile, RecordsAreTakenOneByOne) {
  std::string file(
      "\xfa\x09redis-ver\x06"
      "7.0.15\xfe\x00\xfb\x03\x01",
      23);
  file += Record("s", {.string = "text"});
  file += std::string("\xfc\x01\x00\x00\x00\x00\x00\x00\x00\xf8\x05", 11);
  rdb::Value list;
  list.type = rdb::Value::Type::kList;
  for (int i = 0; i < 300; ++i) list.elements.push_back(std::to_string(i * i));
  file += Record("l", list);
  file += std::string("\xfe\x02\xfd\x02\x00\x00\x00\x14\x01t\x0c", 11);  // a set of Redis 7.2
  file += std::string(
      "\x0c\x00\x00\x00\x02\x00\x81"
      "a\x02\x05\x01\xff",
      12);
  file += std::string("\xf5\x03lib\xff", 6);
  for (const std::size_t part : {std::size_t{1}, std::size_t{7}, file.size()}) {
    std::string window;
    std::size_t at = 0, read = 0;
    std::uint64_t database = 0;
    std::vector<RdbRecord> records;
    RdbRecord record;
    for (;;) {
      const RdbStep step = TakeRecord(window, at, database, record);
      if (step == RdbStep::kEnd) break;
      if (step == RdbStep::kRecord) {
        records.push_back(record);
        continue;
      }
      ASSERT_EQ(step, RdbStep::kMore);
      ASSERT_LT(read, file.size());
      window += file.substr(read, part);
      read += part;
    }
    ASSERT_EQ(records.size(), 4u) << part;
    EXPECT_EQ(records[0].value.string, "text");
    EXPECT_EQ(records[1].value.elements, list.elements);
    EXPECT_EQ(records[1].expires_at_ms, 1u);
    EXPECT_EQ(records[2].database, 2u);
    EXPECT_EQ(records[2].expires_at_ms, 2000u);
    EXPECT_EQ(records[2].value.elements, (std::vector<std::string>{"a", "5"}));
    EXPECT_EQ(records[3].library, "lib");
  }
}

TEST(RdbFile, VersionsAreKnown) {
  EXPECT_EQ(RdbVersionOf("REDIS0009"), 9);
  EXPECT_EQ(RdbVersionOf("REDIS0012"), 12);
  EXPECT_EQ(RdbVersionOf("REDIS0014"), 14);
  EXPECT_EQ(RdbVersionOf("REDIS0015"), 0);
  EXPECT_EQ(RdbVersionOf("VALKEY080"), 80);
  EXPECT_EQ(RdbVersionOf("REDIS0080"), 0);
  EXPECT_EQ(RdbVersionOf("RADIS0009"), 0);
  EXPECT_EQ(RdbVersionOf("REDIS00"), 0);
  std::string module = "\x07\x01k";
  std::size_t at = 0;
  std::uint64_t database = 0;
  RdbRecord record;
  EXPECT_EQ(TakeRecord(module, at, database, record), RdbStep::kUnsupported);
}

// However much of it has come, a reply ends where it ends.
TEST(RedisTarget, RepliesAreFoundWhole) {
  for (const std::string reply :
       {"+OK\r\n", "-ERR no\r\n", ":-1\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "$4\r\na\r\nb\r\n",
        "*3\r\n:1\r\n*2\r\n$0\r\n\r\n$-1\r\n+a\r\n"}) {
    for (std::size_t size = 0; size < reply.size(); ++size)
      EXPECT_EQ(ReplyEnd(reply.substr(0, size), 0), std::string::npos) << reply << size;
    EXPECT_EQ(ReplyEnd(reply + "+next\r\n", 0), reply.size()) << reply;
  }
}

using Commands = std::vector<std::vector<std::string_view>>;
using Names = std::vector<std::string>;

/// What of `stream` is replayed for database 0; "!" marks a key that is copied again.
Names Selected(const Commands& stream) {
  ChangeSelection selection(0);
  for (const auto& words : stream) EXPECT_TRUE(selection.Add(words));
  Names lines;
  for (const RedisChange& change : selection.Take()) {
    lines.emplace_back(change.recopy ? "!" : "");
    for (const std::string& word : change.words) lines.back() += word + " ";
  }
  return lines;
}

// A command that involves two databases has only its effect on the imported one.
TEST(RedisChanges, CommandsAcrossDatabases) {
  EXPECT_EQ(Selected({{"SELECT", "0"},
                      {"move", "a", "3"},
                      {"COPY", "b", "c", "DB", "3"},
                      {"COPY", "b", "d", "db", "0"},
                      {"SWAPDB", "1", "2"}}),
            (Names{"DEL a ", "COPY b d REPLACE "}));
  EXPECT_EQ(Selected({{"SELECT", "3"},
                      {"MOVE", "a", "0"},
                      {"MOVE", "b", "1"},
                      {"COPY", "c", "d"},
                      {"COPY", "c", "e", "REPLACE", "DB", "0"},
                      {"SET", "f", "1"},
                      {"FUNCTION", "FLUSH"}}),
            (Names{"!DEL a ", "!DEL e ", "FUNCTION FLUSH "}));
  const std::string_view swap[] = {"SWAPDB", "1", "0"};
  EXPECT_FALSE(ChangeSelection(0).Add(swap));
}

// A key is copied again if a replay may have found it expired, or computed it from such a key.
TEST(RedisChanges, LateReplayMakesKeysStale) {
  StaleKeys keys;
  const auto at = [&keys](std::uint64_t now_ms, Names words) {
    return keys.Observe({.words = std::move(words)}, now_ms, /*skew_ms=*/10);
  };
  keys.Track({.key = "session", .expires_at_ms = 1000});
  keys.Track({.key = "hash", .value = {.deadlines = {0, 1000}}});
  EXPECT_FALSE(at(500, {"SET", "count", "1", "PXAT", "1000"}));
  EXPECT_FALSE(at(500, {"SET", "kept", "1", "PXAT", "1000"}));
  EXPECT_FALSE(at(500, {"PEXPIREAT", "kept", "9000"}));
  EXPECT_FALSE(at(500, {"RENAME", "count", "renamed"}));
  EXPECT_FALSE(at(2000, {"INCR", "kept"}));
  EXPECT_FALSE(at(2000, {"DEL", "count"}));
  EXPECT_FALSE(keys.any());
  EXPECT_TRUE(at(995, {"PERSIST", "session"}));
  EXPECT_TRUE(at(2000, {"HPERSIST", "hash", "FIELDS", "1", "f"}));
  EXPECT_TRUE(at(2000, {"BITOP", "NOT", "inverse", "renamed"}));
  EXPECT_TRUE(at(2000, {"SUNIONSTORE", "union", "other", "session"}));
  EXPECT_EQ(keys.BeginCopy(100), (Names{"hash", "inverse", "session", "union"}));
  keys.EndCopy({});
  EXPECT_FALSE(at(2000, {"SADD", "session", "x"}));
  EXPECT_FALSE(keys.any());
}

// Two lists that feed each other are copied together, or each would make the other stale forever.
TEST(RedisChanges, LinkedKeysAreCopiedTogether) {
  StaleKeys keys;
  keys.Observe({.words = {"DEL", "a"}, .recopy = true}, 1, 0);
  EXPECT_EQ(keys.BeginCopy(100), Names{"a"});
  keys.Observe({.words = {"RPOPLPUSH", "a", "b"}}, 1, 0);
  keys.EndCopy({});
  EXPECT_EQ(keys.BeginCopy(100), (Names{"a", "b"}));
  keys.Observe({.words = {"RPOPLPUSH", "b", "a"}}, 1, 0);
  keys.EndCopy({});
  EXPECT_FALSE(keys.any());
}

}  // namespace
}  // namespace coterie::cli
