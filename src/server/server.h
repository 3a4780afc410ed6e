#pragma once

#include <memory>

#include "net/http.h"
#include "node/host/config.h"
#include "node/node.h"
#include "runtime/lane.h"
#include "runtime/world.h"
#include "storage/engine.h"

namespace coterie::node {
class BackupWorkers;
class Cells;
class Kinds;
}  // namespace coterie::node

namespace coterie::server {

/// One whole process of a cluster: a node and the doors that open on it. What `coterie start` runs
/// in the real world is what the simulator runs in its own.
class Server {
 public:
  /// Opens the ports first, so that a port in use is found before anything is touched; then
  /// recovers and serves. `grounds`: of the lanes that config.reactors asks for; empty: they share
  /// this reactor. Errors: as node::Node::Open, security::Credentials::Load and RaiseOldFormat.
  static runtime::Task<Result<std::unique_ptr<Server>>> Start(runtime::World& world,
                                                              node::NodeConfig config,
                                                              storage::EngineFactory engines,
                                                              runtime::NewGround grounds = {});
  ~Server();

  /// Stops taking requests, hands leadership over, lets open calls end until `deadline`.
  runtime::Task<void> Stop(Instant deadline);

  /// Lets this node run backup schedules. `workers` outlives the server. At most once.
  void RunBackupSchedules(node::BackupWorkers& workers);

  /// As door::admin::HasCaughtUpOnHost. The task must end before the server does.
  runtime::Task<bool> HasCaughtUp();

  node::Node& node();
  node::Kinds& kinds();
  /// The cells of the lane that a shard is on, to be used on its reactor.
  node::Cells& CellsOf(ShardId shard);
  /// The node's Raft replica of a shard, to be used on its reactor; null: it has none.
  node::RaftReplica* ReplicaOf(ShardId shard);
  /// As ReactorBalancer::Move. The task must end before the server does.
  runtime::Task<Status> MoveReplica(ShardId shard, std::size_t reactor);

 private:
  struct Parts;
  explicit Server(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace coterie::server
