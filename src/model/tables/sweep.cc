// Removing what is deleted, expired or dropped. README.md, "Purging", has the rules.
#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/contains.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "crdt/lww_map.h"
#include "model/tables/cursor.h"
#include "model/tables/mutants.h"
#include "model/tables/store.h"
#include "model/tables/token.h"
#include "storage/nonblocking_read.h"

namespace coterie::tables {
namespace {

constexpr Knob kSweepStepsMax("table_sweep_steps", 1000, 2);
/// A run of this many removed records becomes one range deletion, which the engine's reads skip.
constexpr Knob kRangeDeletionMin("table_range_deletion_records", 256);
/// A shard is swept at most a tenth of the time.
constexpr std::uint64_t kRestPerSweep = 9;
/// Fewer written bytes never begin a pass before its time.
constexpr Knob kGarbageBytesMin("table_garbage_bytes", 16U << 20, 256);
/// An expired value of this size is not worth a write.
constexpr std::size_t kKeptExpiredBytesMax = 16;

/// One step of a pass. It only reads, and collects the changes in a batch.
class SweepStep {
 public:
  SweepStep(const storage::Engine& engine, const std::string& shard, Store::Pass pass,
            const Store::SweepOptions& options, const DeadRuns& dead)
      : engine_(engine), shard_(shard), pass_(std::move(pass)), options_(options), dead_(dead) {}

  /// Returns whether the pass has ended.
  Result<bool> Run() {
    Cursor cursor(engine_, shard_, pass_.from, pass_.to);
    while (cursor.Valid() && cursor.steps() < kSweepStepsMax.value())
      COT_TRY(SweepPartition(cursor));
    COT_TRY(cursor.status());
    pass_.records += cursor.steps();
    if (cursor.Valid()) pass_.from = cursor.key();
    return !cursor.Valid();
  }
  storage::Batch& batch() { return batch_; }
  Store::Pass& pass() { return pass_; }
  /// Where the batch leaves the engine's tombstones.
  std::vector<DeadRun>& emptied() { return emptied_; }
  /// The partitions, by the prefix of their engine keys, whose deletions the batch purges.
  const std::vector<std::string>& purged() const { return purged_; }

 private:
  Status SweepPartition(Cursor& cursor) {
    const TableId table = cursor.record().table;
    const std::string partition(cursor.record().partition);
    const std::string prefix = TablePrefix(table) + partition;
    const auto found = options_.schema.tables.find(table);
    table_ = found == options_.schema.tables.end() ? nullptr : &found->second;
    // A table that is newer than this node's schema has an unknown grace period.
    if (table_ == nullptr && table != kBatchLogTable) {
      pass_.due_s = 0;
      cursor.Seek(TablePrefix(table + 1));
      return Ok();
    }
    const std::string statics = KindPrefix(table, partition, RecordKind::kStaticRow);
    const bool may_have_deletions = cursor.key() < statics || pass_.from.starts_with(prefix);
    std::optional<Deletions> deletions;
    if (may_have_deletions) {
      Cursor head(engine_, shard_, prefix, statics);
      if (head.Valid()) deletions.emplace(head, "", &pass_.stable);
      COT_TRY(head.status());
    }
    cursor.SkipTo(statics);
    while (cursor.Valid() && cursor.key().starts_with(prefix)) {
      const bool is_static = cursor.record().kind == RecordKind::kStaticRow;
      SweepRow(cursor, !deletions  ? kNoTimestamp
                       : is_static ? deletions->partition()
                                   : deletions->Covering(cursor.record().clustering));
      if (cursor.steps() >= kSweepStepsMax.value()) break;
    }
    EndRun();
    const bool whole = pass_.to.empty() && !(cursor.Valid() && cursor.key().starts_with(prefix));
    if (!whole || !deletions) return cursor.status();
    // The rows that these deletions hide are gone now.
    Cursor head(engine_, shard_, prefix, statics);
    const std::size_t changes = batch_.changes().size();
    for (; head.Valid(); head.Next()) SweepRecord(head, kNoTimestamp);
    EndRun();
    if (batch_.changes().size() > changes) purged_.push_back(shard_ + prefix);
    return head.status();
  }

