#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <unordered_map>

#include "base/status.h"
#include "base/time.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "sql/catalog/catalog.h"
#include "sql/stats/record.h"

namespace coterie::sql {

class Database;

/// The statistics of one database's tables on one reactor. They are kept by storage, so a table
/// that is truncated or rewritten starts without any.
class StatisticsCache {
 public:
  struct Entry {
    Oid table = 0;
    TablePtr temporary{};  ///< null: it is in the shared catalog
    StatisticsRecord record{};
    RowChanges unreported{};         ///< committed on this reactor, and not in `record` yet
    std::int64_t rows_at_least = 0;  ///< as a scan or another reactor has found since the sample
    bool unstored = false;           ///< `record` has an analysis that the stored one lacks
    Instant reload_at{};             ///< in case that a node's announcement was lost
    Instant report_at{};             ///< the refresher does not report mere changes before
    Instant retry_at{};              ///< nor write the record for any other reason
    runtime::MemoryCharge charge{};  ///< of record.statistics

    /// With the unreported changes.
    StatisticsRecord Current() const;
    std::int64_t EstimatedRows() const;
  };

  /// `database` owns it. `on_watch` is called when a table may need the refresher.
  StatisticsCache(Database& database, std::function<void()> on_watch);

  /// Null: nothing is known of it here.
  Entry* Find(std::uint32_t storage);
  /// The planner uses the table. What is missing or may be old is fetched in the background.
  void Use(const Table& table);
  /// Whether the table may have a stored record that has not been read here.
  bool NeedsLoad(const Table& table);
  /// Reads the stored records, up to a bound; once. Like Load it soon gives up waiting and retries
  /// in the background, since a statement can be planned without them.
  runtime::Task<void> Preload();
  runtime::Task<void> Load(Oid table, std::uint32_t storage);
  /// Another node has changed the record.
  void Reload(Oid table, std::uint32_t storage);

  /// A committed transaction has defined the table. `created`: its storage is new.
  void NoteDefinition(const TablePtr& table, bool created);
  /// A committed transaction has changed its rows.
  void NoteChanges(const TablePtr& table, RowChanges changes);
  /// A scan has visited all its rows.
  void NoteCount(const Table& table, std::uint64_t rows);
  /// The node plans with the record from now on, and stores it in the background.
  void Install(const TablePtr& table, StatisticsRecord record);
  void Forget(std::uint32_t storage);

  /// Reports this reactor's changes and applies `edit`, in one transaction on the stored record if
  /// the table has one; tells the other reactors. `edit` may be called again, and returns whether
  /// it changed the record. Errors: kNotFound, the table is gone; those of Ranges::Run.
  using Edit = std::function<bool(StatisticsRecord*)>;
  runtime::Task<Status> Update(TablePtr table, Edit edit);
  /// The time of an analysis that begins now: after all that is known of the table here.
  std::int64_t NextSampleTime(const Table& table);
  /// The storages that the refresher is to look at. It removes them.
  std::set<std::uint32_t>& watched() { return watched_; }

 private:
  bool IsStored(const Table& table) const;
  Entry& EntryFor(Oid table, std::uint32_t storage);
  Entry& EntryFor(const TablePtr& table);
  void Adopt(Oid table, std::uint32_t storage, const StatisticsRecord& record);
  /// Adopts it on all reactors.
  void Share(const Table& table, const StatisticsRecord& record);
  void Watch(std::uint32_t storage);
  void ForgetDroppedTables();
  std::int64_t NowNs() const;

  Database& database_;
  const std::function<void()> on_watch_;
  std::unordered_map<std::uint32_t, Entry> entries_;
  std::set<std::uint32_t> watched_;
  std::uint64_t catalog_version_ = 0;  // whose dropped tables were last forgotten
  bool preloads_ = false;
  bool has_all_ = false;  // the preload came to the end
  runtime::Scope scope_;
};

}  // namespace coterie::sql
