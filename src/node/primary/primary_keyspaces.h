#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/status.h"
#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "node/host/transport.h"
#include "node/kind/appointed.h"
#include "node/kind/kind.h"
#include "node/primary/lost_writes.h"
#include "node/primary/rulings.h"
#include "replication/primary/ack_change.h"
#include "replication/primary/cascade.h"
#include "replication/primary/in_sync.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::node {

/// Keyspaces with one primary, on one node: carries out what the cluster map says of who leads,
/// keeps this node's leases, and minds who is in sync where it leads. The logs are another kind's.
/// Serves Method::kPrimaryLease.
class PrimaryKeyspaces final : public Kind {
 public:
  /// What it stands on; all of it outlives it.
  struct Host {
    runtime::World& world;
    NodeId self;
    Control& control;
    OperatorControl& operators;  ///< have promises changed
    Transport& transport;
    Kind& logs;       ///< has the replicas: Kind::kv, Kind::appointed
    std::string dir;  ///< for what is lost
    Duration lease;   ///< how long a primary may answer unconfirmed
  };
  /// Sets the transport's handler; call before Transport::Start, and stop the transport first.
  /// Errors: kIo, kCorruptState.
  static runtime::Task<Result<std::unique_ptr<PrimaryKeyspaces>>> Open(Host host);

  // Kind
  bool Serves(const placement::Shard& shard) const override { return host_.logs.Serves(shard); }
  KvKeyspace* kv(ShardId shard) override { return host_.logs.kv(shard); }
  runtime::Task<Result<LostWrites>> Lost(placement::Keyspace keyspace) override;

 private:
  struct Here {
    primary::InSync in_sync;
    primary::AckChange ack_change;
    primary::Cascade cascade;
    bool asking = false;     // the control keyspace
    bool rewinding = false;  // nothing else is done meanwhile
  };

  explicit PrimaryKeyspaces(Host host);
  runtime::Task<void> FollowLoop();
  /// Carries out what it can; when to look again though the map stays as it is.
  Duration FollowMap();
  void Carry(const placement::Keyspace& keyspace, const placement::Shard& shard,
             AppointedReplica& replica, Here& here);
  void MindInSync(const placement::Keyspace& keyspace, const placement::Shard& shard,
                  AppointedReplica& replica, Here& here);
  void MindRelays(const placement::ClusterMap& map, AppointedReplica& replica, Here& here);
  void Ask(ShardId shard, Here& here, primary::Change change);
  runtime::Task<void> AskControl(ShardId shard, primary::Change change);
  runtime::Task<void> ChangeAck(ShardId shard, keyspace::Promise from, keyspace::Promise to,
                                std::uint64_t revision);
  runtime::Task<void> Rewind(ShardId shard, LogIndex after);

  /// A node that is being drained gives its lost writes to the nodes that stay.
  void MindDrain(const placement::ClusterMap& map);
  runtime::Task<void> HandOverLost(NodeId to);
  runtime::Task<Result<std::string>> OnLostWrites(std::string piece);

  bool Leads() const;
  runtime::Task<void> LeaseLoop();
  runtime::Task<Status> Renew();

  const Host host_;
  Rulings rulings_;
  std::unique_ptr<LostTails> lost_;
  std::map<ShardId, Here> here_;
  std::map<NodeId, std::uint64_t> handed_;  // who has, or is being sent, all of LostTails::kept
  std::uint64_t seen_ = 0;                  // the number of the last answer about leases
  runtime::Scope scope_;
};

}  // namespace coterie::node
