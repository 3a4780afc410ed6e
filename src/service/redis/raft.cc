#include "service/redis/raft.h"

#include <algorithm>
#include <optional>

#include "clock/wall_interval.h"
#include "model/kv/clear.h"
#include "model/kv/minitransaction.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/types/commands.h"
#include "model/redis/types/gather.h"
#include "service/redis/cache/cache.h"
#include "service/redis/fair_yield.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/register_view.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;
using runtime::Waits;

/// As Objects::Version::header: the key was absent at the revision in `string`. Replicas of the
/// Redis model remember different deletions, so the revision of the last one cannot be compared.
constexpr std::int64_t kAbsentAtRevision = -2;

/// Each attempt gets one collection counted or searched, and the node keeps only some results. A
/// job that needs more runs as a large one, which needs none.
constexpr Knob kCountingAttemptsMax{"redis.counting_attempts", 12};

bool IsUnchanged(const Objects::Version& watched, const Objects::Version& now) {
  if (watched.header != kAbsentAtRevision) return now == watched;
  return !now.exists && std::min(now.string, now.header) >= 0 &&
         std::max(now.string, now.header) <= watched.string;
}

Error NoReplica() {
  return {ErrorCode::kNotReplica, Outcome::kNotApplied, "the keyspace has no replica here"};
}

void Run(View& view, const Command& command, Words words, int protocol, std::string& out) {
  Reply reply(out, protocol);
  const Handler handler = HandlerOf(command.id);
  if (handler == nullptr) return reply.Error(RefusalOf(command, kKv, ""));
  const Call call{view, command, words, reply};
  if (!command.AcceptsWords(words.size())) return call.WrongArity();
  handler(call);
  if (view.objects() != nullptr) TellChanges(*view.objects(), command, words);
  if (view.cache() != nullptr) view.cache()->NoteCommand(*view.objects(), command, words);
}

void Run(View& view, const QueuedCommand& queued, int protocol, std::string& out) {
  const std::vector<std::string_view> words(queued.words.begin(), queued.words.end());
  Run(view, *queued.command, words, protocol, out);
}

/// Whether the batch of `objects` has room for another command, with `times` its usual budget.
bool BatchHasRoom(Objects& objects, std::size_t times) {
  const KvTransaction& kv = objects.kv();
  return kv.visited() < times * RaftJobs::kTogetherVisitedMax.value() &&
         kv.operations() < times * RaftJobs::kTogetherOperationsMax.value() &&
         kv.bytes() < times * RaftJobs::kTogetherBytesMax.value() && !kv.error() &&
         !objects.uncounted;
}

/// Runs at least one command of the job's pipeline.
void RunPipelined(Objects& objects, const Job& job) {
  constexpr std::size_t kBudgets = 2;  // a cut costs its connection another commit
  Pipeline& pipeline = *job.pipeline;
  std::string& out = pipeline.out();
  pipeline.TruncateReplies(job.first_command);  // those of an earlier attempt
  do {
    const Command& command = pipeline.command(pipeline.answered());
    const Words words = pipeline.words(pipeline.answered());
    if (objects.out_of_memory() && AddsData(command, words)) {
      Reply(out, job.protocol).Error(kOutOfMemory);
    } else {
      Run(objects, command, words, job.protocol, out);
    }
    pipeline.EndReply();
    objects.ReleaseObjects();
    if (!objects.kv().error()) pipeline.touched = std::max(pipeline.touched, pipeline.answered());
  } while (!pipeline.done() && out.size() <= kUnrefusedBytes && BatchHasRoom(objects, kBudgets));
  if (ExceedsReplyLimit(out)) objects.Refuse(ReplyTooLarge());
}

std::size_t ReplyBytesOf(const Job& job, const std::string& reply) {
  return job.pipeline ? job.pipeline->out().size() : reply.size();
}

/// The reply to a job that a full database refuses; "": it may run.
std::string RefusalWhenFull(const Job& job) {
  const bool adds = std::ranges::any_of(job.commands, [](const QueuedCommand& queued) {
    const std::vector<std::string_view> words(queued.words.begin(), queued.words.end());
    return AddsData(*queued.command, words);
  });
  std::string out;
  if (!adds) return out;
  const std::string prefix = job.exec ? "EXECABORT Transaction discarded because of: " : "";
  Reply(out, job.protocol).Error(prefix + std::string(kOutOfMemory));
  return out;
}

