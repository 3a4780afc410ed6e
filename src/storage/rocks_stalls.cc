#include "storage/rocks_stalls.h"

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace coterie::storage {
namespace {

// Reading RocksDB's properties takes its mutex, so it is not done for every small write.
constexpr std::size_t kMeasureEveryBytes = 128u << 10;
constexpr Duration kMeasureInStallEvery = 5ms;
// RocksDB's own rate for delayed writes. It spreads the wait for a long compaction over many
// writes, where a full stop would make a few of them fail.
constexpr std::int64_t kSlowdownBytesPerSecond = 16 << 20;
constexpr Duration kSlowdownBurst = 20ms;
constexpr Duration kSlowdownDebtMax = 500ms;
constexpr Duration kWarnOfStallAfter = 2s;
// What RocksDB's own limits are multiplied by.
constexpr int kBackstop = 4;

std::uint64_t PropertyOf(rocksdb::DB& db, const std::string& name) {
  std::uint64_t value = 0;
  return db.GetIntProperty(name, &value) ? value : 0;
}

std::uint64_t Level0Files(rocksdb::DB& db) {
  std::string text;
  std::uint64_t files = 0;
  if (db.GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &text)) {
    std::from_chars(text.data(), text.data() + text.size(), files);
  }
  return files;
}

}  // namespace

StallLimits TakeOverStalls(rocksdb::Options& options) {
  const StallLimits limits{
      .memtable_bytes = options.write_buffer_size,
      .memtables = static_cast<std::uint64_t>(options.max_write_buffer_number),
      .slowdown_files = static_cast<std::uint64_t>(options.level0_slowdown_writes_trigger),
      .stop_files = static_cast<std::uint64_t>(options.level0_stop_writes_trigger),
      .compaction_bytes = options.soft_pending_compaction_bytes_limit};
  options.max_write_buffer_number = kBackstop * (options.max_write_buffer_number + 2);
  options.level0_stop_writes_trigger *= kBackstop;
  options.level0_slowdown_writes_trigger = options.level0_stop_writes_trigger;
  options.soft_pending_compaction_bytes_limit *= kBackstop;
  options.hard_pending_compaction_bytes_limit = options.soft_pending_compaction_bytes_limit;
  return limits;
}

RocksStalls::RocksStalls(runtime::World& world, rocksdb::DB& db, StallLimits limits,
                         std::function<bool()> failed)
    : world_(world), db_(db), limits_(limits), failed_(std::move(failed)), pressure_(world) {
  Update();
}

void RocksStalls::OnWritten(std::size_t bytes) {
  written_ += bytes;
  if (written_ >= kMeasureEveryBytes) Update();
}

WriteStall RocksStalls::Measure() {
  using Properties = rocksdb::DB::Properties;
  const auto written = static_cast<std::int64_t>(std::exchange(written_, 0));
  if (failed_()) return WriteStall::kNone;
  // A memtable that one large batch has overfilled is flushed only after the next write.
  const bool flushing = PropertyOf(db_, Properties::kNumImmutableMemTable) > 0;
  const std::uint64_t memtables =
      flushing ? PropertyOf(db_, Properties::kCurSizeAllMemTables) / limits_.memtable_bytes : 0;
  const std::uint64_t files = Level0Files(db_);
  const std::uint64_t backlogs =
      limits_.compaction_bytes == 0
          ? 0
          : PropertyOf(db_, Properties::kEstimatePendingCompactionBytes) / limits_.compaction_bytes;
  if (memtables >= limits_.memtables + 2 || files >= 2 * limits_.stop_files || backlogs >= 3) {
    return WriteStall::kStop;
  }
  if (memtables >= limits_.memtables || files >= limits_.stop_files || backlogs >= 2) {
    return WriteStall::kDelay;
  }
  if (files < limits_.slowdown_files && backlogs == 0) return WriteStall::kNone;
  const Instant now = world_.Now();
  const Duration cost = Duration(1s) * written / kSlowdownBytesPerSecond;
  paid_until_ = std::min(std::max(paid_until_, now) + cost, now + kSlowdownDebtMax);
  return paid_until_ > now + kSlowdownBurst ? WriteStall::kDelay : WriteStall::kNone;
}

void RocksStalls::Update() {
  const WriteStall stall = Measure();
  const Instant now = world_.Now();
  if (stall != WriteStall::kNone) {
    if (pressure_.stall() == WriteStall::kNone) {
      ++count_;
      warn_at_ = now + kWarnOfStallAfter;
    } else if (now >= warn_at_) {
      warn_at_ = Instant::max();
      world_.log().Warn("storage", "{}: writes wait for flushes or compactions", db_.GetName());
    }
    world_.executor().Arm(*this, now + kMeasureInStallEvery);
  }
  pressure_.SetStall(stall);
}

}  // namespace coterie::storage
