#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clock/hybrid.h"
#include "model/tables/store.h"
#include "node/leaderless/replicas.h"
#include "node/leaderless/site_copy.h"
#include "placement/hash_range.h"
#include "replication/leaderless/acknowledgements.h"
#include "replication/leaderless/history.h"
#include "replication/leaderless/knowledge.h"
#include "replication/leaderless/messages.h"
#include "replication/leaderless/mutation.h"
#include "replication/leaderless/tracker.h"
#include "runtime/cache_pool.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "storage/engine_home.h"

// What the files of this room share; no other room includes it.
namespace coterie::node {

using clock::HybridTime;
using clock::VersionVector;
using leaderless::Tracker;
using runtime::Task;

class ShardSplits;
class TableService;
struct SplitCopy;

/// First byte of each record in the journal.
enum class RecordKind : char { kMutation = 1, kCell = 2, kRaise = 3, kDrop = 4, kConflicts = 5 };

/// Somebody who waits for an acknowledgement; a member of the frame that waits.
struct AckWaiter final : runtime::Runnable {
  void Run() override { handle.resume(); }
  std::coroutine_handle<> handle;
  bool woken = false;     ///< or it gave up: it is in no waiters
  bool promised = false;  ///< when it was woken
};
using AckWaiters = std::multimap<std::uint64_t, AckWaiter*>;  ///< by counter

/// A shard's replica on another node, as seen from here.
struct Remote {
  NodeId node;
  placement::Phase phase = placement::Phase::kActive;
  std::uint64_t sent = 0;           ///< of this node's own mutations
  std::uint64_t rewound_batch = 0;  ///< gaps reported in batches before it are known
  Instant hold_until{};             ///< it refused: nothing is sent before
  Epoch hold_epoch;                 ///< nor under an older map than this
  VersionVector heard;              ///< applied there, as of the account before the last
  clock::Actor accounts_from;       ///< the process that its last account came from
  /// What it had applied when it first spoke of the present epoch; reset once all that is here.
  std::optional<VersionVector> target;
  bool reached = false;  ///< its target was
};

/// One shard of which a replica is, or is to be, here.
struct Slot {
  ShardId id;
  std::uint32_t number = 0;  ///< never used twice: what tickets name
  bool placed = false;       ///< the map has said what follows
  std::string keyspace;
  bool tables = false;  ///< its data is in State::tables, and not in State::store
  keyspace::Conflict conflict = keyspace::Conflict::kCrdt;
  keyspace::Durability durability = keyspace::Durability::kQuorumFsync;
  Epoch epoch;
  placement::Phase phase = placement::Phase::kJoining;
  /// Active since this epoch: until it has what the others had when they first spoke of the epoch,
  /// it may lack what W of them have acknowledged before.
  bool settling = false;
  /// The journal has lost its end: it may lack what it has acknowledged, and hold what it knew to
  /// be removed, until it has what the others have (recovery.cc).
  bool recovering = false;
  bool replaced = false;   ///< it is leaving, and its registers have moved without it
  bool needs_all = false;  ///< to recover; else one of the others is enough
  std::vector<Remote> others;

  Tracker tracker;
  leaderless::Acknowledgements acks;
  leaderless::Knowledge knowledge;
  clock::Actor actor;                                       ///< of this node's mutations in it
  std::uint64_t last = 0;                                   ///< how many it has made
  std::deque<std::pair<LogIndex, std::uint64_t>> unsynced;  ///< own, by journal position
  std::map<leaderless::Quorum, AckWaiters> waiters;

