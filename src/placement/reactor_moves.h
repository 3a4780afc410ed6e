#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/ids.h"

namespace coterie::placement {

/// What one replica on a node costs, in requests and log entries a second.
struct ReplicaLoad {
  ShardId shard;
  std::size_t reactor = 0;
  std::uint64_t load = 0;
  bool movable = true;
  std::uint64_t bytes = 0;  ///< of a range shard that is worth spreading; else 0
};

struct ReactorMove {
  ShardId shard;
  std::size_t to = 0;
  bool operator==(const ReactorMove&) const = default;
};

/// A difference between two reactors below this is not worth a move.
inline constexpr std::uint64_t kReactorGapMin = 200;

/// At most `moves_max` moves, each of another shard, that even out the load of a node's reactors.
/// Empty if no two reactors differ by a quarter, or no shard would narrow the gap by much.
/// Requires: every replica's reactor is below `reactors`.
std::vector<ReactorMove> PlanReactorMoves(std::vector<ReplicaLoad> replicas, std::size_t reactors,
                                          std::size_t moves_max);

/// A smaller shard is read so quickly that its reactor does not matter.
inline constexpr std::uint64_t kSpreadBytesMin = 8U << 20;

/// At most `moves_max` moves that put large neighbours on different reactors, so that a scan of
/// them uses all. A split leaves both halves on one. `replicas`: of one keyspace, in key order.
/// Busy ones are left to PlanReactorMoves. Repeating it comes to an end, since each move lessens
/// the pairs of neighbours that share a reactor. Requires: as PlanReactorMoves.
std::vector<ReactorMove> PlanSpreadMoves(std::vector<ReplicaLoad> replicas, std::size_t reactors,
                                         std::size_t moves_max);

}  // namespace coterie::placement
