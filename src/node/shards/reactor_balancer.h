#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "node/control/state.h"
#include "node/host/shard_locator.h"
#include "placement/reactor_moves.h"
#include "runtime/remote.h"

namespace coterie::node {

class ReplicaExport;
class ReplicaImport;

/// Owns the shard table of a node with several reactors: it assigns the shards of each new cluster
/// map, and moves replicas from busy reactors to idle ones. It lives on the first reactor.
class ReactorBalancer {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    NodeId self;
    std::string data_dir;
    ControlState& state;
    ShardLocator& locator;
    std::size_t active;  ///< reactors that get shards
    /// Is shown each map before any reactor follows it.
    std::function<void(const placement::ClusterMap&, const ShardTable&)> on_map;
  };
  explicit ReactorBalancer(Host host);

  void Start();
  /// Begins no more moves.
  void Pause() { paused_ = true; }
  /// Abandons a move under way, as a crash would. Before the reactors end.
  void Stop() { scope_.Cancel(); }

  /// Publishes durable control data on every reactor, on the first one last. So a client that has
  /// seen a change through the first reactor finds it on all.
  runtime::Task<void> Publish(std::shared_ptr<const ControlData> data);

  /// After an error the replica serves where it was. Errors: kContended (not now), kOverloaded,
  /// kNotReplica, kDiskFull.
  runtime::Task<Status> Move(ShardId shard, std::size_t to);

 private:
  class Exclusive;
  using Export = runtime::Remote<ReplicaExport>;
  using Import = runtime::Remote<ReplicaImport>;

  runtime::Task<void> AwaitExclusive();
  /// `data` null: only the table has changed.
  runtime::Task<void> Distribute(std::shared_ptr<const ControlData> data,
                                 std::shared_ptr<const ShardTable> table);
  runtime::Task<Status> Store(const ShardTable* table);
  runtime::Task<Status> Copy(ShardId shard, Export* source, Import* target);
  runtime::Task<Status> Switch(ShardId shard, std::size_t to, Export* source, Import* target);
  runtime::Task<void> SetHeld(ShardId shard, bool held);
  runtime::Task<void> BalanceLoop();
  /// The loads since the last call, of the replicas that both calls have measured.
  runtime::Task<std::vector<placement::ReplicaLoad>> MeasureLoads(bool only_active);

  const Host host_;
  std::shared_ptr<const ControlData> followed_;  // by the table; null: unknown
  bool paused_ = false;
  bool moving_ = false;
  bool stored_ = false;
  bool exclusive_ = false;  // a new map or a move is changing the table
  runtime::Notification released_;
  std::map<std::pair<ShardId, std::size_t>, std::uint64_t> work_;  // by shard and reactor
  Instant measured_at_{};
  std::map<ShardId, Instant> stays_until_;
  Counter& moves_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
