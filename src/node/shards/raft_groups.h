#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "clock/hybrid.h"
#include "node/control/control.h"
#include "node/control/state.h"
#include "node/host/identity.h"
#include "node/host/shard_locator.h"
#include "node/kind/kind.h"
#include "node/kind/log_health.h"
#include "node/ordered/log_archive.h"
#include "node/ordered/membership.h"
#include "node/ordered/raft_codec.h"
#include "node/ordered/raft_group.h"
#include "node/shards/kv_group.h"
#include "node/shards/model_group.h"
#include "node/shards/range_borders.h"
#include "node/shards/scan_pacer.h"
#include "node/shards/stream_group.h"
#include "placement/reactor_moves.h"
#include "storage/engine_space.h"

namespace coterie::storage::segments {
class SegmentEngine;
}

namespace coterie::node {

class GroupMonitor;
struct GroupSummaries;
class ReplicaComparer;

/// Who is waited for where the log has lost its end, beside the groups that were found.
inline constexpr char kGroupsOfNewestMap[] = "the groups of the newest map";

/// The Raft groups of one reactor: those that the cluster map places on this node and the shard
/// table on this reactor. They come and go with the map. The first reactor also has control and
/// `main`, always. Who leads those whose kind appoints leaders is not decided here.
class RaftGroups final : public Kind {
 public:
  /// `recovered`: what the WAL held; what is no group's stays for TakeJournal. `founders` and
  /// `machines` are empty on reactors other than the first. All outlive this.
  RaftGroups(const GroupHost& host, ControlState& control_state, ShardLocator& locator,
             storage::EngineFactory engines, std::uint64_t cluster_id, std::vector<NodeId> founders,
             std::map<ShardId, storage::WalShard> recovered, KvGroup::Machines machines);
  ~RaftGroups() override;

  /// On the first reactor, before Open: loads the cluster map. Errors: as RaftGroup::Open.
  runtime::Task<Status> OpenControl();
  /// Opens what the map found on disk says. `map_may_be_old`: the first reactor's log has lost its
  /// end. Errors: as RaftGroup::Open.
  runtime::Task<Status> Open(bool map_may_be_old);
  /// Whether a reactor's directory has the state of any group.
  static runtime::Task<Result<bool>> HasStates(runtime::Disk* disk, std::string dir);
  /// Has `publish` make durable control data visible, instead of ControlState::Publish.
  using Publish = std::function<runtime::Task<void>(std::shared_ptr<const ControlData>)>;
  void PublishWith(Publish publish) { publish_ = std::move(publish); }
  /// Publishes control data that is durable on this node, unless newer data is published already.
  runtime::Task<void> PublishDurable(std::shared_ptr<const ControlData> data);
  /// On reactors other than the first: where operators look for what is kept of lost groups.
  void SetNodeDirectory(std::string dir) { node_dir_ = std::move(dir); }
  void Start();
  /// In place of Open and Start: runs only the control group, whose members stay as they are.
  void StartControl();

  const GroupHost& host() const { return host_; }
  ControlState& control_state() { return control_state_; }
  RangeBorders& borders() { return *borders_; }
  /// Both only on the first reactor.
  RaftGroup& control() { return *control_; }
  KvGroup& main() { return *groups_.at(main_shard_)->kv(); }
  /// False on a map follower, whose replica of `main` gets no entries. On the first reactor.
  bool ServesMain() const;
  /// When a leader last sent entries or a heartbeat of the control group or of `main`.
  Instant control_heard_at() const { return control_heard_at_; }
  // Kind. Their leaderships are handed over while doors still ask: see HandOver.
  bool Serves(const placement::Shard& shard) const override {
    return groups_.contains(shard.id) && (shard.id != main_shard_ || ServesMain());
  }
  /// Null: there is none here, or it is control's.
  ModelGroup* Find(ShardId shard) const;
  KvGroup* kv(ShardId shard) override;
  RangeReplica* range(ShardId shard) override;
  AppointedReplica* appointed(ShardId shard) override;
  StreamReplica* stream(ShardId shard) override;
  EventReplica* events(ShardId shard) override;
  Replica* log_replica(ShardId shard) override;

  storage::WalShard TakeJournal(ShardId place);
  std::string EngineDirOf(ModelGroup& group) const;

