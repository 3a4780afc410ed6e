// Streams that keep the newest record of each key: their leaders find out which others may go, and
// replace batches through the log.
#include <fmt/format.h>
#include <algorithm>
#include <cmath>
#include <deque>
#include <functional>
#include <limits>
#include <utility>

#include "base/knob.h"
#include "clock/wall_interval.h"
#include "model/streams/aborted.h"
#include "model/streams/batch.h"
#include "model/streams/checkpoints.h"
#include "model/streams/cleaner.h"
#include "model/streams/layout.h"
#include "model/streams/store.h"
#include "service/streams/stream_keyspaces.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

using streams::PartitionRecord;
using streams::Reply;
using streams::Request;

namespace {
constexpr Duration kWithin = 5s;
constexpr Knob kBytesInTurn("stream_compaction_bytes", 256u << 10, 256);
constexpr Knob kReplacedBatches("stream_compaction_batches", 250);

/// Ages count from the append: a record's own timestamp is whatever its producer chose.
Result<std::int64_t> EndOfOlderRecords(const streams::Store* store,
                                       const PartitionRecord* partition, std::uint64_t now_ms,
                                       std::int64_t age_ms) {
  const std::uint64_t since_ms = now_ms - std::min(now_ms, static_cast<std::uint64_t>(age_ms));
  return store->OffsetToKeep(*partition, since_ms, std::numeric_limits<std::uint64_t>::max());
}

/// The bytes before `offset` that are new since the last pass, if they are spread evenly.
double DirtyBytesBefore(const PartitionRecord& partition, std::int64_t offset) {
  const std::int64_t first = std::max(partition.compaction().next(), partition.start());
  if (offset <= first) return 0;
  return static_cast<double>(partition.written() - partition.compaction().written()) *
         static_cast<double>(offset - first) / static_cast<double>(partition.end() - first);
}

/// A pass reads all of a partition, which pays when much of it before `end` is new.
Result<bool> IsDirtyEnough(const streams::Store& store, const PartitionRecord& partition,
                           const streams::Limits& limits, std::int64_t end, std::uint64_t now_ms) {
  const streams::CompactionState& state = partition.compaction();
  const std::int64_t first = std::max(state.next(), partition.start());
  if (end <= first) return false;
  const double dirty = DirtyBytesBefore(partition, end);
  const auto clean = static_cast<double>(partition.start() < first ? state.clean_bytes() : 0);
  if (state.more() || dirty >= limits.dirty_ratio_min * (clean + dirty)) return true;
  COT_ASSIGN(const std::int64_t overdue,
             EndOfOlderRecords(&store, &partition, now_ms, limits.compaction_lag_max_ms));
  return overdue > first;
}
}  // namespace

struct StreamKeyspaces::CompactionPass {
  ShardId shard;
  std::string name;
  std::int64_t stable = 0;
  std::int64_t expired_end = 0;  ///< of the tombstones and markers that may go
  std::int64_t clean_end = 0;    ///< state.next, or the start of a batch that was left dirty
  streams::Cleaner cleaner{};
  streams::CompactionState state;
  streams::CompactBatches pending;
  std::size_t pending_bytes = 0;
};

