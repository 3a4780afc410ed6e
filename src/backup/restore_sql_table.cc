// The rows go into new storages, which no client sees until one transaction adds the table to the
// catalog. CREATE TABLE AS works in the same way (sql/state/work.h).
#include <fmt/format.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "backup/selective_restore.h"
#include "backup/sql_repair.h"
#include "backup/sql_table_plan.h"
#include "base/coding.h"
#include "client/placement_view.h"
#include "keyspace/placement_rules.h"
#include "runtime/real/real_world.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/large_row.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/names.h"
#include "sql/catalog/tablespaces.h"
#include "sql/state/catalog_lease.h"
#include "sql/stats/record.h"

namespace coterie::cli {
namespace {

/// Nodes sweep a storage a day after its note's time, so this gives a restore a week.
constexpr std::chrono::nanoseconds kStorageNoteAhead = std::chrono::days(6);
constexpr Duration kPlaceTableTimeout = std::chrono::minutes(5);

std::string CatalogPrefix() { return sql::EntryKey(0).substr(0, 2); }

/// The rows that make a catalog.
struct CatalogRows {
  std::optional<std::string> version;
  std::optional<std::string> storages;
  std::vector<txn::Item> entries;

  void Add(const BackupRow& row) {
    if (row.key == sql::VersionKey()) version.emplace(row.value);
    if (row.key == sql::StoragesKey()) storages.emplace(row.value);
    if (!row.key.starts_with(CatalogPrefix())) return;
    entries.emplace_back().set_key(std::string(row.key));
    entries.back().set_value(std::string(row.value));
  }

  Result<sql::CatalogPtr> Parse() const {
    auto parsed = sql::Catalog::Read(version.value_or(""), entries);
    if (!parsed) return Fail(ErrorCode::kInvalidArgument, "The keyspace is not an SQL database.");
    return std::move(*parsed);
  }
};

Result<CatalogRows> ReadTargetCatalog(const RestoreTarget& target) {
  COT_ASSIGN(const std::vector<std::string> records,
             target.Read({CatalogPrefix(), sql::StoragesKey(), sql::VersionKey()}));
  CatalogRows rows;
  for (const std::string& record : records) {
    COT_ASSIGN(const BackupRow row, ParseBackupRow(record));
    rows.Add(row);
  }
  return rows;
}

/// "t" or "s.t" as a schema and a name.
Result<std::pair<std::string, std::string>> SplitTableName(const std::string& text,
                                                           const std::string& schema) {
  const auto words = sql::SplitName(text);
  if (!words || words->size() > 2) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("'{}' is not a table's name: expected TABLE or SCHEMA.TABLE.", text));
  }
  return std::pair(words->size() == 2 ? words->front() : schema, words->back());
}

Result<SqlTableRequest> FindSqlTable(const RestoreSpec& spec, OpenBackup& backup,
                                     const BackedUpKeyspace& from, const std::string& name) {
  COT_ASSIGN(const auto wanted, SplitTableName(spec.table, "public"));
  CatalogRows rows;
  const auto take = [&rows](const storage::BackupRecord& record,
                            const BlockPlace&) -> Result<bool> {
    COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
    rows.Add(row);
    // The version, which has the database's word rules, sorts after the rows of the tables.
    return !rows.version || rows.entries.empty() || row.key.starts_with(CatalogPrefix());
  };
  COT_TRY(VisitRecords(backup, from.parts, take));
  SqlTableRequest request{
      .schema = wanted.first, .name = wanted.second, .skip_foreign_keys = spec.skip_foreign_keys};
  COT_ASSIGN(request.source, rows.Parse());
  const sql::TablePtr table =
      request.source->Find(request.source->SchemaOf(wanted.first), wanted.second);
  if (table == nullptr || table->is_system()) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The backup of '{}' has no table {}.{}.", from.name,
                            sql::Quoted(wanted.first), sql::Quoted(wanted.second)));
  }
  if (table->kind() != 'r') {
    return Fail(
        ErrorCode::kInvalidArgument,
        fmt::format("{} is a view or a sequence. Only a table can be restored alone.", spec.table));
  }
  request.tables = table->is_partitioned() ? sql::TableAndDescendants(*request.source, table)
                                           : std::vector{table};
  if (name.empty()) return request;
  COT_ASSIGN(auto renamed, SplitTableName(name, wanted.first));
  request.schema = std::move(renamed.first);
  request.name = std::move(renamed.second);
  return request;
}