  VersionVector durable;  ///< what no crash makes this replica forget
  std::optional<std::pair<LogIndex, VersionVector>> becoming_durable;
  VersionVector stable;
  /// Of the cells that were joined: what the store may have beyond the applied vector.
  VersionVector joined;
  Instant joined_at{};  ///< when `joined` last grew
  /// The entries of `joined` that no replica had applied. Earlier mutations may have survived.
  VersionVector lost;
  /// Since a restart `joined` is not known, until the others' accounts are covered.
  bool unsure = false;
  /// Stands in for `joined` meanwhile. It may name mutations that a crash has lost everywhere.
  cells::KeysAhead loaded;
  bool began_empty = false;  ///< when the journal's replay began
  bool purging = false;      ///< there may be more that can go
  bool repairing = false;
  /// The reads of all keys share one pull of mutations from a replica.
  struct ReadPull {
    bool running = false;
    std::uint64_t finished = 0;
  };
  std::map<NodeId, std::shared_ptr<ReadPull>> read_pulls;
  bool expiring = false;  ///< other replicas are being asked about expired keys
  bool reporting = false;
  bool salvaging = false;
  bool salvaged = false;       ///< a rebuild may discard it
  bool salvage_lossy = false;  ///< with writes that no other replica has
  int salvage_attempts = 0;
  std::size_t reachable = 0;  ///< failure domains, this replica's included
  Instant fewer_since{};      ///< they became fewer
  /// A stamp of this millisecond was found to be one that the others take, by the date as of then.
  std::pair<std::uint64_t, Instant> stamp_checked{};
  bool clock_warned = false;
  VersionVector leaving_with;  ///< what the others must have before this replica may go

  /// In a large cluster accounts are exchanged until then, even if nothing changes.
  Instant renewed_until{};

  bool proposes_splits = false;     ///< it is the first replica of a shard that can split
  SplitCopy* split_copy = nullptr;  ///< null: it is not splitting
  bool sealed = false;              ///< it is about to be replaced by its halves
  bool frozen = false;              ///< they have its vector, so it takes no more mutations
  ShardId parent;                   ///< the shard that this process has split it from
  Instant split_at = Instant::min();
  /// Its hashes, if it came from a split. A request under an older epoch may then be for others.
  std::optional<placement::HashRange> range;

  std::unique_ptr<SiteCopy> site;  ///< null: any replica takes writes
  bool covering = false;           ///< the site's copies are asked to have what is here
  bool awaiting = false;           ///< what a mutation rests on may be on its way

  /// Acknowledgements wait for the disk.
  bool synced() const { return durability == keyspace::Durability::kQuorumFsync; }
  /// This node's own copy counts only once it is on disk.
  bool own_synced() const { return durability <= keyspace::Durability::kOneFsync; }
  bool active() const {
    return placed && phase == placement::Phase::kActive && !settling && !recovering && !sealed;
  }
  Remote* Find(NodeId node);
  /// Whether `context` names a mutation that is not applied here and can still arrive.
  bool Awaits(const VersionVector& context) const;
  /// Error kTooFewReplicas: so many would have to include a replaced replica.
  Status CheckQuorumSize(std::uint32_t replicas) const;
};

/// What is sent to one node, and waits for its answer.
struct Link {
  struct InFlight {
    std::uint64_t number;
    Instant sent;
    std::size_t bytes;
    std::vector<std::pair<ShardId, std::uint64_t>> last;  ///< of each shard in it
  };
  NodeId node;
  bool up = false;
  std::uint64_t number = 1;  ///< of the batch being filled
  std::string batch;         ///< "": nothing in it
  clock::Actor batch_from;
  std::vector<std::pair<ShardId, std::uint64_t>> batch_last;
  std::deque<InFlight> in_flight;
  std::size_t in_flight_bytes = 0;
  bool behind = false;  ///< something is not sent for want of room, connection or map
  int timeouts = 0;     ///< in a row
  leaderless::Acks answer;
  std::deque<std::pair<LogIndex, leaderless::Acks>> deferred;  ///< until that much is durable
};

/// The job of one comparison or transfer of a shard's cells, which no client waits for.
class CellTransfer {
 public:
  CellTransfer(runtime::World& world, runtime::JobKind kind, ShardId shard);
  /// Ends a step. `ranges_left` of the shard's keys are yet to be compared or fetched.
  Task<void> Pace(std::size_t cells, std::size_t bytes, std::size_t ranges_left);

 private:
  runtime::Job job_;
  const bool counts_bytes_;
  std::uint64_t steps_ = 0;
};

struct LeaderlessReplicas::State {
  State(Host h, LeaderlessOptions o);
  ~State();

  // -- opening and closing (open.cc) -------------------------------------------------------------
  Task<Status> Open();
  Status Replay(std::string_view record);
  Status ReplayMutation(std::string_view bytes);
  void Serve();
  Task<void> PrepareToStop(Instant deadline);
  Task<bool> FlushAll();

