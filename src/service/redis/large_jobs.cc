// Jobs that are too large for one turn or one log entry. One at a time runs in slices on a
// snapshot. Other jobs go on meanwhile, unless they write a record that it has read. If it still
// holds many writes at its end, it commits as a staged transaction, for which all writes wait.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/kv/staged_outcomes.h"
#include "model/kv/staged_txn.h"
#include "model/redis/commands/sliced_run.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/log_prewriter.h"
#include "service/redis/raft.h"
#include "service/redis/snapshot_records.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

/// Of a large job that commits with one log entry.
constexpr Knob kUnstagedOperationsMax{"redis.unstaged_operations", kTransactionOperationsMax, 4};
constexpr int kLargeTriesMax = 4;
constexpr Duration kStagedEntryTimeout = 30s;
/// For a job that has spent its timeout waiting for other large jobs.
constexpr Duration kMemoryWaitMin = 1s;

/// Such a request holds memory, perhaps in an account on another reactor.
bool HasLargeRequest(const Job& job) {
  std::size_t bytes = 0;
  for (const QueuedCommand& queued : job.commands) {
    for (const std::string& word : queued.words) {
      bytes += kRequestCopies * (sizeof(std::string) + word.size());
      if (bytes > runtime::kSmallAccountBytes) return true;
    }
  }
  return false;
}

/// The transaction as one minitransaction. nullopt: it has to be staged.
std::optional<std::string> EncodeUnstaged(KvTransaction& kv, const Job& job,
                                          const std::string& reply) {
  if (!kv.records().redis_model() || kv.revisions_recur || kv.has_patches() ||
      kv.operations() > kUnstagedOperationsMax.value() || kv.bytes() > kTransactionBytesMax) {
    return std::nullopt;
  }
  const Job* const alone = &job;
  const std::string receipt = EncodeReceipt({&alone, 1}, {&reply, 1});
  kv.options = OptionsFor(kv.options, job, receipt);
  kv.may_be_mini = kv.hopeful = true;
  Result<std::string> command = kv.Encode();
  kv.options.receipt = {};
  if (!command || command->size() > kLargeRecordBytesMax) return std::nullopt;  // by long guards
  return std::move(*command);
}

/// Whether the entry was accepted.
Task<Result<bool>> ProposeStaged(node::KvKeyspace* keyspace, std::string command, Instant now) {
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNotReplica, "the keyspace has just moved");
  auto answer = co_await keyspace->replica().Propose(std::move(command), now + kStagedEntryTimeout);
  if (!answer) co_return std::unexpected(std::move(answer.error()));
  co_return Succeeded(**answer);
}

}  // namespace

struct RaftJobs::LargeAttempt {
  LargeAttempt(RaftJobs& the_owner, const kv::Store& store, Instant the_deadline)
      : owner(the_owner),
        deadline(the_deadline),
        id(owner.world_.random().Next()),
        records(store),
        builder(id) {
    View::Surroundings surroundings = owner.surroundings();
    surroundings.counts = nullptr;  // they follow the store, not the snapshot
    objects = std::make_shared<Objects>(records, surroundings);
    objects->snapshot_counts = owner.counts_.Snapshot();
    owner.Prepare(*objects, store);
    KvTransaction& kv = objects->kv();
    kv.may_be_mini = false;
    kv.may_patch = true;
    records.reader = &kv;
    objects->sliced = &run.emplace(owner.world_, kv);
    objects->fresh = true;
  }
  LargeAttempt(const LargeAttempt&) = delete;
  LargeAttempt& operator=(const LargeAttempt&) = delete;
  ~LargeAttempt() { owner.lock_holder_ = nullptr; }

  RaftJobs& owner;
  const Instant deadline;
  const std::uint64_t id;
  SnapshotRecords records;
  kv::StagedTxnBuilder builder;
  std::shared_ptr<Objects> objects;
  std::optional<SlicedRun> run;
  std::optional<LogPrewriter> prewriter;
  std::optional<std::string> unstaged;  ///< its commit; else `builder` has that
};

