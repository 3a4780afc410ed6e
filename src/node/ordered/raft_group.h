#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "consensus/raft/messages.h"
#include "model/state_machine.h"
#include "node/host/config.h"
#include "node/host/lost_memory.h"
#include "node/host/node_clock.h"
#include "node/host/peer_endpoint.h"
#include "node/ordered/raft_replica.h"
#include "runtime/world.h"
#include "storage/engine_home.h"
#include "storage/packed_cache.h"
#include "storage/wal.h"

namespace coterie::kv {
class KeyCacheMemory;
}

namespace coterie::node {

/// What the groups of one reactor share. All of it outlives them.
struct GroupHost {
  runtime::World& world;
  const NodeConfig& config;
  NodeId self;
  storage::Wal& wal;
  PeerEndpoint& transport;
  LostMemory* lost;
  std::shared_ptr<LogMemory> log_memory;
  std::shared_ptr<kv::KeyCacheMemory> key_cache;
  std::shared_ptr<MoveRate> move_rate{};  ///< shared by all reactors of the node
  std::shared_ptr<NodeClock> clock = std::make_shared<NodeClock>();  ///< likewise
  std::shared_ptr<ReadScheduler> read_scheduler = std::make_shared<ReadScheduler>(world.executor());
  /// For range shards. Null: that cache is disabled.
  std::shared_ptr<storage::PackedMemory> packed = storage::NewPackedMemory(
      world.metrics(), config.packed_cache / std::max(config.reactors, 1U));
};

/// How a group begins and who leads it.
struct GroupStart {
  /// Of a group that nobody has spoken in yet; empty on a node that was not one of its first
  /// replicas: it waits for the leader.
  raft::Configuration first;
  bool appointed = false;        ///< as raft::Config
  bool asked_at_leader = false;  ///< its other replicas need not hurry to apply what is written
  clock::HybridClock* clock = nullptr;  ///< as RaftReplicaOptions
  bool quiet = false;                   ///< one of so many that its recovery is not logged
};

/// Where a group has its state if that is in a directory of its own: `<data_dir>/shards/<shard>`.
std::string GroupDir(const NodeConfig& config, ShardId shard);

/// This node's replica of one ordered shard: the Engine that holds its state, and the Raft replica
/// that feeds `machine` into it. Destroying it ends the replica; what is on disk stays.
class RaftGroup {
 public:
  /// Opens or creates the engine at `home`, loads `machine` from it and joins it with what the WAL
  /// held. `machine` outlives the group.
  /// Errors: kCorruptState, kCorruptLog, kNewerData, kIo, kDiskFull.
  static runtime::Task<Result<std::unique_ptr<RaftGroup>>> Open(
      const GroupHost* host, ShardId shard, model::StateMachine* machine,
      std::unique_ptr<storage::EngineHome> home, storage::WalShard recovered, GroupStart start);

  /// Takes part from now on.
  void Start() { replica_->Start(); }
  ShardId shard() const { return shard_; }
  RaftReplica& replica() { return *replica_; }
  /// A leader is known and this replica has caught up with what was committed when it was opened.
  bool ready() const;
  /// As RaftReplica::Stop; the object stays for those that still hold it.
  void Stop();
  /// Makes the state durable in the engine.
  runtime::Task<Status> Flush();
  /// Hands leadership to the best connected voter (of `among`, unless empty), if this one leads.
  runtime::Task<void> HandOver(std::vector<NodeId> among, Instant deadline);

 private:
  RaftGroup(const GroupHost& host, ShardId shard) : host_(host), shard_(shard) {}

  const GroupHost& host_;
  const ShardId shard_;
  std::unique_ptr<storage::EngineHome> home_;
  std::unique_ptr<RaftReplica> replica_;
  LogIndex committed_at_start_;
};

}  // namespace coterie::node
