#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "node/kind/tables.h"
#include "node/leaderless/state.h"

namespace coterie::node {

/// Finds the busiest and the largest partitions among the requests that a reactor's replicas
/// coordinate, in constant memory and with constant work for each request.
class PartitionStatistics {
 public:
  explicit PartitionStatistics(LeaderlessReplicas::State& state) : state_(state) {}

  void CountWrite(ShardId shard, std::span<const leaderless::CellDelta> records);
  void CountRead(ShardId shard, const tables::ReadRequest& request, const tables::ReadReply& reply);
  /// As of the last complete window.
  std::vector<NotablePartition> Notable() const;
  Task<void> Run();

 private:
  /// One hash bucket of a majority vote: a partition with over half of the bucket's weight keeps
  /// it.
  struct Bucket {
    NotablePartition partition;
    double lead = 0;
  };
  static void Vote(std::vector<Bucket>& buckets, const NotablePartition& partition);
  static std::vector<NotablePartition> TakeLeaders(std::vector<Bucket>& buckets);
  void Count(ShardId shard, tables::TableId table, std::string_view partition, std::size_t bytes);
  Result<std::uint64_t> Measure(const NotablePartition& partition);

  LeaderlessReplicas::State& state_;
  std::vector<Bucket> by_requests_;
  std::vector<Bucket> by_bytes_;  // the candidates for `largest_`
  std::vector<NotablePartition> hottest_;
  std::vector<NotablePartition> largest_;
};

}  // namespace coterie::node
