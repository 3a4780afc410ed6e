#include "node/host/call_trace.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

namespace coterie::node {
namespace {

/// The methods that clients' requests use. Others appear by their number.
constexpr std::pair<Method, std::string_view> kTracedMethods[] = {
    {Method::kForwardProposal, "proposal"},
    {Method::kReadIndex, "read_index"},
    {Method::kLeaseRenew, "lease_renew"},
    {Method::kLeaseRemaining, "lease_remaining"},
    {Method::kPaxos, "paxos"},
    {Method::kCells, "cells"},
    {Method::kRedisCommand, "redis"},
    {Method::kSubscribers, "subscribers"},
    {Method::kRange, "range"},
    {Method::kStream, "stream"},
    {Method::kEvents, "events"},
    {Method::kRangeChanges, "range_changes"},
    {Method::kFeedPage, "feed_page"},
    {Method::kCellChanges, "cell_changes"},
    {Method::kCatalogLease, "catalog_lease"},
    {Method::kSqlActivity, "sql_activity"},
    {Method::kTableLocks, "table_locks"},
    {Method::kTables, "tables"},
    {Method::kMesh, "mesh"},
    {Method::kMapFeed, "map_feed"},
};

}  // namespace

void DescribeCall(runtime::Span& span, Method method, NodeId peer, ShardId shard) {
  if (!span) return;
  const auto* const named =
      std::ranges::find(kTracedMethods, method, &std::pair<Method, std::string_view>::first);
  if (named == std::end(kTracedMethods)) {
    span.SetOperation(std::to_string(static_cast<std::uint32_t>(method)));
  } else {
    span.SetOperation(named->second);
  }
  span.SetNumber("coterie.peer", peer.value);
  if (shard != ShardId()) span.SetNumber("coterie.shard", shard.value);
}

runtime::Task<Result<std::string>> ServeTraced(runtime::Executor* executor,
                                               runtime::TraceContext caller, Method method,
                                               NodeId from, ShardId shard,
                                               runtime::Task<Result<std::string>> handler) {
  runtime::Waits waits;
  waits.set_trace(caller);
  runtime::Span span(*executor, &waits, "serve", runtime::SpanKind::kServer);
  DescribeCall(span, method, from, shard);
  // A parameter would be destroyed after `waits`, which the handler's spans use until then.
  runtime::Task<Result<std::string>> running = std::move(handler);
  running.WorkFor(&waits);
  Result<std::string> response = co_await std::move(running);
  span.FailIfError(response);
  co_return response;
}

}  // namespace coterie::node
