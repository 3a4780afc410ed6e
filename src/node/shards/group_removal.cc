// Closes the groups that have left this node, and removes their logs and states.
#include <utility>

#include "access/users.h"
#include "base/assert.h"
#include "node/ordered/raft_codec.h"
#include "node/ordered/recovery.h"
#include "node/shards/group_monitor.h"
#include "node/shards/lost_state.h"
#include "node/shards/raft_groups.h"
#include "node/shards/replica_comparer.h"

namespace coterie::node {
namespace {

/// Applies the entries of a lost group that were not known to be committed, because they may have
/// been acknowledged.
runtime::Task<Status> ApplyRest(runtime::World* world, const RaftReplica* replica,
                                kv::Store* store) {
  const LogIndex last = replica->status().last;
  for (LogIndex next = store->applied() + 1; next <= last; ++next) {
    const raft::EntryPtr entry = replica->core().EntryAt(next);
    const auto split = Split(entry->payload);
    if (entry->kind != raft::EntryKind::kCommand || !split) continue;
    const model::StateMachine::Command command{next, entry->term, split->command};
    while (store->applied() < next) {  // a large deletion takes several calls
      COT_CO_TRY(store->Apply(std::span(&command, 1), next, entry->term));
      co_await runtime::Yield(world->executor());
    }
  }
  co_return Ok();
}

}  // namespace

ModelGroup& RaftGroups::TakeOut(ShardId shard) {
  memberships_.erase(shard);
  announcers_.erase(shard);
  monitor_->Remove(shard);
  auto taken = groups_.extract(shard);
  COT_ASSERT(!taken.empty());
  ModelGroup& group = *(retired_[shard] = std::move(taken.mapped()));
  group.Stop();
  return group;
}

// The map without it is durable, so that no restart takes the group for one that is here: first its
// log is forgotten, then its state.
runtime::Task<void> RaftGroups::Retire(ShardId shard) {
  ModelGroup& group = TakeOut(shard);
  locator_.AnnounceClosed(shard);
  const bool lost = IsOfLostGroup(shard, group.group().replica());
  const placement::ClusterMapPtr map = control_state_.map();
  const std::string hard_state = lost || map->FindShard(shard) == nullptr
                                     ? std::string()
                                     : group.group().replica().HardStateOfNonMember();
  host_.world.log().Info("node", "shard {} has left this node", shard.value);
  if (lost) co_await KeepLost(shard, &group);
  storage::WalBatch batch;
  batch.PutReset(shard);
  batch.PutHardState(shard, hard_state);
  Status done = co_await host_.wal.Append(std::move(batch));
  co_await runtime::Sleep(host_.world.executor(), kRetirement);
  // A machine that was away learns one map after another: first that it has left.
  if (!lost && IsOfLostGroup(shard, group.group().replica())) co_await KeepLost(shard, &group);
  retired_.at(shard).reset();
  if (done) done = co_await RemoveStates({shard});
  if (!done) {
    host_.world.Crash(Describe(done.error()));
    co_return;
  }
  if (!hard_state.empty()) {  // should it come back, it still knows its vote
    storage::WalShard kept;
    kept.hard_state = hard_state;
    recovered_[shard] = std::move(kept);
  }
  retired_.erase(shard);
  pending_.insert(shard);
  control_state_.changed().NotifyAll();
}

/// Writes a backup of a lost group, because this replica may be the last one.
runtime::Task<void> RaftGroups::KeepLost(ShardId shard, ModelGroup* group) {
  const placement::ClusterMapPtr map = control_state_.map();
  KvGroup* const kv = group->kv();
  NodeConfig config = host_.config;
  config.data_dir = node_dir_;
  for (;;) {
    Status kept = Fail(ErrorCode::kUnimplemented, "its keyspace has no backups");
    if (kv != nullptr) {
      kept = co_await ApplyRest(&host_.world, &group->group().replica(), &kv->store());
    }
    if (kept) {
      const bool authentication = control_state_.users()->enabled;
      kept = co_await KeepAsBackup(&host_.world, &config, &kv->store(), map->KeyspaceOf(shard),
                                   authentication);
    }
    if (kept) co_return;
    host_.world.log().Error("node", "shard {}: nothing is kept of the group that was lost: {}",
                            shard.value, Describe(kept.error()));
    if (kept.error().code != ErrorCode::kDiskFull) co_return;
    co_await runtime::Sleep(host_.world.executor(), kRetirement);  // until there is disk space
  }
}

/// Durably in the shared engine: a group that came back would otherwise meet what it was before.
runtime::Task<Status> RaftGroups::RemoveStates(std::vector<ShardId> shards) {
  std::vector<std::uint64_t> owners;
  for (const ShardId shard : shards) {
    COT_CO_TRY(co_await host_.world.disk().Remove(GroupDir(host_.config, shard)));
    owners.push_back(shard.value);
  }
  if (owners.empty()) co_return Ok();
  for (auto* space : {space_.get(), streams_space_.get()}) {
    if (space != nullptr) COT_CO_TRY(co_await space->Remove(owners));
  }
  for (const ShardId shard : shards) COT_CO_TRY(co_await comparer_->RemoveMark(shard));
  co_return Ok();
}

}  // namespace coterie::node
