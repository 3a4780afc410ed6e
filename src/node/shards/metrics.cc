// What operators see of the raft groups: of all of them together, and more of `main`.

#include "node/shards/group_monitor.h"
#include "node/shards/raft_groups.h"

namespace coterie::node {

void RaftGroups::Tell(MetricSamples& out) const {
  for (const ShardId shard : active()) {
    KvGroup* const kv = groups_.at(shard)->kv();
    if (kv == nullptr) continue;
    out.Add(Metric::kWatchers, kv->store().watchers());
    out.Add(Metric::kLeases, kv->store().leases());
  }
  GroupTotals totals = monitor_->Totals();
  if (control_ != nullptr && ServesMain()) {
    totals.Add(GroupTotals::Of(control_->replica()));
  } else if (control_ != nullptr) {  // a map follower is a member of neither group
    totals.Add(GroupTotals::Of(groups_.at(main_shard_)->group().replica()), -1);
  }
  const auto add = [&](Metric metric, std::int64_t value) {
    if (totals.groups > 0) out.Add(metric, static_cast<double>(value));
  };
  out.Add(Metric::kRaftGroups, static_cast<double>(totals.groups));
  out.Add(Metric::kLaneRaftGroups, static_cast<double>(totals.groups),
          {std::to_string(locator_.index())});
  add(Metric::kRaftGroupsLed, totals.led);
  add(Metric::kRaftGroupsWithoutLeader, totals.without_leader);
  add(Metric::kRaftGroupsQuiesced, totals.quiesced);
  add(Metric::kRaftProposalsWaiting, totals.proposals);
  add(Metric::kRaftLogBytes, totals.log_bytes);
  add(Metric::kRaftMalformed, totals.malformed);
  if (control_ == nullptr) return;
  KvGroup& main = *groups_.at(main_shard_)->kv();
  const ReplicaStatus status = main.group().replica().status();
  out.Add(Metric::kRaftIsLeader, status.leading ? 1 : 0);
  out.Add(Metric::kRaftTerm, status.term.value);
  out.Add(Metric::kRaftCommitIndex, status.commit.value);
  out.Add(Metric::kRaftAppliedIndex, status.applied.value);
  out.Add(Metric::kRaftLastIndex, status.last.value);
  out.Add(Metric::kKvRevision, main.store().revision());
  out.Add(Metric::kKvCompactRevision, main.store().compact_revision());
  out.Add(Metric::kKvStateBytes, main.store().approximate_bytes());
}

}  // namespace coterie::node
