#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "clock/hybrid.h"
#include "consensus/raft/raft.h"
#include "consensus/raft/read_lease.h"
#include "model/state_machine.h"
#include "node/host/peer_endpoint.h"
#include "node/kind/appointed.h"
#include "node/kind/replica.h"
#include "node/ordered/proposals.h"
#include "node/ordered/raft_metrics.h"
#include "node/ordered/read_scheduler.h"
#include "node/ordered/unapplied.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "storage/engine_home.h"
#include "storage/wal.h"

namespace coterie::node {

class MoveRate;
class SnapshotTransfer;

/// What the raft groups of a node hold of their logs in memory, over all reactors.
struct LogMemory {
  std::size_t bytes_max = 64u << 20;
  std::atomic<std::size_t> bytes = 0;
};

struct RaftReplicaOptions {
  ShardId shard;
  raft::Config raft;
  std::size_t command_bytes_max = 4u << 20;
  std::size_t proposals_max = 65536;  ///< waiting at once; over it kOverloaded
  Duration leader_patience = 3s;      ///< how long a request waits for a leader that answers
  /// Over its bound applied entries go, whoever lacks them. Never nullptr.
  std::shared_ptr<LogMemory> log_memory = std::make_shared<LogMemory>();
  /// Shared by the groups of its reactor. Never nullptr.
  std::shared_ptr<ReadScheduler> read_scheduler;
  std::shared_ptr<MoveRate> move_rate;  ///< paces the snapshots that it sends; null: nothing does
  /// So much of the log stays in memory though no member is known to lack it: the next leader does
  /// not know yet who does.
  std::size_t log_bytes_kept = 4u << 20;
  /// The engine is flushed, and the log on disk cut, after so much was applied: a restart applies
  /// it again.
  std::uint64_t snapshot_every_entries = 50000;
  std::size_t snapshot_every_bytes = 64u << 20;
  /// The WAL keeps every segment with an entry that a group still holds, so a quiet group must not
  /// hold old ones: entries from before so many bytes of everybody's are let go.
  std::uint64_t wal_bytes_behind_max = 128u << 20;
  /// What is committed and nobody here waits for is applied so much later, with what follows it.
  Duration gathers_for = 5ms;
  std::function<void()> on_recovered;  ///< Restored::forgotten is made good, durably
  /// Told with every message, where the model needs it: who is elected has heard of every time that
  /// a leader before had seen when a quorum last confirmed it. nullptr: not told.
  clock::HybridClock* clock = nullptr;
};

/// Drives one Raft core on one node: persist -> send -> apply, in the order Output asks for. Knows
/// nothing of what the commands mean.
///
/// A turn: messages and proposals change the core; at the end of the turn Pump takes its output,
/// sends what may go at once, gives the rest to the WAL (one batch, one fdatasync), and applies
/// what is committed, or, where nobody waits for it, gathers it for some milliseconds.
class RaftReplica final : public Replica, public AppointedReplica {
 public:
  RaftReplica(runtime::World& world, storage::Wal& wal, PeerEndpoint& transport,
              storage::EngineHome& home, std::unique_ptr<storage::Engine> engine,
              model::StateMachine& machine, RaftReplicaOptions options, raft::Restored restored);
  ~RaftReplica() override;

