// Reads: from records to the rows that are live.
#include <algorithm>
#include <iterator>
#include <span>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/contains.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "crdt/lww_map.h"
#include "model/tables/cursor.h"
#include "model/tables/mutants.h"
#include "model/tables/stale_entries.h"
#include "model/tables/store.h"
#include "storage/nonblocking_read.h"

namespace coterie::tables {
namespace {

// One read takes a few milliseconds at most.
constexpr Knob kReadStepsMax("table_read_steps", 5000);
constexpr Knob kReplyBytesMax("table_reply_bytes", 1u << 20, 64);
constexpr std::size_t kCellOverhead = 24;
/// A read that steps over this many deleted values of one row has that row swept.
constexpr Knob kHiddenCellsMin("table_hidden_cells", 256);

/// Collects the live cells of one row. Its records must come in ascending order, in which deletions
/// precede what they hide.
class RowAssembler {
 public:
  RowAssembler(std::string_view clustering, Timestamp deleted, std::span<const ColumnId> dropped,
               std::uint64_t now_s, StaleEntries* stale)
      : row_{.clustering = std::string(clustering)},
        deleted_(deleted),
        dropped_(dropped),
        now_s_(now_s),
        stale_(stale) {}

  const std::string& clustering() const { return row_.clustering; }
  std::size_t bytes() const { return bytes_; }
  /// How many cells a deletion or a dropped column has hidden.
  std::size_t hidden() const { return hidden_; }

  /// Grows with each live cell.
  std::size_t live() const { return row_.cells.size() + (row_.marker ? 1 : 0); }
  /// When the last of its expired cells expired.
  std::uint64_t expired_s() const { return expired_s_; }

  /// False: the record is malformed.
  bool Add(const RecordKey& key, std::string_view fields) {
    crdt::LwwReader reader(fields);
    for (crdt::LwwField field; reader.Next(field);) {
      const std::optional<CellView> cell = DecodeCell(field.value);
      if (!cell) return false;
      if (IsHidden(key, field.id, cell->timestamp)) {
        ++hidden_;
      } else if (field.id == kDeletionField) {
        deleted_ = cell->timestamp;
      } else if (cell->IsLive(now_s_)) {
        // One live cell keeps an entry, so the others need no lookup.
        if (stale_ == nullptr || live() > 0 || !stale_->IsStale(key, field.id, cell->timestamp))
          AddLive(key, field.id, *cell);
      } else {
        if (cell->state == CellView::State::kExpiring) {
          expired_s_ = std::max(expired_s_, cell->ends_s);
        }
        if (field.id != kLiveField)
          deleted_columns_.emplace_back(ColumnOf(field.id), cell->timestamp);
      }
    }
    return !reader.malformed();
  }

  Row Finish() {
    if (has_elements_) {
      std::ranges::sort(row_.cells, {},
                        [](const Cell& cell) { return std::tie(cell.column, cell.path); });
    }
    if (!row_.empty())
      row_.cells.insert(row_.cells.end(), annotations_.begin(), annotations_.end());
    return std::move(row_);
  }

 private:
  bool IsHidden(const RecordKey& key, std::uint32_t field, Timestamp timestamp) const {
    if (timestamp <= deleted_) return true;
    if (!key.column) return field > kLiveField && RangeContains(dropped_, ColumnOf(field));
    return RangeContains(dropped_, *key.column) ||
           std::ranges::any_of(deleted_columns_, [&](const auto& column) {
             return column.first == *key.column && column.second >= timestamp;
           });
  }

  void AddLive(const RecordKey& key, std::uint32_t field, const CellView& view) {
    Cell cell{
        .value = std::string(view.value), .timestamp = view.timestamp, .expires_s = view.ends_s};
    bytes_ += view.value.size() + key.path.size() + kCellOverhead;
    if (key.column) {
      cell.column = *key.column;
      cell.path = key.path;
      has_elements_ = true;
    } else if (field == kLiveField) {
      row_.marker = std::move(cell);
      return;
    } else {
      cell.column = ColumnOf(field);
    }
    (cell.column < kFirstAnnotation ? row_.cells : annotations_).push_back(std::move(cell));
  }