  void SweepRow(Cursor& cursor, Timestamp deleted) {
    const RecordKey& first = cursor.record();
    const std::string row =
        KindPrefix(first.table, first.partition, first.kind).append(first.clustering);
    deleted_columns_.clear();
    for (; cursor.Valid() && cursor.key().starts_with(row); cursor.Next()) {
      Timestamp hidden = deleted;
      for (const auto& [column, timestamp] : deleted_columns_) {
        if (column == cursor.record().column) hidden = std::max(hidden, timestamp);
      }
      const bool is_element = cursor.record().column.has_value();
      hidden = SweepRecord(cursor, hidden);
      if (!is_element) deleted = hidden;
    }
  }

  /// Removes the fields that a deletion at `hidden` covers, and the tombstones that are due.
  /// Returns `hidden`, raised by the record's own deletion.
  Timestamp SweepRecord(Cursor& cursor, Timestamp hidden) {
    std::string kept;
    crdt::LwwReader reader(IsOfOtherHalf(cursor.record()) ? std::string_view() : cursor.fields());
    for (crdt::LwwField field; reader.Next(field);) {
      const std::optional<CellView> cell = DecodeCell(field.value);
      if (!cell) break;
      const auto column =
          field.id > kLiveField ? std::optional(ColumnOf(field.id)) : cursor.record().column;
      if (cell->timestamp <= hidden || (column && IsDropped(*column))) continue;
      const bool stable = pass_.stable.Covers(field.dot) || COT_TABLES_MUTANT(kPurgeUnstable);
      if (stable && field.id == kDeletionField) hidden = cell->timestamp;
      if (stable && field.id > kLiveField && cell->state == CellView::State::kDeleted) {
        deleted_columns_.emplace_back(*column, cell->timestamp);
      }
      if (IsPurgeable(*cell, stable)) continue;
      if (stable && MayEmpty(*cell)) {
        crdt::AppendField(kept, {.id = field.id, .value = EncodeEmptied(*cell), .dot = field.dot});
      } else {
        crdt::AppendField(kept, field);
      }
    }
    const std::string key = shard_ + std::string(cursor.key());
    if (kept.empty()) {
      run_.push_back(key);
      return hidden;
    }
    EndRun();
    if (kept.size() != cursor.fields().size()) batch_.Put(key, std::move(kept));
    return hidden;
  }

  bool IsOfOtherHalf(const RecordKey& record) const {
    return !options_.end.empty() && OwnerOf(record).value_or("") >= options_.end;
  }

  bool IsDropped(ColumnId column) const {
    return table_ != nullptr && RangeContains(table_->dropped_columns, column);
  }

  bool IsPurgeable(const CellView& cell, bool stable) {
    if (cell.state == CellView::State::kLive) return false;
    const std::uint64_t grace_s =
        std::max<std::uint64_t>(table_ == nullptr ? 0 : table_->grace_s, Store::kGraceMinSeconds);
    // By the time of the pass's beginning, when it began to remove what the tombstone hides.
    const std::uint64_t ends_s = EndOf(cell);
    if (stable && ends_s + grace_s <= pass_.began_s) return true;
    pass_.due_s = std::min(pass_.due_s, stable ? ends_s + grace_s : ends_s);
    return false;
  }

  /// An expired cell stays for the grace period as a tombstone, which needs no value.
  bool MayEmpty(const CellView& cell) {
    if (cell.state != CellView::State::kExpiring || cell.value.size() <= kKeptExpiredBytesMax) {
      return false;
    }
    const std::uint64_t due_s = cell.ends_s + Store::kGraceMinSeconds;
    if (due_s > pass_.began_s) pass_.due_s = std::min(pass_.due_s, due_s);
    return due_s <= pass_.began_s;
  }

  void EndRun() {
    if (run_.empty()) return;
    COT_ASSERT(run_.front() <= run_.back());
    DeadRun emptied{.begin = run_.front(), .end = run_.back() + '\0'};
    if (run_.size() >= DeadRuns::RecordsMin() || dead_.Touches(emptied.begin, emptied.end)) {
      emptied_.push_back(std::move(emptied));
    }
    if (run_.size() >= kRangeDeletionMin.value()) {
      batch_.DeleteRange(run_.front(), run_.back() + '\0');
    } else {
      for (std::string& key : run_) batch_.Delete(std::move(key));
    }
    run_.clear();
  }

