#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "coterie/sql.pb.h"
#include "sql/error.h"
#include "sql/types/vectors/partitioning.h"
#include "sql/types/vectors/vector_math.h"

// The keys of an hnsw or ivfflat index (types/vectors/README.md). An entry's id
// is its row's key and a hash of its code. Every value begins with kLayout.
namespace coterie::sql {

/// Nullopt: it is no vector index, or one without entries.
std::optional<VectorMetric> MetricOfIndex(const catalog::Index& index);

class VectorKeys {
 public:
  explicit VectorKeys(std::uint32_t storage);

  /// Of VectorPartitions::next_id, which a search compares with its cache.
  std::string Stamp() const { return storage_ + 'v'; }
  /// Of the partitions' ids, sizes and spreads.
  std::string Directory() const { return storage_ + 'd'; }
  std::string Centroid(std::uint32_t partition) const;
  /// Followed by an id, it is the key of that entry's code.
  std::string Entries(std::uint32_t partition) const;
  /// Of the partition that has the entry.
  std::string Location(std::string_view id) const { return (storage_ + 'm').append(id); }
  /// The records that writers add and the indexer removes.
  std::string Pending() const { return storage_ + 'p'; }

 private:
  const std::string storage_;
};

/// Says that a row has gained or lost an entry. Their keys are unique, so no two transactions write
/// the same one. They commute, so their order does not matter.
struct PendingRecord {
  std::string_view id;
  bool adds = false;
  std::string_view code{};  ///< if it adds
};
/// The key and the value. `unique`: a random number.
std::pair<std::string, std::string> EncodePending(const VectorKeys& keys, std::string_view row_key,
                                                  std::string_view code, bool adds,
                                                  std::uint64_t unique);
/// `key`: behind VectorKeys::Pending. Error: XX001.
SqlResult<PendingRecord> DecodePending(std::string_view key, std::string_view value);
std::string_view RowKeyOfVectorId(std::string_view id);

/// A stamp or a location.
std::string EncodeVectorNumber(std::uint32_t number);
/// Error: XX001.
SqlResult<std::uint32_t> DecodeVectorNumber(std::string_view value);

std::string EncodeDirectory(const VectorPartitions& partitions);
/// Without centroids. Error: XX001.
SqlResult<VectorPartitions> DecodeDirectory(std::string_view value);

}  // namespace coterie::sql
