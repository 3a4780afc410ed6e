#pragma once

#include <cstdint>

#include "check/trace.h"

namespace coterie::check {

enum class QueueOrder : std::uint8_t {
  kNone,
  /// A message is delivered only when the earlier ones of its group are deleted, or come before it
  /// in the same response.
  kFifo,
};

/// Checks a work queue with at-least-once delivery and locks, as in Amazon SQS. The calls are:
/// - "send" of the unique message `value` to the group `key`. `position` is its deduplication ID,
///   if it has one: of the sends with one ID within five minutes, only the first is stored.
/// - "receive", which returns messages in `values` and a unique receipt for each in `positions`. A
///   second action "lock" has the milliseconds for which they are certain to be locked.
/// - "delete" and "release" of the message `value` with the receipt `position`. They may succeed
///   without an effect once the lock has expired.
/// - "count", which returns in `value` how many messages remain, locked or not. A trace is evidence
///   only if it ends with a final count of 0.
///
/// The anomalies are "lost", "phantom", "duplicate", "redelivered" (after a delete), "two-holders"
/// and "reordered". O(n log n).
Findings CheckQueue(const Trace& trace, QueueOrder order, const Expired& expired);

}  // namespace coterie::check