  void OnRaft(NodeId from, const Buffer& body);
  void OnUnreachable(NodeId peer);
  /// Whether `node` is in the newest configuration of a group on this or a reporting reactor.
  bool IsMember(NodeId node) const;
  /// Has another replica lead whatever group here a removed node still leads: that one has no map
  /// that tells it to leave, and a group's members are its leader's to change.
  void TakeOverFromRemoved();
  /// Whether `node` votes in one of the two groups that are on every node.
  bool HasVote(NodeId node) const;
  /// Hands over every group that this node leads.
  runtime::Task<void> HandOver(Instant deadline);

  /// Reports the replicas that have joined or left the groups that are led here.
  runtime::Task<void> ReportMoves(Control* control);

  // reactor_groups.cc
  /// What the first reactor needs to know about another one's groups.
  struct Report {
    std::shared_ptr<const GroupSummaries> summaries;  ///< never null
  };
  Report MakeReport() const;
  void SetReport(std::size_t reactor, Report report) { reports_[reactor] = std::move(report); }
  /// Of this node's replica, on this or a reporting reactor; nullopt: there is none.
  std::optional<std::uint64_t> BytesOf(ShardId shard) const;
  /// As KvGroup::quota_use, on this or a reporting reactor.
  std::optional<QuotaUse> QuotaUseOf(ShardId shard) const;
  /// Of the active groups, or of all. Each `load` is RaftReplica::work, a running total.
  std::vector<placement::ReplicaLoad> TotalLoads(bool only_active = false) const;
  /// The shards that the WAL held at the start and that no group has opened.
  std::vector<ShardId> RecoveredShards() const;

  // group_scrubbing.cc. The first three are called on the first reactor, and act on all.
  /// Scrubs the logs, and compares the replicas. After Start, once.
  void StartScrubbing(const storage::ScrubOptions& files, const storage::ScrubOptions& replicas);
  runtime::Task<void> AwaitRebuiltReactors();
  runtime::Task<void> HandOverAllReactors();
  /// Without the control group.
  std::vector<ShardId> OpenShards() const;

  // log_health.cc
  /// Samples the active groups and some idle ones. To be called at least once a second.
  void SampleLogs();
  std::vector<LogHealth> log_health() const;
  /// The open groups that have had a message, a command or a read in the last 5 s, or have no
  /// leader, and all key-value groups. The leader, members and size of the others are unchanged.
  const std::set<ShardId>& active() const;
  const GroupMonitor& monitor() const { return *monitor_; }
  /// Whether the cluster has so many shards or nodes that idle groups have no timers.
  bool sparse() const { return sparse_; }

  // group_changes.cc
  /// Opens and closes groups until they are those of the map. Errors: as Open.
  runtime::Task<Status> Follow();

 private:
  friend class ReplicaExport;
  friend class ReplicaImport;
  /// Longer than any request waits for a replica.
  static constexpr Duration kRetirement = 30s;
  /// A replica that moved between nodes, as its group's leader knows it: joined, or gone.
  struct Move {
    ShardId shard;
    Epoch epoch;
    NodeId node;
  };

  // group_changes.cc
  /// Adds the shards that the newest map concerns to pending_.
  void NoteChanges();
  /// Retires an open group if it has left, and otherwise configures it.
  void Review(ShardId shard);
  /// A shard that cannot be opened yet stays pending.
  runtime::Task<Status> OpenIfReady(const placement::Keyspace* keyspace, ShardId shard);
  /// Gives an open group what the map's settings say.
  void Configure(ShardId shard);
  void UpdateQuotaConditions(const placement::ClusterMap& map);
  std::vector<Move> FinishedMoves();
  runtime::Task<void> ReportMove(Control* control, Move move, Instant deadline);
  // log_health.cc
  /// Has all groups check their logs if the WAL has grown, or the disk or memory is full.
  void CheckIdleLogs();
  runtime::Task<void> WatchWalGrowth();

  runtime::Task<void> HandOverGroup(ShardId shard, Instant deadline);
  runtime::Task<void> PublishLoop();
  void Deliver(NodeId from, DecodedRaft decoded);
  // reactor_groups.cc
  void ForwardRaft(NodeId from, DecodedRaft decoded) const;
  runtime::Task<void> AnnounceLeaders(ShardId shard, RaftReplica* replica);
  bool CanMove(ShardId shard) const;
  bool IsRecovering() const { return awaits_newest_map_ || host_.lost->lost(); }
  // replica_move.cc
  /// `calls` are kept as long as the stopped group is.
  runtime::Task<void> ForgetMoved(ShardId shard, std::shared_ptr<void> calls);