sql::TablePtr WithoutPlacement(const sql::Table& table) {
  catalog::Relation stored = table.stored;
  stored.clear_options();
  for (const std::string& option : table.stored.options()) {
    if (!sql::IsPlacementOption(option.substr(0, option.find('=')))) stored.add_options(option);
  }
  return std::make_shared<const sql::Table>(std::move(stored));
}

Result<std::uint32_t> TakeStoragesFor(const keyspace::Placement& placement, std::uint32_t count,
                                      catalog::Storages& storages) {
  std::optional<std::uint32_t> first = sql::TakeStorages(storages, placement, count);
  if (!first && !keyspace::IsDefault(placement) && sql::AddTablespace(storages, placement))
    first = sql::TakeStorages(storages, placement, count);
  if (first) return *first;
  return Fail(ErrorCode::kInvalidArgument,
              "The database has no storage numbers left for the table's placement.");
}

class SqlTableRestore {
 public:
  SqlTableRestore(RestoreTarget& target, const SqlTableRequest& request, std::int64_t now_ns)
      : target_(target),
        request_(request),
        note_(
            sql::EncodeGarbage({.ended = false, .noted_ns = now_ns + kStorageNoteAhead.count()})) {}

  /// Takes the numbers of the storages, and notes them as begun. It refuses what Publish would.
  Status Reserve() {
    for (const sql::TablePtr& table : request_.tables) {
      const auto placement = sql::PlacementOfOptions(table->stored);
      if (!placement) return Fail(ErrorCode::kDamagedBackup, "the placement of the table");
      copies_.push_back(
          {.prefixes = StoragePrefixesOf(*request_.source, *table), .placement = *placement});
    }
    for (int attempt = 0; attempt < kSchemaChangeAttemptsMax; ++attempt) {
      COT_ASSIGN(const CatalogRows rows, ReadTargetCatalog(target_));
      COT_ASSIGN(const sql::CatalogPtr now, rows.Parse());
      catalog::Storages storages;
      if (!storages.ParseFromString(rows.storages.value_or("")))
        return Fail(ErrorCode::kInvalidArgument, "The keyspace is not an SQL database.");
      firsts_.clear();
      for (const TableCopy& copy : copies_) {
        const auto count = static_cast<std::uint32_t>(copy.prefixes.size());
        COT_ASSIGN(firsts_.emplace_back(), TakeStoragesFor(copy.placement, count, storages));
      }
      COT_TRY(PlanSqlTable(request_, *now, firsts_));
      ConditionalWrite write{.writes = Notes(note_)};
      write.expected.push_back({sql::StoragesKey(), rows.storages});
      write.writes.push_back({sql::StoragesKey(), storages.SerializeAsString()});
      COT_ASSIGN(const bool applied, target_.WriteIf(write));
      if (applied) return Ok();
    }
    return Fail(ErrorCode::kContended, "Clients keep changing the catalog.");
  }

