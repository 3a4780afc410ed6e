// Runs the commands of jobs on one state, without suspending. raft.cc proposes and retries them.
#include <algorithm>
#include <optional>

#include "model/kv/minitransaction.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/types/commands.h"
#include "model/redis/types/gather.h"
#include "service/redis/cache/cache.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/raft.h"
#include "service/redis/register_view.h"

namespace coterie::redis::ordered {
namespace {

/// As Objects::Version::header: the key was absent at the revision in `string`. Replicas of the
/// Redis model remember different deletions, so the revision of the last one cannot be compared.
constexpr std::int64_t kAbsentAtRevision = -2;

bool IsUnchanged(const Objects::Version& watched, const Objects::Version& now) {
  if (watched.header != kAbsentAtRevision) return now == watched;
  return !now.exists && std::min(now.string, now.header) >= 0 &&
         std::max(now.string, now.header) <= watched.string;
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

/// Whether the job is large by its words alone. Finding that out by running it up to the limit of a
/// turn would read 10,000 keys without a pause. The keys of DEL do not count, as most may be
/// absent.
bool IsLargeByRequest(const Job& job) {
  std::size_t operations = 0;
  for (const QueuedCommand& queued : job.commands) {
    const CommandId id = queued.command->id;
    const bool sets_pairs = id == CommandId::kMset || id == CommandId::kMsetex;
    operations += sets_pairs ? (queued.words.size() - 1) / 2 : 1;
  }
  return operations > kTransactionOperationsMax;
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

}  // namespace

Objects::Version VersionToWatch(Objects& objects, std::string_view key, kv::Revision revision) {
  Objects::Version version = objects.VersionOf(key);
  const bool absent = !version.exists && std::min(version.string, version.header) >= 0;
  if (absent && objects.redis_model()) {
    version = {.string = revision, .header = kAbsentAtRevision};
  }
  version.term = objects.term;
  return version;
}

std::string RunCommands(Objects& objects, const Job& job) {
  std::string out;
  if (job.exec) Reply(out, job.protocol).Array(job.commands.size());
  KvTransaction& kv = objects.kv();
  if (kv.may_grow && IsLargeByRequest(job)) {
    kv.Outgrow();
    return out;
  }
  kv.interruptible = true;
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
    if (watched.version.term != 0) version.term = objects.term;  // 0: none was known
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
    const bool waits = !after_many && !job.awaited && held.back().MayWait();
    happened.outcome = waits ? Happened::kLarge : Happened::kRefused;
    return false;
  }
  return true;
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
  // It would remove a large collection in the foreground.
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace != nullptr && HoldsCollection(keyspace->store(), queued.words[1])) {
    return std::nullopt;
  }
  const Job* const alone = &job;
  const std::string receipt = EncodeReceipt(std::span(&alone, 1), std::span(reply, 1));
  kv::AppendOptions(command, OptionsFor({.pausable = true}, job, receipt));
  return std::pair(std::move(command), std::move(reply[0]));
}

}  // namespace coterie::redis::ordered
