#include "node/leaderless/partition_statistics.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/prefix_end.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {
namespace {

constexpr std::chrono::seconds kStatisticsWindow = 10s;
constexpr std::size_t kStatisticsBuckets = 1024;
constexpr std::size_t kNotableMax = 10;
/// Beyond this the engine's estimate is used, which is only as fine as its blocks.
constexpr std::uint64_t kMeasuredBytesMax = 128u << 10;

bool IsSamePartition(const NotablePartition& a, const NotablePartition& b) {
  return a.token == b.token && a.table == b.table && a.shard == b.shard;
}

void KeepGreatest(std::vector<NotablePartition>& partitions) {
  std::erase_if(partitions, [](const NotablePartition& partition) { return partition.value == 0; });
  std::ranges::sort(partitions, std::greater(), &NotablePartition::value);
  partitions.resize(std::min(partitions.size(), kNotableMax));
}

}  // namespace

void PartitionStatistics::Vote(std::vector<Bucket>& buckets, const NotablePartition& partition) {
  buckets.resize(kStatisticsBuckets);
  Bucket& bucket =
      buckets[(static_cast<std::uint64_t>(partition.token) + partition.table) % kStatisticsBuckets];
  if (IsSamePartition(bucket.partition, partition)) {
    bucket.partition.value += partition.value;
    bucket.lead += partition.value;
  } else if (bucket.lead >= partition.value) {
    bucket.lead -= partition.value;
  } else {
    bucket = {partition, partition.value - bucket.lead};
  }
}

std::vector<NotablePartition> PartitionStatistics::TakeLeaders(std::vector<Bucket>& buckets) {
  std::vector<NotablePartition> leaders(buckets.size());
  std::ranges::transform(buckets, leaders.begin(), &Bucket::partition);
  buckets.clear();
  KeepGreatest(leaders);
  return leaders;
}

void PartitionStatistics::Count(ShardId shard, tables::TableId table, std::string_view partition,
                                std::size_t bytes) {
  if (table == tables::kBatchLogTable || partition.size() < tables::kTokenBytes) return;
  const std::int64_t token = tables::LoadOrdered(partition);
  Vote(by_requests_, {Metric::kCqlHotPartition, 1, shard, table, token});
  Vote(by_bytes_, {Metric::kCqlLargePartition, static_cast<double>(bytes), shard, table, token});
}

void PartitionStatistics::CountWrite(ShardId shard,
                                     std::span<const leaderless::CellDelta> records) {
  while (!records.empty()) {
    const std::optional<tables::RecordKey> first = tables::ParseRecordKey(records.front().key);
    const auto prefix =
        std::string_view(records.front().key).substr(0, tables::kTableBytes + tables::kTokenBytes);
    std::size_t bytes = 0;
    for (; !records.empty() && records.front().key.starts_with(prefix);
         records = records.subspan(1)) {
      bytes += records.front().key.size() + records.front().delta.size();
    }
    if (first) Count(shard, first->table, first->partition, bytes);
  }
}

void PartitionStatistics::CountRead(ShardId shard, const tables::ReadRequest& request,
                                    const tables::ReadReply& reply) {
  if (request.single && reply.partitions.empty()) Count(shard, request.table.id, request.from, 0);
  for (const tables::Partition& partition : reply.partitions) {
    std::size_t bytes = 0;
    for (const tables::Row& row : partition.rows) {
      bytes += row.clustering.size();
      for (const tables::Cell& cell : row.cells) bytes += cell.value.size();
    }
    Count(shard, request.table.id, partition.id, bytes);
  }
}

Result<std::uint64_t> PartitionStatistics::Measure(const NotablePartition& partition) {
  const std::string prefix =
      tables::TablePrefix(partition.table) + tables::TokenBound(partition.token);
  std::uint64_t bytes = 0;
  const auto add = [&bytes](std::string_view key, std::string_view fields) {
    bytes += key.size() + fields.size();
    return bytes < kMeasuredBytesMax;
  };
  COT_TRY(state_.tables.VisitCells(partition.shard, prefix, PrefixEnd(prefix), add));
  if (bytes < kMeasuredBytesMax) return bytes;
  return std::max(bytes, state_.tables.ApproximateBytes(partition.shard, prefix));
}

Task<void> PartitionStatistics::Run() {
  runtime::Job job(state_.world,
                   {.kind = runtime::JobKind::kStatistics, .subject = "CQL partitions"});
  for (;;) {
    job.Idle({});
    co_await runtime::Sleep(state_.world.executor(), kStatisticsWindow);
    hottest_ = TakeLeaders(by_requests_);
    for (NotablePartition& partition : hottest_)
      partition.value /= static_cast<double>(kStatisticsWindow.count());
    std::vector<NotablePartition> candidates = TakeLeaders(by_bytes_);
    for (const NotablePartition& known : largest_) {
      if (std::ranges::none_of(candidates, std::bind_front(IsSamePartition, known)))
        candidates.push_back(known);
    }
    std::uint64_t left = candidates.size();
    for (NotablePartition& partition : candidates) {
      const auto bytes = co_await storage::ReadWithoutBlocking([&] { return Measure(partition); });
      partition.value = static_cast<double>(bytes.value_or(0));
      co_await job.Pace({.done = 1, .backlog = --left});
    }
    KeepGreatest(candidates);
    largest_ = std::move(candidates);
  }
}

std::vector<NotablePartition> PartitionStatistics::Notable() const {
  std::vector<NotablePartition> all = hottest_;
  all.insert(all.end(), largest_.begin(), largest_.end());
  return all;
}

}  // namespace coterie::node
