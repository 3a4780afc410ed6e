#include "backup/cql_records.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/varint_reader.h"
#include "client/keyspace_view.h"
#include "cql/index.h"
#include "cql/view_entries.h"
#include "crdt/lww_map.h"
#include "model/tables/cell.h"

namespace coterie::cli {
namespace {

/// The inverse of tables::RowWriter::Copy.
Result<tables::Row> CopiedRow(const tables::WriteRequest& write) {
  tables::Row row;
  for (const tables::RecordUpdate& update : write.records) {
    const auto key = tables::ParseRecordKey(update.key);
    if (!key) return Fail(ErrorCode::kDamagedBackup, "the key of a row");
    row.clustering = key->clustering;
    crdt::LwwReader fields(update.fields);
    for (crdt::LwwField field; fields.Next(field);) {
      const auto stored = tables::DecodeCell(field.value);
      if (!stored) return Fail(ErrorCode::kDamagedBackup, "a cell of a row");
      tables::Cell cell{.value = std::string(stored->value),
                        .timestamp = stored->timestamp,
                        .expires_s = stored->ends_s};
      if (!key->column && field.id == tables::kLiveField) {
        row.marker = std::move(cell);
        continue;
      }
      cell.column = key->column ? *key->column : tables::ColumnOf(field.id);
      if (key->column) cell.path = key->path;
      row.cells.push_back(std::move(cell));
    }
  }
  std::ranges::sort(row.cells, {},
                    [](const auto& cell) { return std::tie(cell.column, cell.path); });
  return row;
}

Result<tables::WriteRequest> DerivedEntries(const RestoredCqlTables& restored,
                                            const tables::WriteRequest& write) {
  tables::WriteRequest entries;
  if (write.records.empty()) return entries;
  const auto key = tables::ParseRecordKey(write.records.front().key);
  if (!key || !restored.contains(key->table)) return entries;
  const cql::Table& table = restored.at(key->table);
  COT_ASSIGN(const tables::Row row, CopiedRow(write));
  const bool is_static = key->kind == tables::RecordKind::kStaticRow;
  for (const cql::Index& index : table.indexes)
    cql::AddIndexEntries(entries, table, index, key->partition, row, is_static);
  for (const cql::View& view : table.views) {
    if (!is_static) cql::AddViewEntry(entries, table, view, key->partition, row);
  }
  return entries;
}

}  // namespace

Result<cql::Keyspace> DecodeCqlSchema(const Json& declared,
                                      const std::optional<std::string>& record) {
  placement::Keyspace stored;
  COT_ASSIGN(stored.promise, PromiseFromJson(declared));
  const std::size_t shards = std::max<std::size_t>(declared["shards"].items().size(), 1);
  stored.shards = placement::ShardList(std::vector<placement::Shard>(shards));
  if (record) {
    std::optional<placement::TableSchema> schema = node::backup::DecodeSchemaRecord(*record);
    if (!schema) return Fail(ErrorCode::kDamagedBackup, "the schema of tables");
    stored.schema = placement::SharedTableSchema(std::move(*schema));
  }
  auto decoded = cql::DecodeSchema(stored);
  if (!decoded) return Fail(ErrorCode::kDamagedBackup, decoded.error().message);
  return std::move(*decoded);
}

Result<cql::Keyspace> ReadCqlSchema(OpenBackup& backup, const BackedUpKeyspace& from) {
  std::optional<std::string> record;
  const auto first = [&record](const storage::BackupRecord& one,
                               const BlockPlace&) -> Result<bool> {
    if (one.kind == storage::BackupKind::kTableSchema) record.emplace(one.bytes);
    return false;
  };
  COT_TRY(VisitRecords(backup, from.parts, first));
  return DecodeCqlSchema(from.declared, record);
}

Result<CqlRowRecord> CqlRowRecord::Decode(std::string_view bytes) {
  VarintReader in(bytes);
  CqlRowRecord record{in.Varint(), std::string(in.View()), tables::GetWriteRequest(in)};
  if (!in.Finished()) return Fail(ErrorCode::kDamagedBackup, "a row of a table");
  return record;
}

std::string CqlRowRecord::Encode() const {
  std::string bytes;
  PutVarint(bytes, shards);
  PutLengthPrefixed(bytes, shard_bound);
  tables::Put(bytes, write);
  return bytes;
}

Status WriteDerivedEntries(RestoreTarget& target, BackgroundPause& pause, OpenBackup& backup,
                           const BackedUpKeyspace& from, RestoredCqlTables restored) {
  std::erase_if(restored, [](const auto& one) {
    return one.second.indexes.empty() && one.second.views.empty();
  });
  // An archive has every write since the backup began, each with its entries.
  if (restored.empty() || from.replayed) return Ok();
  storage::BackupBlockWriter blocks;
  const auto derive = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
    if (record.kind != storage::BackupKind::kTableRow) return true;
    pause.Renew();
    COT_ASSIGN(CqlRowRecord row, CqlRowRecord::Decode(record.bytes));
    COT_ASSIGN(tables::WriteRequest entries, DerivedEntries(restored, row.write));
    // One record each, because the entries of a large collection would exceed a block.
    for (tables::RecordUpdate& entry : entries.records) {
      row.write.records.clear();
      row.write.records.push_back(std::move(entry));
      blocks.Add("", {.kind = record.kind, .bytes = row.Encode()});
      if (blocks.full()) COT_TRY(target.WriteBlock(blocks.Finish(0, /*ended=*/false)));
    }
    return true;
  };
  COT_TRY(VisitRecords(backup, from.parts, derive));
  while (!blocks.empty()) COT_TRY(target.WriteBlock(blocks.Finish(0, /*ended=*/false)));
  return Ok();
}

Status WriteDerivedEntries(RestoreTarget& target, BackgroundPause& pause, OpenBackup& backup,
                           const BackedUpKeyspace& from) {
  COT_ASSIGN(const cql::Keyspace schema, ReadCqlSchema(backup, from));
  RestoredCqlTables restored;
  for (const auto& [name, table] : schema.tables) restored.emplace(table.version.id, table);
  return WriteDerivedEntries(target, pause, backup, from, std::move(restored));
}

}  // namespace coterie::cli