  Row row_;
  std::vector<Cell> annotations_;
  Timestamp deleted_;
  const std::span<const ColumnId> dropped_;
  const std::uint64_t now_s_;
  StaleEntries* const stale_;
  std::vector<std::pair<ColumnId, Timestamp>> deleted_columns_;
  bool has_elements_ = false;
  std::size_t hidden_ = 0;
  std::uint64_t expired_s_ = 0;
  std::size_t bytes_ = 0;
};

class Reader {
 public:
  Reader(const storage::Engine& engine, const std::string& shard, const ReadRequest& request,
         std::span<const ColumnId> dropped, DeadRuns& dead, RangeDeletionCache& range_deletions,
         StaleEntries* stale)
      : shard_(shard),
        dead_(dead),
        range_deletions_(range_deletions),
        stale_(stale),
        request_(request),
        dropped_(dropped),
        table_(TablePrefix(request.table.id)),
        cursor_(engine, shard, table_ + request.from,
                request.single       ? PrefixEnd(table_ + request.from)
                : request.to.empty() ? PrefixEnd(table_)
                                     : table_ + request.to,
                &dead, request.now_s) {}

  /// The key prefixes of the rows in which Run stepped over many hidden cells.
  const std::vector<std::string>& rows_to_sweep() const { return rows_to_sweep_; }

  /// The key prefixes of the partitions of which Run read many range deletions.
  const std::vector<std::string>& partitions_to_cache() const { return partitions_to_cache_; }
  /// After Run.
  std::vector<DeadRun> TakeDeadRuns() {
    std::vector<DeadRun> runs = cursor_.TakeDeadRuns();
    std::ranges::move(reverse_runs_, std::back_inserter(runs));
    return runs;
  }

  Result<ReadReply> Run() {
    while (cursor_.Valid()) {
      Partition partition{.id = std::string(cursor_.record().partition)};
      if (progressed_ && IsFull()) {
        reply_.next = std::move(partition.id);
        return std::move(reply_);
      }
      unread_ = partition.id;
      const bool read = ReadPartition(partition);
      if (too_large_) return Fail(ErrorCode::kTooLarge, "A row exceeds 28 MiB.");
      if (!read) break;
      progressed_ = true;
      unread_ = PrefixEnd(partition.id);
      if (partition.resume || !partition.rows.empty() || !partition.statics.empty()) {
        reply_.partitions.push_back(std::move(partition));
      }
      if (request_.single || unread_.empty() || !cursor_.status()) break;
      if (request_.reverse) cursor_.Seek(table_ + unread_);
      cursor_.SkipTo(table_ + unread_);
    }
    if (cursor_.status()) return std::move(reply_);
    if (!progressed_ || !storage::CacheMissed()) return std::unexpected(cursor_.status().error());
    // The next request continues here, instead of this one reading all of it again.
    storage::ReadAttempts::Current()->ForgiveMiss();
    if (!request_.single && !unread_.empty()) reply_.next = std::move(unread_);
    return std::move(reply_);
  }

 private:
  bool IsFull() const {
    if (stale_ != nullptr && (stale_->interrupted() || stale_->steps() >= kReadStepsMax.value()))
      return true;
    return rows_ >= request_.rows_max || bytes_ >= kReplyBytesMax.value() ||
           cursor_.steps() - skipped_steps_ >= kReadStepsMax.value();
  }
  bool IsAt(const Partition& partition, RecordKind kind) const {
    return cursor_.Valid() && cursor_.record().kind == kind &&
           cursor_.record().partition == partition.id;
  }

