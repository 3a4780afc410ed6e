#pragma once

#include "base/status.h"

namespace coterie::node {

/// Whether a request was not applied only because it did not reach a replica that could serve it.
/// It is the one reason for which a write may be sent again.
inline bool IsMisrouted(const Error& error) {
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

}  // namespace coterie::node
