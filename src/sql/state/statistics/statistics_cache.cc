#include "sql/state/statistics/statistics_cache.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "runtime/executor.h"
#include "sql/catalog/layout.h"
#include "sql/state/database.h"
#include "sql/stats/refresh_policy.h"
#include "sql/types/value_size.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kStatisticsPreloadTimeout = 1s;
constexpr Duration kStatisticsTimeout = 5s;
constexpr Duration kStatisticsReloadInterval = 60s;
constexpr Knob kStatisticsPreloadBytes("sql.statistics_preload_bytes", 16U << 20, 256);
/// The other reactors hear at once of a transaction that adds so many rows.
constexpr std::int64_t kBulkLoadRows = 1000;

Task<Result<txn::ScanPage>> ReadStatisticsPage(Database* database, std::string begin,
                                               std::string end, Duration timeout) {
  COT_CO_ASSIGN(const auto reader, database->ranges().Begin(database->keyspace(), {},
                                                            database->world().Now() + timeout));
  txn::ScanPart part{.begin = std::move(begin), .end = std::move(end)};
  co_return co_await reader->ScanSome(std::move(part));
}

Task<void> RetryStatisticsRead(Database* database, std::function<void()> read) {
  co_await runtime::Sleep(database->world().executor(), kStatisticsTimeout);
  if (!database->host.dropped()) read();
}

struct RecordUpdate {
  TablePtr table;
  StatisticsRecord known;
  RowChanges changes;
  StatisticsCache::Edit edit;
  StatisticsRecord result{};
  bool is_news = false;  ///< other nodes should plan with it

  /// Returns whether the result differs from `stored`.
  bool Apply(const StatisticsRecord& stored) {
    // That the table was empty at first must not replace what other nodes have reported since.
    const bool behind = known.sampled_ns > stored.sampled_ns &&
                        (known.statistics != nullptr || stored.revision == 0);
    result = behind ? known : stored;
    AddChanges(changes, &result);
    const bool edited = edit(&result);
    is_news = result.sampled_ns != stored.sampled_ns ||
              std::abs(result.EstimatedRows() - stored.EstimatedRows()) >
                  kRefreshChangesMin + (stored.EstimatedRows() / 4);
    if (!edited && !behind && changes.changed == 0) return false;
    result.revision = std::max(known.revision, stored.revision) + 1;
    return true;
  }
};

Task<Status> UpdateStoredRecord(node::RangeTransaction* transaction, RecordUpdate* update) {
  const Table& table = *update->table;
  std::vector<std::string> keys(2);
  keys[0] = EntryKey(table.oid());
  keys[1] = StatisticsKey(table.stored.storage());
  COT_CO_ASSIGN(const auto found, co_await transaction->GetMany(keys));
  // Nothing would remove a record that is written after its storage was swept.
  catalog::Entry entry;
  if (!entry.ParseFromString(found[0].value_or("")) ||
      entry.relation().storage() != table.stored.storage()) {
    co_return Fail(ErrorCode::kNotFound);
  }
  const std::optional<StoredStatistics> stored = DecodeStatistics(found[1].value_or(""));
  const bool usable = stored && stored->table == table.oid();
  if (!update->Apply(usable ? stored->record : StatisticsRecord())) co_return Ok();
  co_return transaction->Put(keys[1], EncodeStatistics(table.oid(), update->result));
}

std::size_t BytesOfStatistics(const TableStatistics* statistics) {
  if (statistics == nullptr) return 0;
  std::size_t bytes = 0;
  for (const ColumnStatistics& column : statistics->columns) {
    bytes += sizeof column;
    for (const Datum& value : column.common_values) bytes += ExpandedBytes(value);
    for (const Datum& value : column.bounds) bytes += ExpandedBytes(value);
  }
  return bytes;
}

}  // namespace

StatisticsRecord StatisticsCache::Entry::Current() const {
  StatisticsRecord out = record;
  AddChanges(unreported, &out);
  return out;
}

std::int64_t StatisticsCache::Entry::EstimatedRows() const {
  return std::max(rows_at_least, record.rows + record.changes.added + unreported.added);
}

StatisticsCache::StatisticsCache(Database& database, std::function<void()> on_watch)
    : database_(database), on_watch_(std::move(on_watch)) {}

std::int64_t StatisticsCache::NowNs() const { return database_.world().WallNow().earliest_ns; }

bool StatisticsCache::IsStored(const Table& table) const {
  return !table.is_temporary() && database_.host.stores_statistics;
}

StatisticsCache::Entry* StatisticsCache::Find(std::uint32_t storage) {
  const auto found = entries_.find(storage);
  return found == entries_.end() ? nullptr : &found->second;
}

StatisticsCache::Entry& StatisticsCache::EntryFor(Oid table, std::uint32_t storage) {
  Entry& entry = entries_[storage];
  if (entry.table != table) {
    entry = {.table = table};
    if (database_.host.stores_statistics)
      entry.reload_at = database_.world().Now() + kStatisticsReloadInterval;
  }
  return entry;
}

