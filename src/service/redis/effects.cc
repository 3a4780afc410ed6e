// How the leader of a keyspace with the Redis model runs its queue. It logs the writes of each
// batch without guards, and starts the next batch on top of them without waiting for the commit.
// The store applies a batch only directly after the state that it was computed on, so a batch that
// succeeds proves that all before it did.
#include <algorithm>
#include <deque>
#include <list>
#include <utility>

#include "base/knob.h"
#include "model/kv/redis_model.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/uncommitted_records.h"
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
// A batch that erases more with ranges runs as a guarded transaction, which names only the ranges.
constexpr Knob kExpandedRecordsMax{"redis.expanded_records", 1'000};

}  // namespace

struct RaftJobs::Batch {
  Group group;
  std::vector<std::string> replies;
  std::vector<WorkingMemory> reply_memory;
  kv::Effects effects;
  kv::Revision revision = 0;  ///< the store's, after it
  std::optional<StoreRecords> stored;
  std::list<UncommittedRecords> uncommitted;  ///< valid only while the commands run
  std::optional<Objects> objects;
  bool on_committed = false;  ///< it has read nothing uncommitted
  Waits waits;
  std::optional<Result<bool>> outcome;  ///< whether it was applied
};

struct RaftJobs::InFlight {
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
                        flight.batches.size() < kBatchesInFlightMax;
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
}

// Commands must never see a mixture of uncommitted batches and another write that has beaten them.
bool RaftJobs::LayOverInFlight(const kv::Store& store, const InFlight& flight, Batch& batch) {
  const auto& earlier = flight.batches;
  if (std::ranges::any_of(earlier, [](const auto& one) {
        return one->outcome && !one->outcome->value_or(false);
      })) {
    return false;
  }
  auto next = std::ranges::find(earlier, kv::LastEffects(store),
                                [](const auto& one) { return one->effects.id; });
  next = next == earlier.end() ? earlier.begin() : std::next(next);
  batch.uncommitted.clear();
  const Records* records = &batch.stored.emplace(store);
  batch.on_committed = next == earlier.end();
  if (!batch.on_committed && (*next)->effects.after_revision != store.revision()) return false;
  for (; next != earlier.end() && !COT_ORDERED_MUTANT(kIgnoreInFlight); ++next) {
    records = &batch.uncommitted.emplace_back(*records, (*next)->objects->kv(), (*next)->revision);
  }
  batch.effects = {
      .id = world_.random().Next() | 1,
      .after_revision = batch.on_committed ? store.revision() : earlier.back()->revision,
      .after_id = batch.on_committed ? 0 : earlier.back()->effects.id,
      .items = {}};
  Objects& objects = batch.objects.emplace(*records, surroundings());
  Prepare(objects, store);
  objects.fresh = true;  // the whole state is validated
  objects.kv().may_grow = true;
  objects.kv().options.term = objects.leading_term;
  return true;
}

Task<bool> RaftJobs::ComputeBatch(const InFlight* flight, Batch* batch) {
  Jobs jobs;
  jobs.reserve(batch->group.size());
  for (const auto& waiting : batch->group) jobs.push_back(&waiting->job);
  bool expanded = false;
  const auto execute = [&] {
    counts_.hidden = !batch->on_committed;
    batch->replies = ExecuteSome(*batch->objects, jobs, jobs.size());
    counts_.hidden = false;
    expanded = batch->objects->kv().ExpandErasedRanges(kExpandedRecordsMax.value());
  };
  for (storage::ReadAttempts attempts;;) {
    batch->objects.reset();
    if (!LogsEffects() || !LayOverInFlight(keyspace_()->store(), *flight, *batch)) co_return false;
    attempts.Run(execute);
    if (!attempts.missed()) break;
    co_await attempts.Fetch();
  }
  Objects& objects = *batch->objects;
  if (!expanded || objects.kv().error() || !objects.kv().Fits() || !objects.overdue.empty() ||
      objects.uncounted) {
    co_return false;
  }
  Happened happened{.replies = std::move(batch->replies)};
  if (!ReserveReplies(jobs, happened, batch->reply_memory)) co_return false;
  batch->replies = std::move(happened.replies);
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
  KvTransaction& kv = batch->objects->kv();
  batch->revision = batch->effects.after_revision + (kv.changed() ? 1 : 0);
  if (!kv.changed() && flight->batches.empty()) {
    co_await ConfirmUnchanged(flight, batch.get());
    co_return;
  }
  // A batch without writes that has read uncommitted ones is logged too: that validates it.
  Jobs jobs;
  jobs.reserve(batch->group.size());
  Instant deadline{};
  for (const auto& waiting : batch->group) {
    jobs.push_back(&waiting->job);
    deadline = std::max(deadline, waiting->job.deadline);
  }
  const std::string receipt = EncodeReceipt(jobs, batch->replies);
  std::string command = kv.EncodeEffects(batch->effects, receipt);
  flight->last_began = world_.Now();
  Batch* const started = flight->batches.emplace_back(std::move(batch)).get();
  flight->scope.Spawn(ProposeBatch(started, std::move(command), deadline));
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

Task<void> RaftJobs::ProposeBatch(Batch* batch, std::string command, Instant deadline) {
  if (node::KvKeyspace* const keyspace = keyspace_()) {
    auto proposal = keyspace->replica().Propose(std::move(command), deadline);
    proposal.WorkFor(&batch->waits);
    auto answer = co_await std::move(proposal);
    batch->outcome = answer ? Succeeded(**answer) : std::unexpected(std::move(answer.error()));
  } else {
    batch->outcome = Result<bool>(false);
  }
  // Tracking asks for the writer as soon as it sees the change, which is before FinishBatch.
  const std::uint64_t client = batch->group.front()->job.client;
  const auto of_client = [client](const auto& waiting) { return waiting->job.client == client; };
  if (batch->outcome->value_or(false) && batch->objects->kv().changed() &&
      std::ranges::all_of(batch->group, of_client)) {
    NoteWriter(batch->revision, client);
  }
  queue_changed_.NotifyAll();
}

}  // namespace coterie::redis::ordered
