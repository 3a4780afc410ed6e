#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "clock/hybrid.h"

namespace coterie::runtime {
class Lane;
}

namespace coterie::node {

class Peers;
class ShardClient;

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
  /// What a door needs to stand on a lane; what it points to is used on the lane's reactor alone.
  struct Beside {
    runtime::Lane* lane;
    ShardClient* router;
    Peers* peers;
    const ShardLanes* shards;
    bool own_reactor;  ///< false: it shares the first lane's
  };
  virtual runtime::Lane& first() = 0;
  /// The other nodes, and the other lanes by this node's own id, from the first lane.
  virtual Peers& peers() = 0;
  virtual const std::vector<Beside>& beside() const = 0;
  /// Null: no lane beside the first serves it.
  virtual const LaneShard* Find(ShardId shard) const = 0;
  virtual std::vector<LaneLoad> loads() const = 0;
};

}  // namespace coterie::node
