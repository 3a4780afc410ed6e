#pragma once

// The pauses between the attempts of anything that a node or a client retries. Code chooses the
// policy that fits its reason for waiting, and has no constants of its own.

#include <algorithm>
#include <cstdint>

#include "base/random.h"
#include "base/time.h"
#include "resilience/retry.h"

namespace coterie::resilience {

inline constexpr std::uint32_t kUnlimitedAttempts = UINT32_MAX;

/// Another request was in the way, or the awaited state is a moment away.
inline constexpr RetryPolicy kConflictRetry{
    .max_attempts = kUnlimitedAttempts, .initial_backoff = 1ms, .max_backoff = 50ms};
/// A client waits for a leader, a map or a replica. The pauses stay far below an election timeout,
/// so that a new leader is used soon.
inline constexpr RetryPolicy kRoutingRetry{
    .max_attempts = kUnlimitedAttempts, .initial_backoff = 10ms, .max_backoff = 40ms};
/// Another node did not respond or is not ready, and this node cannot go on without it.
inline constexpr RetryPolicy kPeerRetry{
    .max_attempts = kUnlimitedAttempts, .initial_backoff = 50ms, .max_backoff = 500ms};
/// Work that no client waits for has failed.
inline constexpr RetryPolicy kBackgroundRetry{
    .max_attempts = kUnlimitedAttempts, .initial_backoff = 100ms, .max_backoff = 2s};

/// Counts the failures of one operation: `co_await Sleep(executor, backoff.Next())`.
class Backoff {
 public:
  explicit Backoff(const RetryPolicy& policy) : policy_(policy) {}

  /// The pause after one more failure.
  Duration Next() { return BackoffAfter(policy_, Count()); }
  /// The same with jitter, for callers that would otherwise collide again.
  Duration Next(Random& random) { return BackoffAfter(policy_, Count(), random); }
  /// After a success.
  void Reset() { failures_ = 0; }

 private:
  std::uint32_t Count() { return failures_ = std::min(failures_ + 1, 64U); }

  RetryPolicy policy_;
  std::uint32_t failures_ = 0;
};

}  // namespace coterie::resilience