  // -- writing and waiting (replicas.cc) ---------------------------------------------------------
  /// `time` 0: now.
  Result<WriteTicket> Write(const placement::Keyspace& keyspace, const placement::Shard& shard,
                            const std::function<void(cells::Edit&)>& make,
                            clock::HybridTime time = {});
  Status CheckRoom(const Slot& slot, std::uint32_t w);
  /// Journals and sends a mutation that the store has applied.
  WriteTicket Publish(Slot& slot, const leaderless::Mutation& mutation, std::uint32_t w);
  bool IsAcknowledged(WriteTicket ticket) const;
  Task<Status> Acknowledged(WriteTicket ticket, Instant deadline);
  /// Waits until the quorum has this node's mutation `counter` of the slot with that number.
  Task<Status> AwaitQuorum(std::uint32_t slot_number, std::uint64_t counter,
                           leaderless::Quorum quorum, Instant deadline);
  void Made(Slot& slot, std::uint64_t counter, std::string_view mutation, LogIndex position);
  void Wake(Slot& slot);
  void WakeUpTo(AckWaiters& waiters, std::uint64_t counter, bool promised);
  void OnDurable();
  /// The beginning of a turn, once in each: what time it is.
  const WallInterval& Turn();

  // -- what is too large for one mutation (removal.cc) --------------------------------------------
  struct Removal {
    ShardId shard;
    std::string key;
    std::optional<VersionVector> seen;  ///< nullopt: its time has come, all goes
    HybridTime time;                    ///< of the mutations; 0: theirs
    std::string after;
  };
  void RemoveInParts(Removal removal);
  void RemoveHidden(const Slot& slot, const std::vector<std::string>& hidden, HybridTime time);
  Task<Result<runtime::JobStep>> RemovalStep();

  // -- clocks (clocks.cc) ------------------------------------------------------------------------
  std::optional<std::int64_t> AheadOf(NodeId node, std::uint64_t ms);
  std::optional<std::int64_t> ClockAheadOf(NodeId node);
  Status CheckStamp(Slot& slot, HybridTime time);
  HybridTime TimeToTell();
  Status PrepareClock();
  Result<HybridTime> Stamp(Slot& slot, HybridTime time);
  void WatchClocks();

  // -- links: what goes out (links.cc) -----------------------------------------------------------
  Link& LinkTo(NodeId node);
  bool MaySend(const Slot& slot, const Remote& remote, const Link& link) const;
  void Offer(Slot& slot, Remote& remote, std::uint64_t counter, std::string_view mutation);
  void AddToBatch(Link& link, const Slot& slot, std::uint64_t counter, std::string_view mutation);
  void EndTurnSoon();
  void EndTurn();
  void Flush(Link& link);
  void AddAnswer(Link& link, const leaderless::Acks& acks);
  /// `synced`: it vouches for what must be on disk.
  void Answer(Link& link, leaderless::Acks acks, bool synced);
  void Pump(Link& link);
  bool PumpSlot(Link& link, Slot& slot, Remote& remote);
  void Rewind(Link& link);
  void WatchLinks();
  void WatchReach(Slot& slot);
  bool IsLost(const Slot& slot, std::uint32_t w) const;
  void OnAcks(NodeId from, const leaderless::Acks& acks);
  void OnRefused(NodeId from, Slot& slot, Remote& remote, const leaderless::Refused& refused);

  // -- receiving (receive.cc) --------------------------------------------------------------------
  void OnMutations(NodeId from, std::string_view body);
  void TakeBatch(NodeId from, std::string_view body);
  Task<void> TakeHeldBatches();
  bool ReadSome(leaderless::BatchReader& batch);
  bool TakeArriving(std::size_t i, leaderless::Acks& acks);
  void OnAnswer(NodeId from, std::string_view body);
  enum class Taken { kApplied, kKnown, kGap, kWaits, kTooFarAhead, kMalformed };
  Taken Take(Slot& slot, const leaderless::MutationView& view, std::string_view bytes);
  bool Apply(Slot& slot, const leaderless::MutationView& view, std::string_view bytes);
  void TakeReady(Slot& slot);
  Taken TakePulled(Slot& slot, std::string_view bytes);
  Status NoteJoined(Slot& slot, std::string_view cell);
  bool JoinCell(Slot& slot, const leaderless::KeyCell& cell);
  void Raise(Slot& slot, const VersionVector& to);

