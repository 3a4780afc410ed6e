#include "sql/stats/refresh_policy.h"

#include <algorithm>
#include <cstdlib>

#include "sql/mutants.h"
#include "sql/stats/key_statistics.h"

namespace coterie::sql {

namespace {

constexpr std::int64_t kRefreshPauseNs = 10'000'000'000;
constexpr std::int64_t kRefreshClaimNs = 30'000'000'000;
/// About a hundred times what visiting a row costs, so a table that changes all the time takes
/// about 1 % of a core.
constexpr std::int64_t kRefreshPauseOfRowNs = 100'000;
constexpr std::int64_t kRefreshPausedRowsMax = 1'000'000'000;

std::int64_t RefreshThreshold(const StatisticsRecord& record) {
  return kRefreshChangesMin + (record.rows / 10);
}

std::int64_t RefreshPauseOf(std::int64_t rows) {
  return std::min(rows, kRefreshPausedRowsMax) * kRefreshPauseOfRowNs;
}

/// Whether an index expression or an inverted index is newer than the statistics, or a column has
/// another type.
bool LacksStatistics(const TableStatistics& statistics, const Table& table) {
  for (const catalog::Index& index : table.stored.indexes()) {
    for (int part = 0; part < index.parts_size(); ++part) {
      if (index.parts(part).column() == 0 && statistics.OfExpression(index.oid(), part) == nullptr)
        return true;
      if (SampledKeyScheme(index, part) != nullptr &&
          statistics.OfExpression(index.oid(), KeyStatisticsPart(part)) == nullptr) {
        return true;
      }
    }
  }
  return std::ranges::any_of(statistics.columns, [&table](const ColumnStatistics& one) {
    if (one.column < 0 || one.column >= table.stored.columns_size()) return false;
    const catalog::Column& column = table.stored.columns(one.column);
    return !column.dropped() && !one.Describes(PlainType(column.type()));
  });
}

}  // namespace

bool IsWorthReporting(const RowChanges& unreported, const StatisticsRecord& record) {
  constexpr std::int64_t kReportsOfRefresh = 16;
  return unreported.changed >=
         std::max(kRefreshChangesMin / 2, RefreshThreshold(record) / kReportsOfRefresh);
}

void AddChanges(const RowChanges& changes, StatisticsRecord* record) {
  if (changes.last_ns > record->sampled_ns || COT_SQL_MUTANT(kChangesCountTwice))
    record->changes.Add(changes);
}

std::optional<std::int64_t> RefreshTime(const StatisticsRecord& record, const Table& table) {
  const bool missing = record.sampled_ns == 0 ||
                       (record.statistics != nullptr && LacksStatistics(*record.statistics, table));
  if (!missing && record.changes.changed < RefreshThreshold(record)) return std::nullopt;
  const bool resized = std::abs(record.changes.added) >= kRefreshChangesMin + (record.rows / 2);
  const bool urgent = missing || resized || record.statistics == nullptr;
  const std::int64_t rested_ns =
      urgent ? 0 : record.sampled_ns + kRefreshPauseNs + RefreshPauseOf(record.rows);
  return COT_SQL_MUTANT(kIgnoresClaim) ? rested_ns : std::max(rested_ns, record.claimed_until_ns);
}

bool ClaimRefresh(const Table& table, std::int64_t now_ns, StatisticsRecord* record) {
  const std::optional<std::int64_t> due_ns = RefreshTime(*record, table);
  if (!due_ns || *due_ns > now_ns) return false;
  record->claimed_until_ns =
      now_ns + kRefreshClaimNs + (RefreshPauseOf(record->EstimatedRows()) / 4);
  return true;
}

void ApplyAnalysis(const Analysis& analysis, StatisticsRecord* record) {
  if (record->sampled_ns >= analysis.began_ns) return;
  RowChanges& changes = record->changes;
  // The sample may or may not have seen changes that were reported meanwhile. Counting them twice
  // only brings the next refresh forward; losing them could leave a large table looking small.
  if (changes.last_ns > analysis.began_ns && changes.changed > analysis.seen.changed) {
    changes.changed -= analysis.seen.changed;
    changes.added -= analysis.seen.added;
  } else {
    changes = {};
  }
  record->sampled_ns = analysis.began_ns;
  record->rows = analysis.rows;
  record->statistics = analysis.statistics;
  record->claimed_until_ns = 0;
}

}  // namespace coterie::sql
