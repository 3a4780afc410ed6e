#pragma once

#include <memory>
#include <string_view>
#include "check/queue.h"
#include "verify/run/workload.h"

// A work queue, whose driver implements the actions of check/queue.h. Every client sends, receives
// and deletes, and sometimes releases its messages or lets their locks expire.
namespace coterie::verify {

/// The driver asks for locks of this length, and for at most this many messages at once.
inline constexpr Duration kQueueLock = 3s;
inline constexpr int kQueueReceiveMax = 5;

struct QueueOptions {
  /// With kFifo, sends have a group and a deduplication ID, and some are repeated.
  check::QueueOrder order = check::QueueOrder::kNone;
  /// The server's clock may jump, which ends locks early.
  bool clocks_may_jump = false;
};

Workload QueueWorkload(std::unique_ptr<Driver> driver, QueueOptions options);

/// The levels are "at-least-once" and "fifo". Error kInvalidArgument: there is no such level.
Result<check::Findings> CheckQueueTrace(const check::Trace& trace, std::string_view level,
                                        const check::Expired& expired);

}  // namespace coterie::verify