  // -- who lost (conflicts.cc) -------------------------------------------------------------------
  static constexpr std::size_t kConflictsKept = 1000;  ///< of a shard; older ones are counted only
  struct ShardConflicts {
    std::uint64_t count = 0;             ///< ever
    std::uint64_t written = 0;           ///< of them, those that the engine has
    std::deque<cells::Conflict> newest;  ///< the last is the count-th
    /// How many there were at a journal position: the last that is durable, and those after it.
    std::deque<std::pair<LogIndex, std::uint64_t>> marks;
    void Add(cells::Conflict conflict);
  };
  LogIndex AppendChange(ShardId shard, bool lazy);
  Status ReplayConflicts(std::string_view& bytes);
  Status WriteConflicts(LogIndex durable);
  Status RecallConflicts();
  void InheritConflicts(ShardId from, ShardId to);
  Status ForgetConflicts(const placement::ClusterMap& map);

  // -- accounts and catching up (accounts.cc) ----------------------------------------------------
  void NoteDurable(Slot& slot);
  void SendAccounts();
  void SendAccount(Link& link);
  void SendAccountsOf(Slot& slot);
  void SendAccount(NodeId to, const std::vector<const Slot*>& of, bool is_reply);
  /// Whether this replica has no reason to ask that one for an account. Never in a small cluster.
  bool IsInStep(const Slot& slot, const Remote& remote) const;
  void Renew(Slot& slot);
  void OnAccount(NodeId from, const leaderless::Account& account);
  void Hear(NodeId from, Slot& slot, Remote& remote, HybridTime time,
            const leaderless::Account::OfShard& of, clock::Actor process);
  void Settle(Slot& slot);
  Task<void> CatchUp(ShardId id, NodeId from);
  /// `theirs`, if not null: what `from` had applied when it answered first.
  Task<Result<bool>> PullDots(ShardId id, NodeId from, VersionVector* theirs);

  // -- after the journal has lost its end (recovery.cc) ------------------------------------------
  Task<void> Recover();
  Task<bool> RecoverSlot(ShardId id);
  Task<bool> TakeAll(ShardId id, NodeId from);

  // -- before a rebuild (salvage.cc) -------------------------------------------------------------
  /// The response is empty unless writes may be lost.
  Result<std::string> AnswerSalvage(NodeId from, ShardId id);
  Task<Result<std::string>> AnswerRaise(leaderless::RaiseRequest request);

  // -- sites that order their own writes (sites.cc) ----------------------------------------------
  /// True of any slot whose keyspace has no sites.
  bool Leads(const Slot& slot) const { return !slot.site || LeadsSite(slot); }
  bool LeadsSite(const Slot& slot) const;
  static std::uint32_t WOf(const Slot& slot, std::uint32_t declared);
  void BeginEpoch(Slot& slot);
  bool LeasesEnded(const Slot& slot) const;
  Task<void> BeginToLead(ShardId id);
  bool LeavesItToOthers(Slot& slot, NodeId from);
  static void NoteSafe(Slot& slot);
  Task<Status> Vouch(ShardId id, std::string key, Instant deadline);
  struct Covering;
  Task<bool> Cover(ShardId id);
  Task<void> CoverForReaders(ShardId id);
  Task<void> AskToCover(Covering* covering, NodeId node, leaderless::CoverRequest request);
  Task<Result<std::string>> AnswerCover(NodeId from, leaderless::CoverRequest request,
                                        Instant deadline);
  void WaitForCauses(Slot& slot, clock::Actor maker);
  Task<void> FetchCauses(ShardId id, NodeId from);
  void TellWaiting(Slot& slot);
  void AddInOrder(const Slot& slot, VersionVector there, std::size_t bytes_max,
                  leaderless::DotsReply& reply);

