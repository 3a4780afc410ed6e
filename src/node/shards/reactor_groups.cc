// How the Raft groups of one reactor stand among those of the node's other reactors.

#include <algorithm>
#include <iterator>
#include <utility>

#include "node/shards/group_monitor.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_group.h"

namespace coterie::node {

namespace {
/// Copying more takes so long that the log written meanwhile would not fit.
constexpr std::uint64_t kMovedBytesMax = std::uint64_t{2} << 30;
}  // namespace

void RaftGroups::ForwardRaft(NodeId from, DecodedRaft decoded) const {
  const Reactor& there = locator_.reactor(locator_.ReactorOf(decoded.shard));
  if (there.lane->full()) return;  // Raft sends it again
  there.lane->Post([groups = there.groups, from, decoded = std::move(decoded)]() mutable {
    groups->Deliver(from, std::move(decoded));
  });
}

runtime::Task<void> RaftGroups::AnnounceLeaders(ShardId shard, RaftReplica* replica) {
  for (;;) {
    const ReplicaStatus status = replica->status();
    locator_.AnnounceOpen(shard, status.leader, status.term);
    co_await replica->leadership_changed().Wait();
  }
}

bool RaftGroups::CanMove(ShardId shard) const {
  ModelGroup* const group = Find(shard);
  if (group == nullptr || locator_.table()->Find(shard) == nullptr || IsRecovering()) return false;
  // Watchers, cursors and queued Redis commands point into a key-value replica.
  if (group->kv() != nullptr) return false;
  if (!group->group().replica().CanMove()) return false;
  const placement::ClusterMapPtr map = control_state_.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
  if (keyspace == nullptr) return false;
  const auto placed = keyspace->shards.Locate(shard);
  const auto is_active = [](const placement::ShardReplica& replica) {
    return replica.phase == placement::Phase::kActive;
  };
  if (!std::ranges::all_of(placed->replicas, is_active)) return false;
  const RangeGroup* const range = group->range();
  if (range == nullptr) return true;
  // A split or a merge needs the shard to stay where it is, also one that this replica has yet to
  // apply.
  const auto next = std::next(placed);
  const bool last = next == keyspace->shards.end();
  const auto has_work = [this](ShardId right) {
    const auto border = control_state_.borders().find(right);
    return border != control_state_.borders().end() && border->second.work != Border::Work::kNone;
  };
  return range->store().end() == (last ? std::string() : next->begin) && !has_work(shard) &&
         (last || !has_work(next->id));
}

std::vector<placement::ReplicaLoad> RaftGroups::TotalLoads(bool only_active) const {
  std::vector<placement::ReplicaLoad> loads;
  const auto add = [&](ShardId shard, ModelGroup* group) {
    RaftReplica& replica = group->group().replica();
    const bool idle = replica.core().quiesced();
    const bool spreads = group->range() != nullptr && group->bytes() >= placement::kSpreadBytesMin;
    const bool movable = (!idle || spreads) && CanMove(shard) && group->bytes() <= kMovedBytesMax;
    loads.push_back({.shard = shard,
                     .reactor = locator_.index(),
                     .load = replica.work(),
                     .movable = movable,
                     .bytes = spreads ? group->bytes() : 0});
  };
  if (only_active) {
    for (const ShardId shard : active()) add(shard, Find(shard));
  } else {
    for (const auto& [shard, group] : groups_) add(shard, group.get());
  }
  return loads;
}

std::vector<ShardId> RaftGroups::RecoveredShards() const {
  std::vector<ShardId> shards;
  shards.reserve(recovered_.size());
  for (const auto& [shard, log] : recovered_) shards.push_back(shard);
  return shards;
}

RaftGroups::Report RaftGroups::MakeReport() const { return {.summaries = monitor_->Summaries()}; }

std::optional<QuotaUse> RaftGroups::QuotaUseOf(ShardId shard) const {
  if (ModelGroup* const group = Find(shard)) {
    return group->kv() == nullptr ? std::nullopt : group->kv()->quota_use();
  }
  const auto report = reports_.find(locator_.ReactorOf(shard));
  if (report == reports_.end()) return std::nullopt;
  const auto& summaries = report->second.summaries->groups;
  return summaries.contains(shard) ? summaries.at(shard).quota_use : std::nullopt;
}

std::optional<std::uint64_t> RaftGroups::BytesOf(ShardId shard) const {
  if (ModelGroup* const group = Find(shard)) return group->bytes();
  const auto report = reports_.find(locator_.ReactorOf(shard));
  if (report == reports_.end()) return std::nullopt;
  const auto& summaries = report->second.summaries->groups;
  return summaries.contains(shard) ? std::optional(summaries.at(shard).bytes) : std::nullopt;
}

}  // namespace coterie::node
