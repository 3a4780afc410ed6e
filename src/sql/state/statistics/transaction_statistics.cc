#include "sql/state/statistics/transaction_statistics.h"

#include <algorithm>
#include <utility>

#include "sql/state/statistics/statistics_cache.h"

namespace coterie::sql {

TableEstimate TransactionStatistics::EstimateOf(const Table& table) const {
  cache_.Use(table);
  return Peek(table);
}

TableEstimate TransactionStatistics::Peek(const Table& table) const {
  const auto own = tables_.find(table.stored.storage());
  const StatisticsRecord* record = nullptr;
  std::int64_t rows = 0;
  if (own != tables_.end() && own->second.analysis) {
    record = &*own->second.analysis;
    rows = record->rows;
  } else if (const StatisticsCache::Entry* const entry = cache_.Find(table.stored.storage());
             entry != nullptr && entry->table == table.oid()) {
    record = &entry->record;
    rows = entry->EstimatedRows();
  }
  if (own != tables_.end()) rows += own->second.changes.added;
  TableEstimate out{.rows = static_cast<double>(std::max<std::int64_t>(rows, 0))};
  if (record == nullptr || record->statistics == nullptr) return out;
  out.analyzed = true;
  out.analyzed_rows = static_cast<double>(record->rows);
  // The values of a few first rows mislead more than the defaults do.
  constexpr double kOutgrownFactor = 20;
  if (out.rows <= kOutgrownFactor * (out.analyzed_rows + 1)) out.statistics = record->statistics;
  return out;
}

void TransactionStatistics::NoteWrite(const TablePtr& table, std::int64_t changed,
                                      std::int64_t added) {
  Written& written = tables_[table->stored.storage()];
  if (written.table == nullptr) written.table = table;
  if (changed > 0) modified.insert(table->oid());
  written.changes.Add({.changed = changed, .added = added});
}

void TransactionStatistics::Keep(const TablePtr& table, const Analysis& analysis) {
  StatisticsRecord record;
  ApplyAnalysis(analysis, &record);
  tables_[table->stored.storage()] = {.table = table, .analysis = std::move(record)};
}

void TransactionStatistics::InheritAcrossRewrite(const Catalog& before, const Catalog& after) {
  for (auto& [storage, written] : tables_) {
    const TablePtr was = before.Find(written.table->oid());
    const TablePtr is = after.Find(written.table->oid());
    if (was == nullptr || is == nullptr || was->stored.storage() == storage ||
        is->stored.storage() != storage) {
      continue;
    }
    StatisticsPtr statistics = EstimateOf(*was).statistics;
    if (statistics == nullptr) continue;
    written.analysis = StatisticsRecord{.sampled_ns = cache_.NextSampleTime(*is),
                                        .rows = std::exchange(written.changes.added, 0),
                                        .statistics = std::move(statistics)};
  }
}

void TransactionStatistics::Commit(const Catalog* changed) {
  for (auto& [storage, written] : tables_) {
    if (changed != nullptr) written.table = changed->Find(written.table->oid());
    if (written.table == nullptr || written.table->stored.storage() != storage) continue;
    if (written.analysis) cache_.Install(written.table, std::move(*written.analysis));
    if (written.changes.changed > 0) cache_.NoteChanges(written.table, written.changes);
  }
  tables_.clear();
  modified.clear();
}

}  // namespace coterie::sql
