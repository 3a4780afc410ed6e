#include "node/route/retry.h"

namespace coterie::node {

bool Retrier::Allows(const Error& error) {
  if (options_.retry == Retry::kNever) return false;
  const bool repeatable = options_.retry == Retry::kIdempotent &&
                          error.outcome == Outcome::kUnknown && error.code != ErrorCode::kTimedOut;
  return (IsMisrouted(error) || repeatable) && HasTime();
}

bool Retrier::HasTime() {
  next_ = executor_.Now() + backoff_.Next();
  return next_ < options_.deadline;
}

}  // namespace coterie::node
