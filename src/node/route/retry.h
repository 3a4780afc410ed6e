#pragma once

#include <cstdint>

#include "base/status.h"
#include "base/time.h"
#include "node/host/misrouted.h"
#include "resilience/backoff.h"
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
  resilience::Backoff backoff_{resilience::kRoutingRetry};
  Instant next_{};
};

}  // namespace coterie::node
