// What operators see of the raft groups: of all of them together, and more of `main`.

#include "node/shards/raft_groups.h"

namespace coterie::node {

void RaftGroups::Tell(MetricSamples& out) const {
  std::vector<const RaftReplica*> replicas;
  if (control_ != nullptr) replicas.push_back(&control_->replica());
  for (const auto& [shard, here] : groups_) {
    replicas.push_back(&here->group().replica());
    if (here->kv() == nullptr) continue;
    out.Add(Metric::kWatchers, here->kv()->store().watchers());
    out.Add(Metric::kLeases, here->kv()->store().leases());
  }
  out.Add(Metric::kRaftGroups, replicas.size());
  out.Add(Metric::kLaneRaftGroups, replicas.size(), {std::to_string(locator_.index())});
  for (const RaftReplica* replica : replicas) {
    const raft::Raft& core = replica->core();
    out.Add(Metric::kRaftGroupsLed, core.role() == raft::Role::kLeader ? 1 : 0);
    out.Add(Metric::kRaftGroupsWithoutLeader, core.leader() == NodeId() ? 1 : 0);
    out.Add(Metric::kRaftGroupsQuiesced, core.quiesced() ? 1 : 0);
    out.Add(Metric::kRaftProposalsWaiting, replica->proposals());
    out.Add(Metric::kRaftLogBytes, core.log_bytes());
    out.Add(Metric::kRaftMalformed, replica->malformed_messages());
  }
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
