#include "model/streams/queue_depth.h"

#include <algorithm>

#include "model/streams/batch.h"
#include "model/streams/due.h"
#include "model/streams/in_order.h"
#include "model/streams/layout.h"
#include "model/streams/records.h"

namespace coterie::streams {

namespace {

constexpr std::int64_t kDepthSamples = 8;
constexpr std::size_t kDepthSampleBytes = 64u << 10;
/// A sample has at least one batch, which may be much larger than kDepthSampleBytes.
constexpr std::size_t kDepthBytesMax = 2u << 20;
constexpr std::int64_t kPostponedScanMax = 2000;

/// A range of offsets that was read, and how many of its records are not due yet.
struct DelaySample {
  std::int64_t offsets = 0;
  std::int64_t delayed = 0;
};

DelaySample SampleDelays(std::string_view batches, std::int64_t from, std::uint64_t delay_ms,
                         std::uint64_t now_ms) {
  DelaySample sample;
  while (const auto head = ReadHead(batches)) {
    const std::string_view batch = batches.substr(0, head->bytes);
    batches.remove_prefix(head->bytes);
    sample.offsets = head->next() - from;
    if (head->control()) continue;
    // Only Kafka producers compress, and their records rarely have delays of their own.
    if (head->compressed()) {
      if (DueOf(*head, Record(), delay_ms) > now_ms)
        sample.delayed += head->next() - std::max(head->base, from);
      continue;
    }
    RecordReader records(batch);
    while (const auto record = records.Next()) {
      if (head->base + record->offset_delta >= from && DueOf(*head, *record, delay_ms) > now_ms)
        ++sample.delayed;
    }
  }
  return sample;
}

/// Counts the delayed records in [from, end). What is too long to read is divided into strata, and
/// each is estimated from its first records.
Result<std::int64_t> CountDelayed(const Store& store, const Request& request, std::int64_t from,
                                  std::int64_t end, std::uint64_t now_ms) {
  Request read;
  *read.mutable_partition() = request.partition();
  read.mutable_fetch()->set_bytes(kDepthSampleBytes);
  read.mutable_fetch()->set_committed_only(true);
  std::int64_t delayed = 0;
  std::size_t bytes = 0;
  for (std::int64_t samples = kDepthSamples; samples > 0 && from < end; --samples) {
    read.mutable_fetch()->set_offset(from);
    COT_ASSIGN(const Reply page, store.Read(read));
    const DelaySample sample =
        SampleDelays(page.batches(), from, request.receive().delay_ms(), now_ms);
    if (sample.offsets <= 0) break;
    bytes += page.batches().size();
    if (bytes >= kDepthBytesMax) samples = 1;
    const std::int64_t stratum = std::max(sample.offsets, (end - from) / samples);
    delayed += sample.delayed * stratum / sample.offsets;
    from += stratum;
  }
  return delayed;
}

struct DepthCounts {
  std::int64_t available = 0;
  std::int64_t locked = 0;
  std::int64_t delayed = 0;
  std::int64_t held = 0;  ///< taken in advance by the leader of a FIFO queue
};

/// Records before the partition's start were purged or have expired, and do not count.
void CountGiven(const GivenRecords& given, std::int64_t start, std::uint64_t now_ms,
                DepthCounts& counts) {
  const auto free_at = [&](std::uint64_t at_ms) {
    return std::ranges::count_if(given.FreeAt(at_ms, given.size()),
                                 [start](std::int64_t offset) { return offset >= start; });
  };
  const std::int64_t expired = free_at(now_ms);
  const std::int64_t delivered = free_at(kHeldUntilMs - 1);
  counts.available += expired;
  counts.locked += delivered - expired;
  counts.held += free_at(GivenRecords::kNever) - delivered;
}

/// The rows are ordered by due date. Those beyond the limit count as the last one that was read.
Status CountPostponed(storage::Iterator& row, std::int64_t total, std::int64_t start,
                      std::uint64_t now_ms, DepthCounts& counts) {
  std::int64_t seen = 0;
  for (row.SeekToFirst(); row.Valid() && seen < kPostponedScanMax; row.Next()) {
    const std::int64_t weight = ++seen < kPostponedScanMax ? 1 : total - seen + 1;
    if (layout::OffsetOf(row.key()) < start) continue;
    (layout::UntilOf(row.key()) <= now_ms ? counts.available : counts.delayed) += weight;
  }
  return row.status();
}

}  // namespace

Result<Reply> ReadQueueDepth(const Store& store, storage::Engine& engine, const Request& request,
                             std::uint64_t now_ms) {
  Reply reply;
  QueueState& depth = *reply.add_queues();
  const State& state = store.state();
  const auto found = state.partitions.find(layout::PartitionName(request.partition()));
  if (found == state.partitions.end()) return reply;
  const PartitionRecord& partition = found->second;
  const std::string& name = request.receive().queue();
  const std::int64_t end = StableOf(partition);
  std::int64_t unread = partition.start();
  DepthCounts counts;
  const auto queue = state.queues.find(layout::QueueKey(layout::kQueues, partition.slot(), name));
  if (queue != state.queues.end()) {
    const QueueRecord& record = queue->second.record;
    CountGiven(queue->second.given, partition.start(), now_ms, counts);
    // A FIFO queue delays all messages alike, so the held ones that are delayed are the newest.
    unread = std::max(unread, record.next() - counts.held);
    if (record.postponed() > 0) {
      const std::string prefix = layout::QueueKey(layout::kPostponed, partition.slot(), name);
      const auto rows = engine.Iterate(prefix, layout::AfterGroup(prefix));
      COT_TRY(CountPostponed(*rows, static_cast<std::int64_t>(record.postponed()),
                             partition.start(), now_ms, counts));
    }
  }
  COT_ASSIGN(const std::int64_t delayed, CountDelayed(store, request, unread, end, now_ms));
  counts.available += std::max<std::int64_t>(end - unread - delayed, 0);
  depth.set_next(end - counts.available);
  depth.set_given(static_cast<std::uint64_t>(counts.locked));
  depth.set_postponed(static_cast<std::uint64_t>(counts.delayed + delayed));
  reply.set_end(end);
  reply.set_more(counts.available > 0);
  return reply;
}

}  // namespace coterie::streams