  // -- whole cells (repair.cc, cells_service.cc) -------------------------------------------------
  Task<Result<std::string>> Ask(NodeId node, leaderless::CellsRequest request, Instant deadline);
  Task<Status> Reconcile(ShardId id, NodeId with, leaderless::KeyRange range, bool give,
                         VersionVector* theirs, Instant deadline, CellTransfer* job = nullptr);
  Task<Status> CompareRanges(ShardId id, NodeId with, std::vector<leaderless::KeyRange>* ranges,
                             leaderless::Difference* difference,
                             std::vector<leaderless::KeyRange>* fetch, VersionVector* theirs,
                             Instant deadline, CellTransfer* job);
  Task<Status> Fetch(ShardId id, NodeId from, std::vector<leaderless::KeyRange> ranges,
                     const VersionVector* theirs, std::set<std::string>* here, Instant deadline,
                     CellTransfer* job);
  bool JoinWithKnowledge(Slot& slot, leaderless::KeyCell cell, const VersionVector& theirs);
  Task<Status> TakeCells(ShardId id, NodeId from);
  Task<Status> Give(ShardId id, NodeId to, std::vector<leaderless::KeyCell> cells,
                    Instant deadline);
  Task<Status> GiveKeys(ShardId id, NodeId to, std::vector<std::string> keys, Instant deadline);
  using VisitCell = std::function<void(std::string_view key, std::string_view cell)>;
  /// Visits the cells of a range a slice at a time, letting others run in between.
  Task<Status> Scan(ShardId id, leaderless::KeyRange range, VisitCell visit,
                    CellTransfer* job = nullptr);
  Task<Result<std::string>> OnCells(NodeId from, std::string body, Instant deadline);
  Result<Slot*> SlotFor(ShardId shard, Epoch epoch);
  static Status CheckWhole(const Slot& slot);
  Result<std::string> AnswerDots(const leaderless::DotsRequest& request);
  Task<Result<std::string>> AnswerSummaries(leaderless::SummariesRequest request);
  Result<std::string> AnswerFetch(const leaderless::FetchRequest& request);
  /// AnswerFetch, within the node's move rate if `from` is joining the shard.
  Task<Result<std::string>> AnswerFetchAtRate(NodeId from, leaderless::FetchRequest request,
                                              Instant deadline);
  Task<Result<std::string>> AnswerGive(leaderless::GiveRequest request);
  Result<std::string> AnswerObject(const leaderless::ObjectRequest& request);
  Result<std::string> AnswerDigests(const leaderless::DigestsRequest& request);
  Result<std::string> AnswerRangeDots(const leaderless::RangeDotsRequest& request);
  /// Whether this replica may have something of `object` from a mutation that `seen` lacks. Looks
  /// through so many of those at most.
  bool Touched(const Slot& slot, const VersionVector& seen, const leaderless::KeyRange& range,
               std::uint64_t looked_max = 4096) const;
  bool Touched(const Slot& slot, const VersionVector& seen, std::string_view object,
               std::uint64_t looked_max = 4096) const;
  struct ObjectCells {
    std::vector<leaderless::KeyCell> cells;
    bool large = false;
  };
  Result<ObjectCells> CellsOfObject(ShardId shard, std::string_view key);

  // -- cells that have arrived before their mutations (joined_cells.cc) --------------------------
  /// Whether the store may have such cells, and their mutations can still arrive.
  bool IsAhead(const Slot& slot);
  /// What at least one replica has applied. nullopt without recent accounts of all.
  std::optional<VersionVector> AppliedAnywhere(const Slot& slot);
  /// Whether no replica has applied all of `seen`. False also without recent accounts of all.
  bool IsNowhere(const Slot& slot, const VersionVector& seen);
  /// Updates `Slot::lost`.
  void NoteLost(Slot& slot);
  bool HasWholeWrites(ShardId id, std::string_view key);

