#include "node/route/retry.h"

namespace coterie::node {

bool IsMisrouted(const Error& error) {
  if (error.outcome != Outcome::kNotApplied) return false;
  switch (error.code) {
    case ErrorCode::kNoLeader:
    case ErrorCode::kNotLeader:
    case ErrorCode::kNotReplica:
    case ErrorCode::kStaleEpoch:
    case ErrorCode::kProposalDropped:
    case ErrorCode::kConnectFailed:
      return true;
    default:
      return false;
  }
}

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