  /// Registers its calls with the transport and starts its timers.
  void Start();
  /// A Raft message for this shard; nullopt: it could not be read. `awaited`: somebody waits for
  /// the answer; else it may go some milliseconds later, with those to what follows.
  void OnMessage(NodeId from, std::optional<raft::Message> message, bool awaited = true);
  runtime::Notification& applied_changed() { return applied_changed_; }
  /// As raft::Config::quiesce_after: 0 at first.
  void SetQuiesceAfter(Duration quiesce_after);
  /// For clusters with many groups: an idle replica then has a heartbeat only once an hour, and
  /// checks its log only in CheckLog. Changes of leader are logged at debug level.
  void UseSparseTimers();
  /// With sparse timers: releases the entries that are no longer needed, and starts a compaction if
  /// one is due.
  void CheckLog();
  /// Starts a compaction if this replica keeps old segments of the WAL.
  void OnWalGrowth();
  /// `active` is called at the first message, command or read after each TakeActivity. The
  /// heartbeats of a quiesced group do not count.
  void OnActivity(std::function<void()> active) { on_activity_ = std::move(active); }
  /// Whether there has been any since the last call.
  bool TakeActivity() { return std::exchange(active_, false); }
  /// Asked before a command that adds something is taken; its error refuses that.
  void SetAdmission(std::function<Status()> admit) { admit_ = std::move(admit); }
  /// Given each committed command before it is applied, while reads need the disk: reads what
  /// applying it will read, as storage::Prefetch describes.
  void SetPrefetch(std::function<void(std::string_view)> read) { prefetch_ = std::move(read); }
  /// Who leads, as far as is known here; 0: nobody. Who asks wakes a group that is quiesced: should
  /// the leader be gone, there will be another.
  NodeId LeaderToAsk();
  /// One RPC from this follower to its leader: the only way in which a replica forwards. It is
  /// never repeated here, and the caller may repeat it only after an error that IsMisrouted.
  /// Errors: kNoLeader, kNotLeader (not applied), and those of Peers::Call.
  runtime::Task<Result<std::string>> CallLeader(Method method, std::string body, Instant deadline);
  /// The same through Peers::CallShared.
  runtime::Task<Result<Buffer>> CallLeaderShared(Method method, BufferChain body, Instant deadline);
  /// The connection to `peer` is lost.
  void OnUnreachable(NodeId peer);

  runtime::Task<Result<std::unique_ptr<model::StateMachine::Answer>>> Propose(
      std::string command, Instant deadline) override;
  /// Propose, but only while this replica leads in `term`, and never a second time: for commands
  /// that rest on what this leader knew. The other replicas hear at once that it is committed if
  /// somebody there waits for it. Errors: kNotLeader, kOverloaded, kProposalDropped, kDiskFull (not
  /// applied); kTimedOut, kLeaderChanged (unknown). Does not wait for a write stall to end: callers
  /// use storage::AwaitWritable before they decide on a client's write.
  runtime::Task<Result<std::unique_ptr<model::StateMachine::Answer>>> ProposeInTerm(
      std::string command, Term term, Instant deadline, bool awaited_elsewhere = false);
  /// The same without a copy. The command follows kProposalHeaderBytes that the caller leaves free.
  runtime::Task<Result<std::unique_ptr<model::StateMachine::Answer>>> ProposeInTerm(
      MutableBuffer command, Term term, Instant deadline, bool awaited_elsewhere = false);
  runtime::Task<Status> ReadBarrier(Instant deadline) override {
    return ReadBarrierWithin(0, deadline);
  }
  bool TryReadBarrier() override;
  runtime::Task<Status> ReadBarrierWithin(std::uint64_t entries, Instant deadline) override;
  void CatchUp() override;
  runtime::Task<Status> TransferLeadership(NodeId to, Instant deadline) override;
  ReplicaStatus status() const override;
  GroupView group() const override;

  // AppointedReplica (appointed.cc)
  bool IsAppointed() const { return options_.raft.appointed; }
  State state() const override;
  void Appoint(Term epoch, NodeId leader) override;
  runtime::Task<Status> Rewind(LogIndex last, Keep keep) override;
  void SetQuorums(const std::vector<Quorum>& all) override;
  LogIndex AgreedBy(const Quorum& quorum) const override;
  void SetLease(Instant until) override;
  std::vector<Copy> copies() const override;
  void SetRelays(const std::map<NodeId, NodeId>& relays) override;
  std::map<NodeId, NodeId> relays() const override { return core_.relays(); }

  /// Moves the group to `next`, which is not joint, and answers when that is committed and the old
  /// voters have no say any more [Raft §6]. Errors: kNotLeader, kProposalDropped (another change,
  /// or a transfer of leadership, is under way), kInvalidArgument (not applied); kLeaderChanged,
  /// kTimedOut (unknown).
  runtime::Task<Status> ChangeMembership(raft::Configuration next, Instant deadline);
  /// The configuration in force is committed, and not a joint one.
  bool ConfigurationSettled() const;

