#pragma once

#include <string>

#include "base/ids.h"
#include "base/status.h"
#include "node/host/peer_types.h"
#include "runtime/span.h"
#include "runtime/task.h"

namespace coterie::node {

/// Names the span of either end of a call between nodes, and gives it the other node and the shard.
void DescribeCall(runtime::Span& span, Method method, NodeId peer, ShardId shard);

/// Runs the handler of a call in a span that is a child of the caller's.
runtime::Task<Result<std::string>> ServeTraced(runtime::Executor* executor,
                                               runtime::TraceContext caller, Method method,
                                               NodeId from, ShardId shard,
                                               runtime::Task<Result<std::string>> handler);

}  // namespace coterie::node
