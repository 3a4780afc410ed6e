#include "service/redis/pipeline_reads.h"

#include <algorithm>
#include <array>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "model/kv/point_reads.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/keys/key_record.h"
#include "service/redis/cache/cache.h"
#include "service/redis/fair_yield.h"
#include "service/redis/large_reads.h"
#include "service/redis/raft.h"
#include "service/redis/session_reads.h"

namespace coterie::redis::ordered {
namespace {

/// After this time, or RaftJobs::kTogetherVisitedMax records, other connections run.
constexpr Duration kReadSliceTime = 500us;
constexpr std::size_t kPrefetchedCommandsMax = 16;

/// Overlaps the CPU's cache misses for the first keys of the next commands.
void PrefetchNextRecords(const kv::Store& store, const Pipeline& pipeline) {
  const std::size_t count = std::min(pipeline.size() - pipeline.answered(), kPrefetchedCommandsMax);
  if (count < 2 || !kv::HasRedisModel(store)) return;
  std::array<std::string_view, kPrefetchedCommandsMax> keys;
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t at = pipeline.answered() + i;
    keys[i] = pipeline.words(at)[static_cast<std::size_t>(pipeline.command(at).first)];
  }
  kv::PrefetchResident(store, std::span(keys).first(count));
}

}  // namespace

runtime::Task<void> PipelineReads::Run(RaftJobs* jobs, node::KvKeyspace* keyspace,
                                       Pipeline* pipeline) {
  const Context& context = pipeline->context;
  const ShardId log = jobs->log_;
  SessionReads session(context);
  const bool current = !session.has_level() && keyspace->replica().TryReadBarrier();
  if (!current && !COT_ORDERED_MUTANT(kNoBarrier)) {
    const Status ready = co_await jobs->reads_.Await(session.need(), context.deadline);
    if (!ready) {
      const std::string error = Encoded(ready.error(), context.protocol);
      while (!pipeline->done()) pipeline->AddReply(error);
      co_return;
    }
    keyspace = jobs->keyspace_();
  }
  storage::ReadAttempts attempts;
  while (keyspace != nullptr && jobs->log_ == log) {
    const SliceEnd end = PipelineReads(*jobs, keyspace->store(), *pipeline, attempts).RunSlice();
    const kv::Revision revision = keyspace->store().revision();
    session.Show(revision);
    if (end == SliceEnd::kFinished) break;
    if (end == SliceEnd::kDiskRead) {
      co_await attempts.Fetch();
    } else {
      co_await YieldToOtherClients(&jobs->world_.executor());
    }
    keyspace = jobs->keyspace_();
    // A replica that was reset needs another barrier.
    if (keyspace != nullptr && keyspace->store().revision() < revision) break;
  }
  session.Note();
}

PipelineReads::PipelineReads(RaftJobs& jobs, const kv::Store& store, Pipeline& pipeline,
                             storage::ReadAttempts& attempts)
    : jobs_(jobs),
      store_(store),
      pipeline_(pipeline),
      attempts_(attempts),
      reply_(pipeline.out(), pipeline.context.protocol) {}

PipelineReads::SliceEnd PipelineReads::RunSlice() {
  const Instant until = pipeline_.size() > 1 ? jobs_.world_.BootNow() + kReadSliceTime : Instant();
  for (;;) {
    const std::size_t next = pipeline_.answered();
    if (next % kPrefetchedCommandsMax == 0) PrefetchNextRecords(store_, pipeline_);
    const Command& command = pipeline_.command(next);
    if (!RunCommand(command, pipeline_.words(next))) {
      pipeline_.TruncateReplies(next);
      if (pipeline_.out().capacity() > 2 * kUnrefusedBytes) pipeline_.out().shrink_to_fit();
      if (!attempts_.missed()) return SliceEnd::kFinished;
      PrefetchKeys();
      return SliceEnd::kDiskRead;
    }
    pipeline_.EndReply();
    if (pipeline_.done() || pipeline_.out().size() > kUnrefusedBytes) return SliceEnd::kFinished;
    if (objects_ && objects_->kv().visited() >= RaftJobs::kTogetherVisitedMax.value()) {
      return SliceEnd::kTimeUsed;
    }
    // The limits on a pipeline's commands and replies already bound the time of its GETs.
    if (command.id == CommandId::kGet && !objects_) continue;
    if (jobs_.world_.BootNow() >= until) return SliceEnd::kTimeUsed;
  }
}

bool PipelineReads::RunCommand(const Command& command, Words words) {
  const bool get = command.id == CommandId::kGet;
  if ((!get && command.id != CommandId::kMget) || !HasOnlyKeyRecords()) {
    return RunHandler(command, words);
  }
  if (get) {
    const Found found = attempts_.Run([&] { return ReplyString(words[1]); });
    if (attempts_.missed() || found == Found::kChunked) return false;
    NoteAccess(words[1], found);
    return found != Found::kOther || RunHandler(command, words);
  }
  if (attempts_.Run([&] { return ReplyStrings(words.subspan(1)); })) return true;
  pipeline_.TruncateReplies(pipeline_.answered());
  return !attempts_.missed() && RunHandler(command, words);
}