runtime::Task<Result<std::int64_t>> StreamKeyspaces::ForEachBatch(Chore* chore, ShardId shard,
                                                                  std::string name,
                                                                  std::int64_t from,
                                                                  std::int64_t end, OnBatch take,
                                                                  bool committed_only) {
  std::int64_t next = from;
  for (storage::ReadAttempts attempts;;) {
    StreamReplica* const here = host_.replica(shard);
    if (here == nullptr || !here->replica().status().leading) co_return Fail(ErrorCode::kNotLeader);
    const auto& partitions = here->store().state().partitions;
    const auto found = partitions.find(name);
    if (found == partitions.end()) co_return end;
    next = std::max(next, found->second.start());
    Request request;
    *request.mutable_partition() = streams::layout::ParsePartitionName(name);
    request.mutable_fetch()->set_offset(next);
    request.mutable_fetch()->set_bytes(static_cast<std::uint32_t>(kBytesInTurn.value()));
    request.mutable_fetch()->set_committed_only(committed_only);
    Result<Reply> read = attempts.Run([&] { return here->store().Read(request); });
    if (attempts.missed()) {
      co_await attempts.Fetch();
      continue;
    }
    attempts = {};
    COT_CO_ASSIGN(const Reply page, std::move(read));
    std::string_view left = page.batches();
    if (left.empty() || next >= end) co_return next;
    streams::AbortedBatches aborted;
    for (const streams::Aborted& one : page.aborted()) aborted.Add(one.producer(), one.first());
    while (const auto head = streams::ReadHead(left)) {
      if (head->base >= end) co_return head->base;
      const std::string_view batch = left.substr(0, head->bytes);
      COT_CO_ASSIGN(const bool more, co_await take(batch, *head, aborted.IsAborted(*head)));
      if (!more) co_return head->base;
      next = head->next();
      left.remove_prefix(head->bytes);
    }
    co_await chore->Pace(static_cast<std::uint64_t>(std::max<std::int64_t>(end - next, 0)),
                         fmt::format("shard {}, offset {}", shard.value, next));
  }
}

runtime::Task<Result<std::int64_t>> StreamKeyspaces::MeasureSizeRetention(
    Chore* chore, ShardId shard, std::string name, PartitionRecord partition, std::uint64_t limit) {
  const auto known = size_retentions_.find(name);
  if (known != size_retentions_.end() && known->second.limit == limit &&
      partition.written() - known->second.written <= limit / 8) {
    co_return known->second.start;
  }
  constexpr std::uint64_t kCandidatesMax = 64;
  std::deque<std::pair<std::int64_t, std::uint64_t>> candidates;  // an offset, and the bytes before
  std::uint64_t stored = 0;
  std::int64_t start = partition.start();
  const OnBatch count = [&](std::string_view batch, const streams::BatchHead& head,
                            bool) -> runtime::Task<Result<bool>> {
    if (candidates.empty() || stored - candidates.back().second > limit / kCandidatesMax)
      candidates.emplace_back(head.base, stored);
    stored += batch.size();
    while (!candidates.empty() && stored - candidates.front().second >= limit) {
      start = candidates.front().first;
      candidates.pop_front();
    }
    co_return true;
  };
  COT_CO_TRY(co_await ForEachBatch(chore, shard, name, 0, partition.end(), count,
                                   /*committed_only=*/false));
  size_retentions_[name] = {limit, partition.written(), start};
  co_return start;
}

// A refusal means that an earlier leader has replaced a batch since this one read it. The pass must
// fail then, or it would record as clean what may still have superseded values.
runtime::Task<Status> StreamKeyspaces::ProposeReplacements(CompactionPass* pass) {
  Request request;
  *request.mutable_partition() = streams::layout::ParsePartitionName(pass->name);
  request.mutable_compact_batches()->Swap(&pass->pending);
  pass->pending.Clear();
  pass->pending_bytes = 0;
  COT_CO_ASSIGN(const Reply reply,
                co_await AskHere(pass->shard, std::move(request), host_.world.Now() + kWithin));
  if (!reply.refused().empty())
    co_return Fail(ErrorCode::kContended, "a batch has changed during its compaction");
  co_return Ok();
}

