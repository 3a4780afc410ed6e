#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/knob.h"
#include "door/redis/redis_door.h"
#include "node/kind/lanes.h"
#include "runtime/lane.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

struct DoorState;

/// A node's door as far as it is on one lane.
struct LaneDoor {
  runtime::Lane* lane = nullptr;
  DoorState* state = nullptr;  ///< made, used and kept there
  bool own_reactor = false;    ///< false: it is the first, or shares that one's
};
/// Of a node, by the number of the lane; fixed before anything comes in.
using LaneDoors = std::vector<std::unique_ptr<LaneDoor>>;

/// Where a door stands among those of its node.
struct LanePlace {
  std::size_t number = 0;  ///< of its lane
  const LaneDoors* doors = nullptr;
  const node::ShardLanes* shards = nullptr;

  LaneDoor& here() const { return *doors->at(number); }
  LaneDoor& first() const { return *doors->front(); }
};

/// Makes the doors on the lanes beside the first, whose options these are, and which is `state`.
std::unique_ptr<const LaneDoors> OpenLaneDoors(const RedisDoorOptions& options, DoorState* state);

/// Commands on one key each that came together, and run together where their shards are: a lane is
/// sent all of its own at once. Those on one key stay in order.
class LaneCrossings {
 public:
  static constexpr Knob kTogetherMax{"redis.crossing_commands", 256};

  explicit LaneCrossings(DoorState& door) : door_(door) {}

  /// Takes a command of a keyspace that holds cells. False: it is not on one key, whose shard is on
  /// another lane, or cannot run with those that have gathered; nothing happened.
  bool Add(const Context& context, Words words);
  bool empty() const { return order_.empty(); }
  bool full() const { return order_.size() >= kTogetherMax.value(); }

  /// Runs what was added; the encoded replies, in order, valid until this is called again.
  runtime::Task<std::vector<std::string_view>> Run();
  /// Frees those replies.
  void Release() { answers_.clear(); }

  /// What one lane is sent.
  struct Batch {
    std::string keyspace;
    int protocol = 2;
    Instant deadline{};
    std::optional<std::uint32_t> fresh_ms;
    std::vector<const Command*> commands;
    std::string words;  ///< of each: how many, and each behind its length
  };
  /// Of the first commands, as many as there are ends. The others were not run: their shard has
  /// moved, or they must wait; their words are those that came.
  struct Answers {
    std::string replies;
    std::vector<std::size_t> ends;
    std::string words;
  };

 private:
  runtime::Task<Answers> RunOn(std::size_t lane, Context context, Batch batch);

  DoorState& door_;
  Context context_;             // of all
  std::vector<Batch> batches_;  // by lane
  std::vector<std::size_t> order_;
  std::vector<Answers> answers_;
};

}  // namespace coterie::door::redis
