#include "cql/index.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "cql/types/key.h"
#include "model/tables/row_writer.h"

namespace coterie::cql {
namespace {

using ast::IndexTarget;
using runtime::Task;
using tables::ReadReply;
using tables::ReadRequest;

/// Begins an entry's clustering key, since a token may begin with any byte.
constexpr char kEntryMark = '0';
constexpr Knob kEntriesAtOnce("cql_index_entries", 100);
constexpr Knob kBuiltRowsAtOnce("cql_index_build_rows", 1000);

/// Entries with one value are one partition of the index, in the shard of their rows.
std::string EntryPartition(std::string_view key) { return tables::PartitionId(0, key); }

/// Whether one entry stands for a whole partition.
bool IsOfPartitions(const Column& column) {
  return column.is_static() || column.kind == Column::Kind::kPartitionKey;
}

/// `path` is the cell's. Each element has its own, as its TTL may differ from the others'.
std::string EntryPath(const tables::Cell& cell) { return cell.path.value_or(""); }

std::string KeyOfCell(const Index& index, const Type& type, const tables::Cell& cell) {
  if (!cell.path) return KeyOf(type, cell.value);
  if (type.id == TypeId::kSet || index.target == IndexTarget::kKeys) return *cell.path;
  const std::string value = KeyOf(type.parts.back(), ElementValue(type, cell.value));
  return index.target == IndexTarget::kEntries ? *cell.path + value : value;
}

std::string KeyOfFilter(const Filter& filter) {
  const Restriction& restriction = *filter.restriction;
  const Type& type = restriction.column().type;
  const std::string& value = *filter.values.front();
  if (filter.key) return KeyOf(type.parts.front(), *filter.key) + KeyOf(type.parts.back(), value);
  if (restriction.op == ast::Operator::kEqual) return KeyOf(type, value);
  return KeyOf(
      restriction.op == ast::Operator::kContainsKey ? type.parts.front() : type.parts.back(),
      value);
}

/// Splits an entry's clustering key into the partition and the clustering key of its row.
std::pair<std::string_view, std::string_view> TargetOf(const tables::Row& entry) {
  const std::string_view target = std::string_view(entry.clustering).substr(1);
  std::string_view clustering = target.substr(std::min(tables::kTokenBytes, target.size()));
  GetLengthPrefixed(clustering);
  return {target.substr(0, target.size() - clustering.size()), clustering};
}

/// The cells of an entry for `key` that are older than every cell of its row with that key.
std::vector<tables::Cell> StaleCells(const Table& table, const Index& index, std::string_view key,
                                     const tables::Row& entry, const tables::Partition& found) {
  const Column& column = table.ColumnById(index.column);
  const auto row = std::ranges::find(found.rows, TargetOf(entry).second, &tables::Row::clustering);
  const RowView view(table, found.id, found.statics, row == found.rows.end() ? nullptr : &*row);
  tables::Timestamp oldest = INT64_MAX;
  for (const tables::Cell& cell : view.CellsOf(column)) {
    if (KeyOfCell(index, column.type, cell) == key) oldest = std::min(oldest, cell.timestamp);
  }
  std::vector<tables::Cell> stale;
  for (const tables::Cell& cell : entry.cells) {
    if (cell.timestamp < oldest) stale.push_back(cell);
  }
  return stale;
}

/// Entries of one shard that seemed stale to a lookup.
struct StaleCandidates {
  KeyspacePtr keyspace;
  const Table* table = nullptr;
  const Index* index = nullptr;
  std::string key;
  std::uint64_t now_s = 0;
  std::vector<tables::Row> entries{};
};

/// Deletes the candidates that are stale according to all replicas. Fewer would not do: a repair
/// can bring an entry before its row, and a deleted entry never comes back. A newer write of the
/// same value survives, since each deletion has the timestamp of its entry.
Task<void> DeleteStale(Engine* engine, StaleCandidates candidates) {
  const Keyspace& keyspace = *candidates.keyspace;
  const Table& table = *candidates.table;
  const Index& index = *candidates.index;
  node::TableWrite write{.keyspace = keyspace.stored_name,
                         .partition = std::string(TargetOf(candidates.entries.front()).first)};
  if (engine->tables().CountReachable(write.keyspace, write.partition) < keyspace.replicas)
    co_return;
  for (const tables::Row& entry : candidates.entries) {
    tables::ReadRequest read{.table = table.version,
                             .from = std::string(TargetOf(entry).first),
                             .single = true,
                             .now_s = candidates.now_s};
    read.slices.assign(table.ColumnById(index.column).is_static() ? 0 : 1,
                       tables::PrefixSlice(std::string(TargetOf(entry).second)));
    Result<ReadReply> reply = co_await engine->tables().Read(
        write.keyspace, &read, node::AnyReplicas(keyspace.replicas), engine->Deadline());
    if (!reply) break;
    reply->partitions.resize(1);
    tables::RowWriter writer(write.request, index.id, EntryPartition(candidates.key),
                             entry.clustering);
    for (const tables::Cell& cell :
         StaleCells(table, index, candidates.key, entry, reply->partitions.front())) {
      writer.DeleteElement(0, EntryPath(cell), {cell.timestamp, candidates.now_s});
    }
  }
  if (!write.request.empty())
    std::ignore = co_await engine->tables().Write(&write, engine->Deadline());
}

/// Reads the rows that the entries of one partition name.
Task<Result<tables::Partition>> ReadTargets(Engine* engine, const IndexLookup* lookup,
                                            const ReadRequest* request,
                                            std::span<const tables::Row> entries,
                                            StaleCandidates* stale) {
  const Column& column = lookup->filter->restriction->column();
  ReadRequest read = *request;
  read.single = true;
  read.from = TargetOf(entries.front()).first;
  if (read.from != request->from) read.resume.reset();
  const bool all_slices = read.slices == std::vector{tables::Slice()};
  if (!IsOfPartitions(column)) {
    read.slices.clear();
    for (const tables::Row& entry : entries) {
      const std::string clustering(TargetOf(entry).second);
      const bool wanted = std::ranges::any_of(request->slices, [&](const tables::Slice& slice) {
        return slice.begin <= clustering && clustering < slice.end;
      });
      if (wanted) read.slices.push_back(tables::PrefixSlice(clustering));
    }
  }
  COT_CO_ASSIGN(ReadReply reply,
                co_await engine->tables().Read(lookup->keyspace->stored_name, &read,
                                               lookup->quorums, engine->Deadline()));
  tables::Partition found = reply.partitions.empty() ? tables::Partition{.id = read.from}
                                                     : std::move(reply.partitions.front());
  const bool sees_all = column.is_static() || (all_slices && !found.resume);
  if (!sees_all || column.is_key()) co_return found;
  for (const tables::Row& entry : entries) {
    if (!StaleCells(*lookup->table, *lookup->index, stale->key, entry, found).empty())
      stale->entries.push_back(entry);
  }
  co_return found;
}

}  // namespace

void AddIndexEntries(tables::WriteRequest& request, const Table& table, const Index& index,
                     std::string_view partition, const tables::Row& row, bool is_static,
                     const std::optional<tables::WriteTime>& cleared) {
  const Column& column = table.ColumnById(index.column);
  // A value that is written again under another path would make its entry grow without bound.
  const bool clears =
      cleared && column.type.id != TypeId::kSet && index.target == IndexTarget::kValues;
  const auto add = [&](const std::string& key, std::string_view path,
                       const tables::WriteTime& time) {
    const std::string target =
        kEntryMark + std::string(partition) + (IsOfPartitions(column) ? "" : row.clustering);
    tables::RowWriter entry(request, index.id, EntryPartition(key), target);
    if (clears) entry.Delete(0, *cleared);
    entry.SetElement(0, path, "", time);
  };
  if (!column.is_key()) {
    for (const tables::Cell& cell : row.cells) {
      if (cell.column != column.id) continue;
      add(KeyOfCell(index, column.type, cell), EntryPath(cell),
          {.timestamp = cell.timestamp, .expires_s = cell.expires_s});
    }
    return;
  }
  if (row.empty() || (is_static && !IsOfPartitions(column))) return;
  // Any cell keeps the row alive, so this entry has no TTL.
  const Value value = RowView(table, partition, row, is_static ? nullptr : &row).Get(column);
  add(KeyOf(column.type, *value), "", {});
}

const Index* FindIndex(const Table& table, const Restriction& restriction) {
  if (restriction.is_tuple) return nullptr;
  for (const Index& index : table.indexes) {
    if (index.column != restriction.column().id) continue;
    const bool fits =
        restriction.key                                 ? index.target == IndexTarget::kEntries
        : restriction.op == ast::Operator::kContains    ? index.target == IndexTarget::kValues
        : restriction.op == ast::Operator::kContainsKey ? index.target == IndexTarget::kKeys
                                                        : restriction.op == ast::Operator::kEqual;
    if (fits) return &index;
  }
  return nullptr;
}

Task<Result<ReadReply>> ReadByIndex(Engine* engine, const IndexLookup* lookup,
                                    const ReadRequest* request) {
  const std::string& keyspace = lookup->keyspace->stored_name;
  const bool of_partitions = IsOfPartitions(lookup->filter->restriction->column());
  const tables::Slice range{
      kEntryMark + request->from + (of_partitions ? "" : request->resume.value_or("")),
      request->to.empty() ? tables::Slice().end : kEntryMark + request->to};
  const ReadRequest read{.table = {lookup->index->id, request->table.revision},
                         .from = EntryPartition(KeyOfFilter(*lookup->filter)),
                         .single = true,
                         .slices = {range},
                         .rows_max = static_cast<std::uint32_t>(kEntriesAtOnce.value()),
                         .now_s = request->now_s};
  COT_CO_ASSIGN(ReadReply listed,
                co_await engine->tables().ReadShard(keyspace, request->from, &read, lookup->quorums,
                                                    engine->Deadline()));
  const tables::Partition entries =
      listed.partitions.empty() ? tables::Partition() : std::move(listed.partitions.front());
  ReadReply reply;
  StaleCandidates stale{lookup->keyspace, lookup->table, lookup->index,
                        KeyOfFilter(*lookup->filter), request->now_s};
  for (std::span rest(entries.rows);
       !rest.empty() && (reply.partitions.empty() || !reply.partitions.back().resume);) {
    const auto other = std::ranges::find_if(rest, [&](const tables::Row& entry) {
      return TargetOf(entry).first != TargetOf(rest.front()).first;
    });
    const auto count = static_cast<std::size_t>(other - rest.begin());
    COT_CO_ASSIGN(tables::Partition found,
                  co_await ReadTargets(engine, lookup, request, rest.first(count), &stale));
    reply.partitions.push_back(std::move(found));
    rest = rest.subspan(count);
  }
  // What is skipped while another cleanup runs is found again by a later lookup.
  if (!stale.entries.empty() && engine->index_cleanup().empty())
    engine->index_cleanup().Spawn(DeleteStale(engine, std::move(stale)));
  const bool ends_in_partition = !reply.partitions.empty() && reply.partitions.back().resume;
  if (entries.resume && !ends_in_partition) {
    const tables::Row last{.clustering = entries.resume->substr(0, entries.resume->size() - 1)};
    const auto [partition, clustering] = TargetOf(last);
    if (reply.partitions.empty() || reply.partitions.back().id != partition)
      reply.partitions.push_back({.id = std::string(partition)});
    if (!of_partitions) reply.partitions.back().resume = tables::ResumeAfter(clustering, false);
  }
  if (entries.resume || ends_in_partition) {
    // The caller continues here if it wants no more rows of the last partition.
    reply.next = reply.partitions.back().id + tables::kAfterPrefix;
    co_return reply;
  }
  const node::View view = engine->tables().directory().Find(keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, keyspace);
  std::string next = node::NextShardBound(*view.keyspace, request->from);
  if (!next.empty() && (request->to.empty() || next < request->to)) reply.next = std::move(next);
  co_return reply;
}

Task<Status> BuildIndex(Engine* engine, KeyspacePtr keyspace, const Table* table,
                        const Index* index) {
  ReadRequest read{.table = table->version,
                   .rows_max = static_cast<std::uint32_t>(kBuiltRowsAtOnce.value())};
  for (;;) {
    read.now_s = static_cast<std::uint64_t>(engine->tables().NextTimestamp() / 1'000'000);
    // From all replicas, since a write at ONE may be on only one of them.
    COT_CO_ASSIGN(ReadReply reply, co_await engine->tables().Read(
                                       keyspace->stored_name, &read,
                                       node::AnyReplicas(keyspace->replicas), engine->Deadline()));
    node::TableWrite write{keyspace->stored_name,
                           read.from,
                           {.tables = {table->version}},
                           node::AnyReplicas(keyspace->replicas)};
    read.resume.reset();
    for (const tables::Partition& partition : reply.partitions) {
      AddIndexEntries(write.request, *table, *index, partition.id, partition.statics, true);
      for (const tables::Row& row : partition.rows)
        AddIndexEntries(write.request, *table, *index, partition.id, row, false);
      if (!partition.resume) continue;
      reply.next = partition.id;
      read.resume = partition.resume;
      break;
    }
    if (!write.request.empty())
      COT_CO_TRY(co_await engine->tables().Write(&write, engine->Deadline()));
    if (!reply.next) co_return Ok();
    read.from = std::move(*reply.next);
    co_await runtime::Yield(engine->world().executor());
  }
}

}  // namespace coterie::cql