Task<std::string> RaftJobs::RunLarge(const Job* job) {
  struct Running {
    explicit Running(RaftJobs& the_owner) : owner(the_owner) { owner.large_running_ = true; }
    Running(const Running&) = delete;
    ~Running() {
      owner.large_running_ = false;
      owner.large_ended_.NotifyAll();
    }
    RaftJobs& owner;
  };
  std::optional<Running> running(std::in_place, *this);
  const Instant deadline = world_.Now() + kLargeTimeout;
  const bool writes =
      job->work || std::ranges::any_of(job->commands, [](const QueuedCommand& queued) {
        return MayChange(*queued.command);
      });
  WorkingMemory memory(world_, job->memory);
  const Instant memory_deadline =
      HasLargeRequest(*job) ? std::max(job->deadline, world_.Now() + kMemoryWaitMin) : deadline;
  bool prewrites = writes && !revisions_recur;
  bool clears = true;
  for (int conflicts = 0; conflicts < kLargeTriesMax;) {
    if (memory.refused()) {
      running.reset();  // the jobs behind it may hold the memory that it waits for
      const Status admitted = co_await memory.AwaitTurn(&memory_line_, memory_deadline);
      if (!admitted) co_return FailureReply(*job, admitted.error());
      while (large_running_) co_await large_ended_.Wait();
      running.emplace(*this);
    }
    node::KvKeyspace* const keyspace = keyspace_();
    if (keyspace == nullptr) {
      co_return FailureReply(*job, {ErrorCode::kNotReplica, Outcome::kNotApplied, {}});
    }
    LargeAttempt attempt(*this, keyspace->store(), deadline);
    attempt.objects->kv().reserve = [&memory](std::size_t bytes) { return memory.Reserve(bytes); };
    if (prewrites && attempt.objects->leading_term != Term()) {
      attempt.objects->prewriter = &attempt.prewriter.emplace(world_, keyspace_, history_,
                                                              attempt.records, *attempt.objects);
    }
    if (!clears) attempt.objects->kv().may_clear = false;
    if (writes) lock_holder_ = &attempt.objects->kv();
    // A record was written between the snapshot and its first read. That cannot happen again.
    if (conflicts > 0) attempt.objects->kv().LockAll();
    auto reply = co_await TryLarge(job, &attempt);
    lock_holder_ = nullptr;
    const KvTransaction& kv = attempt.objects->kv();
    if (kv.requires_unchanged()) prewrites = false;
    if (kv.clears() && !kv.error() && !attempt.unstaged) clears = false;
    if (kv.operations() + kv.visited() > kTransactionOperationsMax) {
      // Freeing millions of records takes longer than a turn may.
      std::function<void()> free = [objects = std::move(attempt.objects)]() mutable {
        objects.reset();
      };
      co_await world_.Offload(std::move(free));
    }
    if (!reply && memory.refused()) continue;
    if (!reply) co_return FailureReply(*job, reply.error());
    if (*reply) co_return std::move(**reply);
    ++conflicts;
  }
  co_return FailureReply(*job, {ErrorCode::kContended, Outcome::kNotApplied, {}});
}

Task<Result<std::optional<std::string>>> RaftJobs::TryLarge(const Job* job, LargeAttempt* attempt) {
  Objects& objects = *attempt->objects;
  KvTransaction& kv = objects.kv();
  std::string reply;
  std::function<void()> work = [&] {
    reply = Execute(objects, *job);
    // A script's reply need not come from records.
    if (reply.size() > 2 * kv.charged_bytes()) kv.Charge(reply.size() / kRequestCopies);
    if (kv.error() || !kv.changed()) return;
    attempt->unstaged = EncodeUnstaged(kv, *job, reply);
    if (!attempt->unstaged && !kv.clears()) kv.Stage(attempt->builder);
  };
  co_await attempt->run->Run(std::move(work), attempt->deadline);
  if (!objects.overdue.empty()) {
    COT_CO_TRY(co_await RemoveExpired(std::move(objects.overdue), attempt->deadline));
    co_return std::nullopt;
  }
  // Its own prewrites are changes too.
  const std::optional<LogPrewriter>& prewriter = attempt->prewriter;
  if (prewriter && (prewriter->lost() || (prewriter->used() && kv.requires_unchanged()))) {
    co_return std::nullopt;
  }
  if (kv.error()) co_return std::unexpected(*kv.error());
  COT_CO_TRY(kv.Fits());
  if (kv.clears() && !attempt->unstaged) co_return std::nullopt;
  if (kv.changed()) {
    const Result<bool> happened = co_await CommitLarge(job, attempt);
    if (!happened && StopsDeferring(objects, happened.error())) co_return std::nullopt;
    if (!happened) co_return std::unexpected(happened.error());
    if (!*happened) co_return std::nullopt;
    history_.OnChange(kv.bytes());
  }
  if (job->shown != nullptr) *job->shown = static_cast<std::uint64_t>(attempt->records.revision());
  SendMessages(objects);
  co_return reply;
}