  /// Ends this replica's part in its group for good: it neither hears nor speaks. Who waits for a
  /// proposal is answered kStopped (unknown); later requests kNoLeader.
  void Stop();
  /// An error of the stored state, kCorruptState or kIo: stops this replica, with the next turn,
  /// and raises kStateDamaged. Any other error ends the process.
  void OnDamage(const Error& error);
  /// Calls `call`, if it still exists then, when the state is exactly that of `index`. It replaces
  /// an earlier one, and a snapshot may skip the index. False: the replica has passed it.
  bool CallAtIndex(LogIndex index, const std::shared_ptr<std::function<void()>>& call);
  /// Deletes the log and the state, and keeps the vote. The replica then waits for a leader, as a
  /// new one does. Requires: the group has removed it. Errors: kIo, kDiskFull.
  runtime::Task<Status> Erase() { return BeginAnew({}); }
  /// What a replica that was taken out must still remember: its vote, and that it is no member.
  std::string HardStateOfNonMember() const;

  // Copying the state (raft_compaction.cc).
  /// Has the state machine bring the engine up to date. Returns the argument for PollStoredState.
  LogIndex RequestStoredState();
  /// The index of the state that the engine holds in this turn. The log in memory continues from
  /// there. Nullopt: a checkpoint is still being written. Errors: kContended, and those of damage.
  Result<std::optional<LogIndex>> PollStoredState(LogIndex requested);

  // Moving to another reactor (replica_export.cc).
  /// Whether it is not busy with a snapshot, a recovery or a change of members.
  bool CanMove() const;
  /// Keeps the entries after `index` in memory, as for a member that lags; nullopt: no longer.
  void KeepLogAfter(std::optional<LogIndex> index) { kept_after_ = index; }
  /// The log and the hard state with which a copy of the state as of `applied` goes on. The replica
  /// must be stopped in the same turn. Errors: kContended; kOverloaded: it is too long.
  Result<storage::WalShard> ExportLog(LogIndex applied);
  /// As raft::Raft::Campaign.
  void Campaign();
  /// A running total of entries, reads and log bytes, as a measure of its cost.
  std::uint64_t work() const { return work_; }

  const raft::Raft& core() const { return core_; }
  /// Commands of this node's clients that are not applied yet.
  std::size_t proposals() const { return proposals_.size(); }
  storage::Engine& engine() { return *engine_; }
  /// Outlives a snapshot's installation as long as it is held.
  std::shared_ptr<storage::Engine> shared_engine() { return engine_; }
  /// Messages that were not the protocol's, or denied what is committed: damage, or a node with
  /// another cluster's or an older data directory.
  std::uint64_t malformed_messages() const { return malformed_messages_; }
  const SnapshotTransfer& snapshots() const { return *snapshots_; }
  /// Notified when leader, term or role changed.
  runtime::Notification& leadership_changed() { return leadership_changed_; }

 private:
  friend class SnapshotTransfer;
  struct ReadRound;
  struct PendingWrite {
    std::uint64_t persist_id;
    std::vector<raft::Envelope> messages;
    LogIndex last;  // of its entries; 0: it has none
  };
  class PumpItem final : public runtime::Runnable {
   public:
    explicit PumpItem(RaftReplica& owner) : owner_(owner) {}
    void Run() override { owner_.Pump(); }

   private:
    RaftReplica& owner_;
  };
  /// Calls a member when it fires.
  template <void (RaftReplica::*kCall)()>
  class CallTimer final : public runtime::Timer {
   public:
    explicit CallTimer(RaftReplica& owner) : owner_(owner) {}
    void Fire() override { (owner_.*kCall)(); }

   private:
    RaftReplica& owner_;
  };

