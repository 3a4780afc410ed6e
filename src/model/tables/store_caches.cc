// Keeping the dead runs and the cached range deletions true, and filling them from hot writes.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "crdt/lww_map.h"
#include "model/tables/cursor.h"
#include "model/tables/mutants.h"
#include "model/tables/store.h"
#include "storage/nonblocking_read.h"

namespace coterie::tables {
namespace {

/// A write to a hot key looks at this many records for each that it writes. That is enough for what
/// the writes since the last look have replaced, and keeps the cost of a write linear in its size.
constexpr Knob kLookedPerWritten("table_looked_per_written", 64, 4);
/// A row in which a write finds this many replaced elements is swept.
constexpr Knob kReplacedElementsMin("table_replaced_elements", 256);

std::string_view PartitionPrefixOf(std::string_view key, const RecordKey& record) {
  return key.substr(0, kTableBytes + record.partition.size());
}

std::string RowPrefixOf(const RecordKey& record) {
  return KindPrefix(record.table, record.partition, record.kind).append(record.clustering);
}

/// Of a record with one field; nullopt: it is malformed.
std::optional<Timestamp> TimestampOfRecord(std::string_view fields) {
  crdt::LwwField field;
  const auto cell = crdt::LwwReader(fields).Next(field) ? DecodeCell(field.value) : std::nullopt;
  return cell ? std::optional(cell->timestamp) : std::nullopt;
}

}  // namespace

void Store::UpdateCaches(const Shard& shard, std::string_view key, std::string_view fields) {
  const std::optional<RecordKey> record = ParseRecordKey(key);
  COT_ASSERT(record.has_value());
  if (record->kind == RecordKind::kRangeDeletion && !COT_TABLES_MUTANT(kStaleRangeDeletions)) {
    range_deletions_.Add(shard.prefix + std::string(PartitionPrefixOf(key, *record)),
                         DeletedSlice(*record), TimestampOfRecord(fields).value_or(kNoTimestamp));
  }
  if ((dead_runs_.empty() && stale_runs_.empty()) || COT_TABLES_MUTANT(kKeepDeadRun)) return;
  const auto revive = [&](std::string_view revived) {
    const std::string after = shard.prefix + std::string(revived) + '\0';
    for (DeadRuns* const runs : {&dead_runs_, &stale_runs_})
      runs->Remove(std::string_view(after).substr(0, after.size() - 1), after);
  };
  revive(key);
  // The row's record has the deletions that may hide the element.
  if (record->column && !COT_TABLES_MUTANT(kSkipRowDeletion)) revive(RowKey(RowPrefixOf(*record)));
}

void Store::ForgetPartition(const Shard& shard, std::string_view partition) {
  const std::string prefix = shard.prefix + std::string(partition);
  dead_runs_.Remove(prefix, PrefixEnd(prefix));
  stale_runs_.Remove(prefix, PrefixEnd(prefix));
  range_deletions_.Forget(prefix);
}

void Store::FindReplacedElements(Shard& shard, std::string_view key, std::string_view fields,
                                 std::size_t records_max) {
  std::vector<std::pair<ColumnId, Timestamp>> deleted;
  crdt::LwwReader reader(fields);
  for (crdt::LwwField field; reader.Next(field);) {
    const std::optional<CellView> cell = DecodeCell(field.value);
    if (field.id > kLiveField && cell && cell->state == CellView::State::kDeleted) {
      deleted.emplace_back(ColumnOf(field.id), cell->timestamp);
    }
  }
  if (deleted.empty() || !FlushPending()) return;
  const std::string row(key.substr(0, key.size() - 1));
  std::size_t replaced = 0;
  Cursor cursor(*engine_, shard.prefix, key, row + kAfterPrefix, &dead_runs_, 0);
  cursor.Next();
  for (const auto& [column, timestamp] : deleted) {
    const std::string elements = ElementPrefix(row, column);
    cursor.SkipTo(elements);
    while (cursor.Valid() && cursor.key().starts_with(elements) && cursor.record().column &&
           cursor.steps() < records_max) {
      if (TimestampOfRecord(cursor.fields()).value_or(INT64_MAX) > timestamp) {
        cursor.Next();
      } else {
        cursor.NextFromDead(0);
        ++replaced;
      }
    }
  }
  dead_runs_.Add(cursor.TakeDeadRuns());
  if (replaced >= kReplacedElementsMin.value()) ScheduleSweep(shard, row);
}

void Store::CacheRangeDeletions(const Shard& shard, const std::string& partition,
                                std::size_t records_max) {
  const std::string name = shard.prefix + partition;
  if (range_deletions_.Contains(name) || !FlushPending()) return;
  const std::string first = partition + static_cast<char>(RecordKind::kRangeDeletion);
  RangeDeletions all;
  Cursor cursor(*engine_, shard.prefix, first, PrefixEnd(first));
  for (; cursor.Valid(); cursor.Next()) {
    if (cursor.steps() > records_max) return;
    const auto deletion = DeletionAt(cursor);
    if (deletion) all.Add(DeletedSlice(cursor.record()), deletion->first);
    if (all.bytes() <= RangeDeletionCache::BytesMax()) continue;
    range_deletions_.Put(name, std::nullopt);
    return;
  }
  if (cursor.status()) range_deletions_.Put(name, std::move(all));
}

void Store::LearnFromWrite(Shard& shard, const leaderless::MutationView& mutation,
                           std::span<const std::size_t> hot) {
  const std::size_t records_max = kLookedPerWritten.value() * mutation.cells.size();
  for (const std::size_t i : hot) {
    const auto& [key, fields] = mutation.cells[i];
    const std::optional<RecordKey> record = ParseRecordKey(key);
    COT_ASSERT(record.has_value());
    storage::ReadAttempts attempts;
    if (record->kind == RecordKind::kRangeDeletion) {
      const std::string partition(PartitionPrefixOf(key, *record));
      attempts.Run([&] { CacheRangeDeletions(shard, partition, kLookedPerWritten.value()); });
    } else if (record->kind >= RecordKind::kStaticRow && !record->column) {
      attempts.Run([&] { FindReplacedElements(shard, key, fields, records_max); });
    }
  }
}

}  // namespace coterie::tables
