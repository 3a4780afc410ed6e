#include "service/redis/raft.h"

#include <algorithm>
#include <optional>

#include "clock/wall_interval.h"
#include "model/kv/clear.h"
#include "model/kv/minitransaction.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/types/gather.h"
#include "service/redis/cache/cache.h"
#include "service/redis/fair_yield.h"
#include "service/redis/forwarded_jobs.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

/// Each attempt gets one collection counted or searched, and the node keeps only some results. A
/// job that needs more runs as a large one, which needs none.
constexpr Knob kCountingAttemptsMax{"redis.counting_attempts", 12};

Error NoReplica() {
  return {ErrorCode::kNotReplica, Outcome::kNotApplied, "the keyspace has no replica here"};
}

void NoteShown(std::span<const Job* const> jobs, const kv::Store& store) {
  for (const Job* const job : jobs) {
    if (job->shown != nullptr) *job->shown = static_cast<std::uint64_t>(store.revision());
  }
}

void AddReceipt(Objects& objects, const std::string& receipt) {
  kv::CommandOptions& options = objects.kv().options;
  if (options.term == Term()) options.term = objects.leading_term;  // see OptionsFor
  options.receipt = receipt;
}

/// Whether the transaction was dropped on its way, and nothing else is wrong.
bool Dropped(const Error& error) {
  return error.code == ErrorCode::kProposalDropped && error.outcome == Outcome::kNotApplied;
}

/// Whether the keyspace takes only deletions at the moment.
bool IsFull(const Error& error) {
  return error.outcome == Outcome::kNotApplied &&
         (error.code == ErrorCode::kDiskFull || error.code == ErrorCode::kQuota ||
          error.code == ErrorCode::kWriteRate);
}

}  // namespace

std::string Encoded(const Error& error, int protocol) {
  std::string out;
  Reply(out, protocol).Error(error);
  return out;
}

bool IsOfOneJob(const Error& error) {
  return IsFull(error) || error.code == ErrorCode::kTooLarge ||
         error.code == ErrorCode::kTooManyOperations;
}

std::int64_t DateMilliseconds(runtime::World& world) {
  return static_cast<std::int64_t>(clock::MiddleMs(world.DateNow()));
}

bool RaftJobs::ServeLog(ShardId log, std::uint64_t map_version) {
  // A restored keyspace may have lower shard IDs than the one that it replaces.
  if (log == log_ || map_version < log_map_version_) return log == log_;
  log_map_version_ = map_version;
  log_ = log;
  history_.Reset();
  expiry_ = {};
  no_garbage_at_ = 0;
  counts_.Clear();
  writers_.clear();
  cache().Reset();
  events_until_ = {};
  return true;
}

View::Surroundings RaftJobs::surroundings() {
  CacheState* const state = cache().Refresh();
  return {DateMilliseconds(world_),
          database,
          world_.random(),
          cursors_,
          &scripting_,
          Events(),
          &counts_,
          state,
          state != nullptr && state->out_of_memory};
}

EventClasses RaftJobs::Events() {
  node::KvKeyspace* keyspace = keyspace_();
  if (keyspace == nullptr) return events_;
  const bool changed = kv::SettingsRevision(keyspace->store()) > events_revision_;
  if (!changed && world_.Now() < events_until_) return events_;
  events_revision_ = keyspace->store().revision();
  events_until_ = world_.Now() + kSettingsKept;
  events_ = 0;
  // What cannot be read will not be written either.
  static_cast<void>(keyspace->store().VisitRange(
      SettingRecord(kEventsSetting), "", [this](std::string_view, std::string_view value, auto) {
        events_ = ParseEventClasses(value).value_or(0);
        return false;
      }));
  return events_;
}

void RaftJobs::Prepare(Objects& objects, const kv::Store& store) const {
  KvTransaction& kv = objects.kv();
  kv.may_be_mini = true;
  kv.revisions_recur = revisions_recur;
  kv.may_clear = !revisions_recur && kv::MayClear(store);
  if (revisions_recur) objects.term = kv::RangeReader::AppliedTerm(store).value;
  kv.options = {.pausable = true, .term = Term(objects.term)};
  kv.options.stored = kv::HasRedisModel(store);
  objects.defers_removal = world_.Now() >= defer_removals_from_;
  objects.keyspace_name = keyspace_name;
  objects.slots = slots;
  objects.chunks_values = true;
  objects.leading_term = LeadingTerm();
}

