// The rows go into a table with a temporary name, which gets its real one when it is complete.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "backup/cql_records.h"
#include "backup/restore_target.h"
#include "backup/selective_restore.h"
#include "client/keyspace_view.h"
#include "client/listed.h"
#include "cql/schema/define.h"
#include "model/tables/keys.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

constexpr std::size_t kCqlTableNameBytesMax = 222;

using SchemaEdit = std::function<Status(cql::Keyspace& schema)>;

/// Applies `edit` to the newest schema, again if a client has changed it meanwhile.
Status EditCqlSchema(RestoreTarget& target, const SchemaEdit& edit) {
  const std::string key(node::backup::kSchemaKey);
  for (int attempt = 0; attempt < kSchemaChangeAttemptsMax; ++attempt) {
    COT_ASSIGN(const std::vector<std::string> records, target.Read({key}));
    std::optional<std::string> before;
    if (!records.empty()) before = records.front();
    COT_ASSIGN(cql::Keyspace schema, DecodeCqlSchema(target.declared(), before));
    COT_TRY(edit(schema));
    ConditionalWrite write;
    write.expected.push_back({key, before});
    write.writes.push_back({key, node::backup::EncodeSchemaRecord(cql::EncodeSchema(schema))});
    COT_ASSIGN(const bool applied, target.WriteIf(write));
    if (applied) return Ok();
  }
  return Fail(ErrorCode::kContended, "Clients keep changing the schema.");
}

class CqlTableRestore {
 public:
  CqlTableRestore(const cql::Keyspace& source, const cql::Table& table, std::string name,
                  std::uint64_t random)
      : source_(source),
        table_(table),
        name_(std::move(name)),
        staging_(fmt::format("restoring_{:016x}", random)) {}

  /// Adds the table under its temporary name, with new IDs, and the types that it needs.
  Status Stage(cql::Keyspace& schema) {
    if (schema.tables.contains(staging_)) return Ok();  // the response to an attempt was lost
    COT_TRY(CheckNameIsFree(schema));
    for (const auto& [type_name, type] : source_.types) {
      const auto uses = [&type](const cql::Column& column) {
        return cql::UsesType(column.type, type.name);
      };
      if (std::ranges::none_of(table_.columns, uses)) continue;
      if (schema.types.try_emplace(type_name, type).first->second == type) continue;
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The table uses type '{}', which has other fields in this cluster.",
                              type_name));
    }
    cql::Table staged = table_;
    staged.name = staging_;
    staged.views.clear();  // as in SQL, a view is an object of its own
    staged.version.id = staged.created_id = schema.next_table++;
    ids_[tables::TablePrefix(table_.version.id)] = tables::TablePrefix(staged.version.id);
    for (cql::Index& index : staged.indexes) {
      ids_[tables::TablePrefix(index.id)] = tables::TablePrefix(schema.next_table);
      index.id = schema.next_table++;
      index.name = fmt::format("{}_{}", staging_, index.id);
    }
    staged_ = staged;
    schema.tables[staging_] = std::move(staged);
    return Ok();
  }

  /// Writes the rows and index entries, and compares them. Returns how many there are.
  Result<std::uint64_t> Fill(RestoreTarget& target, BackgroundPause& pause, OpenBackup& backup,
                             const BackedUpKeyspace& from) const {
    storage::BackupDigest digest;
    storage::BackupBlockWriter blocks;
    const auto copy = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
      if (record.kind != storage::BackupKind::kTableRow) return true;
      COT_ASSIGN(const std::string bytes, WithNewId(record.bytes));
      pause.Renew();
      if (bytes.empty()) return true;
      const storage::BackupRecord moved{
          .kind = record.kind, .passing = record.passing, .bytes = bytes};
      digest.Add(moved);
      blocks.Add("", moved);
      if (blocks.full()) COT_TRY(target.WriteBlock(blocks.Finish(0, /*ended=*/false)));
      return true;
    };
    COT_TRY(VisitRecords(backup, from.parts, copy));
    while (!blocks.empty()) COT_TRY(target.WriteBlock(blocks.Finish(0, /*ended=*/false)));
    std::vector<std::string> prefixes;
    prefixes.reserve(ids_.size());
    for (const auto& [before, after] : ids_) prefixes.push_back(after);
    if (!from.replayed) COT_TRY(target.Compare(std::move(prefixes), digest));
    COT_TRY(WriteDerivedEntries(target, pause, backup, from, {{table_.version.id, staged_}}));
    return digest.records + digest.passing;
  }

  /// Gives the table and its indexes their real names.
  Status Publish(cql::Keyspace& schema) const {
    const auto named = schema.tables.find(name_);
    if (named != schema.tables.end() && named->second.version.id == staged_.version.id) return Ok();
    COT_TRY(CheckNameIsFree(schema));
    auto staged = schema.tables.extract(staging_);
    if (staged.empty() || staged.mapped().version.id != staged_.version.id ||
        staged.mapped().indexes.size() != table_.indexes.size()) {
      return Fail(ErrorCode::kContended,
                  fmt::format("A client has changed table '{}' during the restore.", staging_));
    }
    cql::Table& restored = schema.tables[name_] = std::move(staged.mapped());
    restored.name = name_;
    for (std::size_t i = 0; i < restored.indexes.size(); ++i) {
      std::string base = table_.indexes[i].name;
      if (base.starts_with(table_.name + "_")) base.replace(0, table_.name.size(), name_);
      std::string free = base;
      for (int n = 1; schema.FindIndexed(free) != nullptr; ++n)
        free = fmt::format("{}_{}", base, n);
      restored.indexes[i].name = std::move(free);
    }
    return Ok();
  }

  const std::string& staging() const { return staging_; }

 private:
  Status CheckNameIsFree(const cql::Keyspace& schema) const {
    if (!schema.HasTableOrView(name_)) return Ok();
    return Fail(ErrorCode::kNotEmpty,
                fmt::format("Table '{}' exists. Drop it, or pass --as NAME.", name_));
  }

  /// "": the record is of another table.
  Result<std::string> WithNewId(std::string_view record) const {
    COT_ASSIGN(CqlRowRecord row, CqlRowRecord::Decode(record));
    for (tables::RecordUpdate& update : row.write.records) {
      const auto id = ids_.find(update.key.substr(0, tables::kTableBytes));
      if (id == ids_.end()) return "";
      update.key.replace(0, tables::kTableBytes, id->second);
    }
    return row.Encode();
  }

  const cql::Keyspace& source_;
  const cql::Table& table_;
  const std::string name_;
  const std::string staging_;
  cql::Table staged_;
  std::map<std::string, std::string> ids_;  // as key prefixes: from the backup's to the new ones
};

}  // namespace

