// From a write request to the cells of a mutation.
#include <algorithm>
#include <map>

#include "crdt/lww_map.h"
#include "model/tables/store.h"

namespace coterie::tables {
namespace {

/// Clocks of clients differ a little. Only a timestamp further ahead is in the future.
constexpr Timestamp kClockSkew = 1'000'000;

std::optional<CellView> FindCell(std::string_view fields, std::uint32_t id) {
  crdt::LwwReader reader(fields);
  for (crdt::LwwField field; reader.Next(field);) {
    if (field.id == id) return DecodeCell(field.value);
  }
  return std::nullopt;
}

}  // namespace

Result<Timestamp> Store::DeletedAt(const Shard& shard, std::string_view key, std::uint32_t field) {
  COT_ASSIGN(const std::string fields, Get(shard, key));
  const std::optional<CellView> cell = FindCell(fields, field);
  return cell ? cell->timestamp : kNoTimestamp;
}

Result<bool> Store::LosesToFuture(const Shard& shard, const RecordUpdate& record, Timestamp now) {
  const RecordKey key = *ParseRecordKey(record.key);
  COT_ASSIGN(Timestamp deleted,
             DeletedAt(shard, KindPrefix(key.table, key.partition, RecordKind::kPartitionDeletion),
                       kDeletionField));
  COT_ASSIGN(const std::string stored, Get(shard, record.key));
  const auto timestamp_of = [&](std::uint32_t id) {
    return FindCell(stored, id).value_or(CellView{.timestamp = kNoTimestamp}).timestamp;
  };
  deleted = std::max(deleted, timestamp_of(kDeletionField));
  Timestamp newest_stored = kNoTimestamp;
  crdt::LwwReader stored_reader(stored);
  for (crdt::LwwField field; stored_reader.Next(field);) {
    newest_stored = std::max(newest_stored, timestamp_of(field.id));
  }
  crdt::LwwReader reader(record.fields);
  for (crdt::LwwField field; reader.Next(field);) {
    const Timestamp winner =
        field.id == kDeletionField ? newest_stored : std::max(deleted, timestamp_of(field.id));
    if (winner > now + kClockSkew && winner > DecodeCell(field.value)->timestamp) return true;
  }
  return false;
}

// Each actor keeps its own sum in one element, so sums from different replicas never conflict.
Status Store::PrepareCounters(ShardId id, const WriteRequest& request, clock::Dot dot,
                              Timestamp now, Prepared& prepared) {
  std::map<std::pair<std::string_view, ColumnId>, std::uint64_t> amounts;
  for (const CounterUpdate& counter : request.counters) {
    amounts[{counter.row, counter.column}] += static_cast<std::uint64_t>(counter.amount);
  }
  std::string path;
  PutFixed32(path, dot.actor.value);
  for (auto [counter, sum] : amounts) {
    const auto [row, column] = counter;
    const std::string row_key = RowKey(row);
    const std::optional<RecordKey> key = ParseRecordKey(row_key);
    if (!key) return Fail(ErrorCode::kMalformed, "the row of a counter");
    const bool is_static = key->kind == RecordKind::kStaticRow;
    ReadRequest read{.table = {key->table}, .from = std::string(key->partition), .single = true};
    read.slices.assign(is_static ? 0 : 1, PrefixSlice(std::string(key->clustering)));
    COT_ASSIGN(const ReadReply reply, Read(id, read));
    Timestamp timestamp = now;
    for (const Partition& partition : reply.partitions) {
      const Row& stored = partition.rows.empty() ? partition.statics : partition.rows.front();
      for (const Cell& cell : stored.cells) {
        std::string_view value = cell.value;
        if (cell.column != column || cell.path != path) continue;
        sum += GetBigEndian64(value).value_or(0);
        timestamp = std::max(timestamp, std::min(cell.timestamp, INT64_MAX - 1) + 1);
      }
    }
    std::string value;
    PutBigEndian64(value, sum);
    const std::string cell = EncodeCell({.timestamp = timestamp, .value = value});
    crdt::AppendField(prepared.cells.emplace_back(ElementKey(row, column, path)).delta,
                      {kLiveField, cell, dot});
    prepared.adds = true;
  }
  return Ok();
}

Result<Store::Prepared> Store::Prepare(ShardId id, const WriteRequest& request, clock::Dot dot,
                                       Timestamp now) {
  const Shard& shard = shards_.at(id);
  Prepared prepared;
  prepared.cells.reserve(request.records.size());
  for (const RecordUpdate& record : request.records) {
    std::string& delta = prepared.cells.emplace_back(record.key).delta;
    delta.reserve(record.fields.size() + 32);
    crdt::LwwReader reader(record.fields);
    for (crdt::LwwField field; reader.Next(field);) {
      const std::optional<CellView> cell = DecodeCell(field.value);
      if (!cell) return Fail(ErrorCode::kMalformed, "a cell of a table");
      prepared.adds |= cell->state != CellView::State::kDeleted;
      crdt::AppendField(delta, {field.id, field.value, dot});
    }
    if (reader.malformed() || delta.empty() || !ParseRecordKey(record.key)) {
      return Fail(ErrorCode::kMalformed, "a record of a table");
    }
    if (shard.newest > now + kClockSkew && !prepared.loses_to_future) {
      COT_ASSIGN(prepared.loses_to_future, LosesToFuture(shard, record, now));
    }
  }
  if (!request.counters.empty()) COT_TRY(PrepareCounters(id, request, dot, now, prepared));
  return prepared;
}

}  // namespace coterie::tables