  /// Whether the core may take the command of `payload`, as this node's memory and disk and the
  /// keyspace's quota are.
  Status CheckSpaceFor(std::string_view payload) const;
  void NoteActivity() {
    if (!std::exchange(active_, true) && on_activity_) on_activity_();
  }
  void Schedule();
  void Tick();
  void Pump();
  /// `batch` ends with the records of `entries`, which followers that are level are to get.
  void SendAll(const std::vector<raft::Envelope>& messages,
               const std::vector<raft::EntryPtr>& entries = {},
               const storage::WalBatch* batch = nullptr);
  /// What `output` wants in the log, but for the hard state.
  storage::WalBatch BatchOf(const raft::Output& output) const;
  void Persist(raft::Output& output, storage::WalBatch batch);
  runtime::Task<void> Write(storage::WalBatch batch);
  void TellPersisted();
  void PutHardState(storage::WalBatch& batch);
  void ApplyCommitted();
  /// Nobody here waits for what is committed: it is applied with what follows, off the way of the
  /// answers to the leader, and cheaper.
  bool ApplyMayWait() const;
  void ApplyNow();
  /// The last entry that can be applied without waiting for the disk; starts the prefetch of the
  /// next ones. Requires: entries wait to be applied.
  LogIndex ApplyLimit();
  runtime::Task<void> PrefetchCommitted();
  /// Whether write stalls hold this group back. The control group's state is not in RocksDB.
  bool HeedsStalls() const;
  /// Whether somebody waits for what other members answer.
  bool AwaitsOthers() const;
  /// Whether `message` denies an entry that is committed here: no leader of a sound group does.
  bool Contradicts(const raft::Message& message) const;
  void StopInContradiction(NodeId from);
  bool leading() const { return core_.role() == raft::Role::kLeader; }
  /// When a request that may wait until `patience` is refused for want of a leader. Once none has
  /// been known for a second that is at once: no request after it is to find out anew.
  Instant RefusedFrom(Instant patience) const {
    return core_.leader() == NodeId() ? std::min(patience, refused_from_) : patience;
  }

  /// The leader, if that is another node. Errors: kNoLeader, kNotLeader.
  Result<NodeId> RemoteLeader();
  runtime::Task<Result<BufferChain>> OnForwardProposal(NodeId from, Buffer body, Instant deadline);
  runtime::Task<Result<std::string>> OnReadIndex(NodeId from, std::string body, Instant deadline);
  /// One try to place a proposal, here or at the leader; true if `waiter` may now be awaited.
  runtime::Task<Result<bool>> Place(Proposals::Waiter* waiter, Buffer payload, Instant deadline);

  // appointed.cc
  /// Tells the core whether it may still answer. Before anything that could make it.
  void CheckLease();
  /// It leads, and has not been confirmed for so long that another may lead by now.
  bool IsCutOff() const;
  runtime::Task<Status> BeginAnew(raft::Configuration configuration);

  /// As long as the core recovers: asks the leader what it must have, until it has it.
  runtime::Task<void> RecoveryLoop();
  runtime::Task<bool> TryToRecover();
  /// It is the group's only member, as far as it knows.
  bool IsAlone() const;

  runtime::Task<void> RunReadRound(std::shared_ptr<ReadRound> round);
  /// Whether this replica leads, and a read needs a round of messages.
  bool NeedsReadRound();
  /// AskReadIndex for a round that the ReadScheduler has just started.
  runtime::Task<Result<LogIndex>> AskScheduled(Instant deadline);
  runtime::Task<Result<LogIndex>> AskReadIndex(Instant deadline);
  /// From the lease if that holds, and otherwise from ConfirmReadIndex.
  runtime::Task<Result<LogIndex>> LocalReadIndex(Instant deadline);
  /// Has a quorum confirm this leader, which also renews its lease.
  runtime::Task<Result<LogIndex>> ConfirmReadIndex(Instant deadline);
  /// Whether a read that has arrived may be served at the commit index without a round.
  bool HoldsReadLease();
  /// The latest hybrid time at which a lease that began now would allow reads.
  clock::HybridTime LeaseHorizon() const;
  /// Ticks a core that waits for its predecessor's lease to end.
  void TickAsElected();
  /// False at `deadline`.
  runtime::Task<bool> WaitApplied(LogIndex index, Instant deadline);

