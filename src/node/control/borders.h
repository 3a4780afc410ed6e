#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/ids.h"

namespace coterie::node {

/// What is under way where a range shard begins, and how long it is to begin there.
struct Border {
  enum class Work : std::uint8_t {
    kNone = 0,
    kSplit = 1,  ///< the shard before has these keys until its log says that it is split
    kMerge = 2,  ///< the shard before takes them in, and this one goes
  };
  Work work = Work::kNone;
  /// It does not go by itself before, by the clock of who made it; 0: any time.
  std::uint64_t kept_until_ms = 0;
  bool operator==(const Border&) const = default;
};
using Borders = std::map<ShardId, Border>;

/// When the range shards of a keyspace split and merge by themselves.
struct RangeLimits {
  std::uint64_t split_bytes = 64u << 20;  ///< keys and values of all versions; 0: never for that
  std::uint32_t split_requests = 1500;    ///< a second; 0: never for that
  bool merge = true;                      ///< neighbours that are small and seldom asked
  bool operator==(const RangeLimits&) const = default;
};

/// The size at which shards split, given RangeLimits::split_bytes. A cluster of one node has much
/// larger shards, unless somebody has said how large they are.
inline std::uint64_t SplitBytesInCluster(std::uint64_t split_bytes, std::size_t nodes) {
  constexpr std::uint64_t kAloneFactor = 16;
  return split_bytes * (nodes == 1 && split_bytes == RangeLimits().split_bytes ? kAloneFactor : 1);
}

}  // namespace coterie::node