  /// Reads the row at the cursor, and leaves the cursor at the next one.
  Row ReadRow(const Partition& partition, Timestamp deleted, bool reverse) {
    const RecordKind kind = cursor_.record().kind;
    RowAssembler row(cursor_.record().clustering, deleted, dropped_, request_.now_s, stale_);
    const auto prefix = [&] {
      return KindPrefix(request_.table.id, partition.id, kind) + row.clustering();
    };
    // Backwards, a row's elements would come before the deletions that hide them.
    const bool turns = reverse && cursor_.record().column.has_value();
    if (turns) cursor_.Seek(prefix());
    bool passed_row_record = false;  // as dead, which it is only if all elements are
    while (IsAt(partition, kind) && cursor_.record().clustering == row.clustering()) {
      const std::size_t before = row.bytes();
      const std::size_t live = row.live();
      const bool decoded = row.Add(cursor_.record(), cursor_.fields());
      too_large_ = before > Store::kRowBytesMax && row.bytes() > before;
      if (too_large_ || !decoded) cursor_.SetCorrupt();
      if (reverse && !turns) {
        cursor_.Prev();
      } else if (cursor_.Valid() && row.live() == live) {
        passed_row_record |= !cursor_.record().column;
        cursor_.NextFromDead(row.expired_s());
      } else {
        if (std::exchange(passed_row_record, false)) cursor_.Revive(RowKey(prefix()));
        cursor_.Next();
      }
    }
    row_expired_s_ = row.expired_s();
    if (turns) cursor_.SeekForPrev(prefix());
    if (row.hidden() >= kHiddenCellsMin.value()) rows_to_sweep_.push_back(prefix());
    bytes_ += row.bytes() + row.clustering().size();
    return row.Finish();
  }

  /// False: an error came before anything of the partition was complete.
  bool ReadPartition(Partition& partition) {
    std::vector<Slice> remaining;
    const bool resumes = request_.resume && partition.id == request_.from;
    if (resumes) remaining = RemainingSlices(request_, partition.id);
    const std::vector<Slice>& slices = resumes ? remaining : request_.slices;
    const std::size_t steps = cursor_.steps();
    const bool has_deletions = cursor_.record().kind <= RecordKind::kRangeDeletion;
    const Deletions deletions(
        cursor_, slices.empty() ? Slice().end : slices.front().begin, nullptr,
        has_deletions ? range_deletions_.Find(shard_ + table_ + partition.id) : nullptr);
    if (cursor_.steps() - steps > RangeDeletionCache::RecordsMin() + 1) {
      partitions_to_cache_.push_back(table_ + partition.id);
    }
    if (!progressed_) skipped_steps_ = cursor_.steps() - steps;
    if (IsAt(partition, RecordKind::kStaticRow)) {
      partition.statics = ReadRow(partition, deletions.partition(), false);
    }
    if (!IsAt(partition, RecordKind::kRow)) return cursor_.status().has_value();
    const std::string rows = KindPrefix(request_.table.id, partition.id, RecordKind::kRow);
    std::optional<std::string> last;
    for (std::size_t i = 0; i < slices.size(); ++i) {
      const Slice& slice = slices[request_.reverse ? slices.size() - 1 - i : i];
      if (request_.reverse) cursor_.SeekForPrev(rows + slice.end);
      if (!request_.reverse && !slice.begin.empty()) cursor_.SkipTo(rows + slice.begin);
      if (request_.reverse) backward_ = {.run = {.end = shard_ + rows + slice.end}};
      const bool whole = ReadSlice(partition, slice, deletions, last);
      CloseBackwardRun();
      if (whole) continue;
      if (last) partition.resume = ResumeAfter(*last, request_.reverse);
      return last.has_value();
    }
    return true;
  }

  /// False: it stopped before the end of the slice. `last` is the last row that was complete.
  bool ReadSlice(Partition& partition, const Slice& slice, const Deletions& deletions,
                 std::optional<std::string>& last) {
    while (IsAt(partition, RecordKind::kRow) && cursor_.record().clustering >= slice.begin &&
           cursor_.record().clustering < slice.end) {
      if (last && (IsFull() || partition.rows.size() >= request_.partition_rows_max)) return false;
      const Timestamp deleted = COT_TABLES_MUTANT(kIgnoreRangeDeletions)
                                    ? deletions.partition()
                                    : deletions.Covering(cursor_.record().clustering);
      Row row = ReadRow(partition, deleted, request_.reverse);
      if (!cursor_.Valid() && !cursor_.status()) return false;
      last = row.clustering;
      // A bound from a paging state can lie within a row, which is then not read whole.
      if (request_.reverse)
        NoteBackward(partition, row.clustering,
                     row.empty() && !slice.end.starts_with(row.clustering));
      if (row.empty()) continue;
      ++rows_;
      partition.rows.push_back(std::move(row));
    }
    return cursor_.Valid() || cursor_.status();
  }