Task<Result<bool>> RaftJobs::CommitLarge(const Job* job, LargeAttempt* attempt) {
  KvTransaction& kv = attempt->objects->kv();
  if (attempt->unstaged) {
    node::KvKeyspace* const keyspace = keyspace_();
    if (keyspace == nullptr) co_return Fail(ErrorCode::kNotReplica, "the keyspace has just moved");
    COT_CO_ASSIGN(const auto answer,
                  co_await keyspace->replica().Propose(std::move(*attempt->unstaged),
                                                       world_.Now() + kStagedEntryTimeout));
    COT_CO_ASSIGN(const bool happened, Succeeded(*answer));
    if (happened) NoteWriters(*answer, {job}, 1);
    co_return happened;
  }
  for (std::string& stage : attempt->builder.TakeStages()) {
    auto staged = co_await ProposeStaged(keyspace_(), std::move(stage), world_.Now());
    if (!staged) staged.error().outcome = Outcome::kNotApplied;
    if (!staged || !*staged) co_return staged;
  }
  // A write now would make every replica take all steps before it applies anything else.
  kv.LockAll();
  lock_holder_ = &kv;
  std::string commit =
      attempt->builder.Commit(attempt->records.revision(), kv.requires_unchanged());
  // The outcome is open until the last step, so the receipt must not have a reply.
  const std::string receipt = EncodeReceiptInDoubt(*job);
  kv::AppendOptions(commit, OptionsFor(kv.options, *job, receipt));
  auto accepted = co_await ProposeStaged(keyspace_(), std::move(commit), world_.Now());
  if (!accepted || !*accepted) co_return accepted;
  const Status finished = co_await FinishStaged();
  if (!finished) co_return FailUnknown(finished.error().code, finished.error().message);
  const auto txn = kv::FindStagedTxn(keyspace_()->store(), attempt->id);
  if (!txn) co_return FailUnknown(ErrorCode::kContended, "a large command");
  if (txn->phase != kv::StagedTxn::kCommitted) co_return false;
  NoteWriter(txn->revision, job->client);
  co_return true;
}

Task<Status> RaftJobs::FinishStaged() {
  for (int failures = 0;;) {
    node::KvKeyspace* const keyspace = keyspace_();
    if (keyspace == nullptr) co_return Fail(ErrorCode::kNotReplica, "the keyspace has just moved");
    const kv::StagedTxn& txn = kv::StagedTxnOf(keyspace->store());
    if (txn.phase != kv::StagedTxn::kCommitting) co_return Ok();
    const auto stepped = co_await ProposeStaged(keyspace, kv::EncodeNextStep(txn), world_.Now());
    failures = stepped ? 0 : failures + 1;
    if (failures == kLargeTriesMax) co_return std::unexpected(stepped.error());
  }
}

Task<std::optional<std::string>> RaftJobs::AwaitOrRunLarge(const Job* job, bool large,
                                                           Instant* deadline) {
  const Instant began = world_.Now();
  // Trying it again would only read up to the limit of a turn, in every waiter after every job.
  while (large && large_running_ && world_.Now() - began < kLargeTimeout) {
    co_await large_ended_.Wait();
  }
  if (!large_running_) {
    if (!large) co_return std::nullopt;
    std::string reply = co_await RunLarge(job);
    co_return reply;
  }
  co_await large_ended_.Wait();
  *deadline += world_.Now() - began;
  co_return std::nullopt;
}

void RaftJobs::Park(Group& group, std::size_t from, const std::string& queue, bool large) {
  const std::shared_ptr<Waiting> head = group[from];
  Group line;
  const auto take = [&](const std::shared_ptr<Waiting>& waiting) {
    const auto& pipeline = head->job.pipeline_bytes;
    if (waiting != head && (!pipeline || waiting->job.pipeline_bytes != pipeline)) return false;
    line.push_back(waiting);
    return true;
  };
  group.erase(std::remove_if(group.begin() + static_cast<std::ptrdiff_t>(from), group.end(), take),
              group.end());
  std::erase_if(queues_[queue].waiting, take);
  scope_.Spawn(RunParked(std::move(line), large));
}

Task<void> RaftJobs::RunParked(Group line, bool large) {
  const Instant began = world_.Now();
  if (large_running_) {
    co_await large_ended_.Wait();
  } else if (large) {
    Waiting& head = *line.front();
    std::string reply = co_await RunLarge(&head.job);
    if (head.job.pipeline_bytes) *head.job.pipeline_bytes += reply.size();
    head.reply.Set(std::move(reply));
    line.erase(line.begin());
  }
  for (const auto& waiting : line) {
    const Duration more = std::min(world_.Now() - began, kLargeTimeout - waiting->parked);
    waiting->parked += more;
    waiting->job.deadline += more;
  }
  if (!line.empty()) Enqueue(line.front()->job.key, line);
}

}  // namespace coterie::redis::ordered
