#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/status.h"
#include "model/kv/receipts.h"
#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/counts.h"
#include "model/redis/commands/cursors.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/scripting.h"
#include "node/kind/kv_keyspace.h"
#include "node/route/log_reads.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/semaphore.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/waits.h"
#include "runtime/world.h"
#include "service/redis/executor.h"
#include "service/redis/expiring_keys.h"
#include "service/redis/expiry_passes.h"
#include "service/redis/history.h"
#include "service/redis/key_reservations.h"
#include "service/redis/pipeline.h"
#include "service/redis/snapshot_exports.h"
#include "service/redis/waiting.h"

namespace coterie::redis::ordered {

class Cache;
struct ForwardedReplies;

struct QueuedCommand {
  const Command* command = nullptr;
  OwnedWords words;
};

/// What a WATCH saw of a key.
struct Watched {
  std::string key;
  Objects::Version version;
};
/// Requires: `revision` is that of the state which `objects` reads.
Objects::Version VersionToWatch(Objects& objects, std::string_view key, kv::Revision revision);

/// Where a job comes from that another replica has sent to this one as the leader.
struct JobOrigin {
  NodeId node;
  std::uint64_t client = 0;   ///< of that node
  std::uint64_t request = 0;  ///< of ForwardedJobs
  std::uint64_t index = 0;    ///< in the request
  Term term;                  ///< the job takes effect in no other
};

/// What a step of MOVE does to the key that it is submitted under. While a key is held, other
/// submitted jobs that name it wait. A hold ends at the deadline of the job that took it, and is
/// only in the leader's memory: it avoids conflicts, but does not replace a WATCH.
enum class KeyHold : std::uint8_t { kNone, kAcquire, kRelease };

/// One thing to be decided on one state and to happen at once: a command, or those of an EXEC.
struct Job {
  int protocol = 2;
  Instant deadline{};
  std::string key = {};      ///< the one that it changes, if it is queued by that
  std::uint64_t client = 0;  ///< whose it is, of this node; 0: another's
  std::vector<QueuedCommand> commands;
  bool exec = false;
  bool guards_keys = false;      ///< it changes keys because of what all keys are
  std::vector<Watched> watched;  ///< it does not happen unless these are as they were
  /// Nor unless this holds what its client has waited for, nor if that client has gone.
  std::optional<Awaited> awaited = {};
  /// What it must be shown, if it changes nothing; who changes something sees the newest.
  node::LogNeed need = {};
  /// Of Read and ReadInOrder: takes the revision that it was answered from. It outlives the call.
  std::uint64_t* shown = nullptr;
  /// Bytes of the replies so far to the pipeline that it belongs to; null: it came alone.
  std::shared_ptr<std::size_t> pipeline_bytes = {};
  std::shared_ptr<bool> script_read = {};  ///< see Context
  std::optional<JobOrigin> origin = {};
  RequestAccount memory = {};
  /// Runs in place of commands, perhaps several times, and replies OK. It stays on this node.
  std::function<void(Objects&)> work = {};
  mutable JobAccesses accesses = {};
  KeyHold hold = KeyHold::kNone;
  Claimant claimant = {};
  /// Has the commands instead of `commands`, from `first_command` on, and takes their replies. They
  /// are valid only once the job's own reply is kPipelineRan.
  std::shared_ptr<Pipeline> pipeline = {};
  std::size_t first_command = 0;

  std::size_t reply_count() const;
};
inline constexpr std::string_view kPipelineRan = "+";

/// A job that stands in a line, and whoever waits for its reply.
struct Waiting {
  Waiting(runtime::Executor& executor, Job j) : job(std::move(j)), reply(executor) {}
  /// The line's driver has waited for the job, and its request with it.
  void Account(runtime::Waits* request) const;

