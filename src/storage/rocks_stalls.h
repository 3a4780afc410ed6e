#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "runtime/world.h"
#include "storage/write_stall.h"

namespace rocksdb {
class DB;
struct Options;
}  // namespace rocksdb

namespace coterie::storage {

/// Where RocksDB would begin to delay or stop writes.
struct StallLimits {
  std::uint64_t memtable_bytes = 0;  ///< of one
  std::uint64_t memtables = 0;
  std::uint64_t slowdown_files = 0;  ///< in level 0
  std::uint64_t stop_files = 0;
  std::uint64_t compaction_bytes = 0;  ///< pending
};

/// Returns the limits in `options` and raises them far beyond, so that a write never sleeps. They
/// remain as the last bound on memory, should a driver ignore the back-pressure.
StallLimits TakeOverStalls(rocksdb::Options& options);

/// Turns a database's backlog of flushes and compactions into back-pressure.
class RocksStalls final : public runtime::Timer {
 public:
  /// `failed`: whether background work has failed for good. Then nothing is held back, so that the
  /// next write reports the error.
  RocksStalls(runtime::World& world, rocksdb::DB& db, StallLimits limits,
              std::function<bool()> failed);

  void OnWritten(std::size_t bytes);
  /// How many stalls have begun.
  std::uint64_t count() const { return count_; }

 private:
  void Fire() override { Update(); }
  void Update();
  WriteStall Measure();

  runtime::World& world_;
  rocksdb::DB& db_;
  const StallLimits limits_;
  const std::function<bool()> failed_;
  EnginePressure pressure_;
  std::size_t written_ = 0;  // bytes since the last Update
  Instant paid_until_{};     // in a slowdown: when the rate limit has caught up with the writes
  Instant warn_at_ = Instant::max();
  std::uint64_t count_ = 0;
};

}  // namespace coterie::storage
