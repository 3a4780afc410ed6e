#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "sql/run/join/join_table.h"
#include "sql/run/row_order.h"
#include "sql/run/sort_prefix.h"
#include "sql/run/spill/spill_file.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace {

/// Often long, and with few distinct bytes, so that texts share prefixes.
std::string DrawText(Random& random) {
  std::string text(random.Chance(0.5) ? 14 : 0, '\xff');
  for (std::uint64_t n = random.Below(5); n > 0; --n) {
    text += std::string_view("\0a\x80\xff", 4)[random.Below(4)];
  }
  return text;
}

Row DrawSortedRow(Random& random, Oid type) {
  if (random.Chance(0.1)) return {Datum()};
  if (type == type_oid::kBytea) return {Datum(DrawText(random))};
  if (type == type_oid::kFloat8) return {Datum(static_cast<double>(random.Between(-2, 2)))};
  const std::vector<std::int64_t> numbers = {INT64_MIN, -256, -1, 0, 1, 255, 256, INT64_MAX};
  return {Datum(numbers[random.Below(numbers.size())])};
}

// Claim: a smaller prefix means an earlier row, for every direction and place of NULLs.
TEST(SortPrefix, AgreesWithTheFullComparison) {
  Random random(1);
  const std::vector<Oid> types = {type_oid::kInt8, type_oid::kBytea, type_oid::kFloat8};
  int decided = 0;
  for (int n = 0; n < 20'000; ++n) {
    const Oid type = types[random.Below(types.size())];
    const std::vector<SortKey> keys = {
        {.type = type, .descending = random.Chance(0.5), .nulls_first = random.Chance(0.5)}};
    const Row a = DrawSortedRow(random, type);
    const Row b = DrawSortedRow(random, type);
    if (SortPrefixOf(keys, a) >= SortPrefixOf(keys, b)) continue;
    ASSERT_LT(CompareRows(keys, a, b), 0) << n;
    ++decided;
  }
  EXPECT_GT(decided, 5000);
}

Datum DrawKeptValue(Random& random) {
  const std::vector<Datum> values = {Datum(),
                                     Datum(true),
                                     Datum(false),
                                     Datum(std::int64_t{-7}),
                                     Datum(std::int64_t{INT64_MIN}),
                                     Datum(-0.0),
                                     Datum(DrawText(random)),
                                     Datum(std::string(Datum::kSharedBytesMin, 'x')),
                                     Datum(Interval{1, 2, 3})};
  return values[random.Below(values.size())];
}

std::string ExactBytesOf(const Row& row) {
  std::string bytes;
  for (const Datum& value : row) AppendSpilled(value, bytes);
  return bytes;
}

// Claim: a key finds the rows that a multimap has for it, in the order in which they were added,
// and all rows can be visited in that order, over several blocks.
TEST(JoinTable, FindsWhatAMultimapFinds) {
  Random random(1);
  const std::vector<int> places = {1, 0};
  JoinTable table(places.size(), false);
  std::map<std::string, std::vector<std::string>> expected;
  std::vector<std::pair<std::string, std::string>> added;
  for (std::int64_t n = 0; n < 9000; ++n) {
    Row row = {Datum(n), DrawKeptValue(random)};
    const std::string key = random.Chance(0.5) ? DrawText(random) : "1234567" + DrawText(random);
    const bool has_key = random.Chance(0.9);
    added.emplace_back(has_key ? key : "none", ExactBytesOf(row));
    if (has_key) expected[key].push_back(ExactBytesOf(row));
    table.Add(row, places, has_key ? JoinTable::Key(key) : std::nullopt);
  }
  const auto bytes_of = [&](JoinTable::RowId id) {
    Row row(2);
    table.Load(id, places, row);
    return ExactBytesOf(row);
  };
  for (const auto& [key, rows] : expected) {
    std::vector<std::string> found;
    for (auto matches = table.Find(key); !matches.empty();)
      found.push_back(bytes_of(table.Pop(matches)));
    EXPECT_EQ(found, rows);
  }
  std::vector<std::pair<std::string, std::string>> visited;
  for (auto id = table.First(); id != JoinTable::kNone; id = table.After(id))
    visited.emplace_back(table.KeyOf(id).value_or("none"), bytes_of(id));
  EXPECT_EQ(visited, added);
  EXPECT_TRUE(table.Find("absent").empty());
  table.Clear();
  EXPECT_TRUE(table.Find("").empty());
}

}  // namespace
}  // namespace coterie::sql