bool PipelineReads::RunHandler(const Command& command, Words words) {
  if (!objects_) {
    objects_.emplace(store_, jobs_.surroundings()).fresh = true;
    jobs_.Prepare(*objects_, store_);
    objects_->kv().may_grow = true;
    objects_->kv().interruptible = true;
  }
  Objects& objects = *objects_;
  const bool ran = attempts_.Run([&] {
    try {
      if (ReadsLargeCollection(objects, command, words)) return false;
      HandlerOf(command.id)(Call(objects, command, words, reply_));
      return true;
    } catch (const OverBudget&) {
      return false;
    }
  });
  if (!ran || attempts_.missed() || objects.kv().error() || objects.kv().changed() ||
      objects.uncounted || !objects.overdue.empty() || !RepliesFit()) {
    return false;
  }
  if (objects.cache() != nullptr) {
    JobAccesses accesses{.no_touch = pipeline_.context.no_touch};
    objects.accesses = &accesses;
    objects.cache()->NoteCommand(objects, command, words);
    objects.accesses = nullptr;
  }
  return true;
}

// The connection reserves the replies before it next suspends. Only a job can wait for memory.
bool PipelineReads::RepliesFit() {
  const std::string& out = pipeline_.out();
  if (out.size() <= kUnrefusedBytes) return true;
  return !ExceedsReplyLimit(out) &&
         WorkingMemory(jobs_.world_, pipeline_.context.memory).Reserve(out.size()).has_value();
}

bool PipelineReads::ReplyStrings(Words keys) {
  std::vector<Found> found;
  found.reserve(keys.size());
  kv::PrefetchResident(store_, keys);
  reply_.Array(keys.size());
  for (const std::string_view key : keys) {
    const Found one = found.emplace_back(ReplyString(key));
    if (pipeline_.out().size() > kUnrefusedBytes) return false;
    // After a miss it goes on, so that the disk reads of all keys run in parallel.
    if (!attempts_.missed() && (one == Found::kChunked || one == Found::kOther)) return false;
  }
  if (attempts_.missed()) return false;
  for (std::size_t i = 0; i < keys.size(); ++i) NoteAccess(keys[i], found[i]);
  return true;
}

PipelineReads::Found PipelineReads::ReplyString(std::string_view key) {
  if (!IsPlainKey(key)) return Found::kOther;
  const auto stored = kv::ReadRecord(store_, key);
  if (!stored) return Found::kOther;
  if (!*stored) {
    reply_.Null();
    return Found::kAbsent;
  }
  const auto record = DecodeKeyRecord((*stored)->value);
  if (!record || !record->is_string()) return Found::kOther;
  if (record->chunk_shift != 0) return Found::kChunked;
  const bool expires = record->expires_at_ms != 0;
  if (expires && !now_ms_) now_ms_ = DateMilliseconds(jobs_.world_);
  if (expires && static_cast<std::int64_t>(record->expires_at_ms) <= *now_ms_) return Found::kOther;
  reply_.Bulk(record->body);
  return expires ? Found::kVolatileString : Found::kString;
}

void PipelineReads::NoteAccess(std::string_view key, Found found) {
  if (cache_ == nullptr || pipeline_.context.no_touch) return;
  if (found == Found::kString || found == Found::kVolatileString) {
    cache_->NoteStringRead(key, found == Found::kVolatileString);
  }
}

bool PipelineReads::HasOnlyKeyRecords() {
  if (only_key_records_) return *only_key_records_;
  only_key_records_ = false;
  cache_ = jobs_.cache().Refresh();
  if (cache_ == nullptr) return false;  // the store does not have the Redis model
  // After a failure the handler reads the record again, and reports it.
  const auto stored = attempts_.Run([this] { return kv::ReadRecord(store_, LayoutRecord()); });
  const auto layout = stored && *stored ? DecodeKeyLayout((*stored)->value) : std::nullopt;
  only_key_records_ = layout && layout->complete;
  return *only_key_records_;
}

void PipelineReads::PrefetchKeys() {
  const std::size_t end = std::min(pipeline_.size(), pipeline_.answered() + kPrefetchedCommandsMax);
  for (std::size_t i = pipeline_.answered() + 1; i < end && attempts_.may_fetch(); ++i) {
    const auto first = static_cast<std::size_t>(pipeline_.command(i).first);
    const std::string record = StringRecord(pipeline_.words(i)[first]);
    std::ignore = attempts_.Run(
        [&] { return store_.VisitRange(record, "", [](auto, auto, auto) { return false; }); });
  }
}

}  // namespace coterie::redis::ordered
