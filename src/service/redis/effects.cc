// How the leader of a keyspace with the Redis model runs its queue. Each batch runs in place, on
// top of those that have not committed yet, and its writes are logged without guards. The store
// applies a batch only directly after the state that it was computed on, so a batch that succeeds
// proves that all before it did.
#include <algorithm>
#include <deque>
#include <iterator>
#include <tuple>
#include <utility>

#include "model/kv/point_reads.h"
#include "model/kv/redis_model.h"
#include "model/kv/undo_list.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/types/gather.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/raft.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;
using runtime::Waits;

constexpr std::size_t kBatchesInFlightMax = 4;
// Each batch costs a write to every replica's disk. So a second one starts only when it is half
// full, or when the first one is slow.
constexpr Duration kOverlapAfter = 2ms;

/// The first key of each command, except in transactions.
std::vector<std::string_view> FirstKeysOf(std::span<const Job* const> jobs) {
  std::vector<std::string_view> keys;
  keys.reserve(std::min(jobs.size() * jobs.front()->reply_count(), RaftJobs::kTogetherMax.value()));
  const auto add = [&keys](const Command& command, const auto& words) {
    if (command.first <= 0 || command.first >= std::ssize(words)) return;
    keys.emplace_back(words[static_cast<std::size_t>(command.first)]);
  };
  for (const Job* const job : jobs) {
    for (std::size_t i = job->first_command; job->pipeline && i < job->pipeline->size(); ++i) {
      add(job->pipeline->command(i), job->pipeline->words(i));
    }
    if (job->commands.size() == 1) add(*job->commands.front().command, job->commands.front().words);
  }
  return keys;
}

}  // namespace

struct RaftJobs::Batch {
  Group group;
  std::vector<std::string> replies;
  std::vector<WorkingMemory> reply_memory;
  kv::Revision revision = 0;  ///< the store's, after it
  std::optional<Objects> objects;
  std::string command;       ///< until it is proposed; "": it needs no log entry
  std::uint64_t client = 0;  ///< that has sent all of its jobs; 0: several have
  Waits waits;
  std::optional<Result<bool>> outcome;  ///< whether it was applied
};

struct RaftJobs::InFlight {
  /// A batch that did not see those in flight would overtake the jobs that must run again.
  bool may_grow() const { return batches.empty() || undo.attached(); }

  kv::UndoLists undo;
  std::deque<std::unique_ptr<Batch>> batches;
  Instant last_began{};
  /// Jobs that have not happened, and now run with guards. No batch starts once there are any.
  Group returned;
  runtime::Scope scope;  // last: its tasks use the batches
};

bool RaftJobs::LogsEffects() const {
  node::KvKeyspace* const keyspace = keyspace_();
  return keyspace != nullptr && !large_running_ && !revisions_recur &&
         kv::HasRedisModel(keyspace->store()) && LeadingTerm() != Term();
}

Task<RaftJobs::Group> RaftJobs::RunEffects(Queue* queue) {
  InFlight flight;
  for (;;) {
    if (SettleBatches(flight) && flight.batches.empty() && flight.returned.empty()) {
      co_await AwaitReturning(queue);
      continue;
    }
    const bool starts = !queue->waiting.empty() && flight.returned.empty() && LogsEffects() &&
                        flight.batches.size() < kBatchesInFlightMax && flight.may_grow();
    if (!starts && flight.batches.empty()) co_return std::move(flight.returned);
    const Instant overlap_at = flight.last_began + kOverlapAfter;
    if (!starts) {
      co_await queue_changed_.Wait();
    } else if (!flight.batches.empty() && !queue->Holds(kTogetherMax.value() / 2) &&
               world_.Now() < overlap_at) {
      co_await queue_changed_.WaitUntil(overlap_at);
    } else {
      co_await StartBatch(queue, &flight);
      co_await runtime::Yield(world_.executor());
    }
  }
}

bool RaftJobs::SettleBatches(InFlight& flight) {
  bool settled = false;
  Group lost;
  // Jobs must run again in their order, so nothing behind a lost batch is settled before all are.
  const bool all_ended = std::ranges::all_of(
      flight.batches, [](const auto& batch) { return batch->outcome.has_value(); });
  for (; !flight.batches.empty() && flight.batches.front()->outcome; flight.batches.pop_front()) {
    Batch& batch = *flight.batches.front();
    const Result<bool>& outcome = *batch.outcome;
    const bool applied = outcome.value_or(false) || COT_ORDERED_MUTANT(kBelieveTheLost);
    if (!applied && !all_ended) break;
    settled = true;
    if (applied) {
      FinishBatch(batch);
    } else if (outcome || outcome.error().outcome == Outcome::kNotApplied) {
      lost.insert(lost.end(), batch.group.begin(), batch.group.end());
    } else {
      for (const auto& waiting : batch.group) {
        waiting->reply.Set(FailureReply(waiting->job, outcome.error()));
      }
    }
  }
  flight.returned.insert(flight.returned.begin(), lost.begin(), lost.end());
  return settled;
}

void RaftJobs::FinishBatch(Batch& batch) {
  if (batch.objects->kv().changed()) history_.OnChange(batch.objects->kv().bytes());
  SendMessages(*batch.objects);
  batch.waits.Begin(Waits::For::kNothing, world_.Now());
  for (std::size_t i = 0; i < batch.group.size(); ++i) {
    Waiting& waiting = *batch.group[i];
    waiting.waits = batch.waits;
    if (waiting.job.pipeline_bytes) *waiting.job.pipeline_bytes += batch.replies[i].size();
    waiting.reply.Set(std::move(batch.replies[i]));
  }
  batch.group.clear();
}

