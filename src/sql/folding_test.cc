// Scans where the rows are: what leaders of shards filter and fold, and what comes of it.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/knob.h"
#include "base/random.h"
#include "sql/catalog/layout.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::Seen;

constexpr std::string_view kColumns[] = {"small", "whole", "large", "exact", "real",
                                         "name",  "flag",  "day",   "code",  "later"};

/// A literal for a column: few values each, so there are groups, and some that are rare.
std::string Draw(std::string_view column, Random& random) {
  if (random.Chance(0.1)) return "NULL";
  const std::int64_t n = random.Between(-3, 3);
  if (column == "small") return fmt::format("{}", n * 9000);
  if (column == "whole" || column == "later") return fmt::format("{}", n * 700'000'000);
  if (column == "large") return fmt::format("{}", n * 3'000'000'000'000'000'000);
  if (column == "exact") {
    constexpr std::string_view kRare[] = {"'NaN'", "'Infinity'", "123456789012345678901234567890.5",
                                          "0.000000000000000000001"};
    if (random.Chance(0.03)) return std::string(kRare[random.Below(std::size(kRare))]);
    return fmt::format("{}.{}", n, std::string(random.Below(12) + 1, '5'));
  }
  // Halves add up to the same in any order.
  if (column == "real") return random.Chance(0.01) ? "'Infinity'" : fmt::format("{}.5", n);
  // Above 126 bytes, a value's size takes two bytes.
  if (column == "name" && random.Chance(0.1))
    return fmt::format("'{}'", std::string(125 + random.Below(6), 'x'));
  if (column == "code") {
    constexpr std::string_view kCodes[] = {"''", "' '", "'a'", "'a '", "' a'", "'ab'", "'a b'"};
    return std::string(kCodes[n + 3]);
  }
  if (column == "name") return fmt::format("'{}'", std::string(random.Below(4), 'x'));
  if (column == "flag") return n < 0 ? "false" : "true";
  return fmt::format("'2026-01-{:02}'", n + 10);
}

std::string_view OneOf(Random& random, std::initializer_list<std::string_view> choices) {
  return choices.begin()[random.Below(choices.size())];
}

std::string DrawCondition(Random& random, int depth);

/// Some of them overflow or divide by zero.
std::string DrawNumber(Random& random, int depth) {
  if (depth == 0)
    return std::string(
        OneOf(random, {"id", "small", "whole", "large", "exact", "later", "3", "0.5"}));
  const std::string a = DrawNumber(random, depth - 1);
  const std::string b = DrawNumber(random, 0);
  switch (random.Below(6)) {
    case 0:
      return fmt::format("CASE WHEN {} THEN {} ELSE {} END", DrawCondition(random, 0), a, b);
    case 1:
      return fmt::format("{}({}, {})", OneOf(random, {"coalesce", "nullif"}), a, b);
    case 2:
      return fmt::format("({})::{}", a, OneOf(random, {"numeric", "numeric(30, 2)", "int8"}));
    case 3:
      return std::string(OneOf(random, {"length(name)", "extract(day FROM day)", "abs(exact)"}));
    default:
      return fmt::format("({} {} {})", a, OneOf(random, {"+", "-", "-", "*", "/", "%"}), b);
  }
}

std::string DrawCondition(Random& random, int depth) {
  const std::string_view column = kColumns[random.Below(std::size(kColumns))];
  const std::string_view sign =
      OneOf(random, {"=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM"});
  const std::string value = Draw(column, random);
  const std::string_view negation = OneOf(random, {"", "NOT"});
  switch (random.Below(depth == 0 ? 6 : 12)) {
    case 0:
      return fmt::format("{} {} {}", column, sign, value);
    case 1:
      return fmt::format("{} {} {}", value, sign, column);
    case 2:
      return fmt::format("{} {} IN ({}, {})", column, negation, value, Draw(column, random));
    case 3:
      return fmt::format("name {} LIKE '{}'", negation,
                         OneOf(random, {"x", "x%", "%xx", "x%x", "%x%x%", "_x%", "%", ""}));
    case 4:
      return fmt::format("{} IS {} NULL", column, negation);
    case 5:
      return fmt::format("day {} date '2026-01-09' + interval '{} hours'", sign,
                         12 * random.Below(5));
    case 6:
    case 7: {
      const std::string left = DrawNumber(random, depth);
      return fmt::format("{} {} {}", left, sign, DrawNumber(random, 0));
    }
    case 8:
      return fmt::format("({}) IS {} {}", DrawCondition(random, depth - 1), negation,
                         random.Chance(0.5) ? "TRUE" : "FALSE");
    default: {
      const std::string left = DrawCondition(random, depth - 1);
      return fmt::format("({} {} {} {})", left, OneOf(random, {"OR", "AND"}), negation,
                         DrawCondition(random, depth - 1));
    }
  }
}

std::string DrawAggregate(Random& random) {
  if (random.Chance(0.2)) {
    const std::string argument = DrawNumber(random, 1);
    return fmt::format("sum({}) FILTER (WHERE {})", argument, DrawCondition(random, 0));
  }
  const std::string_view column = kColumns[random.Below(std::size(kColumns))];
  const bool number = column != "name" && column != "flag" && column != "day" && column != "code";
  switch (random.Below(6)) {
    case 0:
      return "count(*)";
    case 1:
      return fmt::format("count({})", column);
    case 2:
      return fmt::format("{}({})", number ? "sum" : "count", column);
    case 3:
      return fmt::format("{}({})", number ? "avg" : "count", column);
    default:
      return fmt::format("{}({})",
                         column == "flag"     ? "bool_or"
                         : random.Chance(0.5) ? "min"
                                              : "max",
                         column);
  }
}