  /// Stops a group, and keeps it in retired_ for the requests that still hold it.
  ModelGroup& TakeOut(ShardId shard);
  runtime::Task<Status> OpenGroup(const placement::Keyspace* keyspace, ShardId shard);
  /// After the log has lost its end: follows maps from the newest on.
  runtime::Task<void> AwaitNewestMap();
  runtime::Task<Status> OpenKv(ShardId shard, GroupStart start);
  runtime::Task<Status> OpenStreams(ShardId shard, GroupStart start);
  runtime::Task<Status> OpenEvents(ShardId shard, GroupStart start);
  // range_shards.cc
  runtime::Task<Status> OpenRange(ShardId shard, GroupStart start);
  RangeGroup* FindRange(ShardId shard) const;
  /// The nearest range shard before `shard` that is open here, if `shard` may have been split off.
  RangeGroup* OpenPredecessor(ShardId shard) const;
  /// Who has the keys that will be the shard's once the one before it is split here; null: nobody.
  RangeGroup* BeforeSplit(ShardId shard) const;
  /// Whether the left replica may have yet to apply a merge that precedes the split of `shard`. It
  /// starts a read barrier there to find out.
  bool MayLagBehindMerge(ShardId shard);
  runtime::Task<void> CatchUpLeftOf(ShardId shard, ShardId left);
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
  /// The engine for streams or for all other groups, which is opened when it is first needed.
  runtime::Task<Result<storage::EngineSpace*>> SpaceFor(bool streams);
  runtime::Task<Result<std::unique_ptr<storage::EngineSpace>>> OpenSpace(bool streams);
  /// Has no effect until both the engine of streams and the options of scrubbing exist.
  void StartScrubbingSegments();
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
  ControlState& control_state_;
  ShardLocator& locator_;
  Publish publish_;
  bool publishing_ = false;
  Instant control_heard_at_ = host_.world.Now();
  std::string node_dir_ = host_.config.data_dir;
  LogArchive archive_;                                    // outlives the groups
  std::unique_ptr<storage::EngineSpace> space_;           // null: none has needed it yet
  std::unique_ptr<storage::EngineSpace> streams_space_;   // null: no streams have been here
  storage::segments::SegmentEngine* segments_ = nullptr;  // that of streams_space_
  storage::ScrubOptions file_scrubbing_;
  bool opening_space_ = false;
  const std::unique_ptr<ReplicaComparer> comparer_;  // outlives the groups' calls
  std::unique_ptr<RaftGroup> control_;               // null on reactors other than the first
  /// Of all range shards here, and heard of by the members of their groups.
  clock::HybridClock clock_{std::chrono::years(100)};
  ScanPacer scans_{host_.world.executor()};
  std::weak_ptr<runtime::MemoryCharge> converted_file_;     // see RangeStart
  std::map<ShardId, std::unique_ptr<ModelGroup>> groups_;   // but for control's
  std::map<ShardId, std::unique_ptr<ModelGroup>> retired_;  // still held by requests, perhaps
  std::map<ShardId, std::unique_ptr<Membership>> memberships_;
  std::map<ShardId, runtime::Scope> announcers_;
  std::set<ShardId> importing_;
  std::map<std::size_t, Report> reports_;  // by reactor
  std::unique_ptr<RangeBorders> borders_;
  bool started_ = false;
  /// The log has lost its end, and what it said of the map with it: one that comes may be older
  /// than what this node has promised something by.
  bool map_may_be_old_ = false;
  bool awaits_newest_map_ = false;  // until that one is followed
  bool leftovers_removed_ = false;
  std::uint64_t followed_ = 0;                // the version of the newest map whose groups are here
  std::shared_ptr<const ControlData> noted_;  // by NoteChanges; null: none yet
  std::set<ShardId> pending_;                 // the next Follow compares these with the map
  std::map<ShardId, bool> left_caught_up_;    // by new shard; false: the barrier is under way
  std::set<ShardId> moving_;                  // open groups with a replica that joins or leaves
  bool sparse_ = false;
  bool node_removed_ = false;  // since the last TakeOverFromRemoved
  const std::unique_ptr<GroupMonitor> monitor_;
  std::uint64_t checked_wal_bytes_ = 0;  // by CheckIdleLogs
  Instant check_logs_at_{};
  Instant sample_logs_at_{};
  std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