runtime::Task<Status> StreamKeyspaces::CleanBatches(Chore* chore, CompactionPass* pass) {
  std::uint64_t kept_bytes = 0;
  pass->clean_end = pass->state.next();
  const OnBatch clean = [&](std::string_view batch, const streams::BatchHead& head,
                            bool aborted) -> runtime::Task<Result<bool>> {
    std::optional<std::string> rest = pass->cleaner.Clean(batch, aborted, pass->expired_end);
    // A reader needs a batch that reaches the end. The next pass must note its keys again, or it
    // would remove a tombstone there and keep the value before it.
    if (rest && head.next() == pass->stable) {
      pass->clean_end = head.base;
      rest.reset();
    }
    kept_bytes += rest ? rest->size() : batch.size();
    if (!rest) co_return true;
    const auto kept = streams::ReadHead(*rest);
    chore->done += static_cast<std::uint64_t>(head.records - (kept ? kept->records : 0));
    pass->pending_bytes += std::max(batch.size(), rest->size());
    streams::ReplaceBatch& replace = *pass->pending.add_batches();
    replace.set_offset(head.base);
    replace.set_sum(head.sum);
    replace.set_batch(std::move(*rest));
    if (pass->pending_bytes >= kBytesInTurn.value() / 2 ||
        std::cmp_greater_equal(pass->pending.batches_size(), kReplacedBatches.value())) {
      COT_CO_TRY(co_await ProposeReplacements(pass));
    }
    co_return true;
  };
  COT_CO_TRY(co_await ForEachBatch(chore, pass->shard, pass->name, 0, pass->state.next(), clean));
  pass->state.set_clean_bytes(kept_bytes);
  pass->state.set_waiting_end(pass->cleaner.waiting_end());
  co_return Ok();
}

runtime::Task<Status> StreamKeyspaces::Compact(Chore* chore, ShardId shard, std::string name,
                                               std::uint64_t now_ms) {
  StreamReplica* const here = host_.replica(shard);
  const Catalog::Entry* const stream =
      catalog_.FindId(streams::layout::ParsePartitionName(name).stream());
  if (here == nullptr || stream == nullptr) co_return Ok();
  const streams::Limits limits = stream->limits;
  const auto& partitions = here->store().state().partitions;
  const auto found = partitions.find(name);
  if (found == partitions.end()) co_return Ok();
  PartitionRecord partition = found->second;
  const streams::CompactionState& before = partition.compaction();
  const std::int64_t expired_end = streams::CompactedBy(
      before, now_ms - std::min(now_ms, static_cast<std::uint64_t>(limits.keep_removals_ms)));
  const bool expires = before.waiting_end() != 0 && before.waiting_end() <= expired_end;
  if (!expires && before.next() >= partition.end()) co_return Ok();
  const std::int64_t stable = streams::StableOf(partition);
  COT_CO_ASSIGN(std::int64_t old, EndOfOlderRecords(&here->store(), &partition, now_ms,
                                                    limits.compaction_lag_min_ms));
  old = std::max(std::min(old, stable), before.next());
  COT_CO_ASSIGN(const bool dirty, IsDirtyEnough(here->store(), partition, limits, old, now_ms));
  if (!expires && !dirty) co_return Ok();

  CompactionPass pass{
      .shard = shard, .name = name, .stable = stable, .expired_end = expired_end, .state = before};
  bool more = false;
  const OnBatch note = [&](std::string_view batch, const streams::BatchHead&,
                           bool aborted) -> runtime::Task<Result<bool>> {
    more = !pass.cleaner.Note(batch, aborted);
    co_return !more;
  };
  const std::int64_t from = streams::CompactedBy(before, std::numeric_limits<std::uint64_t>::max());
  COT_CO_ASSIGN(std::int64_t end, co_await ForEachBatch(chore, shard, name, from, old, note));
  end = std::min(end, stable);  // a trim may have overtaken the pass
  pass.state.set_next(end);
  pass.state.set_more(more);
  // What was too young counts toward the next pass.
  const auto done = static_cast<std::uint64_t>(DirtyBytesBefore(partition, end));
  pass.state.set_written(end == partition.end()
                             ? partition.written()
                             : std::min(before.written() + done, partition.written() - 1));
  COT_CO_TRY(co_await CleanBatches(chore, &pass));
  streams::AddCheckpoint(pass.state, pass.clean_end, clock::MiddleMs(host_.world.WallNow()),
                         expired_end);
  *pass.pending.mutable_state() = std::move(pass.state);
  co_return co_await ProposeReplacements(&pass);
}

}  // namespace coterie::node
