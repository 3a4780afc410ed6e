#pragma once

#include <cstddef>
#include <utility>

#include "base/knob.h"
#include "runtime/semaphore.h"
#include "service/redis/raft.h"
#include "service/redis/request_memory.h"

namespace coterie::redis::ordered {

/// Schedules the attempts of a read that scans in steps. Long scans of a shard run one after the
/// other: interleaved, all would hold their memory at once and end as late as the last.
class ScanAttempts {
 public:
  ScanAttempts(runtime::World& world, RequestAccount account, runtime::Semaphore& long_scans,
               runtime::Semaphore& memory_line)
      : memory(world, std::move(account)),
        deadline(world.Now() + RaftJobs::kLargeTimeout),
        long_scans_(long_scans),
        memory_line_(memory_line) {}

  bool MustQueue(std::size_t records) const {
    return records >= kLongScanRecords.value() && turn_ == nullptr;
  }
  /// Before each attempt, with the number of records that it will pass.
  runtime::Task<Status> AwaitTurn(std::size_t records) {
    if (!MustQueue(records)) co_return Ok();
    turn_ = co_await long_scans_.Acquire(1, deadline);
    if (turn_ == nullptr) co_return Fail(ErrorCode::kTimedOut, "waiting for other large reads");
    co_return Ok();
  }

  /// After a failed attempt has freed what it read. Returns an error if no other should follow.
  runtime::Task<Status> AwaitRetry(Error failure) {
    if (failure.code == ErrorCode::kCompacted && ++compactions_ < kCompactionsMax) co_return Ok();
    if (!memory.refused()) co_return std::unexpected(std::move(failure));
    turn_.reset();  // those behind it may hold the memory that it waits for
    co_return co_await memory.AwaitTurn(&memory_line_, deadline);
  }

  WorkingMemory memory;
  const Instant deadline;

 private:
  static constexpr Knob kLongScanRecords{"redis.long_scan", 20'000};
  static constexpr int kCompactionsMax = 3;

  runtime::Semaphore& long_scans_;
  runtime::Semaphore& memory_line_;
  runtime::Semaphore::Permit turn_{nullptr, {0}};
  int compactions_ = 0;
};

}  // namespace coterie::redis::ordered
