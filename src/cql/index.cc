#include "cql/index.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "cql/read_steps.h"
#include "cql/types/key.h"
#include "cql/view_entries.h"
#include "model/tables/row_writer.h"
#include "model/tables/token.h"
#include "runtime/jobs.h"

namespace coterie::cql {
namespace {

using ast::IndexTarget;
using runtime::Task;
using tables::ReadReply;
using tables::ReadRequest;

/// Begins an entry's clustering key, since a token may begin with any byte.
constexpr char kEntryMark = tables::kIndexEntryMark;
constexpr Knob kEntriesAtOnce("cql_index_entries", 100);
constexpr Knob kBuiltRowsAtOnce("cql_index_build_rows", 1000);
constexpr Knob kLookupBytesMax("cql_index_lookup_bytes", 1U << 20, 64);

/// Entries with one value are one partition of the index, in the shard of their rows.
std::string EntryPartition(std::string_view key) {
  return tables::PartitionId(tables::kIndexToken, key);
}

/// Whether one entry stands for a whole partition.
bool IsOfPartitions(const Column& column) {
  return column.is_static() || column.kind == Column::Kind::kPartitionKey;
}

/// `path` is the cell's. Each element has its own, as its TTL may differ from the others'.
std::string EntryPath(const tables::Cell& cell) { return cell.path.value_or(""); }

std::string KeyOfCell(const Index& index, const Type& type, const tables::Cell& cell) {
  if (!cell.path) return KeyOf(type, Analyze(Analyzer(index), cell.value));
  if (type.id == TypeId::kSet || index.target == IndexTarget::kKeys) return *cell.path;
  const std::string value = KeyOf(type.parts.back(), ElementValue(type, cell.value));
  return index.target == IndexTarget::kEntries ? *cell.path + value : value;
}

std::string KeyOfFilter(const Filter& filter) {
  const Restriction& restriction = *filter.restriction;
  const Type& type = restriction.column().type;
  const std::string& value = *filter.values.front();
  if (restriction.text_index != nullptr)
    return KeyOf(type, Analyze(Analyzer(*restriction.text_index), value));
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
  std::uint64_t now_s = 0;
  std::vector<std::pair<std::string, tables::Row>> entries{};  ///< each with its key
};

/// The cells of an entry that are stale according to so many replicas of its row.
Task<Result<std::vector<tables::Cell>>> ReadStaleCells(Engine* engine, const StaleCandidates* of,
                                                       std::string_view key,
                                                       const tables::Row* entry,
                                                       std::uint32_t replicas) {
  const Table& table = *of->table;
  tables::ReadRequest read{.table = table.version,
                           .from = std::string(TargetOf(*entry).first),
                           .single = true,
                           .now_s = of->now_s};
  read.slices.assign(table.ColumnById(of->index->column).is_static() ? 0 : 1,
                     tables::PrefixSlice(std::string(TargetOf(*entry).second)));
  COT_CO_ASSIGN(ReadReply reply,
                co_await engine->tables().Read(of->keyspace->stored_name, &read,
                                               node::AnyReplicas(replicas), engine->Deadline()));
  reply.partitions.resize(1);
  co_return StaleCells(table, *of->index, key, *entry, reply.partitions.front());
}

/// Deletes the candidates that are stale according to all replicas. Fewer would not do: a repair
/// can bring an entry before its row, and a deleted entry never comes back. A newer write of the
/// same value survives, since each deletion has the timestamp of its entry.
Task<void> DeleteStale(Engine* engine, StaleCandidates candidates) {
  const Keyspace& keyspace = *candidates.keyspace;
  node::TableWrite write{
      .keyspace = keyspace.stored_name,
      .first_shard = keyspace.first_shard,
      .partition = std::string(TargetOf(candidates.entries.front().second).first)};
  if (!CanDeleteEntries(*engine, keyspace, write.partition)) co_return;
  for (const auto& [key, entry] : candidates.entries) {
    const auto stale = co_await ReadStaleCells(engine, &candidates, key, &entry, keyspace.replicas);
    if (!stale) break;
    tables::RowWriter writer(write.request, candidates.index->id, EntryPartition(key),
                             entry.clustering);
    for (const tables::Cell& cell : *stale) {
      writer.DeleteElement(0, EntryPath(cell), {cell.timestamp, candidates.now_s});
    }
  }
  if (!write.request.empty())
    std::ignore = co_await engine->tables().Write(&write, engine->Deadline());
}

/// Reads the rows that the entries of one partition name.
Task<Result<tables::Partition>> ReadTargets(Engine* engine, const IndexLookup* lookup,
                                            const ReadRequest* request,
                                            std::span<const IndexEntry> entries,
                                            StaleCandidates* stale) {
  const Column& column = lookup->filter->restriction->column();
  ReadRequest read = *request;
  read.single = true;
  read.from = TargetOf(*entries.front().row).first;
  if (read.from != request->from) read.resume.reset();
  const bool all_slices = read.slices == std::vector{tables::Slice()};
  if (!IsOfPartitions(column)) {
    read.slices.clear();
    for (const IndexEntry& entry : entries) {
      const std::string clustering(TargetOf(*entry.row).second);
      const bool wanted = std::ranges::any_of(request->slices, [&](const tables::Slice& slice) {
        return slice.begin <= clustering && clustering < slice.end;
      });
      const bool repeated = !read.slices.empty() && read.slices.back().begin == clustering;
      if (wanted && !repeated) read.slices.push_back(tables::PrefixSlice(clustering));
    }
  }
  COT_CO_ASSIGN(ReadReply reply,
                co_await engine->tables().Read(lookup->keyspace->stored_name, &read,
                                               lookup->quorums, engine->Deadline()));
  tables::Partition found = reply.partitions.empty() ? tables::Partition{.id = read.from}
                                                     : std::move(reply.partitions.front());
  const bool sees_all = column.is_static() || (all_slices && !found.resume);
  if (!sees_all || column.is_key()) co_return found;
  for (const auto& [key, entry] : entries) {
    if (!StaleCells(*lookup->table, *lookup->index, key, *entry, found).empty())
      stale->entries.emplace_back(key, *entry);
  }
  co_return found;
}

std::vector<std::span<const IndexEntry>> ByPartition(std::span<const IndexEntry> entries) {
  std::vector<std::span<const IndexEntry>> groups;
  while (!entries.empty()) {
    const auto other = std::ranges::find_if(entries, [&](const IndexEntry& entry) {
      return TargetOf(*entry.row).first != TargetOf(*entries.front().row).first;
    });
    groups.emplace_back(entries.begin(), other);
    entries = {other, entries.end()};
  }
  return groups;
}

/// Reads partitions until the reply is full. Returns whether the reply covers all the entries.
Task<Result<bool>> ReadAllTargets(Engine* engine, const IndexLookup* lookup,
                                  const ReadRequest* request, std::span<const IndexEntry> entries,
                                  ReadReply* reply) {
  const std::vector<std::span<const IndexEntry>> groups = ByPartition(entries);
  StaleCandidates stale{lookup->keyspace, lookup->table, lookup->index, request->now_s};
  const auto read = [&](std::size_t i) {
    return ReadTargets(engine, lookup, request, groups[i], &stale);
  };
  std::size_t bytes = 0;
  bool cut = false;
  while (reply->partitions.size() < groups.size() && bytes < kLookupBytesMax.value() && !cut) {
    const std::size_t done = reply->partitions.size();
    auto found = co_await ReadNextBatch<tables::Partition>(&engine->world().executor(), done,
                                                           groups.size() - done, &read);
    for (std::size_t i = 0; i < found.size() && !cut; ++i) {
      COT_CO_ASSIGN(tables::Partition partition, std::move(found[i]));
      bytes += partition.Bytes();
      cut = partition.resume.has_value();
      reply->partitions.push_back(std::move(partition));
    }
  }
  // What is skipped while another cleanup runs is found again by a later lookup.
  if (!stale.entries.empty() && engine->index_cleanup().empty())
    engine->index_cleanup().Spawn(DeleteStale(engine, std::move(stale)));
  co_return !cut && reply->partitions.size() == groups.size();
}

void AddMissingEntries(tables::WriteRequest& request, const Table& table,
                       const tables::Partition& partition) {
  for (const Index& index : table.indexes) {
    if (index.built) continue;
    AddIndexEntries(request, table, index, partition.id, partition.statics, true);
    for (const tables::Row& row : partition.rows)
      AddIndexEntries(request, table, index, partition.id, row, false);
  }
  for (const View& view : table.views) {
    if (view.built) continue;
    for (const tables::Row& row : partition.rows)
      AddViewEntry(request, table, view, partition.id, row);
  }
}

/// Tokens are uniform, so the part of the ring that is done tells how many rows are left.
runtime::JobProgress BuildProgress(std::string_view next, std::uint64_t rows, std::uint64_t done) {
  constexpr int kRingBits = 16;
  const std::uint64_t parts_done = (GetBigEndian64(next).value_or(0) >> (64 - kRingBits)) + 1;
  const std::uint64_t parts = std::uint64_t{1} << kRingBits;
  return {.done = std::max<std::uint64_t>(done, 1),
          .backlog = rows * (parts - parts_done) / parts_done,
          .position = fmt::format("{}% of the tokens", 100 * parts_done / parts)};
}

}  // namespace

void AddIndexEntries(tables::WriteRequest& request, const Table& table, const Index& index,
                     std::string_view partition, const tables::Row& row, bool is_static,
                     const std::optional<tables::WriteTime>& cleared) {
  if (index.scans) return;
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
    if (index.column != restriction.column().id || index.scans) continue;
    const bool fits =
        restriction.key                                 ? index.target == IndexTarget::kEntries
        : restriction.op == ast::Operator::kContains    ? index.target == IndexTarget::kValues
        : restriction.op == ast::Operator::kContainsKey ? index.target == IndexTarget::kKeys
                                                        : restriction.op == ast::Operator::kEqual;
    if (fits) return &index;
  }
  return nullptr;
}

