#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "clock/hybrid.h"
#include "node/host/reactors.h"
#include "runtime/task.h"

namespace coterie::node {

/// What a lane has told of a shard that it serves, a moment ago.
struct LaneShard {
  std::uint64_t keys = 0;
  clock::HybridTime stable;  ///< Cells::StableTime
  NodeId waits_for;          ///< Cells::StableWaitsFor
};
using LaneShards = std::map<ShardId, LaneShard>;

/// How busy a lane's reactor has been since it began.
struct LaneLoad {
  std::size_t lane = 0;
  Duration busy{};     ///< in turns, by the clock
  Duration longest{};  ///< of them, by the processor's time
  Instant at{};        ///< when it told that
};

/// On which of a node's lanes its replicas of leaderless shards are, as one of them knows it.
class ShardLanes {
 public:
  virtual ~ShardLanes() = default;
  /// The lane's number; 0: the first has it, or none.
  virtual std::size_t LaneOf(ShardId shard) const = 0;
};

/// A node's lanes beside the first, as that one sees them.
class Lanes : public ShardLanes {
 public:
  /// All of them, the first included.
  virtual const Reactors& reactors() const = 0;
  /// Fetches the metrics, conditions and health of the others, which are else up to a second old.
  virtual runtime::Task<void> Refresh() = 0;
  /// Null: no lane beside the first serves it.
  virtual const LaneShard* Find(ShardId shard) const = 0;
  virtual std::vector<LaneLoad> loads() const = 0;
};

}  // namespace coterie::node
