#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "node/control/control.h"
#include "node/host/move_rate.h"
#include "node/paxos/register_store.h"
#include "node/paxos/rounds.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::node::registers {

/// Replicas of this node that join or leave, or stay where a removed machine's vote is to go:
/// carries the registers over (consensus/paxos/README.md, "Epochs"), then reports to the control
/// keyspace.
class Moves {
 public:
  /// `move_rate` null: there is no limit.
  Moves(runtime::World& world, NodeId self, Control& control, RegisterStore& store, Rounds& rounds,
        std::size_t carries_at_once, MoveRate* move_rate)
      : world_(world),
        self_(self),
        control_(control),
        store_(store),
        rounds_(rounds),
        carries_at_once_(carries_at_once),
        move_rate_(move_rate) {}

  /// Starts what the newest map asks for, and ends what it no longer does.
  void FollowMap();
  bool HasFollowed(const placement::Shard& shard) const;
  std::uint64_t carried() const { return carried_; }

 private:
  struct Move {
    Epoch epoch;
    placement::Phase phase;
    bool report = false;  ///< of a paxos keyspace; a leaderless one has another driver that does
    bool done = false;
    /// Every key up to this one is carried, so a retry goes on after it. nullopt: none is.
    std::optional<std::string> carried_through;
    std::uint64_t keys = 0;  ///< how many were carried
    runtime::Scope scope;
  };
  struct Sweep;
  runtime::Task<void> Run(ShardId shard, Move* move);
  runtime::Task<Status> CarryAll(ShardId shard, Move* move, runtime::Job* job);
  runtime::Task<void> CarryOne(std::shared_ptr<Sweep> sweep, ShardId shard, std::string key);
  /// The next keys to carry after `after`.
  runtime::Task<Status> NextKeys(ShardId shard, const Move* move, std::string after,
                                 bool from_start, std::vector<std::string>* keys, bool* more,
                                 std::string* last);

  runtime::World& world_;
  const NodeId self_;
  Control& control_;
  RegisterStore& store_;
  Rounds& rounds_;
  const std::size_t carries_at_once_;
  MoveRate* const move_rate_;
  std::uint64_t carried_ = 0;
  std::map<ShardId, std::unique_ptr<Move>> moves_;
};

}  // namespace coterie::node::registers
