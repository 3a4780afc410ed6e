// Plays test/sql/*.test, which are in the format of sqllogictest: a record is "statement ok",
// "statement error STATE" or "query TYPES [nosort|rowsort|valuesort]", the text, and behind "----"
// what comes of it, a value a line. test/sql/compare plays the same on PostgreSQL.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "door/common/testing/fake_access.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::Seen;

struct Record {
  int line = 0;
  std::vector<std::string> head;
  std::string text;
  std::vector<std::string> expected;
};

std::vector<Record> Read(const std::filesystem::path& path) {
  std::ifstream file(path);
  std::vector<Record> out;
  std::string line;
  int number = 0;
  enum { kBetween, kText, kAnswer } where = kBetween;
  while (std::getline(file, line)) {
    ++number;
    if (line.empty()) {
      where = kBetween;
    } else if (where == kBetween && line[0] != '#') {
      Record& record = out.emplace_back(Record{.line = number});
      std::istringstream words(line);
      for (std::string word; words >> word;) record.head.push_back(word);
      where = kText;
    } else if (where == kText && line == "----") {
      where = kAnswer;
    } else if (where == kText) {
      out.back().text += (out.back().text.empty() ? "" : "\n") + line;
    } else if (where == kAnswer) {
      out.back().expected.push_back(line);
    }
  }
  return out;
}

std::vector<std::string> ValuesOf(const Seen& seen, std::string_view order) {
  std::vector<std::vector<std::string>> rows = seen.rows;
  if (order == "rowsort") std::ranges::sort(rows);
  std::vector<std::string> out;
  for (const auto& row : rows) {
    for (const std::string& value : row) out.push_back(value.empty() ? "(empty)" : value);
  }
  if (order == "valuesort") std::ranges::sort(out);
  return out;
}

void Play(const std::filesystem::path& path) {
  Bed db;
  db.ranges().mutations_max = 100'000;  // a bed does not stream large transactions
  door::FakeAccess users(db.database().world());
  db.database().host.access = &users.access;
  for (const Record& record : Read(path)) {
    const std::string where =
        fmt::format("{}:{}: {}\n", path.filename().string(), record.line, record.text);
    const Seen seen = db.Ask(record.text);
    const std::string said = seen.state + " " + seen.error;
    if (record.head[0] == "query") {
      EXPECT_EQ(seen.state, "") << where << said;
      const std::string order = record.head.size() > 2 ? record.head[2] : "nosort";
      EXPECT_EQ(ValuesOf(seen, order), record.expected) << where;
    } else if (record.head.at(1) == "ok") {
      EXPECT_EQ(seen.state, "") << where << said;
    } else {
      EXPECT_EQ(seen.state, record.head.size() > 2 ? record.head[2] : seen.state) << where << said;
      EXPECT_NE(seen.state, "") << where;
    }
  }
}

// Claim: the scripts give what they say, which is what PostgreSQL gives.
TEST(Scripts, GiveWhatTheySay) {
  int played = 0;
  for (const auto& entry : std::filesystem::directory_iterator("test/sql")) {
    if (entry.path().extension() != ".test") continue;
    Play(entry.path());
    ++played;
  }
  EXPECT_GT(played, 0);
}

}  // namespace
}  // namespace coterie::sql