bool CanDeleteEntries(Engine& engine, const Keyspace& keyspace, std::string_view partition) {
  return engine.tables().CountReachable(keyspace.stored_name, partition) >= keyspace.replicas;
}

std::optional<tables::EntrySource> SourceForSkipping(const Table& table, const Index* index) {
  if (index == nullptr) return tables::EntrySource{.table = table.version.id};
  const Column& column = table.ColumnById(index->column);
  if (column.is_key()) return std::nullopt;  // its entries have no timestamp
  return tables::EntrySource{
      .table = table.version.id, .column = column.id, .is_static = column.is_static()};
}

tables::Slice EntriesOfRequest(const IndexLookup& lookup, const ReadRequest& request) {
  const bool of_partitions = IsOfPartitions(lookup.filter->restriction->column());
  return {kEntryMark + request.from + (of_partitions ? "" : request.resume.value_or("")),
          request.to.empty() ? tables::Slice().end : kEntryMark + request.to};
}

Task<Result<ReadReply>> ReadByIndex(Engine* engine, const IndexLookup* lookup,
                                    const ReadRequest* request) {
  const ReadRequest read{.table = {lookup->index->id, request->table.revision},
                         .from = EntryPartition(KeyOfFilter(*lookup->filter)),
                         .single = true,
                         .slices = {EntriesOfRequest(*lookup, *request)},
                         .rows_max = static_cast<std::uint32_t>(kEntriesAtOnce.value()),
                         .now_s = request->now_s,
                         .entries_of = SourceForSkipping(*lookup->table, lookup->index)};
  EntryBatch batch;
  COT_CO_ASSIGN(ReadReply listed, co_await engine->tables().ReadShard(
                                      lookup->keyspace->stored_name, request->from, &read,
                                      lookup->quorums, engine->Deadline(), &batch.shard_end));
  listed.partitions.resize(1);
  const tables::Partition& partition = listed.partitions.front();
  std::vector<IndexEntry> entries;
  entries.reserve(partition.rows.size());
  for (const tables::Row& row : partition.rows)
    entries.push_back({tables::PartitionKeyOf(read.from), &row});
  batch.entries = entries;
  if (partition.resume) batch.ends_at = partition.resume->substr(0, partition.resume->size() - 1);
  co_return co_await ReadIndexedRows(engine, lookup, request, std::move(batch));
}

