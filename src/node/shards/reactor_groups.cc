// How the Raft groups of one reactor stand among those of the node's other reactors.

#include <algorithm>
#include <iterator>
#include <utility>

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
  const auto placed = std::ranges::find(keyspace->shards, shard, &placement::Shard::id);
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

std::vector<placement::ReplicaLoad> RaftGroups::TotalLoads() const {
  std::vector<placement::ReplicaLoad> loads;
  loads.reserve(groups_.size());
  for (const auto& [shard, group] : groups_) {
    RaftReplica& replica = group->group().replica();
    const bool idle = replica.core().quiesced();
    const bool spreads = group->range() != nullptr && group->bytes() >= placement::kSpreadBytesMin;
    const bool movable = (!idle || spreads) && CanMove(shard) && group->bytes() <= kMovedBytesMax;
    loads.push_back({.shard = shard,
                     .reactor = locator_.index(),
                     .load = replica.work(),
                     .movable = movable,
                     .bytes = spreads ? group->bytes() : 0});
  }
  return loads;
}

RaftGroups::Report RaftGroups::MakeReport() const {
  Report report{.health = log_health(), .members = {}, .bytes = {}, .quota_use = {}};
  for (const auto& [shard, group] : groups_) {
    const auto members = raft::MembersOf(group->group().replica().core().configuration());
    report.members.insert(members.begin(), members.end());
    report.bytes[shard] = group->bytes();
    if (const auto use = QuotaUseOf(shard)) report.quota_use[shard] = *use;
  }
  return report;
}

std::optional<QuotaUse> RaftGroups::QuotaUseOf(ShardId shard) const {
  if (ModelGroup* const group = Find(shard)) {
    return group->kv() == nullptr ? std::nullopt : group->kv()->quota_use();
  }
  const auto report = reports_.find(locator_.ReactorOf(shard));
  if (report == reports_.end() || !report->second.quota_use.contains(shard)) return std::nullopt;
  return report->second.quota_use.at(shard);
}

std::optional<std::uint64_t> RaftGroups::BytesOf(ShardId shard) const {
  if (ModelGroup* const group = Find(shard)) return group->bytes();
  const auto report = reports_.find(locator_.ReactorOf(shard));
  if (report == reports_.end() || !report->second.bytes.contains(shard)) return std::nullopt;
  return report->second.bytes.at(shard);
}

}  // namespace coterie::node