Result<std::string> RestoreCqlTable(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name) {
  COT_ASSIGN(const cql::Keyspace source, ReadCqlSchema(backup, from));
  const auto found = source.tables.find(spec.table);
  if (found == source.tables.end()) {
    std::vector<std::string> names;
    names.reserve(source.tables.size());
    for (const auto& [each, table] : source.tables) names.push_back(each);
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("The backup of '{}' has no table '{}'. Tables: {}.", from.name,
                            spec.table, names.empty() ? "none" : Listed(names)));
  }
  const std::string& to = name.empty() ? spec.table : name;
  if (const auto valid = cql::CheckName("Table", to, kCqlTableNameBytesMax); !valid)
    return Fail(ErrorCode::kInvalidArgument, valid.error().message + ".");
  COT_ASSIGN(Json declared, FindOrCreateKeyspace(spec, backup, from));
  // An index entry lies in the shard of its row.
  COT_ASSIGN(const keyspace::Promise saved, PromiseFromJson(from.declared));
  COT_ASSIGN(const keyspace::Promise present, PromiseFromJson(declared));
  if (present.shards != saved.shards) {
    return Fail(
        ErrorCode::kInvalidArgument,
        fmt::format("Keyspace '{}' has another number of shards than in the backup.", from.name));
  }
  RestoreTarget target(spec, session, std::move(declared));
  COT_TRY(target.CatchUp());
  CqlTableRestore restore(source, found->second, to, session.world().random().Next());
  COT_TRY(EditCqlSchema(target, [&](cql::Keyspace& schema) { return restore.Stage(schema); }));
  const auto finish = [&]() -> Result<std::uint64_t> {
    COT_TRY(spec.pause.Add(from.name));
    COT_ASSIGN(const std::uint64_t count, restore.Fill(target, spec.pause, backup, from));
    COT_TRY(EditCqlSchema(target, [&](cql::Keyspace& schema) { return restore.Publish(schema); }));
    return count;
  };
  const Result<std::uint64_t> records = finish();
  if (records) {
    return fmt::format("Restored table {}.{}: {} {}.\n", source.name, to, *records,
                       from.replayed ? "records and archived writes, which were not compared"
                                     : "rows and index entries, equal to the backup");
  }
  const Status dropped = EditCqlSchema(target, [&](cql::Keyspace& schema) {
    schema.tables.erase(restore.staging());
    return Ok();
  });
  if (dropped) return std::unexpected(records.error());
  return PartlyApplied(records.error(), fmt::format("Drop the unfinished table {}.{}.", source.name,
                                                    restore.staging()));
}

}  // namespace coterie::cli