StatisticsCache::Entry& StatisticsCache::EntryFor(const TablePtr& table) {
  const std::uint32_t storage = table->stored.storage();
  const bool load = NeedsLoad(*table);
  Entry& entry = EntryFor(table->oid(), storage);
  if (table->is_temporary() && entry.temporary == nullptr) entry.temporary = table;
  if (load) entry.reload_at = {};
  return entry;
}

bool StatisticsCache::NeedsLoad(const Table& table) {
  if (has_all_ || Find(table.stored.storage()) != nullptr || !IsStored(table)) return false;
  const TablePtr committed = database_.catalog()->Find(table.oid());
  return committed != nullptr && committed->stored.storage() == table.stored.storage();
}

void StatisticsCache::Use(const Table& table) {
  const std::uint32_t storage = table.stored.storage();
  if (Entry* const entry = Find(storage); entry != nullptr && entry->table == table.oid()) {
    const Instant now = database_.world().Now();
    if (now < entry->reload_at || !IsStored(table)) return;
    entry->reload_at = now + kStatisticsReloadInterval;
  } else if (table.is_temporary()) {
    return;
  } else if (!NeedsLoad(table)) {
    const TablePtr committed = database_.catalog()->Find(table.oid());
    if (committed == nullptr || committed->stored.storage() != storage) return;
    ForgetDroppedTables();
    EntryFor(table.oid(), storage);
    Watch(storage);
    return;
  }
  Reload(table.oid(), storage);
}

void StatisticsCache::Reload(Oid table, std::uint32_t storage) {
  constexpr std::size_t kLoadsMax = 256;
  if (scope_.size() < kLoadsMax) scope_.Spawn(Load(table, storage));
}

Task<void> StatisticsCache::Preload() {
  if (preloads_ || !database_.host.stores_statistics || database_.host.being_restored()) co_return;
  preloads_ = true;
  const std::string end = PrefixEnd(StatisticsKey(0).substr(0, 2));
  std::string next = StatisticsKey(0);
  for (std::size_t bytes = 0; !next.empty();) {
    if (bytes >= kStatisticsPreloadBytes.value()) co_return;
    Result<txn::ScanPage> page =
        co_await ReadStatisticsPage(&database_, next, end, kStatisticsPreloadTimeout);
    if (!page) {
      scope_.Spawn(RetryStatisticsRead(&database_, [this] {
        preloads_ = false;
        scope_.Spawn(Preload());
      }));
      co_return;
    }
    for (const txn::Item& item : page->items) {
      bytes += item.value().size();
      const std::optional<StoredStatistics> stored = DecodeStatistics(item.value());
      if (!stored) continue;
      const std::uint32_t storage = StorageOfStatistics(item.key());
      Adopt(stored->table, storage, stored->record);
      // Its first use finds out whether it is due for a refresh.
      entries_[storage].reload_at = {};
    }
    next = std::move(page->next);
    co_await runtime::Yield(database_.world().executor());
  }
  has_all_ = true;
}

Task<void> StatisticsCache::Load(Oid table, std::uint32_t storage) {
  const std::string key = StatisticsKey(storage);
  const Result<txn::ScanPage> page =
      co_await ReadStatisticsPage(&database_, key, key + '\0', kStatisticsTimeout);
  if (Find(storage) == nullptr) ForgetDroppedTables();
  Entry& entry = EntryFor(table, storage);
  if (!page) {
    scope_.Spawn(
        RetryStatisticsRead(&database_, [this, table, storage] { Reload(table, storage); }));
    co_return;
  }
  const std::optional<StoredStatistics> stored =
      page->items.empty() ? std::nullopt : DecodeStatistics(page->items.front().value());
  if (stored && stored->table == table) {
    Adopt(table, storage, stored->record);
  } else if (entry.record.statistics != nullptr) {
    entry.unstored = true;
  }
  Watch(storage);
}

void StatisticsCache::Adopt(Oid table, std::uint32_t storage, const StatisticsRecord& record) {
  Entry& entry = EntryFor(table, storage);
  if (!record.IsNewerThan(entry.record)) return;
  const bool same_sample = record.sampled_ns == entry.record.sampled_ns;
  // Plans are replaced when this pointer changes.
  StatisticsPtr statistics = same_sample ? entry.record.statistics : record.statistics;
  entry.record = record;
  entry.record.statistics = std::move(statistics);
  if (same_sample) return;
  entry.charge = database_.world().memory().Charge(
      runtime::MemoryConsumer::kCatalogs, BytesOfStatistics(entry.record.statistics.get()));
  entry.rows_at_least = 0;
  if (entry.unreported.last_ns <= record.sampled_ns) entry.unreported = {};
}

void StatisticsCache::Share(const Table& table, const StatisticsRecord& record) {
  const auto adopt = [oid = table.oid(), storage = table.stored.storage(), record](Database& at) {
    at.statistics().Adopt(oid, storage, record);
  };
  adopt(database_);
  if (!table.is_temporary() && database_.host.tell_siblings) database_.host.tell_siblings(adopt);
}

