#pragma once

// How the caches of a node divide their pool (cache_pool.h). These functions are pure.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "base/time.h"

namespace coterie::runtime {

/// A new kind needs a name and a weight in cache_policy.cc.
enum class CacheKind : std::uint8_t {
  kBlocks,
  kKeys,
  kRedisRecords,
  kCells,
  kRegisters,
  kRaftLog,
  kPacked
};
/// The label in metrics.
std::string_view NameOf(CacheKind kind);

/// What a cache reports about itself.
struct CacheUse {
  std::size_t bytes = 0;   ///< all that it holds, including its indexes
  std::size_t pinned = 0;  ///< the part that it cannot evict now
  /// A running total of the sizes of the entries that were found, added or changed.
  std::uint64_t touched = 0;
  /// A size above `bytes` that it could use now, as for a load. Steady growth needs no notice.
  /// A size that the pool cannot hold is ignored.
  std::size_t wanted = 0;
};

/// What the pool concludes from a cache's reports.
struct CacheDemand {
  CacheKind kind = CacheKind::kBlocks;
  CacheUse use{};
  /// The bytes that were touched lately, which is an upper estimate of the working set.
  std::size_t recent = 0;
  std::size_t growth = 0;  ///< the bytes by which it has grown lately
};
/// The demand after a report that came `elapsed` after the previous one.
CacheDemand NextDemand(const CacheDemand& before, const CacheUse& use, Duration elapsed,
                       std::size_t pool_bytes);

/// What each of `caches` caches may always hold beyond its pinned bytes.
std::size_t CacheFloor(std::size_t pool_bytes, std::size_t caches);

/// Returns the size that each cache should have. The sum is at most `pool_bytes`.
std::vector<std::size_t> DivideCachePool(std::size_t pool_bytes,
                                         std::span<const CacheDemand> caches);

}  // namespace coterie::runtime
