#pragma once

#include <cstdint>
#include <string_view>

#include "base/random.h"
#include "base/time.h"

namespace coterie::resilience {

/// How often something is tried, and with which pauses: gRPC's grammar [gRPC-Retry].
struct RetryPolicy {
  std::uint32_t max_attempts = 5;  ///< the first one counts
  Duration initial_backoff = 200ms;
  Duration max_backoff = 10s;
  double backoff_multiplier = 2;
};

/// How long to wait once attempt `attempt` (1: the first) has failed.
Duration BackoffAfter(const RetryPolicy& policy, std::uint32_t attempt);
/// A fifth more or less, so that those who failed together do not come back together.
Duration BackoffAfter(const RetryPolicy& policy, std::uint32_t attempt, Random& random);

/// Retries may be a fifth of all calls, and three a second beside that: a service that is down does
/// not get a multiple of its load when it comes back. Single reactor.
class RetryBudget {
 public:
  static constexpr double kPerCall = 0.2;
  static constexpr double kPerSecond = 3;
  static constexpr double kMax = 100;

  void NoteCall() { left_ = left_ + kPerCall < kMax ? left_ + kPerCall : kMax; }
  /// Whether one more may be made now; takes it if so.
  bool Take(Instant now);

 private:
  double left_ = kPerSecond;
  Instant since_{};
};

/// How long an answer asks its client to wait: the value of Retry-After, seconds or a date [RFC
/// 9110 §10.2.3]; at most an hour, zero if it says nothing. `now_s`: seconds since 1970.
Duration ParseRetryAfter(std::string_view value, std::int64_t now_s);

}  // namespace coterie::resilience
