#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "clock/dot.h"
#include "model/tables/cell.h"
#include "model/tables/dead_runs.h"
#include "model/tables/range_deletions.h"
#include "storage/engine.h"

// How reads and sweeps move through the records of a shard.
namespace coterie::tables {

/// An iterator over a range of one shard's records, with parsed keys.
class Cursor {
 public:
  /// `shard` is the prefix of the shard's keys in the engine. `to` "": to the end of the shard.
  Cursor(const storage::Engine& engine, std::string shard, std::string_view from,
         std::string_view to)
      : Cursor(engine, std::move(shard), from, to, nullptr, 0) {}
  /// With `dead`, which must not change meanwhile, it passes the runs that are dead at `now_s`.
  Cursor(const storage::Engine& engine, std::string shard, std::string_view from,
         std::string_view to, DeadRuns* dead, std::uint64_t now_s);

  /// False at the end of the range, and after an error.
  bool Valid() const { return record_.has_value(); }
  Status status() const;
  std::string_view key() const { return iterator_->key().substr(shard_.size()); }
  const RecordKey& record() const { return *record_; }
  std::string_view fields() const { return iterator_->value(); }
  /// How many records it has stopped at.
  std::size_t steps() const { return steps_; }

  void Next();
  void Prev();
  void Seek(std::string_view key);
  /// Requires: `key` is a bound, and a record with that key is not wanted.
  void SeekForPrev(std::string_view key);
  /// Seeks only if the cursor is before `key`.
  void SkipTo(std::string_view key);
  /// Makes status() report a record whose fields cannot be decoded.
  void SetCorrupt();

  // Finding dead runs, on the way forward.

  /// Next, from a record that no read needs from the time `from_s` on.
  void NextFromDead(std::uint64_t from_s);
  /// Takes back the NextFromDead from `key`. Only NextFromDead may have been called since.
  void Revive(std::string_view key);
  /// The runs that are worth remembering, with the shard's prefix. The last call.
  std::vector<DeadRun> TakeDeadRuns();

 private:
  void Parse();
  void Advance();
  void SeekInEngine(const std::string& key);
  void LeaveRunsForward();
  void LeaveRunsBackward();
  /// Ends the open run at the cursor.
  void CloseRun();
  void NoteRun(std::string_view end);

  const std::string shard_;
  const std::string upper_;
  const std::unique_ptr<storage::Iterator> iterator_;
  std::optional<RecordKey> record_;
  std::size_t steps_ = 0;
  bool corrupt_ = false;

  const bool finds_runs_;
  DeadRuns* dead_;  // null: none is in the range
  const std::uint64_t now_s_;
  DeadRun run_;  // the open one, which reaches the cursor; without a beginning there is none
  std::size_t run_records_ = 0;
  std::vector<DeadRun> found_;
  std::string after_;  // scratch
};

/// The deletions of a partition and of ranges of its rows.
class Deletions {
 public:
  /// Reads those that may cover rows from `first_row` on, and leaves `cursor` after them. Requires:
  /// it is at the partition's first record. `stable`, unless null, must cover those that count.
  /// With `cached`, which outlives it, the range deletions are not read.
  Deletions(Cursor& cursor, std::string_view first_row, const clock::VersionVector* stable,
            const RangeDeletions* cached = nullptr);

  Timestamp partition() const { return partition_; }
  /// The newest deletion that covers a row.
  Timestamp Covering(std::string_view clustering) const;

 private:
  Timestamp partition_ = kNoTimestamp;
  const RangeDeletions* cached_;
  RangeDeletions ranges_;
};

/// The field of the deletion record at the cursor; nullopt: it is malformed, and so is the cursor.
std::optional<std::pair<Timestamp, clock::Dot>> DeletionAt(Cursor& cursor);

}  // namespace coterie::tables