bool RaftJobs::StopsDeferring(const Objects& objects, const Error& error) {
  if (!objects.deferred_removal || !IsFull(error)) return false;
  defer_removals_from_ = world_.Now() + Duration(10s);
  return true;
}

Task<Result<RaftJobs::Happened>> RaftJobs::TryOnce(const Jobs* jobs, std::size_t max, bool fresh,
                                                   Instant deadline) {
  node::KvKeyspace* keyspace = nullptr;
  std::optional<Objects> executed;
  Happened happened{};
  for (storage::ReadAttempts attempts; !executed;) {
    keyspace = keyspace_();
    if (keyspace == nullptr) co_return std::unexpected(NoReplica());
    executed.emplace(keyspace->store(), surroundings()).fresh = fresh;
    Prepare(*executed, keyspace->store());
    executed->kv().hopeful = !fresh;
    executed->kv().may_grow = true;
    executed->kv().lock_holder = lock_holder_;
    happened.replies = attempts.Run([&] { return ExecuteSome(*executed, *jobs, max); });
    if (!attempts.missed()) break;
    executed.reset();
    co_await attempts.Fetch();
  }
  Objects& objects = *executed;
  if (objects.kv().blocked() || objects.kv().outgrown()) {
    happened.outcome = objects.kv().blocked() ? Happened::kLocked : Happened::kLarge;
    co_return happened;
  }
  if (fresh) NoteShown(std::span(*jobs).first(happened.replies.size()), keyspace->store());
  if (!objects.overdue.empty()) {
    COT_CO_TRY(co_await RemoveExpired(std::move(objects.overdue), deadline));
    happened.outcome = Happened::kDropped;
    co_return happened;
  }
  if (objects.uncounted) {
    COT_CO_TRY(co_await counts_.Count(*objects.uncounted, deadline));
    happened.outcome = Happened::kUncounted;
    co_return happened;
  }
  if (objects.kv().error()) co_return std::unexpected(*objects.kv().error());
  std::vector<WorkingMemory> reply_memory;
  if (!ReserveReplies(*jobs, happened, reply_memory)) co_return happened;
  if (!objects.kv().changed()) {
    happened.outcome = fresh ? Happened::kYes : Happened::kNothingToCompare;
    if (fresh) SendMessages(objects);
    co_return happened;
  }
  const std::string receipt = EncodeReceipt(*jobs, happened.replies);
  if (!receipt.empty()) AddReceipt(objects, receipt);
  auto command = objects.kv().Encode();
  if (!command) co_return std::unexpected(std::move(command.error()));
  kv::PutEventsTogether(*command);
  auto answer = co_await keyspace->replica().Propose(std::move(*command), deadline);
  if (!answer && (Dropped(answer.error()) || StopsDeferring(objects, answer.error()))) {
    happened.outcome = Happened::kDropped;
    co_return happened;
  }
  if (!answer) co_return std::unexpected(std::move(answer.error()));
  const auto succeeded = Succeeded(**answer);
  if (!objects.kv().options.stored && !succeeded.value_or(false) && HasRedisModel()) {
    happened.outcome = Happened::kDropped;  // the store was switched before it
    co_return happened;
  }
  if (!succeeded) co_return std::unexpected(succeeded.error());
  happened.outcome = *succeeded ? Happened::kYes : Happened::kLost;
  if (COT_ORDERED_MUTANT(kBelieveTheLost)) happened.outcome = Happened::kYes;
  if (!*succeeded) {
    happened.overtaken = objects.kv().Overtaken();
    co_return happened;
  }
  history_.OnChange(objects.kv().bytes());
  NoteWriters(**answer, *jobs, happened.replies.size());
  SendMessages(objects);
  co_return happened;
}

