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
    {Method::kRelay, "relay"},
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

}  // namespace coterie::node
