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
#include "model/streams/aborted.h"
#include "model/streams/batch.h"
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

/// Ages count from the append: a record's own timestamp is whatever its producer chose.
Result<std::int64_t> EndOfOlderRecords(const streams::Store* store,
                                       const PartitionRecord* partition, std::uint64_t now_ms,
                                       std::int64_t age_ms) {
  const std::uint64_t since_ms = now_ms - std::min(now_ms, static_cast<std::uint64_t>(age_ms));
  return store->OffsetToKeep(*partition, since_ms, std::numeric_limits<std::uint64_t>::max());
}

Request Replacement(const std::string& partition, const streams::BatchHead& of, std::string batch) {
  Request request;
  *request.mutable_partition() = streams::layout::ParsePartitionName(partition);
  streams::ReplaceBatch& replace = *request.mutable_replace_batch();
  replace.set_offset(of.base);
  replace.set_sum(of.sum);
  replace.set_batch(std::move(batch));
  return request;
}
}  // namespace

runtime::Task<Result<std::int64_t>> StreamKeyspaces::ForEachBatch(Chore* chore, ShardId shard,
                                                                  std::string name,
                                                                  std::int64_t from,
                                                                  std::int64_t end, OnBatch take) {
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
    request.mutable_fetch()->set_committed_only(true);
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
  COT_CO_TRY(co_await ForEachBatch(chore, shard, name, 0, partition.end(), count));
  size_retentions_[name] = {limit, partition.written(), start};
  co_return start;
}

runtime::Task<Status> StreamKeyspaces::Compact(Chore* chore, ShardId shard, std::string name,
                                               std::uint64_t now_ms) {
  StreamReplica* const here = host_.replica(shard);
  if (here == nullptr) co_return Ok();
  const auto& partitions = here->store().state().partitions;
  const auto found = partitions.find(name);
  if (found == partitions.end()) co_return Ok();
  const PartitionRecord& partition = found->second;
  const std::uint64_t written = partition.written();
  const std::int64_t last = partition.end();
  const Compacted before = compacted_[name];
  const std::uint64_t fresh = written - before.written;
  if (fresh == 0 && !before.more) co_return Ok();
  const Catalog::Entry* const stream =
      catalog_.FindId(streams::layout::ParsePartitionName(name).stream());
  if (stream == nullptr) co_return Ok();
  const streams::Limits limits = stream->limits;
  const auto end_of_older = std::bind_front(EndOfOlderRecords, &here->store(), &partition, now_ms);
  const std::int64_t first = std::max(before.next, partition.start());
  COT_CO_ASSIGN(std::int64_t old, end_of_older(limits.compaction_lag_min_ms));
  old = std::min(old, streams::StableOf(partition));
  if (old <= first) co_return Ok();
  // The bytes that are new since the last pass are taken to be spread evenly over their offsets.
  const auto fresh_bytes_before = [&](std::int64_t offset) {
    return static_cast<double>(fresh) * static_cast<double>(std::max(offset, first) - first) /
           static_cast<double>(last - first);
  };
  // Reading all of it pays when much is new.
  const std::uint64_t stored = written - partition.dropped();
  const double dirty = fresh_bytes_before(old);
  const auto cleaned = static_cast<double>(stored - std::min(stored, fresh));
  if (!before.more && dirty < limits.dirty_ratio_min * (cleaned + dirty)) {
    COT_CO_ASSIGN(const std::int64_t overdue, end_of_older(limits.compaction_lag_max_ms));
    if (overdue <= first) co_return Ok();
  }
  COT_CO_ASSIGN(const std::int64_t removals_end, end_of_older(limits.keep_removals_ms));
  streams::Cleaner cleaner;
  bool more = false;
  const OnBatch note = [&](std::string_view batch, const streams::BatchHead&,
                           bool aborted) -> runtime::Task<Result<bool>> {
    more = !cleaner.Note(batch, aborted);
    co_return !more;
  };
  COT_CO_ASSIGN(const std::int64_t end,
                co_await ForEachBatch(chore, shard, name, before.resume, old, note));
  std::int64_t resume = end;
  const OnBatch clean = [&](std::string_view batch, const streams::BatchHead& head,
                            bool aborted) -> runtime::Task<Result<bool>> {
    std::optional<std::string> rest = cleaner.Clean(batch, aborted, removals_end);
    if (!rest) co_return true;
    // A reader needs a batch that reaches the end. The next pass must note its keys again, or it
    // would remove a tombstone there and keep the value before it.
    if (head.next() == last) {
      resume = head.base;
      co_return true;
    }
    const auto kept = streams::ReadHead(*rest);
    COT_CO_TRY(co_await AskHere(shard, Replacement(name, head, std::move(*rest)),
                                host_.world.Now() + kWithin));
    chore->done += static_cast<std::uint64_t>(head.records - (kept ? kept->records : 0));
    co_return true;
  };
  COT_CO_TRY(co_await ForEachBatch(chore, shard, name, 0, end, clean));
  // What was too young counts toward the next pass.
  const std::uint64_t done =
      std::min(fresh - 1, static_cast<std::uint64_t>(fresh_bytes_before(end)));
  const bool complete = end >= last || fresh == 0;
  compacted_[name] = {complete ? written : before.written + done, end, more, resume};
  co_return Ok();
}

}  // namespace coterie::node
