#include "cql/view_entries.h"

#include <algorithm>
#include <utility>

#include "cql/modify.h"
#include "cql/types/key.h"
#include "model/tables/token.h"

namespace coterie::cql {

using runtime::Task;

namespace {

constexpr std::uint32_t kViewEntriesSwept = 100;

/// nullopt: a column of the view's key has no value in `row`, or one that is too long.
std::optional<std::string> ViewEntryKeyOf(const Table& base, const Table& view,
                                          std::string_view partition, const tables::Row& row) {
  const RowView values(base, partition, row, &row);
  // An entry's key must not depend on the scale with which a clustering value was last written.
  const tables::Row bare{.clustering = row.clustering};
  const RowView keys(base, partition, bare, &bare);
  std::vector<std::string> parts;
  std::string clustering;
  for (const Column& column : std::span(view.columns).first(view.key_columns())) {
    const Column& source = base.ColumnById(column.id);
    Value value = (source.is_key() ? keys : values).Get(source);
    if (!value || value->size() > UINT16_MAX) return std::nullopt;
    if (column.kind == Column::Kind::kClustering) {
      AppendKey(clustering, column.type, *value, column.descending);
    } else {
      parts.push_back(std::move(*value));
    }
  }
  const std::string key = JoinPartitionKey(parts);
  return tables::EncodeViewEntry(
      {tables::PartitionId(tables::TokenOf(key), key), clustering, partition, row.clustering});
}

/// Each deletion has the timestamp of its cell, so a newer write with the same key survives.
void DeleteViewEntry(tables::WriteRequest& request, const ViewAccess& access,
                     const tables::Row& entry) {
  tables::RowWriter writer(request, access.of.view->table.version.id, ViewEntryPartition(),
                           entry.clustering);
  // Only a deletion of the whole row can have ended the table's marker before the entry's.
  if (entry.marker) writer.DeleteRow({entry.marker->timestamp, access.now_s});
  for (const tables::Cell& cell : entry.cells) {
    const tables::WriteTime time{cell.timestamp, access.now_s};
    cell.path ? writer.DeleteElement(cell.column, *cell.path, time)
              : writer.Delete(cell.column, time);
  }
}

}  // namespace

std::string ViewEntryPartition() { return tables::PartitionId(tables::kIndexToken, ""); }

void AddViewEntry(tables::WriteRequest& request, const Table& base, const View& view,
                  std::string_view partition, const tables::Row& row) {
  // With a regular column in the view's key, only that column's cell keeps the row alive.
  const tables::Row* source = &row;
  tables::Row keyed{.clustering = row.clustering};
  for (const Column& column : std::span(view.table.columns).first(view.table.key_columns())) {
    if (base.ColumnById(column.id).is_key()) continue;
    source = &keyed;
    const auto cell = std::ranges::find(row.cells, column.id, &tables::Cell::column);
    if (cell != row.cells.end()) keyed.cells.push_back(*cell);
  }
  const std::optional<std::string> key = ViewEntryKeyOf(base, view.table, partition, keyed);
  if (!key) return;
  tables::Row entry{.marker = source->marker};
  for (const tables::Cell& cell : source->cells)
    entry.cells.push_back({cell.column, cell.path, "", cell.timestamp, cell.expires_s});
  tables::RowWriter(request, view.table.version.id, ViewEntryPartition(), *key).Copy(entry);
}

Task<Result<std::optional<tables::Row>>> ReadBaseRow(const ViewAccess* access,
                                                     const tables::Row* entry,
                                                     node::Quorums quorums) {
  const auto key = tables::ParseViewEntry(entry->clustering);
  if (!key) co_return Fail(ErrorCode::kMalformed, "an entry of a materialized view");
  const Table& base = *access->of.base;
  const tables::ReadRequest read{.table = base.version,
                                 .from = std::string(key->base_partition),
                                 .single = true,
                                 .slices = {tables::PrefixSlice(std::string(key->base_clustering))},
                                 .now_s = access->now_s};
  COT_CO_ASSIGN(tables::ReadReply reply, co_await access->engine->tables().Read(
                                             access->keyspace->stored_name, &read,
                                             std::move(quorums), access->engine->Deadline()));
  if (reply.partitions.empty() || reply.partitions.front().rows.empty()) co_return std::nullopt;
  tables::Row& row = reply.partitions.front().rows.front();
  if (!IsLive(base, row) ||
      ViewEntryKeyOf(base, access->of.view->table, read.from, row) != entry->clustering)
    co_return std::nullopt;
  co_return std::move(row);
}

// Fewer replicas would not do: a repair can bring an entry before its row.
Task<void> DeleteStaleViewEntries(ViewAccess access, std::vector<tables::Row> entries) {
  const Keyspace& keyspace = *access.keyspace;
  node::TableClient& client = access.engine->tables();
  std::vector<node::TableWrite> writes;
  for (const tables::Row& entry : entries) {
    const auto key = tables::ParseViewEntry(entry.clustering);
    if (!key || !CanDeleteEntries(*access.engine, keyspace, key->base_partition)) continue;
    const auto row = co_await ReadBaseRow(&access, &entry, node::AnyReplicas(keyspace.replicas));
    if (!row) break;
    if (!*row)
      DeleteViewEntry(WriteFor(writes, keyspace, std::string(key->base_partition)).request, access,
                      entry);
  }
  if (!writes.empty()) std::ignore = co_await client.WriteAll(&writes, access.engine->Deadline());
}

Task<Result<SweptEntries>> SweepView(Engine* engine, KeyspacePtr keyspace, ViewRef of,
                                     IndexPosition* position) {
  const ViewAccess access{engine, keyspace, of,
                          static_cast<std::uint64_t>(engine->tables().NextTimestamp() / 1'000'000)};
  const tables::ReadRequest read{.table = of.view->table.version,
                                 .from = ViewEntryPartition(),
                                 .single = true,
                                 .resume = position->resume,
                                 .rows_max = kViewEntriesSwept,
                                 .now_s = access.now_s};
  std::string next_shard;
  COT_CO_ASSIGN(
      tables::ReadReply listed,
      co_await engine->tables().ReadShard(keyspace->stored_name, position->shard, &read,
                                          node::AnyReplicas(1), engine->Deadline(), &next_shard));
  listed.partitions.resize(1);
  tables::Partition& entries = listed.partitions.front();
  std::vector<tables::Row> stale;
  for (tables::Row& entry : entries.rows) {
    const auto row = co_await ReadBaseRow(&access, &entry, node::AnyReplicas(1));
    if (!row && row.error().code != ErrorCode::kTooLarge) co_return std::unexpected(row.error());
    if (row && !*row) stale.push_back(std::move(entry));
  }
  const SweptEntries swept{entries.rows.size(), stale.size()};
  co_await DeleteStaleViewEntries(access, std::move(stale));
  if (!entries.resume) position->shard = std::move(next_shard);
  position->resume = std::move(entries.resume);
  co_return swept;
}

}  // namespace coterie::cql