  const storage::Engine& engine_;
  const std::string& shard_;
  Store::Pass pass_;
  const Store::SweepOptions& options_;
  const DeadRuns& dead_;
  std::vector<DeadRun> emptied_;
  std::vector<std::string> purged_;
  const placement::TableSchema::Table* table_ = nullptr;  // null: the batch log
  std::vector<std::pair<ColumnId, Timestamp>> deleted_columns_;
  std::vector<std::string> run_;  // adjacent records to remove
  storage::Batch batch_;
};

}  // namespace

Status Store::DropDeadTables(Shard& shard, const placement::TableSchema& schema) {
  std::vector<TableId> dead;
  {
    Cursor cursor(*engine_, shard.prefix, TablePrefix(kBatchLogTable + 1),
                  TablePrefix(schema.next_table));
    for (; cursor.Valid(); cursor.Seek(TablePrefix(cursor.record().table + 1))) {
      if (!schema.tables.contains(cursor.record().table)) dead.push_back(cursor.record().table);
    }
    COT_TRY(Checked(cursor.status()));
  }
  for (const TableId table : dead) {
    const std::string begin = shard.prefix + TablePrefix(table);
    pending_.DeleteRange(begin, PrefixEnd(begin));
    COT_TRY(FlushPending());
    engine_->Reclaim(begin, PrefixEnd(begin));
  }
  return Ok();
}

Result<bool> Store::ContinuePass(ShardId id, Pass& pass, const SweepOptions& options) {
  Shard& shard = shards_.at(id);
  SweepStep step(*engine_, shard.prefix, pass, options, dead_runs_);
  Result<bool> ended = step.Run();
  if (!ended) return std::unexpected(Checked(std::unexpected(ended.error())).error());
  swept_records_ += step.pass().records - pass.records;
  pass = std::move(step.pass());
  for (const std::string& partition : step.purged()) range_deletions_.Forget(partition);
  dead_runs_.Add(std::move(step.emptied()));
  if (step.batch().empty()) return ended;
  // With the vector, so that a replay of the journal cannot bring back what a tombstone had hidden.
  COT_ASSERT(pending_.empty());
  pending_ = std::move(step.batch());
  PutState(id, shard);
  COT_TRY(FlushPending());
  return ended;
}

// Without a deletion or a TTL there is no garbage, apart from what the engine's compaction removes.
bool Store::IsPassDue(const Shard& shard, std::uint64_t now_s) {
  if (shard.pass || shard.due_s == UINT64_MAX) return false;
  return std::max(shard.due_s, shard.rest_until_s) <= now_s ||
         shard.written_bytes >=
             std::max<std::uint64_t>(kGarbageBytesMin.value(), shard.swept_bytes);
}

std::uint64_t Store::SweepBacklog(ShardId id) const {
  const Shard& shard = shards_.at(id);
  const std::uint64_t partitions = shard.deleted.size();
  if (!shard.pass) return partitions;
  return partitions + std::max(shard.records, shard.pass->records + 1) - shard.pass->records;
}

Result<bool> Store::Sweep(ShardId id, const SweepOptions& options) {
  COT_TRY(FlushPending());
  Shard& shard = shards_.at(id);
  const bool begins = IsPassDue(shard, options.now_s);
  if (shard.swept_revision != options.schema.revision || begins) {
    if (options.schema.next_table > kBatchLogTable + 1) {
      COT_TRY(DropDeadTables(shard, options.schema));
    }
    shard.swept_revision = options.schema.revision;
  }
  const auto deleted = std::ranges::find_if(
      shard.deleted, [&](const auto& entry) { return options.stable.Covers(entry.second.stable); });
  if (deleted != shard.deleted.end()) {
    // With began_s 0 it purges no tombstone, and only removes the rows that are hidden.
    deleted->second.stable = options.stable;
    COT_ASSIGN(const bool ended, ContinuePass(id, deleted->second, options));
    if (ended) shard.deleted.erase(deleted);
    return true;
  }
  if (begins) {
    shard.pass = Pass{.stable = options.stable, .began_s = options.now_s};
    shard.due_s = UINT64_MAX;
    shard.swept_bytes = ApproximateBytes(id) / 2;
    shard.written_bytes = 0;
  }
  if (!shard.pass) return false;
  COT_ASSIGN(const bool ended, ContinuePass(id, *shard.pass, options));
  if (!ended) return true;
  const std::uint64_t took_s = options.now_s - std::min(options.now_s, shard.pass->began_s);
  shard.rest_until_s = options.now_s + std::max(kGraceMinSeconds, kRestPerSweep * took_s);
  shard.due_s = std::min(shard.due_s, shard.pass->due_s);
  shard.records = shard.pass->records;
  shard.pass.reset();
  shard.changed = true;
  return true;
}

}  // namespace coterie::tables
