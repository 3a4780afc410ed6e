// Streams that keep the newest record of each key: their leaders find out which others may go, and
// replace batches through the log.
#include <algorithm>
#include <limits>
#include <utility>

#include "model/streams/aborted.h"
#include "model/streams/batch.h"
#include "model/streams/cleaner.h"
#include "model/streams/layout.h"
#include "model/streams/store.h"
#include "node/streams/stream_keyspaces.h"

namespace coterie::node {

using streams::PartitionRecord;
using streams::Reply;
using streams::Request;

namespace {
constexpr Duration kWithin = 5s;
constexpr std::size_t kBytesInTurn = 256u << 10;
/// Readers who are at the end see all records: what is younger stays.
constexpr std::uint64_t kYoungMs = 60'000;
}  // namespace

runtime::Task<Result<std::int64_t>> StreamKeyspaces::ForEachBatch(ShardId shard, std::string name,
                                                                  std::int64_t from,
                                                                  std::int64_t end, OnBatch take) {
  std::int64_t next = from;
  for (;;) {
    StreamReplica* const here = host_.replica(shard);
    if (here == nullptr || !here->replica().status().leading) co_return Fail(ErrorCode::kNotLeader);
    const auto& partitions = here->store().state().partitions;
    const auto found = partitions.find(name);
    if (found == partitions.end()) co_return end;
    next = std::max(next, found->second.start());
    Request request;
    *request.mutable_partition() = streams::layout::ParsePartitionName(name);
    request.mutable_fetch()->set_offset(next);
    request.mutable_fetch()->set_bytes(kBytesInTurn);
    request.mutable_fetch()->set_committed_only(true);
    COT_CO_ASSIGN(const Reply page, here->store().Read(request));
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
    co_await runtime::Yield(host_.world.executor());
  }
}

runtime::Task<Status> StreamKeyspaces::Compact(ShardId shard, std::string name,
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
  // Reading all of it pays when much is new.
  const bool pays = fresh > 0 && 2 * fresh >= written - partition.dropped();
  if (!pays && !before.more) co_return Ok();
  const std::uint64_t old_ms = now_ms - std::min(now_ms, kYoungMs);
  COT_CO_ASSIGN(
      const std::int64_t old,
      here->store().OffsetToKeep(partition, old_ms, std::numeric_limits<std::uint64_t>::max()));
  if (old <= partition.start()) co_return Ok();
  const Catalog::Entry* const stream =
      catalog_.FindId(streams::layout::ParsePartitionName(name).stream());
  if (stream == nullptr) co_return Ok();
  // By when a tombstone was appended: its own timestamp is whatever its producer chose.
  const auto keep_removals_ms = static_cast<std::uint64_t>(stream->limits.keep_removals_ms);
  COT_CO_ASSIGN(const std::int64_t removals_end,
                here->store().OffsetToKeep(partition, now_ms - std::min(now_ms, keep_removals_ms),
                                           std::numeric_limits<std::uint64_t>::max()));
  streams::Cleaner cleaner;
  bool more = false;
  const OnBatch note = [&](std::string_view batch, const streams::BatchHead&,
                           bool aborted) -> runtime::Task<Result<bool>> {
    more = !cleaner.Note(batch, aborted);
    co_return !more;
  };
  COT_CO_ASSIGN(const std::int64_t end, co_await ForEachBatch(shard, name, before.next, old, note));
  const OnBatch clean = [&](std::string_view batch, const streams::BatchHead& head,
                            bool aborted) -> runtime::Task<Result<bool>> {
    // Who reads up to the end must meet a batch that ends there, or waits for ever.
    if (head.next() == last) co_return true;
    std::optional<std::string> rest = cleaner.Clean(batch, aborted, removals_end);
    if (!rest) co_return true;
    Request request;
    *request.mutable_partition() = streams::layout::ParsePartitionName(name);
    streams::ReplaceBatch& replace = *request.mutable_replace_batch();
    replace.set_offset(head.base);
    replace.set_sum(head.sum);
    replace.set_batch(std::move(*rest));
    const Instant deadline = host_.world.Now() + kWithin;
    COT_CO_TRY(co_await AskHere(shard, std::move(request), deadline));
    co_return true;
  };
  COT_CO_TRY(co_await ForEachBatch(shard, name, 0, end, clean));
  compacted_[name] = {written, end, more};
  co_return Ok();
}

}  // namespace coterie::node
