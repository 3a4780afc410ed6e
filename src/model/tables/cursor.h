#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "clock/dot.h"
#include "model/tables/cell.h"
#include "storage/engine.h"

// How reads and sweeps move through the records of a shard.
namespace coterie::tables {

/// An iterator over a range of one shard's records, with parsed keys.
class Cursor {
 public:
  /// `shard` is the prefix of the shard's keys in the engine. `to` "": to the end of the shard.
  Cursor(const storage::Engine& engine, std::string shard, std::string_view from,
         std::string_view to);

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
  void SeekForPrev(std::string_view key);
  /// Seeks only if the cursor is before `key`.
  void SkipTo(std::string_view key);
  /// Makes status() report a record whose fields cannot be decoded.
  void SetCorrupt();

 private:
  void Parse();

  const std::string shard_;
  const std::unique_ptr<storage::Iterator> iterator_;
  std::optional<RecordKey> record_;
  std::size_t steps_ = 0;
  bool corrupt_ = false;
};

/// The deletions of a partition and of ranges of its rows.
class Deletions {
 public:
  /// Reads those that may cover rows from `first_row` on, and leaves `cursor` after them. Requires:
  /// it is at the partition's first record. `stable`, unless null, must cover those that count.
  Deletions(Cursor& cursor, std::string_view first_row, const clock::VersionVector* stable);

  Timestamp partition() const { return partition_; }
  /// The newest deletion that covers a row.
  Timestamp Covering(std::string_view clustering) const;

 private:
  void Cover(const Slice& slice, Timestamp timestamp);

  Timestamp partition_ = kNoTimestamp;
  std::map<std::string, Timestamp, std::less<>> from_;  // each holds up to the next key
};

}  // namespace coterie::tables