  /// Returns when the shards of the storages are in the data centers of their tables.
  Status Place(const ClusterChoice& cluster) const {
    std::set<std::string> done;  // partitions can share a tablespace
    for (std::size_t t = 0; t < copies_.size(); ++t) {
      if (keyspace::IsDefault(copies_[t].placement)) continue;
      for (const txn::Span& span : sql::SpansOfTablespace(firsts_[t])) {
        if (!done.insert(span.begin()).second) continue;
        const Result<Json> placed =
            PlaceSpan(cluster, target_.declared()["name"].Text(), Hex(span.begin()),
                      Hex(span.end()), copies_[t].placement, kPlaceTableTimeout);
        if (placed) continue;
        return Fail(placed.error().code,
                    fmt::format("The table cannot get its placement. {} Pass --ignore-placement to "
                                "restore it without one.",
                                placed.error().message));
      }
    }
    return Ok();
  }

  /// Writes the rows, index entries and sequences, and compares them. Returns the number of rows.
  Result<std::uint64_t> Fill(OpenBackup& backup, const BackedUpKeyspace& from) {
    // For each old key prefix, the new one and its table.
    std::map<std::string, std::pair<std::string, TableCopy*>, std::less<>> moves;
    for (std::size_t t = 0; t < copies_.size(); ++t) {
      TableCopy& table = copies_[t];
      std::uint32_t next = firsts_[t];
      for (const std::string& prefix : table.prefixes)
        moves[prefix] = {sql::StorageKey(next++), &table};
      moves[sql::ChunksKey(request_.tables[t]->stored.storage())] = {sql::ChunksKey(firsts_[t]),
                                                                     &table};
    }
    // The condition keeps a delayed request from overwriting a table that is in use by then.
    WriteBatcher batcher([this](ConditionalWrite batch) -> Status {
      batch.expected.push_back({sql::GarbageKey(firsts_.front()), note_});
      COT_ASSIGN(const bool applied, target_.WriteIf(batch));
      if (!applied)
        return Fail(ErrorCode::kContended, "The database was replaced during the restore.");
      return Ok();
    });
    const std::size_t prefix_bytes = request_.tables.front()->prefix.size();
    const auto copy = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
      COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
      const auto moved = moves.find(row.key.substr(0, prefix_bytes));
      if (moved == moves.end()) return true;
      const auto& [prefix, table] = moved->second;
      const bool is_row = moved->first == table->prefixes.front();
      std::string key = prefix + std::string(row.key.substr(prefix_bytes));
      std::string value(row.value);
      if (is_row) ++table->rows;
      if (is_row && sql::IsLargeRow(value)) {
        std::optional<sql::LargeRow> large = sql::LargeRow::Decode(value);
        if (!large) return Fail(ErrorCode::kDamagedBackup, "a large row");
        large->key = key;
        value = large->Encode();
      }
      std::string bytes;
      PutLengthPrefixed(bytes, key);
      bytes += value;
      table->digest.Add(storage::BackupRecord{.kind = storage::BackupKind::kItem, .bytes = bytes});
      COT_TRY(batcher.Put(std::move(key), std::move(value)));
      return true;
    };
    COT_TRY(VisitRecords(backup, from.parts, copy));
    COT_TRY(batcher.Flush());
    // One table at a time, since a request has no room for the prefixes of all partitions.
    for (const auto& [before, after] : moves) after.second->written.push_back(after.first);
    std::uint64_t count = 0;
    for (const TableCopy& table : copies_) {
      COT_TRY(target_.Compare(table.written, table.digest));
      count += table.rows;
    }
    return count;
  }

  /// Adds the table to the catalog. Returns the notes of the plan.
  Result<std::string> Publish() {
    std::string notes;
    for (int attempt = 0; attempt < kSchemaChangeAttemptsMax; ++attempt) {
      COT_ASSIGN(const CatalogRows rows, ReadTargetCatalog(target_));
      COT_ASSIGN(const sql::CatalogPtr now, rows.Parse());
      // The response to an earlier attempt may have been lost.
      const sql::TablePtr there = now->Find(now->SchemaOf(request_.schema), request_.name);
      if (there != nullptr && there->stored.storage() == firsts_.front()) return notes;
      COT_ASSIGN(SqlTablePlan plan, PlanSqlTable(request_, *now, firsts_));
      notes = std::move(plan.notes);
      ConditionalWrite write{.expected = Notes(note_), .writes = Notes(std::nullopt)};
      write.expected.push_back({sql::VersionKey(), rows.version});
      // The planner knows the table's size at once, and analyzes it when it is first used.
      for (std::size_t t = 0; t < copies_.size(); ++t) {
        if (request_.tables[t]->is_partitioned()) continue;
        const sql::StatisticsRecord size{.revision = 1,
                                         .rows = static_cast<std::int64_t>(copies_[t].rows)};
        write.writes.push_back(
            {sql::StatisticsKey(firsts_[t]), sql::EncodeStatistics(plan.tables[t], size)});
      }
      for (auto& [key, value] : plan.rows)
        write.writes.push_back({std::move(key), std::move(value)});
      COT_ASSIGN(const bool applied, target_.WriteIf(write));
      if (applied) return notes;
    }
    return Fail(ErrorCode::kContended, "Clients keep changing the catalog.");
  }

  /// Leaves the storages to be swept, unless the table was published after all.
  void Abandon() {
    std::ignore = target_.WriteIf(
        {.expected = Notes(note_), .writes = Notes(sql::EncodeGarbage({.ended = true}))});
  }

 private:
  struct TableCopy {
    std::vector<std::string> prefixes;  // in the backup
    keyspace::Placement placement;
    std::vector<std::string> written{};  // the prefixes in the target
    storage::BackupDigest digest{};
    std::uint64_t rows = 0;
  };

  std::vector<ConditionalWrite::Row> Notes(const std::optional<std::string>& value) const {
    std::vector<ConditionalWrite::Row> rows;
    for (std::size_t t = 0; t < copies_.size(); ++t) {
      for (std::size_t i = 0; i < copies_[t].prefixes.size(); ++i)
        rows.push_back({sql::GarbageKey(firsts_[t] + static_cast<std::uint32_t>(i)), value});
    }
    return rows;
  }

  RestoreTarget& target_;
  const SqlTableRequest& request_;
  const std::string note_;
  // Both are in the order of the request's tables.
  std::vector<TableCopy> copies_;
  std::vector<std::uint32_t> firsts_;  // of the new storages
};

}  // namespace