  // -- reading at R (reads.cc) -------------------------------------------------------------------
  struct Refreshing;
  Task<Status> Refresh(ShardId id, std::string key, std::uint32_t read, Instant deadline);
  using AgreeWith = std::function<Task<Status>(NodeId)>;
  /// Runs `agree` with other replicas until they and this one are a quorum, and returns them.
  Task<Result<std::vector<NodeId>>> AskQuorum(ShardId id, leaderless::Quorum quorum,
                                              AgreeWith agree, Instant deadline);
  Task<void> RefreshFrom(Refreshing* reading, NodeId node);
  Task<Status> Agree(ShardId id, std::string key, NodeId node, bool* received, Instant deadline);
  /// Gets the mutations of `theirs` from `node`, as far as its history has them.
  /// Both of these require that the shard is here.
  Task<Status> PullForRead(ShardId id, NodeId node, VersionVector theirs, Instant deadline);
  /// Has `node` fetch the mutations beyond `theirs`. True: it then has all that this replica had.
  Task<bool> SpreadForRead(ShardId id, NodeId node, VersionVector theirs, Instant deadline);
  std::vector<NodeId> Others(const Slot& slot) const;
  using Where = std::map<NodeId, std::vector<ShardId>>;
  Task<Result<std::vector<ShardDigest>>> Digests(Where where, Instant deadline);

  // -- reading before a write (read_before_write.cc) ---------------------------------------------
  Task<Status> RefreshForWrite(ShardId id, std::vector<std::string> keys, std::uint32_t read,
                               Instant deadline);
  /// Afterwards each of the two replicas has what the other had of the keys.
  Task<Status> SyncKeys(ShardId id, const std::vector<std::string>* keys, NodeId node,
                        Instant deadline);
  /// The same by mutations. False: they did not suffice.
  Task<Result<bool>> ExchangeMutations(ShardId id, leaderless::KeyRange range, NodeId node,
                                       Instant deadline);
  /// Afterwards this replica has all mutations that the other had.
  Task<Status> PullShard(ShardId id, NodeId node);

  // -- the map (placement.cc) --------------------------------------------------------------------
  Slot* Find(ShardId shard);
  const Slot* Find(ShardId shard) const;
  leaderless::ShardStore& StoreOf(const Slot& slot) {
    return slot.tables ? static_cast<leaderless::ShardStore&>(tables) : store;
  }
  std::uint64_t ApproximateBytes(const Slot& slot) const;
  Status OpenInStore(const Slot& slot);
  Slot& MakeSlot(ShardId shard, clock::Actor actor);
  Task<void> FollowMap();
  Task<Status> Adopt(placement::ClusterMapPtr map);
  void FollowDataCenters(const placement::ClusterMap& before, const placement::ClusterMap& after);
  /// The shards that may differ between this reactor's slots and `map`, in ascending order.
  std::vector<ShardId> ShardsToExamine(const placement::ClusterMap& map);
  /// A replica that the cluster map places on this reactor.
  struct Wanted {
    const placement::Keyspace* keyspace;
    const placement::Shard* shard;
    placement::Phase phase;
  };
  /// Creates and drops slots. Returns whether it has changed any.
  Task<Result<bool>> AdoptSlots(const std::vector<ShardId>* examined,
                                const std::map<ShardId, Wanted>* placed, std::uint64_t version);
  Status Remember(std::uint64_t version);
  Status Recall();
  void Place(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
             const placement::Shard& shard);
  void NoteDrop(ShardId shard);
  Task<Result<clock::Actor>> ActorOfReturned();
  Status Reopen(Slot& slot);
  void Forget(ShardId shard);
  void ConsiderReports();
  bool HasEverything(const Slot& slot) const;
  bool HasHandedOver(const Slot& slot) const;
  bool IsAsked(const Slot& slot) const;
  bool OthersFollowed(const Slot& slot) const;
  bool HasSettled(const Slot& slot) const;
  Task<void> Report(ShardId shard, Epoch epoch);
  bool IsDead(NodeId node) const;

  // -- upkeep (upkeep.cc) ------------------------------------------------------------------------
  Task<void> Tick();
  Task<void> AccountLoop();
  void StartJobs();
  Task<Result<runtime::JobStep>> ExpiryStep();
  Task<Result<runtime::JobStep>> PurgeStep();
  Task<void> WriteBackLoop();
  Task<void> ScrubLoop();  // scrub.cc
  /// Returns how many expired keys it has found.
  std::size_t Expire(Slot& slot);
  bool IsDueHere(const Slot& slot, const std::string& key, bool owned);
  Task<void> ExpireAfterReading(ShardId id, std::vector<std::string> keys, std::uint32_t read);
  void ExpireKey(Slot& slot, const std::string& key);
  void Purge(Slot& slot);
  bool WriteBack();
  Task<Status> FlushEngine();
  /// Where stored state is damaged this node's replicas stand still from now on, and the others
  /// serve; any other error ends the process.
  void Fail(std::string_view doing, const Error& error);
  bool damaged() const { return standing_still || !store.failure() || !tables.failure(); }