  void NoteBackward(const Partition& partition, const std::string& clustering, bool dead) {
    const std::string row =
        shard_ + KindPrefix(request_.table.id, partition.id, RecordKind::kRow) + clustering;
    backward_.run.begin = dead ? row : row + kAfterPrefix;
    if (dead) {
      ++backward_.rows;
      backward_.run.from_s = std::max(backward_.run.from_s, row_expired_s_);
    } else {
      CloseBackwardRun();
      backward_.run.end = RowKey(row);
    }
  }

  void CloseBackwardRun() {
    const DeadRun& run = backward_.run;
    if (!run.begin.empty() && run.begin < run.end &&
        (backward_.rows >= DeadRuns::RecordsMin() || dead_.Touches(run.begin, run.end))) {
      reverse_runs_.push_back(run);
    }
    backward_ = {};
  }

  /// The dead rows that a reverse read has just passed.
  struct BackwardRun {
    DeadRun run;
    std::size_t rows = 0;
  };

  const std::string& shard_;
  const DeadRuns& dead_;
  RangeDeletionCache& range_deletions_;
  StaleEntries* const stale_;  // null: it returns stale entries too
  const ReadRequest& request_;
  const std::span<const ColumnId> dropped_;
  const std::string table_;
  Cursor cursor_;
  ReadReply reply_;
  std::vector<std::string> rows_to_sweep_;
  std::vector<std::string> partitions_to_cache_;
  BackwardRun backward_{};
  std::vector<DeadRun> reverse_runs_;
  std::uint64_t row_expired_s_ = 0;  // of the last row
  std::string unread_;               // the partitions from here on are not in the reply
  bool progressed_ = false;
  bool too_large_ = false;
  std::size_t rows_ = 0;
  std::size_t bytes_ = 0;
  std::size_t skipped_steps_ = 0;  // of the first partition's deletions, which every page reads
};

}  // namespace

Result<ReadReply> Store::Read(ShardId id, const ReadRequest& request,
                              std::span<const ColumnId> dropped, const VersionVector* shared) {
  COT_TRY(FlushPending());
  if (!request.single && !request.to.empty() && request.from >= request.to) return ReadReply();
  Shard& shard = shards_.at(id);
  std::optional<StaleEntries> stale;
  if (request.entries_of && shared != nullptr && shared->Covers(shard.superseding))
    stale.emplace(*engine_, shard.prefix, *request.entries_of, *shared, shard.superseding);
  DeadRuns& runs = stale ? stale_runs_ : dead_runs_;
  Reader reader(*engine_, shard.prefix, request, dropped, runs, range_deletions_,
                stale ? &*stale : nullptr);
  Result<ReadReply> reply = reader.Run();
  if (reply && stale && stale->interrupted() && storage::CacheMissed())
    storage::ReadAttempts::Current()->ForgiveMiss();
  COT_ASSERT(!reply || !request.single || reply->partitions.size() <= 1);
  runs.Add(reader.TakeDeadRuns());
  for (const std::string& partition : reader.partitions_to_cache()) {
    if (reply) CacheRangeDeletions(shard, partition, SIZE_MAX);
  }
  for (const std::string& row : reader.rows_to_sweep()) ScheduleSweep(shard, row);
  if (!reply && reply.error().code != ErrorCode::kTooLarge) {
    std::ignore = Checked(std::unexpected(reply.error()));
  }
  return reply;
}

}  // namespace coterie::tables
