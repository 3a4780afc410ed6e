#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "keyspace/sites.h"
#include "placement/cluster_map.h"

// The hashes or tokens of leaderless shards. A keyspace begins with a power of two of equal slices.
// Its first split stores every shard's first hash in Shard::begin.
namespace coterie::placement {

struct HashRange {
  std::uint64_t first = 0;
  std::uint64_t last = UINT64_MAX;  ///< inclusive
  /// The first hash of the upper half.
  std::uint64_t middle() const { return first + ((last - first) / 2) + 1; }
  bool Contains(std::uint64_t hash) const { return first <= hash && hash <= last; }
  friend bool operator==(const HashRange&, const HashRange&) = default;
};

/// The Shard::begin of a shard whose first hash this is.
inline std::string HashBound(std::uint64_t hash) {
  std::string bound;
  if (hash != 0) PutBigEndian64(bound, hash);
  return bound;
}

/// The inverse, also for the token that begins a partition ID. Missing bytes count as zero.
inline std::uint64_t HashOfBound(std::string_view bound) {
  std::uint64_t hash = 0;
  for (std::size_t i = 0; i < sizeof hash; ++i) {
    hash = (hash << 8) | (i < bound.size() ? static_cast<std::uint8_t>(bound[i]) : 0U);
  }
  return hash;
}

/// Requires: the keyspace is not partitioned by range.
inline bool HasSplit(const ShardList& shards) { return !shards.back().begin.empty(); }

inline HashRange HashRangeOf(const ShardList& shards, std::size_t position) {
  const auto first_of = [&](std::size_t index) -> std::uint64_t {
    if (index == 0 || HasSplit(shards)) return HashOfBound(shards[index].begin);
    return std::uint64_t{index} << (64 - std::countr_zero(shards.size()));
  };
  const bool is_last = position + 1 == shards.size();
  return {first_of(position), is_last ? UINT64_MAX : first_of(position + 1) - 1};
}

/// The keyspace's initial shard that held this one's keys.
inline ShardId OriginOf(const Shard& shard) {
  return shard.origin != ShardId() ? shard.origin : shard.id;
}

/// Distinguishes a keyspace from all others that ever have its name. Splits do not change it.
inline ShardId IdentityOf(const Keyspace& keyspace) { return OriginOf(keyspace.shards.front()); }

/// Whether a split is in progress. Any other change of the epoch cancels it.
inline bool IsSplitting(const Shard& shard) {
  return shard.split.upper != ShardId() && shard.split.epoch == shard.epoch;
}
inline bool IsSealed(const Shard& shard) { return shard.split.sealed && IsSplitting(shard); }

/// Conditional writes of `lww` keyspaces need a shard's registers beside its cells, so those and
/// all other kinds keep their shards.
inline bool SplitsByHash(const keyspace::Promise& promise) {
  const bool merges = promise.conflict == keyspace::Conflict::kCrdt ||
                      promise.conflict == keyspace::Conflict::kSiblings;
  return promise.partition == keyspace::Partition::kByToken ||
         (merges && !keyspace::HasSites(promise));
}

}  // namespace coterie::placement
