#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/knob.h"

// Which partition of a vector index each entry belongs to. Pure.
namespace coterie::sql {

/// A partition with more entries is split.
inline constexpr Knob kPartitionEntriesMax{"sql.vector_partition_entries", 256, 8};
/// Holds the entries with an empty code. It has no centroid, and is never split.
inline constexpr std::uint32_t kUnorderedPartition = 1;

struct VectorPartition {
  std::uint32_t id = 0;  ///< never used again, so it always has the same centroid
  std::uint32_t size = 0;
  float spread = 0;  ///< the mean squared distance of its entries from the centroid, when they came
  std::shared_ptr<const std::vector<float>> centroid{};
};

struct VectorPartitions {
  /// Also grows when partitions are only removed, so it identifies their set.
  std::uint32_t next_id = kUnorderedPartition + 1;
  std::vector<VectorPartition> all{};  ///< ordered by id

  /// Null: there is none.
  VectorPartition* Find(std::uint32_t id);
};

struct VectorEntry {
  std::string id;
  std::string code;
  std::uint32_t stored_in = 0;  ///< 0: it is new
  std::uint32_t partition = 0;
};

/// Puts each entry into the partition with the nearest centroid, and counts it there. If there is
/// no partition, it creates one.
void AssignToPartitions(std::span<VectorEntry> entries, VectorPartitions& partitions);

/// Removes the partitions `due`, all of whose entries must be among `entries`. Those that are too
/// large are replaced by the clusters of k-means. Their entries are then assigned again.
void Repartition(const std::set<std::uint32_t>& due, std::span<VectorEntry> entries,
                 VectorPartitions& partitions);

}  // namespace coterie::sql
