#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/metrics.h"
#include "runtime/world.h"

namespace rocksdb {
class DB;
}  // namespace rocksdb

namespace coterie::storage {

/// Counts the dead entries that reads of one RocksDB step over: deletions, overwritten values and
/// merge operands. Once reads have paid about as much for them as removing them costs, it asks for
/// a flush and a compaction. So no read pays for them for long, and writes alone cause no work.
class RocksGarbage final : public runtime::Timer {
 public:
  /// Setting `compact_next_flush` has the next flushed file compacted (rocks_deletions.h).
  RocksGarbage(runtime::World& world, rocksdb::DB& db,
               std::shared_ptr<std::atomic<bool>> compact_next_flush);

  /// Counts one lookup, seek or step, with the entries that it passed.
  void OnRead(std::uint64_t skipped) {
    reads_.Add();
    skipped_.Add(skipped);
    if (range_deleted_) PayForRangeDeletions();
  }
  /// Shorter runs cost no more than a seek does.
  static constexpr std::uint64_t kLongRun = 16;
  /// The read passed more than kLongRun entries, in or next to [first, last].
  void OnLongRun(std::uint64_t skipped, std::string_view first, std::string_view last);
  /// `flushes`: how many the database has completed.
  void OnRangeDeletion(std::uint64_t flushes);

 private:
  void PayForRangeDeletions();
  void Pay(std::uint64_t entries);
  void Fire() override;

  runtime::World& world_;
  rocksdb::DB& db_;
  const std::shared_ptr<std::atomic<bool>> compact_next_flush_;
  Counter& reads_;
  Counter& skipped_;
  std::uint64_t paid_ = 0;  // in entries, since the last compaction that this asked for
  Instant checked_at_ = Instant::min();
  std::string first_;  // of the latest long run
  std::string last_;
  std::uint64_t range_deletions_ = 0;  // in the memtable
  std::uint64_t flushes_ = 0;          // when that was counted
  bool range_deleted_ = false;         // since the last read
};

}  // namespace coterie::storage