bool RaftJobs::OpenBatch(InFlight& flight, Batch& batch) {
  if (!LogsEffects() || !flight.may_grow()) return false;
  kv::Store& store = keyspace_()->store();
  if (flight.batches.empty()) flight.undo.Attach(store);
  Objects& objects = batch.objects.emplace(store, surroundings());
  Prepare(objects, store);
  if (!flight.undo.Open(store, world_.random().Next() | 1, objects.leading_term)) return false;
  objects.fresh = true;  // the whole state is validated
  objects.kv().may_grow = true;
  objects.kv().WriteInPlace(flight.undo);
  return true;
}

Task<bool> RaftJobs::ComputeBatch(InFlight* flight, Batch* batch) {
  Jobs jobs;
  jobs.reserve(batch->group.size());
  for (const auto& waiting : batch->group) jobs.push_back(&waiting->job);
  const std::vector<std::string_view> keys = FirstKeysOf(jobs);
  Happened happened;
  for (storage::ReadAttempts attempts;;) {
    if (!OpenBatch(*flight, *batch)) co_return false;
    const kv::Store& store = keyspace_()->store();
    kv::PrefetchResident(store, keys);
    happened.replies =
        attempts.Run([&] { return ExecuteSome(*batch->objects, jobs, jobs.size()); });
    if (!attempts.missed()) break;
    flight->undo.Abandon();
    // The disk reads of all keys run in parallel, so that the batch does not start again for each.
    for (auto key = keys.begin(); key != keys.end() && attempts.may_fetch(); ++key) {
      std::ignore = attempts.Run([&] { return kv::ReadRecord(store, StringRecord(*key)); });
    }
    co_await attempts.Fetch();
  }
  Objects& objects = *batch->objects;
  if (objects.kv().error() || !objects.kv().Fits() || !objects.overdue.empty() ||
      objects.uncounted || !ReserveReplies(jobs, happened, batch->reply_memory)) {
    flight->undo.Abandon();
    co_return false;
  }
  batch->replies = std::move(happened.replies);
  batch->revision = flight->undo.revision();
  // A batch without writes that has read uncommitted ones is logged too: that validates it.
  if (objects.kv().changed() || !flight->batches.empty()) {
    batch->command = flight->undo.Close(EncodeReceipt(jobs, batch->replies));
  } else {
    flight->undo.Abandon();
  }
  co_return true;
}

Task<void> RaftJobs::StartBatch(Queue* queue, InFlight* flight) {
  auto batch = std::make_unique<Batch>();
  batch->group = TakeGroup(*queue);
  if (batch->group.empty()) co_return;
  batch->waits.set_trace(FirstTraceOf(batch->group));
  const bool computed = co_await ComputeBatch(flight, batch.get());
  if (!computed) {
    flight->returned = std::move(batch->group);
    co_return;
  }
  const auto rest = batch->group.begin() + std::ssize(batch->replies);
  queue->waiting.insert(queue->waiting.begin(), rest, batch->group.end());
  batch->group.erase(rest, batch->group.end());
  // A connection that has filled the batch lets the others go first.
  if (const auto& own = batch->group.front()->job.pipeline_bytes) {
    const auto is_other = [&own](const auto& one) { return one->job.pipeline_bytes != own; };
    std::ranges::rotate(queue->waiting, std::ranges::find_if(queue->waiting, is_other));
  }
  if (batch->command.empty()) {
    co_await ConfirmUnchanged(flight, batch.get());
    co_return;
  }
  Instant deadline{};
  batch->client = batch->group.front()->job.client;
  for (const auto& waiting : batch->group) {
    deadline = std::max(deadline, waiting->job.deadline);
    if (waiting->job.client != batch->client) batch->client = 0;
  }
  if (COT_ORDERED_MUTANT(kReplyBeforeCommit) ||
      (COT_ORDERED_MUTANT(kReplyToUncommittedRead) && !batch->objects->kv().changed())) {
    FinishBatch(*batch);
  }
  flight->last_began = world_.Now();
  Batch* const started = flight->batches.emplace_back(std::move(batch)).get();
  flight->scope.Spawn(ProposeBatch(flight, started, deadline));
}

Task<void> RaftJobs::ConfirmUnchanged(InFlight* flight, Batch* batch) {
  const Job& first = batch->group.front()->job;
  auto barrier = reads_.Await(first.need, first.deadline);
  barrier.WorkFor(&batch->waits);
  Status ready = Ok();
  if (!COT_ORDERED_MUTANT(kNoBarrier)) ready = co_await std::move(barrier);
  node::KvKeyspace* const keyspace = keyspace_();
  if (ready && keyspace != nullptr && keyspace->store().revision() == batch->revision) {
    FinishBatch(*batch);
  } else {
    flight->returned = std::move(batch->group);
  }
}

Task<void> RaftJobs::ProposeBatch(InFlight* flight, Batch* batch, Instant deadline) {
  if (node::KvKeyspace* const keyspace = keyspace_()) {
    auto proposal = keyspace->replica().Propose(std::move(batch->command), deadline);
    proposal.WorkFor(&batch->waits);
    auto answer = co_await std::move(proposal);
    batch->outcome = answer ? Succeeded(**answer) : std::unexpected(std::move(answer.error()));
  } else {
    batch->outcome = Result<bool>(false);
  }
  if (!batch->outcome->value_or(false)) {
    // If the entry commits after all, the store applies it from the log, as a follower does.
    flight->undo.Detach();
  } else if (batch->objects->kv().changed()) {
    // Tracking asks for the writer as soon as it sees the change, which is before FinishBatch.
    NoteWriter(batch->revision, batch->client);
  }
  queue_changed_.NotifyAll();
}

}  // namespace coterie::redis::ordered
