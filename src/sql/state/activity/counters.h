#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>

#include "sql/catalog/catalog.h"

namespace coterie::sql {

// Nodes exchange counters by their positions, so new ones go at the end.

/// The first two are of tables, the next three of indexes, and the rest of tables again.
enum class RelationCounter : std::uint8_t {
  kSeqScans,
  kSeqRows,
  kIndexScans,
  kIndexEntries,
  kIndexRows,
  kInserted,
  kUpdated,
  kDeleted,
  kAnalyses,
  kAutoAnalyses,
  kCount
};

enum class DatabaseCounter : std::uint8_t {
  kCommits,
  kRollbacks,
  kRowsReturned,
  kRowsFetched,
  kInserted,
  kUpdated,
  kDeleted,
  kTempFiles,
  kTempBytes,
  kDeadlocks,
  kSessionUs,
  kActiveUs,
  kIdleInTransactionUs,
  kSessions,
  kSessionsAbandoned,
  kSessionsFatal,
  kSessionsKilled,
  kCount
};

template <class Name>
struct CounterArray {
  std::uint64_t& operator[](Name name) { return values[static_cast<std::size_t>(name)]; }
  std::array<std::uint64_t, static_cast<std::size_t>(Name::kCount)> values{};
};

/// Rows that were written to one table.
struct WriteCounts {
  std::uint64_t inserted = 0;
  std::uint64_t updated = 0;
  std::uint64_t deleted = 0;
};

/// What the sessions of one reactor have done in one database, for pg_stat_database and the views
/// of tables and indexes. It is kept in memory only. Temporary tables count for the database alone,
/// since their OIDs are each session's own.
class UsageCounters {
 public:
  struct Relation {
    CounterArray<RelationCounter> counters{};
    std::int64_t analyzed = 0;  ///< as timestamptz; 0: never
    std::int64_t auto_analyzed = 0;
  };

  /// `catalog` outlives it, and is the database's newest.
  UsageCounters(const CatalogPtr& catalog, std::int64_t now) : catalog_(catalog), reset_(now) {}

  void Add(DatabaseCounter counter, std::uint64_t amount = 1) { database_[counter] += amount; }
  void CountSeqScan(Oid table, std::uint64_t scans, std::uint64_t rows);
  /// `rows`: those that were fetched from the table for the entries.
  void CountIndexScan(Oid index, std::uint64_t scans, std::uint64_t entries, std::uint64_t rows);
  void CountWrites(Oid table, WriteCounts counts);
  void CountAnalysis(Oid table, bool automatic, std::int64_t now);

  /// `relation` 0: all counters.
  void Reset(Oid relation, std::int64_t now);
  /// After a schema change has rolled back, whose OIDs will be used again.
  void ForgetUncommitted();

  const CounterArray<DatabaseCounter>& database() const { return database_; }
  const std::map<Oid, Relation>& relations() const { return relations_; }
  std::int64_t reset_time() const { return reset_; }

 private:
  Relation& Of(Oid relation);

  const CatalogPtr& catalog_;
  CounterArray<DatabaseCounter> database_;
  std::map<Oid, Relation> relations_;
  Relation temporary_;
  std::size_t prune_at_ = 0;  // entries
  std::int64_t reset_;
};

}  // namespace coterie::sql