std::string DrawQuery(Random& random) {
  std::string keys, aggregates, tests;
  for (const std::string_view key : {"name", "later", "flag", "day", "exact", "code", "id / 7"}) {
    if (random.Chance(0.2)) keys += (keys.empty() ? "" : ", ") + std::string(key);
  }
  for (std::size_t n = random.Below(4) + 1; n > 0; --n)
    aggregates += (aggregates.empty() ? "" : ", ") + DrawAggregate(random);
  for (std::size_t n = random.Below(3); n > 0; --n)
    tests += (tests.empty() ? " WHERE " : " AND ") + DrawCondition(random, 2);
  if (random.Chance(0.3)) {
    return fmt::format("SELECT id, {} FROM t{}{}", kColumns[random.Below(std::size(kColumns))],
                       tests, random.Chance(0.5) ? " ORDER BY id DESC LIMIT 5" : "");
  }
  if (random.Chance(0.1))
    return fmt::format("SELECT id, {} FROM t{} GROUP BY id ORDER BY id", aggregates, tests);
  return fmt::format("SELECT {}{}{} FROM t{}{}{}", keys, keys.empty() ? "" : ", ", aggregates,
                     tests, keys.empty() ? "" : " GROUP BY ", keys);
}

/// Groups come in no order.
std::string Sorted(Seen seen) {
  std::ranges::sort(seen.rows);
  return testing::LineOf(seen);
}

class Folding : public ::testing::Test {
 protected:
  void Fill(Random& random, int rows) {
    db_.Ask(
        "CREATE TABLE t (id int PRIMARY KEY, small int2, whole int4, large int8, exact numeric, "
        "real float8, name text, flag bool, day date, code char(3))");
    for (int id = 0; id < rows; ++id) {
      if (id == rows / 3) db_.Ask("ALTER TABLE t ADD COLUMN later int DEFAULT 700000000");
      std::string values = fmt::format("{}", id);
      for (const std::string_view column : kColumns) {
        if (column != "later" || id >= rows / 3) values += ", " + Draw(column, random);
      }
      ASSERT_EQ(db_.Ask(fmt::format("INSERT INTO t VALUES ({})", values)).tag, "INSERT 0 1");
    }
  }

  /// Both ways give the same rows, or the same error.
  void CompareDrawn(std::uint64_t seed, int queries) {
    Random random(seed);
    Fill(random, 300);
    const std::vector<std::string> keys = db_.ranges().Keys();
    int refused = 0;
    for (int n = 0; n < queries; ++n) {
      db_.ranges().borders.clear();
      for (std::size_t i = random.Below(5); i > 0; --i)
        db_.ranges().borders.push_back(keys[random.Below(keys.size())]);
      std::ranges::sort(db_.ranges().borders);
      const std::string query = DrawQuery(random);
      // As with leaders that do not know the program.
      db_.ranges().runs_programs = false;
      const Seen rows = db_.Ask(query);
      db_.ranges().runs_programs = true;
      ASSERT_EQ(Sorted(db_.Ask(query)), Sorted(rows)) << query;
      refused += rows.state.empty() ? 0 : 1;
    }
    EXPECT_GT(refused, 0);
    EXPECT_LT(refused, queries / 3);
    EXPECT_GT(db_.ranges().programs, static_cast<std::size_t>(queries / 2));
  }

  void TearDown() override { knob_seed = 0; }

  Bed db_;
};

// Claim: whatever leaders filter and fold comes to what the rows do, errors included.
TEST_F(Folding, ComesToWhatRowsDo) { CompareDrawn(14, 600); }

// Claim: the same across the ends of pages and shards.
TEST_F(Folding, ComesToWhatRowsDoInTinyPages) {
  knob_seed = 3;
  CompareDrawn(15, 200);
}

// Claim: after its first page, a table is read in all its shards at once.
TEST_F(Folding, AsksShardsTogether) {
  db_.Ask("CREATE TABLE t AS SELECT g AS id, g % 3 AS part FROM generate_series(1, 3000) g");
  const std::vector<std::string> keys = db_.ranges().Keys();
  for (const std::size_t rows : {100u, 300u, 700u})
    db_.ranges().borders.push_back(keys[keys.size() - rows]);
  std::ranges::sort(db_.ranges().borders);
  db_.ranges().programs = 0;
  const std::size_t before = db_.ranges().scans;
  EXPECT_EQ(
      db_.Line("SELECT part, count(*), max(id) FROM t WHERE id > 3 GROUP BY part ORDER BY part"),
      "0,999,3000;1,999,2998;2,999,2999");
  EXPECT_LE(db_.ranges().scans, before + 4);  // with the catalog and the statistics
  EXPECT_GE(db_.ranges().programs, 5u);
}

// Claim: what the transaction itself has written counts, and where nothing is, there is a group.
TEST_F(Folding, SeesOwnWrites) {
  db_.Ask("CREATE TABLE t AS SELECT g AS id FROM generate_series(1, 9) g");
  EXPECT_EQ(db_.Line("BEGIN; INSERT INTO t VALUES (100); SELECT count(*), max(id) FROM t"),
            "10,100");
  EXPECT_EQ(db_.Line("ROLLBACK; SELECT count(*), max(id) FROM t"), "9,9");
  EXPECT_EQ(db_.Line("SELECT count(*), max(id) FROM t WHERE id > 9"), "0,NULL");
}

}  // namespace
}  // namespace coterie::sql
