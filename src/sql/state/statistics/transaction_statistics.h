#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "sql/catalog/catalog.h"
#include "sql/stats/refresh_policy.h"

namespace coterie::sql {

class StatisticsCache;

/// What the planner knows of a table.
struct TableEstimate {
  double rows = 0;
  bool analyzed = false;
  double analyzed_rows = 0;  ///< that it had then
  /// Null: there are none, or the table has outgrown them.
  StatisticsPtr statistics{};
};

/// What a session's open transaction has done to the statistics. Other sessions learn of it when
/// the transaction commits.
class TransactionStatistics {
 public:
  /// `cache` outlives it.
  explicit TransactionStatistics(StatisticsCache& cache) : cache_(cache) {}

  /// Requires: it is a stored table.
  TableEstimate EstimateOf(const Table& table) const;
  /// The same, but nothing is loaded or refreshed for it.
  TableEstimate Peek(const Table& table) const;

  void NoteWrite(const TablePtr& table, std::int64_t changed, std::int64_t added);
  bool HasWritten(const Table& table) const { return tables_.contains(table.stored.storage()); }
  /// The analysis has seen what the transaction has written so far.
  void Keep(const TablePtr& table, const Analysis& analysis);
  /// Tables that ALTER TABLE has rewritten keep their statistics until the next refresh.
  void InheritAcrossRewrite(const Catalog& before, const Catalog& after);

  /// `changed`: the catalog that it leaves, if it has changed any definition; else null.
  void Commit(const Catalog* changed);
  void RollBack() {
    tables_.clear();
    modified.clear();
  }

  /// The tables whose rows it has changed. A rewrite takes its table out again.
  std::set<Oid> modified;

 private:
  struct Written {
    TablePtr table{};
    std::optional<StatisticsRecord> analysis{};
    RowChanges changes{};  // since the analysis, if there is one
  };

  StatisticsCache& cache_;
  std::map<std::uint32_t, Written> tables_;  // by storage
};

}  // namespace coterie::sql
