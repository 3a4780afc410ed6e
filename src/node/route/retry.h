#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/status.h"
#include "base/time.h"
#include "runtime/executor.h"

namespace coterie::node {

/// When a request to a shard is sent again.
enum class Retry : std::uint8_t {
  kNever,
  kIfMisrouted,  ///< while IsMisrouted: it is never applied twice
  kIdempotent,   ///< also after an unknown outcome, except a timeout
};

/// Which replica a request goes to if this node has none.
enum class Target : std::uint8_t { kLeader, kAnyReplica };

struct CallOptions {
  Instant deadline{};
  Retry retry = Retry::kNever;
  Target target = Target::kLeader;
};

/// Whether a request was not applied only because it did not reach a replica that could serve it.
bool IsMisrouted(const Error& error);

/// The pauses between attempts at a shard. They stay far below an election timeout, so that a new
/// leader is used soon.
class Backoff {
 public:
  Duration Next() { return std::exchange(pause_, std::min(2 * pause_, kLongest)); }
  void Reset() { pause_ = kFirst; }

 private:
  static constexpr Duration kFirst = std::chrono::milliseconds(10);
  static constexpr Duration kLongest = std::chrono::milliseconds(40);
  Duration pause_ = kFirst;
};

/// The retry policy, for one request:
///
///     if (reply || !retrier.Allows(reply.error())) co_return reply;
///     co_await retrier.Pause();
class Retrier {
 public:
  Retrier(runtime::Executor& executor, CallOptions options)
      : executor_(executor), options_(options) {}

  /// Whether there is to be another attempt after this error.
  bool Allows(const Error& error);
  /// Whether another attempt would begin before the deadline, for a caller that has its own reason.
  bool HasTime();
  /// Until that attempt. Requires: one of the above was true.
  runtime::SleepUntil Pause() { return runtime::SleepUntil(executor_, next_); }

 private:
  runtime::Executor& executor_;
  const CallOptions options_;
  Backoff backoff_;
  Instant next_{};
};

}  // namespace coterie::node
