#pragma once

#include <utility>

#include "base/ids.h"
#include "base/status.h"
#include "node/host/peer_types.h"
#include "runtime/span.h"
#include "runtime/task.h"
#include "runtime/waits.h"

namespace coterie::node {

/// Names the span of either end of a call between nodes, and gives it the other node and the shard.
void DescribeCall(runtime::Span& span, Method method, NodeId peer, ShardId shard);

/// Runs the handler of a call in a span that is a child of the caller's.
template <class Body>
runtime::Task<Result<Body>> ServeTraced(runtime::Executor* executor, runtime::TraceContext caller,
                                        Method method, NodeId from, ShardId shard,
                                        runtime::Task<Result<Body>> handler) {
  runtime::Waits waits;
  waits.set_trace(caller);
  runtime::Span span(*executor, &waits, "serve", runtime::SpanKind::kServer);
  DescribeCall(span, method, from, shard);
  // A parameter would be destroyed after `waits`, which the handler's spans use until then.
  runtime::Task<Result<Body>> running = std::move(handler);
  running.WorkFor(&waits);
  Result<Body> response = co_await std::move(running);
  span.FailIfError(response);
  co_return response;
}

}  // namespace coterie::node