Task<Result<std::vector<std::string>>> RaftJobs::Decide(Jobs jobs, bool barrier, Instant deadline,
                                                        Obstacle* obstacle) {
  bool fresh = COT_ORDERED_MUTANT(kNoBarrier);
  std::size_t max = jobs.size();
  std::size_t countings = 0;
  for (int tries = 0; tries < kTriesMax; ++tries) {
    if (barrier && !fresh) {
      const Status ready = co_await reads_.Await(jobs.front()->need, deadline);
      if (!ready) co_return std::unexpected(ready.error());
      fresh = true;
    }
    auto happened = co_await TryOnce(&jobs, max, fresh, deadline);
    if (!happened) {
      if (max == 1 || !IsOfOneJob(happened.error())) co_return std::unexpected(happened.error());
      max /= 2;                                    // until the one that it is about is alone
      co_await runtime::Yield(world_.executor());  // it may be a script that takes long
      continue;
    }
    if (happened->outcome == Happened::kUncounted && ++countings > kCountingAttemptsMax.value()) {
      happened->outcome = Happened::kLarge;
    }
    switch (happened->outcome) {
      case Happened::kYes:
        co_return std::move(happened->replies);
      case Happened::kNothingToCompare:  // so what was read must be known to be new
        barrier = true;
        break;
      case Happened::kLost:
        if (obstacle != nullptr && obstacle->may_part) {
          std::erase_if(happened->overtaken,
                        [&](std::size_t place) { return jobs[place]->key.empty(); });
          obstacle->overtaken = std::move(happened->overtaken);
          if (!obstacle->overtaken.empty()) co_return std::vector<std::string>();
        }
        fresh = true;  // what it lost against has been applied here
        // Fewer keys are less likely to be changed by others.
        if (tries % kTriesBeforeHalf == kTriesBeforeHalf - 1)
          max = std::max<std::size_t>(max / 2, 1);
        break;
      case Happened::kDropped:
        break;
      case Happened::kUncounted:
        max = happened->replies.size();  // the needs of later jobs could displace its result
        break;
      case Happened::kRefused:
        max = happened->replies.size() - 1;
        if (max == 0) co_return std::move(happened->replies);
        break;
      case Happened::kLarge:
      case Happened::kLocked: {
        max = happened->replies.size() - 1;  // the jobs in front of it go first
        if (max > 0) break;
        max = 1;
        const bool large = happened->outcome == Happened::kLarge;
        if (large && !fresh) COT_CO_TRY(co_await reads_.Await(jobs.front()->need, deadline));
        fresh = fresh || large;
        if (obstacle != nullptr) obstacle->large = happened->outcome;
        if (obstacle != nullptr) co_return std::vector<std::string>();
        auto reply = co_await AwaitOrRunLarge(jobs.front(), large, &deadline);
        if (!reply) break;
        std::vector<std::string> replies;
        replies.push_back(std::move(*reply));
        co_return replies;
      }
    }
  }
  co_return Fail(ErrorCode::kContended);
}

Task<std::string> RaftJobs::Read(Job job) {
  if (cache().AsksForAccesses(job)) co_await cache().reports().Collect();
  if (ReadsMuch(job)) {
    const Instant began = world_.Now();
    auto reply = co_await ReadInSteps(&job);
    if (reply) co_return std::move(*reply);
    job.deadline += world_.Now() - began;
  }
  Jobs jobs = {&job};
  auto replies = co_await Decide(std::move(jobs), true, job.deadline);
  if (!replies) co_return Encoded(replies.error(), job.protocol);
  co_return std::move(replies->front());
}

bool RaftJobs::HasRedisModel() const {
  node::KvKeyspace* const keyspace = keyspace_();
  return keyspace != nullptr && kv::HasRedisModel(keyspace->store());
}

Task<std::optional<std::string>> RaftJobs::SetBlindly(std::string command, std::string reply,
                                                      const Job* job) {
  const std::shared_ptr<const int> under_way = blind_;
  node::KvKeyspace* keyspace = keyspace_();
  if (keyspace == nullptr) co_return Encoded(NoReplica(), job->protocol);
  const std::size_t bytes = command.size();
  auto answer = co_await keyspace->replica().Propose(std::move(command), job->deadline);
  if (!answer) co_return FailureReply(*job, answer.error());
  const auto happened = Succeeded(**answer);
  if (!happened && HasRedisModel()) co_return std::nullopt;
  if (!happened) co_return Encoded(happened.error(), job->protocol);
  if (!*happened) co_return std::string(kJobNotRun);  // only a forwarded job is bound to a term
  history_.OnChange(bytes);
  NoteWriters(**answer, {job}, 1);
  co_return reply;
}