bool IsThere(Objects& objects, const Awaited& awaited) {
  const bool stream = awaited.type == ObjectType::kStream;
  const ObjectType type =
      stream ? objects.Glance(awaited.key).type : objects.Find(awaited.key).type;
  return type == awaited.type;
}

bool HoldsCollection(const kv::Store& store, std::string_view key) {
  bool found = false;
  const auto visit = [&found](auto, auto, kv::Revision) { return found = true; };
  return store.VisitRange(HeaderRecord(key), "", visit) && found;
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

std::string RunCommands(Objects& objects, const Job& job) {
  std::string out;
  if (job.exec) Reply(out, job.protocol).Array(job.commands.size());
  KvTransaction& kv = objects.kv();
  kv.interruptible = true;
  if (kv.may_grow && job.commands.size() > kTransactionOperationsMax) kv.Outgrow();
  try {
    if (job.pipeline) {
      RunPipelined(objects, job);
      out = kPipelineRan;
    }
    if (job.work) {
      job.work(objects);
      Reply(out, job.protocol).Ok();
    }
    for (const QueuedCommand& queued : job.commands) {
      kv.Tick();
      kv.GuardScans(job.guards_keys && KeyspaceHandler(queued.command->id) != nullptr);
      Run(objects, queued, job.protocol, out);
      if (ExceedsReplyLimit(out)) kv.Refuse(ReplyTooLarge());
      if (kv.error()) break;
    }
  } catch (const OverBudget&) {
    out.clear();
  }
  kv.interruptible = false;
  kv.GuardScans(false);
  return out;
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
  ForgetSettings();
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
  if (keyspace == nullptr || world_.Now() < events_until_) return events_;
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

std::string RaftJobs::Execute(Objects& objects, const Job& job) {
  const bool replies_full = job.pipeline_bytes && *job.pipeline_bytes > kForwardedReplyBytesMax;
  if (job.origin && (replies_full || job.origin->term != objects.leading_term)) {
    return std::string(kJobNotRun);
  }
  if (job.pipeline_bytes && *job.pipeline_bytes > kPipelineReplyBytesMax) {
    return Encoded(PipelineTooLarge(), job.protocol);
  }
  std::string out = objects.out_of_memory() ? RefusalWhenFull(job) : "";
  if (!out.empty()) return out;
  for (const Watched& watched : job.watched) {
    Objects::Version version = objects.VersionOf(watched.key);
    if (watched.version.term != 0) version.term = objects.term;  // version 9 tells none
    if (IsUnchanged(watched.version, version)) continue;
    Reply(out, job.protocol).NullArray();
    return out;
  }
  if (job.awaited && !IsThere(objects, *job.awaited)) {
    Reply reply(out, job.protocol);
    if (job.awaited->grouped) {
      reply.Error("UNBLOCKED the stream key no longer exists");
    } else {
      reply.NullArray();
    }
    return out;
  }
  objects.script_read = false;
  job.accesses.attempt = 0;
  objects.accesses = &job.accesses;
  out = RunCommands(objects, job);
  objects.accesses = nullptr;
  if (job.script_read) *job.script_read = objects.script_read;
  return out;
}

std::vector<std::string> RaftJobs::ExecuteSome(Objects& objects, const Jobs& jobs,
                                               std::size_t max) {
  std::vector<std::string> replies;
  replies.reserve(std::min(jobs.size(), max));
  std::size_t reply_bytes = 0;
  KvTransaction& kv = objects.kv();
  for (const Job* job : jobs) {
    const bool full = replies.size() == max || reply_bytes >= kTogetherBytesMax.value();
    if ((full || !BatchHasRoom(objects, 1)) && !replies.empty()) break;
    kv.BeginJob(replies.size());
    replies.push_back(Execute(objects, *job));
    reply_bytes += ReplyBytesOf(*job, replies.back());
  }
  return replies;
}

// After the commit it would be too late to refuse.
bool RaftJobs::ReserveReplies(const Jobs& jobs, Happened& happened,
                              std::vector<WorkingMemory>& held) {
  for (std::size_t i = 0; i < happened.replies.size(); ++i) {
    const Job& job = *jobs[i];
    const std::size_t bytes = ReplyBytesOf(job, happened.replies[i]);
    if (bytes <= runtime::kSmallAccountBytes / 4) continue;
    const bool after_many = job.pipeline_bytes && *job.pipeline_bytes > kUnrefusedBytes;
    const Status reserved =
        held.emplace_back(world_, job.memory).Reserve(after_many ? kUnrefusedBytes + bytes : bytes);
    if (reserved) continue;
    happened.replies.resize(i + 1);
    happened.replies[i] = Encoded(reserved.error(), job.protocol);
    // As a large job it waits for memory. A blocked client might leave meanwhile.
    const bool waits = large_jobs && !after_many && !job.awaited && held.back().MayWait();
    happened.outcome = waits ? Happened::kLarge : Happened::kRefused;
    return false;
  }
  return true;
}

void RaftJobs::Prepare(Objects& objects, const kv::Store& store) const {
  KvTransaction& kv = objects.kv();
  kv.may_be_mini = minitransactions;
  kv.revisions_recur = revisions_recur;
  kv.may_clear = !revisions_recur && kv::MayClear(store);
  if (revisions_recur) objects.term = kv::RangeReader::AppliedTerm(store).value;
  if (command_options) kv.options = {.pausable = true, .term = Term(objects.term)};
  kv.options.stored = kv::HasRedisModel(store);
  objects.defers_removal = command_options && world_.Now() >= defer_removals_from_;
  objects.chunks_elements = chunks_elements;
  objects.redis8 = redis8;
  objects.entry_hashes = entry_hashes;
  objects.packs = packs;
  objects.slots = slots;
  objects.chunks_strings = large_jobs;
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
    executed->kv().may_grow = large_jobs;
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
  if (events_together) kv::PutEventsTogether(*command);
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
    if (happened->outcome == Happened::kUncounted && large_jobs &&
        ++countings > kCountingAttemptsMax.value()) {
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

std::optional<std::pair<std::string, std::string>> RaftJobs::BlindSet(const Job& job) {
  if (job.exec || job.commands.size() != 1 || HasRedisModel() || Events() != 0) return std::nullopt;
  const QueuedCommand& queued = job.commands.front();
  const CommandId id = queued.command->id;
  const bool set = id == CommandId::kSet || id == CommandId::kSetex || id == CommandId::kPsetex;
  if (!set || queued.words.size() < 3 || queued.words.size() > 5) return std::nullopt;
  // The two trials below cannot tell that a condition such as IFNE depends on the value.
  if (queued.words.size() == 5 && !types::TimingOf(queued.words[3])) return std::nullopt;
  const auto too_long = [](const std::string& word) { return word.size() > kTransactionBytesMax; };
  if (large_running_ || std::ranges::any_of(queued.words, too_long)) return std::nullopt;
  // Tried on a key that has nothing and on one that has something: if both end alike, then what it
  // has does not matter.
  std::string reply[2];
  node::Registers::Change change[2];
  for (const int i : {0, 1}) {
    std::optional<RegisterView::Value> current;
    if (i == 1) current = RegisterView::Value{"", 1ull << 60};
    RegisterView view(queued.words[1], current, surroundings());
    Run(view, queued, job.protocol, reply[i]);
    change[i] = view.TakeChange();
  }
  const bool alike = reply[0] == reply[1] && change[0].value == change[1].value;
  if (!alike || !change[0].write || !change[0].value) return std::nullopt;
  const auto& value = *change[0].value;
  std::string command = EncodeBlindSet(queued.words[1], value.bytes, value.expires_at_ms);
  if (command_options) {
    // It would remove a large collection in the foreground.
    node::KvKeyspace* const keyspace = keyspace_();
    if (keyspace != nullptr && HoldsCollection(keyspace->store(), queued.words[1])) {
      return std::nullopt;
    }
    const Job* const alone = &job;
    const std::string receipt = EncodeReceipt(std::span(&alone, 1), std::span(reply, 1));
    kv::AppendOptions(command, OptionsFor({.pausable = true}, job, receipt));
  }
  return std::pair(std::move(command), std::move(reply[0]));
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
    Objects::Version version = objects.VersionOf(key);
    const bool absent = !version.exists && std::min(version.string, version.header) >= 0;
    if (absent && objects.redis_model()) {
      version = {.string = keyspace->store().revision(), .header = kAbsentAtRevision};
    }
    version.term = objects.term;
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