  Job job;
  runtime::Slot<std::string> reply;
  Instant begun{};       ///< its turn had come
  runtime::Waits waits;  ///< since then, until it had its reply
  Duration parked{};     ///< how long it has waited for large jobs
};

/// The trace of the first of these Waiting jobs that has one. Work that they share is shown there.
template <class Group>
runtime::TraceContext FirstTraceOf(const Group& group) {
  for (const auto& waiting : group) {
    if (waiting->waits.trace()) return waiting->waits.trace();
  }
  return {};
}

/// Runs jobs on the replica of one raft keyspace.
class RaftJobs {
 public:
  /// How often a job is decided anew before it is refused as contended.
  static constexpr int kTriesMax = 64;
  static constexpr int kTriesBeforeHalf = 4;         ///< then half as many jobs try together
  static constexpr std::size_t kQueueMax = 100'000;  ///< jobs that wait
  /// So long a key that other nodes change as well keeps its jobs apart from those of others.
  static constexpr Duration kApartFor = 1s;
  static constexpr std::size_t kApartMax = 1'000;  ///< keys
  // What one transaction of several jobs may be; one of a single job may be more.
  static constexpr Knob kTogetherMax{"redis.batch_jobs", 256};  ///< jobs
  /// Records looked at.
  static constexpr Knob kTogetherVisitedMax{"redis.batch_visited", 2'000, 8};
  /// And compared or written.
  static constexpr Knob kTogetherOperationsMax{"redis.batch_operations", 2'000, 8};
  /// Written, or answered.
  static constexpr Knob kTogetherBytesMax{"redis.batch_bytes", 256u << 10, 64};
  /// How long a large job may take, and how long another may wait for such.
  static constexpr Duration kLargeTimeout = 300s;

  RaftJobs(runtime::World& world, Cursors& cursors, Scripting& scripting,
           std::function<node::KvKeyspace*()> keyspace, HistoryBound history)
      : world_(world),
        cursors_(cursors),
        scripting_(scripting),
        keyspace_(std::move(keyspace)),
        history_(history),
        reads_(world, keyspace_),
        counts_(world,
                [this]() -> kv::Store* {
                  node::KvKeyspace* const found = keyspace_();
                  return found != nullptr ? &found->store() : nullptr;
                }),
        queue_changed_(world.executor()),
        hold_released_(world.executor()),
        large_ended_(world.executor()) {}

  std::string keyspace_name;
  // The keyspace's, as the last command's map has it:
  std::int64_t database = 0;
  bool revisions_recur = false;  ///< see KvTransaction
  std::size_t shards = 1;        ///< of the keyspace
  placement::SlotRange slots;    ///< of this shard
  /// Has another node call ServeForwarded with the request. Empty: jobs run where they arrive.
  std::function<runtime::Task<Result<std::string>>(NodeId, std::string request, Instant deadline)>
      call_node;

  /// Says which keyspace has the name now, by its first shard, and forgets the revisions of a
  /// dropped predecessor. False: `log` is that of a predecessor, from an outdated map.
  bool ServeLog(ShardId log, std::uint64_t map_version);

  /// The encoded reply. `key` is the one it is likely to change: jobs of one key are run in the
  /// order in which they come.
  runtime::Task<std::string> Change(std::string key, Job job);
  /// The same for the jobs of one connection: they happen in this order, as many as possible at
  /// once, others between them at most.
  runtime::Task<std::vector<std::string>> ChangeInOrder(std::string key, std::vector<Job> jobs);
  /// Queues `work` as a job, so that it does not make the batches in flight fail. An error has the
  /// job's reply as its message, and its outcome is unknown.
  runtime::Task<Status> Transact(std::function<void(Objects&)> work, Instant deadline);
  // leader_jobs.cc
  struct Submitted {
    std::vector<std::string> replies;
    kv::Revision revision = 0;  ///< includes their changes; 0: this replica has them
  };
  /// ChangeInOrder at the leader. Runs here what the leader is known not to have run.
  runtime::Task<Submitted> Submit(std::string key, std::vector<Job> jobs);
  /// Answers the first commands, at the leader. Those without a reply have not happened, and are
  /// for Submit. Returns Submitted::revision.
  runtime::Task<kv::Revision> SubmitPipeline(std::shared_ptr<Pipeline> pipeline);
  /// Runs an encoded ForwardedJobs and returns an encoded ForwardedReplies.
  runtime::Task<std::string> ServeForwarded(std::string request, RequestAccount memory);

  /// The same for jobs that are likely not to change anything, and need the same: none sees an
  /// older state than the one before it.
  runtime::Task<std::vector<std::string>> ReadInOrder(std::vector<Job> jobs);
  /// For a job that is likely not to change anything.
  runtime::Task<std::string> Read(Job job);
  // large_reads.cc
  /// Whether the job is about a whole collection that is not for one turn.
  bool ReadsMuch(const Job& job);
  /// Requires: ReadsMuch, which may have changed meanwhile: nullopt.
  runtime::Task<std::optional<std::string>> ReadInSteps(const Job* job);

  /// KEYS, or DBSIZE if there is no pattern, at one revision and in short turns.
  runtime::Task<std::string> AllKeys(std::optional<std::string> pattern, int protocol,
                                     Instant deadline, RequestAccount account);
  /// The records of an RDB file as a bulk string, which is empty after the last of them.
  runtime::Task<std::string> Export(ExportPage page, Instant deadline, RequestAccount account);
  /// Scans in short turns, and not at one revision.
  runtime::Task<Result<ExpiringKeys>> CountExpiring(Instant deadline);
  /// WATCH.
  runtime::Task<Result<std::vector<Watched>>> Watch(std::vector<std::string> keys,
                                                    Instant deadline);
  /// Who waits for a key to hold something: see EncodeListens. A key that came and went unseen is
  /// reported as Held without a type.
  runtime::Task<std::string> Listen(std::string key, Listens listens, Instant until);
  /// What changes after `since`, until then if nothing does: see EncodeFollows.
  runtime::Task<std::string> Follow(std::int64_t since, Instant until, Instant deadline);
  /// The client of this node whose commands alone made that revision, lately; 0: not known.
  std::uint64_t WriterOf(std::int64_t revision) const;
  /// Settings are read when they change, and this often besides: the store may be replaced, and the
  /// conversion of its keys may end.
  static constexpr Duration kSettingsKept = 100ms;
  /// One step of the job that removes expired keys while this node leads.
  runtime::Task<Result<runtime::JobStep>> ExpireSome();
  /// Removes what has expired of these keys, by as many transactions as it takes. Errors: those of
  /// a proposal, as not applied: nothing that a client has asked for is.
  runtime::Task<Status> RemoveExpired(std::set<std::string> keys, Instant deadline);
  /// One step of the job that compacts the history and, while this node leads, removes the
  /// elements of deleted large collections.
  runtime::Task<Result<runtime::JobStep>> PurgeSome();
  /// One step of the job that gives keys their key records while this node leads.
  runtime::Task<Result<runtime::JobStep>> ConvertKeysSome();
  /// One step of the job that evicts keys while this node leads.
  runtime::Task<Result<runtime::JobStep>> EvictSome();
  Cache& cache();

 private:
  friend class Cache;
  friend class PipelineReads;
  using Group = std::vector<std::shared_ptr<Waiting>>;
  struct Queue {
    /// Whether at least so many replies are due.
    bool Holds(std::size_t replies) const;
    Group waiting;
  };

  using Jobs = std::vector<const Job*>;
  using Places = std::set<std::size_t>;  ///< of some of them
  /// What KEYS and DBSIZE find.
  struct AllFound {
    std::optional<std::string> pattern;  ///< nullopt: they are counted only
    std::size_t count = 0;
    std::string encoded;
    std::vector<std::string> expired;
  };
  /// Visits all of `range` at `revision`. Between steps, `memory` follows the size of `reply`.
  runtime::Task<Status> VisitAll(
      KeyRange range, kv::Revision revision, Instant deadline, WorkingMemory* memory,
      const std::string* reply,
      std::function<void(std::string_view record, std::string_view value)> visit,
      bool of_packs = false);
  runtime::Task<Status> FindAll(kv::Revision revision, int protocol, Instant deadline,
                                WorkingMemory* memory, AllFound* found);
  /// Of these keys, those that are gone now that they were looked for.
  runtime::Task<std::set<std::string, std::less<>>> Gone(std::vector<std::string> keys,
                                                         Instant deadline);
  /// What became of one try.
  struct Happened {
    /// kLarge, kLocked: the last job that has a reply is too large for one turn, or writes what a
    /// large job holds. Nothing has happened. kRefused: likewise, and its reply is the error that
    /// there is no memory for it. kUncounted: it needed a count or a list search, which has now
    /// run.
    enum Outcome : std::uint8_t {
      kYes,
      kNothingToCompare,
      kLost,
      kDropped,
      kLarge,
      kLocked,
      kRefused,
      kUncounted
    };
    Outcome outcome = kYes;
    std::vector<std::string> replies;  ///< of the first jobs
    Places overtaken;                  ///< jobs that are to blame if it was lost
  };

  // expiry.cc
  struct Expiring {
    ExpiryPasses passes{50us};
    std::pair<Term, kv::Revision> seen{};  ///< the state of the keyspace at the last check
    std::string from{};                    ///< with `next`, where the pass goes on
    std::string next{};
    std::vector<std::string> due{};  ///< expiry records of the last page, the next one last
    unsigned halvings = 0;           ///< of the batch, after conflicts
    bool scanned = false;            ///< a pass has run since the job was last idle
  };
  /// Both require: this node leads.
  runtime::Task<Result<runtime::JobStep>> FindDue();
  runtime::Task<Result<runtime::JobStep>> RemoveDue();
  /// Compacts what HistoryBound does not keep, if commands have come through this node.
  runtime::Task<void> CompactHistory();

  // queues.cc
  /// The deadline of a hold that one of `jobs` must wait for.
  std::optional<Instant> HeldUntil(const std::vector<Job>& jobs);
  /// Waits until no hold is in the way of `jobs`, or until they are late. Returns whether they have
  /// acquired `key`.
  runtime::Task<bool> AwaitHolds(std::string key, const std::vector<Job>* jobs);
  bool HasElements(std::string_view key, const WantedElements& wanted);
  bool IsApart(const std::string& key);
  void Enqueue(const std::string& key, std::span<const std::shared_ptr<Waiting>> group);
  runtime::Task<void> Drive(std::string name);
  runtime::Task<void> AwaitReturning(const Queue* queue);
  /// The next jobs that may go together, without those that are late or abandoned.
  Group TakeGroup(Queue& queue);
  void DropStale(Group& group);
  runtime::Task<void> Answer(Group group, std::string queue);
  void PutApart(Group& group, std::size_t from, const Places& overtaken);
  /// Takes the job at `from` out of line, with the rest of its pipeline, until no large job is in
  /// its way. If `large` and no other is running, it runs as one.
  void Park(Group& group, std::size_t from, const std::string& queue, bool large);
  runtime::Task<void> RunParked(Group line, bool large);

  // pipeline_jobs.cc
  /// SubmitPipeline on this node.
  runtime::Task<void> RunPipeline(const Job* job);
  /// Takes the pipelines out of a group that needs guards, and tells them that they have not run.
  static void ReturnPipelines(Group& group);

  // effects.cc
  struct Batch;
  struct InFlight;
  bool LogsEffects() const;
  /// Runs the jobs of `queue` until it is empty, or until the jobs that it returns need guards. No
  /// batch is in flight afterwards.
  runtime::Task<Group> RunEffects(Queue* queue);
  runtime::Task<void> StartBatch(Queue* queue, InFlight* flight);
  /// Runs as many jobs of the batch as may go together. False: they need guards.
  runtime::Task<bool> ComputeBatch(InFlight* flight, Batch* batch);
  /// Gives the batch its view and its undo list. False: it cannot run in place now.
  bool OpenBatch(InFlight& flight, Batch& batch);
  /// Replies to a batch without writes once a read barrier has proven its state current.
  runtime::Task<void> ConfirmUnchanged(InFlight* flight, Batch* batch);
  runtime::Task<void> ProposeBatch(InFlight* flight, Batch* batch, Instant deadline);
  /// Takes out the first batches whose outcome is known. False: there are none.
  bool SettleBatches(InFlight& flight);
  void FinishBatch(Batch& batch);

  // large_jobs.cc
  struct LargeAttempt;
  /// The reply. Requires: no other large job is running, and the replica is as new as it needs.
  runtime::Task<std::string> RunLarge(const Job* job);
  /// nullopt: it has not happened, and may be tried again.
  runtime::Task<Result<std::optional<std::string>>> TryLarge(const Job* job, LargeAttempt* attempt);
  /// Whether it happened.
  runtime::Task<Result<bool>> CommitLarge(const Job* job, LargeAttempt* attempt);
  /// Takes the steps of the staged transaction that is committing, if there is one.
  runtime::Task<Status> FinishStaged();

  // leader_jobs.cc
  struct Forwarding;
  /// The replies of the first jobs; the others have not happened and never will.
  runtime::Task<Submitted> ForwardIfFollowing(std::string_view key, std::span<Job> jobs);
  runtime::Task<Submitted> Forward(std::string_view key, std::span<const Job> jobs,
                                   node::KvKeyspace* keyspace);
  /// Runs the jobs of a request that have no item in `replies` yet. Errors: it has run none.
  runtime::Task<Status> ServeForwardedJobs(std::string encoded, RequestAccount memory,
                                           std::size_t touched, ForwardedReplies* replies);
  /// Runs submitted jobs on this node, behind reservations and holds, and appends their replies.
  runtime::Task<void> RunSubmitted(std::string key, std::vector<Job> jobs,
                                   std::vector<std::string>* replies);
  runtime::Task<void> ProbeLeader(Forwarding* forwarding);
  /// Keeps the scripts of `jobs` here too, and returns the texts that the leader may lack.
  std::vector<std::string> ScriptsForLeader(std::span<const Job> jobs, Term term);
  void OnReceipt(std::string_view receipt, kv::Revision revision);
  /// The term in which this node leads; 0: it does not.
  Term LeadingTerm() const;
  /// The reply of a job that has failed.
  std::string FailureReply(const Job& job, const Error& error) const;

  /// Why Decide has answered no job.
  struct Obstacle {
    Places overtaken;  ///< to be tried apart from the others
    bool may_part = false;
    std::optional<Happened::Outcome> large;  ///< kLarge or kLocked, of the first job
  };
  /// Decides as many of the first of `jobs` as may go together, at least one, until they happened:
  /// as if one had run after the other. Their replies, or why none of them did. With `obstacle` it
  /// may answer none, and say why.
  runtime::Task<Result<std::vector<std::string>>> Decide(Jobs jobs, bool barrier, Instant deadline,
                                                         Obstacle* obstacle = nullptr);
  /// For a job outside the queues that is large or locked. nullopt: try it again.
  runtime::Task<std::optional<std::string>> AwaitOrRunLarge(const Job* job, bool large,
                                                            Instant* deadline);
  runtime::Task<Result<Happened>> TryOnce(const Jobs* jobs, std::size_t max, bool fresh,
                                          Instant deadline);
  static std::vector<std::string> ExecuteSome(Objects& objects, const Jobs& jobs, std::size_t max);
  /// Reserves the large ones of `happened.replies`. False: it is kRefused or kLarge now.
  bool ReserveReplies(const Jobs& jobs, Happened& happened, std::vector<WorkingMemory>& held);
  static std::string Execute(Objects& objects, const Job& job);
  /// How what `objects`, a view of `store`, does may be told to the log.
  void Prepare(Objects& objects, const kv::Store& store) const;
  /// A full keyspace takes deletions, but no garbage record. If that is why the transaction of
  /// `objects` was refused, returns true, and removals are not deferred for a while.
  bool StopsDeferring(const Objects& objects, const Error& error);
  /// A plain SET: happens whatever the key holds, so nothing is read. nullopt: the store has got
  /// the Redis model meanwhile, and has refused it.
  runtime::Task<std::optional<std::string>> SetBlindly(std::string command, std::string reply,
                                                       const Job* job);
  bool HasRedisModel() const;
  std::optional<std::pair<std::string, std::string>> BlindSet(const Job& job);
  View::Surroundings surroundings();
  /// Changes of keys that are told, as the keyspace has it.
  EventClasses Events();
  /// That the first `n` of `jobs` have made a revision.
  void NoteWriters(const model::StateMachine::Answer& answer, const Jobs& jobs, std::size_t n);
  void NoteWriter(kv::Revision revision, std::uint64_t client);

  runtime::World& world_;
  Cursors& cursors_;
  Scripting& scripting_;
  const std::function<node::KvKeyspace*()> keyspace_;
  SnapshotExports exports_{world_};
  ShardId log_;
  std::uint64_t log_map_version_ = 0;  // of the first map in which the name had `log_`
  HistoryPolicy history_;
  Expiring expiry_;
  kv::Revision no_garbage_at_ = 0;  // the revision of the last look that found none
  Instant defer_removals_from_{};
  EventClasses events_ = 0;
  Instant events_until_{};                         // then they are read anew
  kv::Revision events_revision_ = 0;               // at which they were read
  Instant followed_until_{};                       // by who asks for writers
  std::map<std::int64_t, std::uint64_t> writers_;  // by revision
  node::LogReads reads_;
  Counts counts_;
  std::map<std::string, Queue> queues_;   // "": of all keys that have none of their own
  std::map<std::string, Instant> apart_;  // keys that have one until then
  const std::shared_ptr<const int> blind_ = std::make_shared<int>();  // held by each SetBlindly
  runtime::Notification queue_changed_;   // it has more jobs, or a batch in flight has ended
  std::map<std::string, Instant> holds_;  // deadlines by key; see KeyHold
  runtime::Notification hold_released_;
  KeyReservations reservations_{world_, [this](std::string_view key, const WantedElements& wanted) {
                                  return HasElements(key, wanted);
                                }};
  bool large_running_ = false;
  const KvTransaction* lock_holder_ = nullptr;  // of the large job, if that may write
  runtime::Notification large_ended_;
  runtime::Semaphore long_scans_{world_.executor(), 1};   // see ScanAttempts
  runtime::Semaphore memory_line_{world_.executor(), 1};  // see WorkingMemory::AwaitTurn
  std::map<std::uint64_t, Forwarding*> forwardings_;      // by request
  NodeId self_;                                           // known once a job was forwarded
  std::shared_ptr<kv::ReceiptListener> receipts_;
  std::set<std::string> sent_scripts_;  // to the leader of sent_scripts_term_
  Term sent_scripts_term_;
  PipelinePool forwarded_pipelines_;
  std::shared_ptr<Cache> cache_;
  runtime::Scope scope_;
};

std::string Encoded(const Error& error, int protocol);

/// What the job's commands answer, whatever it watches or waits for. If they exceed a limit of
/// `wire/reply_limits.h`, the transaction has an error, and the reply is worth nothing.
std::string RunCommands(Objects& objects, const Job& job);
/// Whether one job is to blame, whatever others it shared a transaction with.
bool IsOfOneJob(const Error& error);

/// Milliseconds since the epoch by the date of all nodes. Not `earliest`: on machines that nobody
/// synchronises that is half an hour ago, and nothing but the moment of expiry depends on it.
std::int64_t DateMilliseconds(runtime::World& world);

}  // namespace coterie::redis::ordered
