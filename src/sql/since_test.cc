#include <gtest/gtest.h>
#include <map>
#include <set>
#include "sql/catalog/session_function.h"
#include "sql/catalog/system_tables.h"
#include "sql/types/function.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using RowsByVersion = std::map<int, int>;

template <class Range, class VersionOf>
RowsByVersion CountByVersion(const Range& rows, VersionOf version_of) {
  RowsByVersion counts;
  for (const auto& row : rows) ++counts[version_of(row)];
  return counts;
}

// A released version never gains or loses a row. A new row belongs to a new version.
TEST(BuiltInVersions, ReleasedVersionsKeepTheirRows) {
  const auto of_row = [](const auto& row) { return row.since; };
  EXPECT_EQ(CountByVersion(AllTypes(), of_row), (RowsByVersion{{10, 90}, {11, 66}}));
  EXPECT_EQ(CountByVersion(AllFunctions(), of_row), (RowsByVersion{{10, 868}, {11, 487}}));
  EXPECT_EQ(CountByVersion(AllAggregates(), of_row), (RowsByVersion{{10, 119}, {11, 17}}));
  const auto of_relation = [](const auto& entry) { return SinceOfRelation(*entry.second); };
  EXPECT_EQ(CountByVersion(SystemTables(), of_relation),
            (RowsByVersion{{10, 80}, {11, 43}, {12, 1}}));
  EXPECT_EQ(CountByVersion(InformationViews(), of_relation), (RowsByVersion{{10, 10}, {11, 40}}));
}

TEST(BuiltInVersions, Version10KeepsItsSessionFunctions) {
  std::set<std::string_view> names;
  for (const SessionFunction* one : AllSessionFunctions()) {
    if (one->since == kSinceBase) names.insert(one->name);
  }
  EXPECT_EQ(names.size(), 86U);
  for (const SessionFunction* one : AllSessionFunctions())
    EXPECT_FALSE(one->since == 11 && names.contains(one->name)) << one->name;
}

}  // namespace

}  // namespace coterie::sql
