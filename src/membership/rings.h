#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/ids.h"

namespace coterie::membership {

/// The members are arranged in this many pseudo-random rings. The first has only the
/// members of one data center, so that they stay connected whatever happens elsewhere.
inline constexpr std::size_t kRings = 4;
/// How many members in each direction of a ring can become neighbors when nearer ones fail.
inline constexpr std::size_t kRingDepth = 3;

struct RingMember {
  NodeId node;
  bool local = true;  ///< it is in the data center of the member whose rings are computed
};

/// For each ring and direction, up to kRingDepth other members, the nearest first.
using Rings = std::vector<std::vector<NodeId>>;

/// `self` may be among `members`, whose order does not matter. If A is the n-th member from B, then
/// B is the n-th from A in the other direction.
Rings RingsOf(NodeId self, std::span<const RingMember> members);

/// The finalizer of SplitMix64, which maps different values to different results. Ring positions
/// and digests depend on it, so all versions must compute the same.
constexpr std::uint64_t Scramble(std::uint64_t value) {
  value = (value ^ (value >> 30U)) * 0xbf58476d1ce4e5b9U;
  value = (value ^ (value >> 27U)) * 0x94d049bb133111ebU;
  return value ^ (value >> 31U);
}

}  // namespace coterie::membership
