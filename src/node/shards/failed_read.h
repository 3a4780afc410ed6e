#pragma once

#include "base/status.h"
#include "node/ordered/raft_replica.h"

namespace coterie::node {

/// Reports a failed read of a replica's state, and returns the error for the client. A lack of
/// descriptors says nothing about the state, so the replica continues and the client retries.
inline std::unexpected<Error> OnFailedRead(RaftReplica& replica, const Error& error) {
  if (error.code == ErrorCode::kNoDescriptors) return Fail(ErrorCode::kOverloaded, error.message);
  replica.OnDamage(error);
  return std::unexpected(error);
}

}  // namespace coterie::node
