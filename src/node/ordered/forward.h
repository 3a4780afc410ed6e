#pragma once

#include <string>
#include <utility>

#include "node/ordered/raft_replica.h"

namespace coterie::node {

/// Sends a data model's request from a follower to its leader with RaftReplica::CallLeader. A
/// request is forwarded at most once (its field `passed`), so that it cannot circle; the client's
/// node retries (node/route/retry.h). Errors: as CallLeader; kMalformed (unknown).
template <class Reply, class Request>
runtime::Task<Result<Reply>> ForwardToLeader(RaftReplica* replica, Method method, Request request,
                                             Instant deadline) {
  if (request.passed()) co_return Fail(ErrorCode::kNotLeader);
  request.set_passed(true);
  COT_CO_ASSIGN(const std::string response,
                co_await replica->CallLeader(method, request.SerializeAsString(), deadline));
  Reply reply;
  if (!reply.ParseFromString(response)) {
    co_return FailUnknown(ErrorCode::kMalformed, "the leader's reply");
  }
  co_return reply;
}

}  // namespace coterie::node