Task<std::vector<std::string>> RaftJobs::ReadInOrder(std::vector<Job> jobs) {
  if (jobs.empty()) co_return std::vector<std::string>();
  if (std::ranges::any_of(jobs, [this](const Job& job) { return cache().AsksForAccesses(job); })) {
    co_await cache().reports().Collect();
  }
  PipelineReplies replies(world_, jobs.front().memory);
  while (replies.size() < jobs.size()) {
    if (replies.RefuseIfFull()) continue;
    const std::size_t first = replies.size();
    if (first > 0) co_await YieldToOtherClients(&world_.executor());
    if (ReadsMuch(jobs[first])) {
      const Instant began = world_.Now();
      auto reply = co_await ReadInSteps(&jobs[first]);
      if (!reply || !reply->starts_with('-')) {
        for (Job& job : jobs) job.deadline += world_.Now() - began;
      }
      if (reply) replies.Add(std::move(*reply));
      if (reply) continue;
    }
    Jobs rest = {&jobs[first]};
    for (std::size_t i = first + 1; i < jobs.size() && !ReadsMuch(jobs[i]); ++i)
      rest.push_back(&jobs[i]);
    auto some = co_await Decide(std::move(rest), true, jobs[replies.size()].deadline);
    if (some) {
      for (std::string& reply : *some) replies.Add(std::move(reply));
    } else {
      replies.Add(Encoded(some.error(), jobs[replies.size()].protocol));
    }
  }
  co_return replies.Take();
}

Task<Result<std::vector<Watched>>> RaftJobs::Watch(std::vector<std::string> keys,
                                                   Instant deadline) {
  node::KvKeyspace* keyspace = keyspace_();
  if (keyspace == nullptr) co_return std::unexpected(NoReplica());
  const Status passed = co_await keyspace->replica().ReadBarrier(deadline);
  if (!passed) co_return std::unexpected(passed.error());
  keyspace = keyspace_();
  if (keyspace == nullptr) co_return std::unexpected(NoReplica());
  Objects objects(keyspace->store(), surroundings());
  Prepare(objects, keyspace->store());
  std::vector<Watched> watched;
  for (std::string& key : keys) {
    const Objects::Version version = VersionToWatch(objects, key, keyspace->store().revision());
    watched.push_back({std::move(key), version});
  }
  if (objects.kv().error()) co_return std::unexpected(*objects.kv().error());
  co_return watched;
}

Task<Status> RaftJobs::RemoveExpired(std::set<std::string> keys, Instant deadline) {
  while (!keys.empty()) {
    node::KvKeyspace* keyspace = keyspace_();
    if (keyspace == nullptr) co_return std::unexpected(NoReplica());
    if (world_.Now() >= deadline) co_return Fail(ErrorCode::kTimedOut, "fields have expired");
    Objects objects(keyspace->store(), surroundings());
    Prepare(objects, keyspace->store());
    for (const std::string& key : keys) objects.Find(key);
    if (!objects.kv().changed()) break;
    COT_CO_ASSIGN(std::string command, objects.kv().Encode());
    auto answer = co_await keyspace->replica().Propose(std::move(command), deadline);
    if (!answer && (Dropped(answer.error()) || StopsDeferring(objects, answer.error()))) continue;
    if (!answer) {
      answer.error().outcome = Outcome::kNotApplied;
      co_return std::unexpected(std::move(answer.error()));
    }
    if (!objects.kv().options.stored && !Succeeded(**answer) && HasRedisModel()) continue;
    COT_CO_ASSIGN(const bool happened, Succeeded(**answer));
    if (!happened) continue;
    history_.OnChange();
    SendMessages(objects);
    keys = std::move(objects.overdue);
  }
  co_return Ok();
}

}  // namespace coterie::redis::ordered
