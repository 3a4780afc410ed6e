#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "sql/run/join_table.h"
#include "sql/run/sort_prefix.h"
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

// Claim: a key finds the rows that a multimap has for it, in the order in which they were added.
TEST(JoinTable, FindsWhatAMultimapFinds) {
  Random random(1);
  JoinTable table(1);
  std::map<std::string, std::vector<std::int64_t>> expected;
  for (std::int64_t n = 0; n < 3000; ++n) {
    Row values = {Datum(n)};
    const std::string key = DrawText(random);
    const bool has_key = random.Chance(0.9);
    table.Add(values, has_key ? std::optional<std::string_view>(key) : std::nullopt);
    ASSERT_EQ(table.KeyOf(table.size() - 1).value_or("none"), has_key ? key : "none");
    if (has_key) expected[key].push_back(n);
  }
  for (const auto& [key, numbers] : expected) {
    std::vector<std::int64_t> found;
    for (auto row = table.First(key); row != JoinTable::kNone; row = table.Next(row)) {
      found.push_back(table.ValuesOf(row).front().integer());
    }
    EXPECT_EQ(found, numbers);
  }
  EXPECT_EQ(table.First("absent"), JoinTable::kNone);
  table.Clear();
  EXPECT_EQ(table.First(""), JoinTable::kNone);
}

}  // namespace
}  // namespace coterie::sql