Task<Result<ReadReply>> ReadIndexedRows(Engine* engine, const IndexLookup* lookup,
                                        const ReadRequest* request, EntryBatch batch) {
  ReadReply reply;
  COT_CO_ASSIGN(const bool complete,
                co_await ReadAllTargets(engine, lookup, request, batch.entries, &reply));
  if (batch.ends_at && complete) {
    const tables::Row last{.clustering = *batch.ends_at};
    const auto [partition, clustering] = TargetOf(last);
    if (reply.partitions.empty() || reply.partitions.back().id != partition)
      reply.partitions.push_back({.id = std::string(partition)});
    if (!IsOfPartitions(lookup->filter->restriction->column()))
      reply.partitions.back().resume = tables::ResumeAfter(clustering, false);
  }
  if (batch.ends_at || !complete) {
    // The caller continues here if it wants no more rows of the last partition.
    reply.next = reply.partitions.back().id + tables::kAfterPrefix;
    co_return reply;
  }
  std::string& next = batch.shard_end;
  if (!next.empty() && (request->to.empty() || next < request->to)) reply.next = std::move(next);
  co_return reply;
}

Task<Result<SweptEntries>> SweepIndex(Engine* engine, KeyspacePtr keyspace, const Table* table,
                                      const Index* index, IndexPosition* position) {
  const ReadRequest read{
      .table = {index->id, table->version.revision},
      .from = position->from,
      .resume = position->resume,
      .rows_max = static_cast<std::uint32_t>(kEntriesAtOnce.value()),
      .now_s = static_cast<std::uint64_t>(engine->tables().NextTimestamp() / 1'000'000)};
  std::string next_shard;
  COT_CO_ASSIGN(ReadReply listed, co_await engine->tables().ReadShard(
                                      keyspace->stored_name, position->shard, &read,
                                      node::AnyReplicas(1), engine->Deadline(), &next_shard));
  StaleCandidates stale{keyspace, table, index, read.now_s};
  SweptEntries swept;
  std::optional<std::string> resume = EndAtIncompletePartition(listed);
  for (tables::Partition& partition : listed.partitions) {
    const std::string_view key = tables::PartitionKeyOf(partition.id);
    for (tables::Row& entry : partition.rows) {
      const auto cells = co_await ReadStaleCells(engine, &stale, key, &entry, 1);
      // A row that is too large to read keeps its entries.
      if (!cells && cells.error().code != ErrorCode::kTooLarge)
        co_return std::unexpected(cells.error());
      ++swept.checked;
      if (cells && !cells->empty()) stale.entries.emplace_back(key, std::move(entry));
    }
  }
  swept.stale = stale.entries.size();
  if (swept.stale > 0) co_await DeleteStale(engine, std::move(stale));
  if (!listed.next) position->shard = std::move(next_shard);
  position->from = listed.next.value_or("");
  position->resume = std::move(resume);
  co_return swept;
}

