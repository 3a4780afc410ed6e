#pragma once

#include <cstdint>
#include <optional>

#include "sql/catalog/catalog.h"
#include "sql/stats/record.h"

/// When a table is analyzed again, and how nodes agree on that through its record. These functions
/// are pure; times are in nanoseconds since 1970.
namespace coterie::sql {

/// A table is analyzed after so many changes and a tenth of its rows. A smaller one that has hardly
/// changed is only counted.
inline constexpr std::int64_t kRefreshChangesMin = 50;

/// Whether one reactor's changes are enough to be added to the stored record.
bool IsWorthReporting(const RowChanges& unreported, const StatisticsRecord& record);
/// Adds them, unless the record's sample has already seen them.
void AddChanges(const RowChanges& changes, StatisticsRecord* record);

/// From when on the table is to be analyzed; nullopt: not before more has changed.
std::optional<std::int64_t> RefreshTime(const StatisticsRecord& record, const Table& table);
/// Claims the table's analysis if it is due, and returns whether it did.
bool ClaimRefresh(const Table& table, std::int64_t now_ns, StatisticsRecord* record);

/// What sampling a table has found.
struct Analysis {
  std::int64_t began_ns = 0;
  std::int64_t rows = 0;
  StatisticsPtr statistics{};
  RowChanges seen{};  ///< that the record had when it began
};
/// Puts it into the record and ends the claim, unless the record has one that began later.
void ApplyAnalysis(const Analysis& analysis, StatisticsRecord* record);

}  // namespace coterie::sql