  // raft_compaction.cc
  /// As much waits to be applied as may wait to be committed: it is to be given no more.
  bool IsSwamped() const { return to_apply_.bytes() > options_.raft.uncommitted_bytes_max; }
  /// What a swamped follower says instead of `message`; nullopt: that itself.
  std::optional<raft::Message> Understated(const raft::Message& message) const;
  void ForgetEntries();
  LogIndex LackedAfter() const;
  LogIndex MayForget() const;
  runtime::Task<void> CompactionLoop();
  /// Returns once the engine holds the state at `index`, or has been replaced or found damaged.
  runtime::Task<Status> AwaitCheckpoint(LogIndex index);
  std::size_t UnflushedBytesMax() const;
  bool SnapshotDue(LogIndex applied) const;
  void LetSegmentsGo(LogIndex applied);
  bool HoldsOldSegments() const;
  bool HoldsFullDisk(LogIndex applied) const;

  runtime::World& world_;
  storage::Wal& wal_;
  PeerEndpoint& transport_;
  storage::EngineHome& home_;
  std::shared_ptr<storage::Engine> engine_;  // a snapshot being sent shares it
  model::StateMachine& machine_;
  const RaftReplicaOptions options_;
  const RaftMetrics counted_;
  Random random_;
  raft::Raft core_;
  raft::HardState hard_state_;
  struct LogBegin {
    LogIndex index;
    Term term;
    raft::Configuration configuration;
  };
  LogBegin
      log_begin_;  // the last entry that the WAL has forgotten; the core may have forgotten more

  std::list<PendingWrite> writes_;   // given to the WAL, in order
  std::list<PendingWrite> written_;  // durable, but the core stood still
  Unapplied to_apply_;
  std::size_t apply_at_once_ = 64;   // entries
  bool apply_due_ = false;           // what is gathered has waited long enough
  LogIndex flushed_;                 // the engine is durable up to here
  std::size_t unflushed_bytes_ = 0;  // applied since
  std::size_t log_bytes_ = 0;        // counted in options_.log_memory
  LogIndex old_;                     // entries up to here were there when the WAL had
  std::uint64_t old_wal_bytes_ = 0;  // written so much
  /// What it had written when this group last made room on a full disk.
  std::optional<std::uint64_t> emptied_at_;
  std::function<Status()> admit_;
  std::function<void()> on_activity_;
  std::function<void(std::string_view)> prefetch_;
  std::optional<LogIndex> kept_after_;
  LogIndex call_at_;
  std::weak_ptr<std::function<void()>> call_;
  std::uint64_t work_ = 0;
  LogIndex prefetched_;
  bool prefetching_ = false;
  bool sparse_ = false;
  bool active_ = false;
  bool damaged_ = false;  // it stops with the next turn
  bool frozen_ = false;   // a snapshot is being installed: the core stands still

  std::vector<raft::Counted> quorums_;  // of an appointed leader
  Instant lease_until_ = Instant::min();
  Proposals proposals_;
  std::uint64_t next_proposal_;
  std::map<raft::ReadId, runtime::Slot<Result<LogIndex>>*> reads_;
  std::uint64_t next_read_ = 1;
  raft::ReadLease read_lease_;
  clock::HybridTime lease_horizon_;  // of this leader's lease, or of its predecessor's
  Term horizon_term_;                // in which the predecessor's was taken
  std::uint64_t malformed_messages_ = 0;
  std::shared_ptr<ReadRound> gathering_;  // read barriers of this turn
  bool round_running_ = false;            // at most one round asks at a time
  bool quorum_is_near_ = false;           // the last round took less than ReadScheduler::DelayMax

  Instant refused_from_ = Instant::max();  // while no leader is known
  runtime::Notification leadership_changed_;
  runtime::Notification applied_changed_;
  PumpItem pump_;
  CallTimer<&RaftReplica::Tick> timer_;
  CallTimer<&RaftReplica::ApplyNow> apply_timer_;
  std::unique_ptr<SnapshotTransfer> snapshots_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