Task<Status> BuildEntries(Engine* engine, KeyspacePtr keyspace, const Table* table) {
  ReadRequest read{.table = table->version,
                   .rows_max = static_cast<std::uint32_t>(kBuiltRowsAtOnce.value())};
  runtime::Job job(engine->world(), {.kind = runtime::JobKind::kBackfill,
                                     .subject = fmt::format("CQL indexes and views of {}.{}",
                                                            keyspace->name, table->name)});
  for (std::uint64_t rows = 0;;) {
    const std::uint64_t rows_before = rows;
    read.now_s = static_cast<std::uint64_t>(engine->tables().NextTimestamp() / 1'000'000);
    // From all replicas, since a write at ONE may be on only one of them.
    COT_CO_ASSIGN(ReadReply reply, co_await engine->tables().Read(
                                       keyspace->stored_name, &read,
                                       node::AnyReplicas(keyspace->replicas), engine->Deadline()));
    node::TableWrite write{keyspace->stored_name,
                           keyspace->first_shard,
                           read.from,
                           {.tables = {table->version}},
                           node::AnyReplicas(keyspace->replicas)};
    read.resume = EndAtIncompletePartition(reply);
    for (const tables::Partition& partition : reply.partitions) {
      AddMissingEntries(write.request, *table, partition);
      rows += partition.rows.size();
    }
    if (!write.request.empty())
      COT_CO_TRY(co_await engine->tables().Write(&write, engine->Deadline()));
    if (!reply.next) {
      job.Idle({.done = rows - rows_before});
      co_return Ok();
    }
    read.from = std::move(*reply.next);
    co_await job.Pace(BuildProgress(read.from, rows, rows - rows_before));
  }
}

}  // namespace coterie::cql
