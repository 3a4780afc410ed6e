#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "clock/hybrid.h"
#include "node/control/state.h"
#include "node/host/identity.h"
#include "node/kind/kind.h"
#include "node/kind/log_health.h"
#include "node/shards/kv_group.h"
#include "node/ordered/log_archive.h"
#include "node/ordered/membership.h"
#include "node/shards/model_group.h"
#include "node/ordered/raft_group.h"
#include "node/shards/range_borders.h"
#include "node/shards/stream_group.h"
#include "storage/engine_space.h"

namespace coterie::node {

/// Who is waited for where the log has lost its end, beside the groups that were found.
inline constexpr char kGroupsOfNewestMap[] = "the groups of the newest map";

/// Every Raft group that this node has a replica of: control and `main`, always, and those of the
/// keyspaces with one log that the cluster map places here, which come and go with it. Who leads
/// those whose kind appoints leaders is not decided here.
class RaftGroups final : public Kind {
 public:
  /// `recovered`: what the WAL held; what is no group's stays for TakeJournal. All outlive this.
  RaftGroups(const GroupHost& host, storage::EngineFactory engines, std::uint64_t cluster_id,
             std::vector<NodeId> founders, std::map<ShardId, storage::WalShard> recovered,
             KvGroup::Machines machines);
  ~RaftGroups() override;

  /// Opens what the map found on disk says. Errors: as RaftGroup::Open.
  runtime::Task<Status> Open();
  void Start();

  ControlState& control_state() { return control_state_; }
  RaftGroup& control() { return *control_; }
  KvGroup& main() { return *groups_.at(main_shard_)->kv(); }
  // Kind. Their leaderships are handed over while doors still ask: see HandOver.
  bool Serves(const placement::Shard& shard) const override { return groups_.contains(shard.id); }
  /// Null: there is none here, or it is control's.
  ModelGroup* Find(ShardId shard) const;
  KvGroup* kv(ShardId shard) override;
  RangeReplica* range(ShardId shard) override;
  AppointedReplica* appointed(ShardId shard) override;
  StreamReplica* stream(ShardId shard) override;
  EventReplica* events(ShardId shard) override;
  Replica* log_replica(ShardId shard) override;

  storage::WalShard TakeJournal(ShardId place);

  void OnRaft(NodeId from, std::string_view body);
  void OnUnreachable(NodeId peer);
  /// Whether `node` is in the newest configuration of a group that is here.
  bool IsMember(NodeId node) const;
  /// Has another replica lead whatever group here `removed` still leads: it has no map that tells
  /// it to leave, and a group's members are its leader's to change.
  void TakeOverFrom(NodeId removed);
  /// Whether `node` votes in one of the two groups that are on every node.
  bool HasVote(NodeId node) const;
  /// Hands over every group that this node leads.
  runtime::Task<void> HandOver(Instant deadline);

  /// A replica that moved, as its group's leader knows it: joined, or gone.
  struct Move {
    ShardId shard;
    Epoch epoch;
    NodeId node;
  };
  std::vector<Move> FinishedMoves();

  // log_health.cc
  /// Notes how far each group has committed. To be called at least once a second.
  void SampleLogs();
  std::vector<LogHealth> log_health() const;

  /// Opens and closes groups until they are those of the map. Errors: as Open.
  runtime::Task<Status> Follow();

 private:
  runtime::Task<void> PublishLoop();
  /// Quotas, and how long range shards keep their past.
  void ObeySettings(const placement::ClusterMap& map);
  /// After the log has lost its end: follows maps from the newest on.
  runtime::Task<void> AwaitNewestMap();
  runtime::Task<Status> OpenKv(ShardId shard, GroupStart start);
  runtime::Task<Status> OpenStreams(ShardId shard, GroupStart start);
  runtime::Task<Status> OpenEvents(ShardId shard, GroupStart start);
  // range_shards.cc
  runtime::Task<Status> OpenRange(ShardId shard, GroupStart start);
  RangeGroup* FindRange(ShardId shard) const;
  /// Who has the keys that will be the shard's once the one before it is split here; null: nobody.
  RangeGroup* BeforeSplit(ShardId shard) const;
  /// Until the shard is opened, who has its keys answers others' requests for it.
  void AnswerBeforeSplit(ShardId shard);
  runtime::Task<Result<std::string>> OnAskBeforeSplit(ShardId shard, std::string body,
                                                      Instant deadline);
  /// Whether a split here has made the shard's first state, or it has come otherwise.
  Result<bool> HasState(ShardId shard);
  Result<std::unique_ptr<storage::Engine>> BeginRightSide(const txn::Split& split);

  void StartGroup(ShardId shard);
  runtime::Task<Result<std::unique_ptr<storage::EngineHome>>> HomeOf(ShardId shard);
  runtime::Task<Status> TakeOver(ShardId shard);
  runtime::Task<Status> OpenStreamsSpace();
  runtime::Task<Status> RemoveLeftovers();
  runtime::Task<Status> RemoveStates(std::vector<ShardId> shards);
  runtime::Task<void> Retire(ShardId shard);
  /// A group with the same shard began anew after this replica's.
  bool IsOfLostGroup(ShardId shard, const RaftReplica& replica) const;
  runtime::Task<void> KeepLost(ShardId shard, ModelGroup* group);
  runtime::Task<Status> BeginAnew(ShardId shard, Epoch birth, const GroupStart* start);
  std::optional<GroupPlan> PlanOf(ShardId shard) const;
  bool IsHere(ShardId shard) const;
  storage::WalShard TakeRecovered(ShardId shard);
  void Tell(MetricSamples& out) const;  // metrics.cc

  const GroupHost& host_;
  const storage::EngineFactory engines_;
  const std::uint64_t cluster_id_;
  const raft::Configuration first_;
  const ShardId main_shard_;
  const KvGroup::Machines machines_;
  std::map<ShardId, storage::WalShard> recovered_;
  ControlState control_state_;
  LogArchive archive_;                                   // outlives the groups
  std::unique_ptr<storage::EngineSpace> space_;          // null: NodeConfig::version is below 3
  std::unique_ptr<storage::EngineSpace> streams_space_;  // null: no streams have been here
  std::unique_ptr<RaftGroup> control_;
  /// Of all range shards here, and heard of by the members of their groups.
  clock::HybridClock clock_{std::chrono::years(100)};
  std::map<ShardId, std::unique_ptr<ModelGroup>> groups_;   // but for control's
  std::map<ShardId, std::unique_ptr<ModelGroup>> retired_;  // still held by requests, perhaps
  std::map<ShardId, std::unique_ptr<Membership>> memberships_;
  std::unique_ptr<RangeBorders> borders_;
  /// The log has lost its end, and what it said of the map with it: one that comes may be older
  /// than what this node has promised something by.
  bool map_may_be_old_ = false;
  bool leftovers_removed_ = false;
  std::uint64_t followed_ = 0;  // the version of the newest map whose groups are here
  struct LogSample {
    LogIndex earlier_commit;  // of the sample before
    LogIndex commit;
    Instant led_at;  // when the group last had a leader, or was first seen
  };
  std::map<ShardId, LogSample> log_samples_;
  Instant sample_logs_at_{};
  std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