void StatisticsCache::NoteDefinition(const TablePtr& table, bool created) {
  const std::uint32_t storage = table->stored.storage();
  if (created) {
    ForgetDroppedTables();
    EntryFor(table->oid(), storage);
    // It was empty at the beginning of time, so every change counts.
    Share(*table, {.sampled_ns = 1});
  } else if (Find(storage) == nullptr) {
    return;
  }
  if (table->is_temporary()) EntryFor(table).temporary = table;
  if (RefreshTime(EntryFor(table).Current(), *table)) Watch(storage);
}

void StatisticsCache::NoteChanges(const TablePtr& table, RowChanges changes) {
  const std::uint32_t storage = table->stored.storage();
  Entry& entry = EntryFor(table);
  changes.last_ns = std::max(NowNs(), entry.record.sampled_ns + 1);
  entry.unreported.Add(changes);
  if (changes.added < 0) entry.rows_at_least = 0;
  if (changes.added >= kBulkLoadRows && !table->is_temporary() && database_.host.tell_siblings) {
    database_.host.tell_siblings([storage, rows = entry.EstimatedRows()](Database& at) {
      if (Entry* const there = at.statistics().Find(storage)) there->rows_at_least = rows;
    });
  }
  if (IsWorthReporting(entry.unreported, entry.record)) Watch(storage);
}

void StatisticsCache::NoteCount(const Table& table, std::uint64_t rows) {
  Entry* const entry = Find(table.stored.storage());
  if (entry == nullptr) return;
  const auto counted = static_cast<std::int64_t>(rows);
  const std::int64_t unexpected = counted - entry->EstimatedRows();
  if (unexpected < kRefreshChangesMin + (counted / 2)) return;
  entry->rows_at_least = counted;
  entry->unreported.Add(
      {.changed = unexpected, .last_ns = std::max(NowNs(), entry->record.sampled_ns + 1)});
  Watch(table.stored.storage());
}

void StatisticsCache::Install(const TablePtr& table, StatisticsRecord record) {
  Entry& entry = EntryFor(table);
  record.revision = entry.record.revision + 1;
  entry.unstored = IsStored(*table);
  Share(*table, record);
  Watch(table->stored.storage());
}

std::int64_t StatisticsCache::NextSampleTime(const Table& table) {
  const Entry* const entry = Find(table.stored.storage());
  if (entry == nullptr) return std::max<std::int64_t>(NowNs(), 2);
  return std::max({NowNs(), entry->record.sampled_ns + 1, entry->record.changes.last_ns,
                   entry->unreported.last_ns});
}

Task<Status> StatisticsCache::Update(TablePtr table, Edit edit) {
  const std::uint32_t storage = table->stored.storage();
  const bool stored = IsStored(*table);
  if (stored && database_.host.being_restored()) co_return Fail(ErrorCode::kBeingRestored);
  RecordUpdate update{.table = table,
                      .known = EntryFor(table).record,
                      .changes = EntryFor(table).unreported,
                      .edit = std::move(edit)};
  if (stored) {
    COT_CO_TRY(co_await database_.ranges().Run(
        database_.keyspace(),
        [&update](node::RangeTransaction& t) { return UpdateStoredRecord(&t, &update); },
        database_.world().Now() + kStatisticsTimeout));
  } else {
    update.Apply(update.known);
  }
  Entry& entry = EntryFor(table);
  // A newer sample may have cleared them meanwhile.
  if (entry.unreported.changed >= update.changes.changed) {
    entry.unreported.changed -= update.changes.changed;
    entry.unreported.added -= update.changes.added;
  }
  if (entry.record.sampled_ns <= update.result.sampled_ns) entry.unstored = false;
  Share(*table, update.result);
  if (stored && update.is_news && database_.host.announce_statistics)
    database_.host.announce_statistics(table->oid(), storage);
  co_return Ok();
}

void StatisticsCache::Watch(std::uint32_t storage) {
  if (watched_.insert(storage).second) on_watch_();
}

void StatisticsCache::Forget(std::uint32_t storage) {
  entries_.erase(storage);
  watched_.erase(storage);
}

void StatisticsCache::ForgetDroppedTables() {
  // Going through all entries is worth it only after many definitions.
  constexpr std::uint64_t kVersionsBetween = 64;
  const Catalog& catalog = *database_.catalog();
  if (catalog.version() < catalog_version_ + kVersionsBetween) return;
  catalog_version_ = catalog.version();
  const std::size_t forgotten = std::erase_if(entries_, [&catalog](const auto& one) {
    if (one.second.table >= kFirstTemporaryOid) return false;
    const TablePtr table = catalog.Find(one.second.table);
    return table == nullptr || table->stored.storage() != one.first;
  });
  // Some may have been of tables that are newer than this catalog.
  if (forgotten > 0) has_all_ = false;
}

}  // namespace coterie::sql
