#pragma once

#include <cstdint>
#include <string>

#include "base/time.h"
#include "sql/types/datum.h"

namespace coterie::sql {

/// With the numbers of PostgreSQL's grammar [PG15 §13.3.1].
enum class TableLockMode : std::uint8_t {
  kAccessShare = 1,
  kRowShare,
  kRowExclusive,
  kShareUpdateExclusive,
  kShare,
  kShareRowExclusive,
  kExclusive,
  kAccessExclusive,
};

/// Nodes exchange these numbers.
enum class WaitEvent : std::uint8_t {
  kNone,
  kClientRead,
  kClientWrite,
  kSleep,
  kMemory,
  kShardRead,
  kShardLock,  ///< it has asked for locks, and no shard has named a holder yet
  kShardWrite,
  kRowLock,
  kTableLock,
  kAdvisoryLock,
  kCatalogLock,
};

constexpr bool IsLockWait(WaitEvent event) { return event >= WaitEvent::kRowLock; }

struct Wait {
  WaitEvent event = WaitEvent::kNone;
  // Of a lock.
  Instant since{};
  TableLockMode mode = TableLockMode::kAccessExclusive;
  Oid table = 0;
  std::string advisory{};
  /// Not 0: it also waits for conflicting waiters with a lower number, which is usually a time.
  std::int64_t queued_at = 0;
};

/// What the DeadlockDetector has decided about the wait that began at `since`.
struct DeadlockVerdict {
  Instant since{};
  bool passes_queue = false;  ///< false: its statement fails
  std::string detail{};
};

}  // namespace coterie::sql
