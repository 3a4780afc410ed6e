#pragma once

#include <cstddef>
#include <cstdint>

#include "keyspace/promise.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// A new keyspace, with all its split keys, is one entry of the control log.
inline constexpr std::size_t kDeclarationBytesMax = 3u << 20;

/// How many shards a keyspace that is partitioned by range may have.
inline std::uint32_t RangeShardsMax(const placement::ClusterMap& map) {
  return map.active_version >= 11 ? keyspace::kRangeShardsMax : keyspace::kShardsMax;
}

}  // namespace coterie::node
