#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "node/kind/kv_keyspace.h"
#include "node/shards/lease_service.h"
#include "node/shards/model_group.h"
#include "node/shards/quota_watch.h"
#include "runtime/jobs.h"

namespace coterie::node {

/// This node's replica of a keyspace with one log: the etcd data model on one Raft group.
class KvGroup final : public KvKeyspace, public ModelGroup {
 public:
  /// The machines of the cluster as they are known now.
  using Machines = std::function<std::vector<Member>()>;

  /// As RaftGroup::Open, with a store of its own.
  static runtime::Task<Result<std::unique_ptr<KvGroup>>> Open(
      const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
      storage::WalShard recovered, GroupStart start, std::uint64_t cluster_id, Machines machines);
  ~KvGroup() override;

  // ModelGroup
  void Start() override;
  void Stop() override;
  RaftGroup& group() override { return *group_; }
  KvGroup* kv() override { return this; }
  void SetBeingRestored(bool being_restored) override { leases_->PauseExpiry(being_restored); }

  /// What the keyspace may hold and take, from now on.
  void SetQuota(const std::string& keyspace, const Quota& quota);
  /// See kv::HoldHistory.
  void HoldHistory(std::optional<std::uint64_t> after);
  /// From now on this replica proposes the switch to the Redis model whenever it leads without it.
  void UseRedisModel();
  /// nullopt: it has no quota, or is not counted here.
  std::optional<QuotaUse> quota_use() const;

  // KvKeyspace
  runtime::World& world() override { return world_; }
  Replica& replica() override { return group_->replica(); }
  kv::Store& store() override { return store_; }
  std::uint64_t cluster_id() const override { return cluster_id_; }
  std::vector<Member> members() const override;
  runtime::Task<Result<std::int64_t>> LeaseRenew(std::int64_t id, Instant deadline) override;
  runtime::Task<Result<std::int64_t>> LeaseRemaining(std::int64_t id, Instant deadline) override;
  runtime::Task<Status> Reclaim() override;
  std::vector<std::int64_t> LeasesByEnd() override { return leases_->ByEnd(); }

 private:
  KvGroup(const GroupHost& host, std::uint64_t cluster_id, Machines machines);
  runtime::Task<Result<runtime::JobStep>> PurgeStep();
  runtime::Task<Result<runtime::JobStep>> SwitchStep();
  /// Writes a checkpoint when the store needs one, or has changes in memory and is idle.
  runtime::Task<void> CheckpointLoop();
  runtime::Task<void> AwaitCheckpointDue();
  /// Runs kv::TendTable.
  runtime::Task<void> TableLoop();
  /// When the engine should give back the space of what was purged; max: there is too little.
  Instant ReclaimDue() const;

  runtime::World& world_;
  const std::uint64_t cluster_id_;
  const Machines machines_;
  kv::Store store_;
  std::unique_ptr<RaftGroup> group_;
  std::unique_ptr<LeaseService> leases_;
  std::unique_ptr<QuotaWatch> quota_;  // null: there is none
  ShardId shard_;
  kv::Store::PurgeProgress reclaimed_;  // when space was last asked for
  Instant reclaimed_at_ = Instant::min();
  std::optional<std::uint64_t> held_after_;
  bool uses_redis_model_ = false;
  runtime::Scope scope_;
};

}  // namespace coterie::node