  Host host;
  const LeaderlessOptions options;
  runtime::World& world;
  storage::DirectoryHome home;
  std::unique_ptr<storage::Engine> engine;
  cells::Store store;
  runtime::CacheShare cache_share{world, runtime::CacheKind::kCells, &store};
  tables::Store tables;
  const std::unique_ptr<TableService> table_service;
  const std::unique_ptr<ShardSplits> splits;
  clock::HybridClock clock;
  HybridTime used;  ///< the newest that a mutation has
  leaderless::History history;
  std::map<ShardId, std::unique_ptr<Slot>> slots;
  std::vector<Slot*> by_number;  ///< null: dropped
  std::map<NodeId, Link> links;
  std::set<clock::Actor> actors;  ///< of this process
  /// Shards that this process has written to and that have left it.
  std::set<ShardId> left;
  std::uint64_t map_version = 0;         ///< adopted
  std::uint64_t remembered_version = 0;  ///< in the engine: of the last map that changed a slot
  placement::ClusterMapPtr adopted;      ///< null: none since the start
  /// This node's shards that are on other lanes, as far as this one was told.
  std::set<ShardId> declined;
  bool may_report = false;  ///< some replica is moving, or the map waits for its report
  std::map<ShardId, ShardConflicts> conflicts;
  std::vector<cells::Conflict> lost;  ///< by the change under way
  Stats stats;
  std::string record;  // scratch
  /// Of the batch that is being taken, those that are next; the views are of `bytes`.
  struct Arriving {
    struct One {
      Epoch epoch;
      std::string_view bytes;
    };
    std::vector<One> ones;
    std::vector<leaderless::MutationView> views;  ///< at least as many; kept for their memory
    bool synced = false;                          ///< the answer to the batch waits for the disk
  };
  Arriving arriving;
  /// Batches that wait for the disk, in order, each with its sender.
  std::deque<std::pair<NodeId, std::string>> held_batches;
  std::size_t held_batch_bytes = 0;
  WallInterval wall;  ///< as of `wall_at`
  Instant wall_at{};
  std::optional<Instant> date_read_at;
  ShardId last_purged;
  std::uint64_t expired_keys = 0;  ///< removed since the last step of the job
  int repairs = 0;
  int reconciliations = 0;
  std::deque<Removal> removals;
  std::set<std::pair<ShardId, std::string>> removing;  ///< what is in `removals`
  bool losing = false;  ///< the journal has lost its end, and not all shards have recovered
  bool flushing = false;
  bool stopping = false;
  bool standing_still = false;  ///< the stored state is damaged

  struct TurnEnd final : runtime::Runnable {
    explicit TurnEnd(State& s) : state(s) {}
    void Run() override { state.EndTurn(); }
    State& state;
  };
  TurnEnd turn_end;
  runtime::Notification flushed;
  runtime::Notification removal_wanted;
  runtime::Notification purge_wanted{world.executor()};
  runtime::Notification expired_after_reading{world.executor()};
  runtime::Notification site_covered;
  runtime::Scope scope;  // last: its tasks use all of the above
};

/// Sets a flag of a slot for as long as it lives; the slot may go first.
class SlotFlag {
 public:
  SlotFlag(LeaderlessReplicas::State& state, Slot& slot, bool Slot::* flag)
      : state_(state), number_(slot.number), flag_(flag) {
    slot.*flag = true;
  }
  ~SlotFlag() {
    Slot* slot = state_.by_number[number_];
    if (slot != nullptr) slot->*flag_ = false;
  }
  SlotFlag(const SlotFlag&) = delete;
  SlotFlag& operator=(const SlotFlag&) = delete;

 private:
  LeaderlessReplicas::State& state_;
  std::uint32_t number_;
  bool Slot::* flag_;
};

}  // namespace coterie::node
