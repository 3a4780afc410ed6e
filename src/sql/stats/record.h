#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/types/datum.h"

namespace coterie::sql {

/// What a sample showed of a column or of an index expression. Shares are of all rows.
struct ColumnStatistics {
  int column = -1;  ///< from 0; -1: it is the expression `part` of `index`
  Oid index = 0;    ///< or a statistics object, and `part` one of its CountedCombinations
  int part = 0;
  Oid type = 0;
  double sampled = 0;  ///< rows; 0: nothing is known of it
  double null_share = 0;
  double average_width = 0;
  /// Values other than NULL. Below 0: that share of the rows, so it grows with the table. 0: not
  /// known.
  double distinct = 0;
  double correlation = 0;  ///< of its order with that of the rows' keys, from -1 to 1
  Row common_values{};     ///< ascending
  std::vector<double> common_shares{};
  /// None, or at least two: equally many of the other values lie between each two of them.
  Row bounds{};

  /// Whether they hold for a column that now has that type. One that changes between varchar and
  /// text keeps them, so that widening it reads no rows.
  bool Describes(Oid now) const;
};

/// Those of one analysis. They never change, so all reactors share them.
struct TableStatistics {
  std::vector<ColumnStatistics> columns{};

  /// Null: there are none of that type.
  const ColumnStatistics* OfColumn(int column, Oid type) const;
  const ColumnStatistics* OfExpression(Oid index, int part) const;
};
using StatisticsPtr = std::shared_ptr<const TableStatistics>;

struct RowChanges {
  std::int64_t changed = 0;  ///< rows that were inserted, updated or deleted
  std::int64_t added = 0;    ///< inserted less deleted
  std::int64_t last_ns = 0;  ///< when the last of them was committed, since 1970

  void Add(const RowChanges& more);
};

/// What is stored for a table, under StatisticsKey. Times are since 1970.
struct StatisticsRecord {
  std::uint64_t revision = 0;
  std::int64_t sampled_ns = 0;  ///< when the rows were counted; 0: never
  std::int64_t rows = 0;        ///< then
  StatisticsPtr statistics{};   ///< null: it has never been analyzed
  RowChanges changes{};         ///< since then, as far as nodes have reported them
  /// Until then a node is analyzing the table, and others leave it alone.
  std::int64_t claimed_until_ns = 0;

  std::int64_t EstimatedRows() const;
  bool IsNewerThan(const StatisticsRecord& other) const;
};

std::string EncodeStatistics(Oid table, const StatisticsRecord& record);
struct StoredStatistics {
  Oid table = 0;
  StatisticsRecord record{};
};
/// Nullopt: it is damaged.
std::optional<StoredStatistics> DecodeStatistics(const std::string& bytes);

}  // namespace coterie::sql