Result<std::string> RestoreSqlTable(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name) {
  if (NeedsSqlRepair(from)) {
    return Fail(ErrorCode::kInvalidArgument,
                "The database was saved by `coterie recover`, so its indexes may differ from its "
                "rows. Restore the whole keyspace, which rebuilds them.");
  }
  COT_ASSIGN(SqlTableRequest request, FindSqlTable(spec, backup, from, name));
  request.identity = session.world().random().Next();
  if (spec.ignore_placement) {
    for (sql::TablePtr& table : request.tables) table = WithoutPlacement(*table);
  }
  COT_ASSIGN(Json declared, FindOrCreateKeyspace(spec, backup, from));
  RestoreTarget target(spec, session, std::move(declared));
  COT_TRY(target.CatchUp());
  SqlTableRestore restore(target, request, session.world().WallNow().earliest_ns);
  COT_TRY(restore.Reserve());
  const auto finish = [&]() -> Result<std::string> {
    COT_TRY(restore.Place(spec.cluster));
    COT_ASSIGN(const std::uint64_t rows, restore.Fill(backup, from));
    COT_ASSIGN(const std::string notes, restore.Publish());
    // Nodes notice a version that SQL has not written when they renew their leases on it.
    SleepFor(sql::CatalogLease::kTerm + 100ms);
    return fmt::format("Restored table {}.{} in {}: {} rows, equal to the backup.\n{}",
                       sql::Quoted(request.schema), sql::Quoted(request.name), from.name, rows,
                       notes);
  };
  Result<std::string> done = finish();
  if (!done) restore.Abandon();
  return done;
}

}  // namespace coterie::cli
