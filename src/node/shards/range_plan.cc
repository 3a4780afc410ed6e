#include "node/shards/range_plan.h"

#include <algorithm>
#include <iterator>
#include <string_view>

namespace coterie::node {

namespace {
/// Both halves of a shard with one gateway stay on that node, so a split helps only near the
/// capacity of a reactor. A limit that an operator has set is used as it is.
constexpr std::uint32_t kGatewayFactor = 32;
/// With the default limits. A shard is frozen while a merge copies it through the log.
constexpr std::uint64_t kMergedAwayBytesMax = std::uint64_t{16} << 20U;
/// Beyond this many shards, one leader transfer a second would take too long.
constexpr std::size_t kFewRangeShards = 1024;

bool IsReachable(const placement::ClusterMap& map, const placement::ClusterLoad& load, NodeId id) {
  const auto node = load.nodes.find(id);
  return map.nodes.contains(id) && (node == load.nodes.end() || !node->second.unreachable);
}

placement::RangeRules RangeRulesOf(const placement::ClusterMap& map,
                                   const placement::Keyspace& keyspace, const RangeLimits& limits,
                                   const placement::ClusterLoad& load) {
  const std::uint64_t split_bytes = SplitBytesInCluster(limits.split_bytes, map.nodes.size());
  const RangeLimits usual;
  const auto reachable = [&map, &load](NodeId node) { return IsReachable(map, load, node); };
  return {.split_bytes = split_bytes,
          .split_requests = limits.split_requests,
          .merge = limits.merge,
          .gateway_factor = limits.split_requests == usual.split_requests ? kGatewayFactor : 1,
          .merge_bytes_max = split_bytes == usual.split_bytes ? kMergedAwayBytesMax : 0,
          .many_leaders = map.large || keyspace.shards.size() > kFewRangeShards,
          .may_lead = placement::EligibleLeaders(map, keyspace, reachable)};
}

/// What the reports say about a shard, which `next` follows. Adds it to the totals of `plan`.
placement::RangeLoad ReportedLoad(const placement::ClusterMap& map,
                                  const placement::ClusterLoad& load, ShardId shard,
                                  const placement::Shard* next, RangePlan& plan) {
  const auto found = load.shards.find(shard);
  if (found == load.shards.end() || !IsReachable(map, load, found->second.leader)) {
    plan.all_known = false;
    return {};
  }
  const placement::ShardLoad& reported = found->second;
  plan.old_reader = plan.old_reader || reported.old_reader;
  const std::string_view end = next == nullptr ? std::string_view() : next->begin;
  if (reported.end_hash != placement::KeyHash(end)) {
    plan.all_known = false;
    // The bytes of a shard that was split include those of its right half, until that reports.
    if (next == nullptr || !load.shards.contains(next->id)) plan.bytes += reported.bytes;
    return {.leader = reported.leader, .busy = true};
  }
  plan.bytes += reported.bytes;
  // One node alone has the same to do for two halves, and more where a transaction writes in both.
  return {.leader = reported.leader,
          .bytes = reported.bytes,
          .requests = reported.requests,
          .balanced = map.nodes.size() == 1 ? std::string() : reported.balanced,
          .gateway = reported.gateway};
}
}  // namespace

RangePlan PlanRanges(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                     const Borders& borders, const RangeLimits& limits,
                     const placement::ClusterLoad& load, std::uint64_t now_ms,
                     const IndivisibleShards& indivisible) {
  RangePlan plan;
  std::vector<placement::RangeLoad> loads;
  loads.reserve(keyspace.shards.size());
  const auto is_moving = [&](const placement::ShardReplica& replica) {
    return replica.phase != placement::Phase::kActive || !map.nodes.contains(replica.node);
  };
  for (auto shard = keyspace.shards.begin(); shard != keyspace.shards.end(); ++shard) {
    const auto next = std::next(shard);
    placement::RangeLoad& one = loads.emplace_back(
        ReportedLoad(map, load, shard->id, next == keyspace.shards.end() ? nullptr : &*next, plan));
    one.busy = one.busy || std::ranges::any_of(shard->replicas, is_moving);
    if (const auto known = indivisible.find(shard->id); known != indivisible.end()) {
      one.indivisible = one.bytes < 2 * known->second.bytes;
      plan.next_release_ms = std::min(plan.next_release_ms, known->second.until_ms);
    }
    const auto border = borders.find(shard->id);
    if (border == borders.end()) continue;
    one.kept = border->second.kept_until_ms > now_ms;
    if (one.kept)
      plan.next_release_ms = std::min(plan.next_release_ms, border->second.kept_until_ms);
    if (border->second.work == Border::Work::kNone) continue;
    one.busy = one.copying = true;
    if (loads.size() > 1) std::prev(loads.end(), 2)->busy = true;
  }
  plan.steps =
      placement::NextRangeSteps(keyspace, loads, RangeRulesOf(map, keyspace, limits, load));
  return plan;
}

}  // namespace coterie::node
