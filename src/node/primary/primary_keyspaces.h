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
#include "node/primary/lease_uplink.h"
#include "node/primary/lost_writes.h"
#include "node/primary/primary_replicas.h"
#include "node/primary/rulings.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::node {

/// Keyspaces with one primary, on one node: carries out what the cluster map says of who leads,
/// keeps this node's leases, and minds who is in sync where it leads. The logs are another kind's.
class PrimaryKeyspaces final : public Kind {
 public:
  /// What it stands on; all of it outlives it.
  struct Host {
    runtime::World& world;
    NodeId self;
    Control& control;
    OperatorControl& operators;  ///< have promises changed
    Transport& transport;
    Kind& logs;                             ///< has the replicas: Kind::kv, Kind::appointed
    std::string dir;                        ///< for what is lost
    Duration lease;                         ///< how long a primary may answer unconfirmed
    const ShardLocator* locator = nullptr;  ///< null: the node has one reactor
    PolicyPtr (*policy_on)(const Reactor&) = nullptr;  ///< called on that reactor
  };
  /// Sets the transport's handler; call before Transport::Start, and stop the transport first.
  /// Errors: kIo, kCorruptState.
  static runtime::Task<Result<std::unique_ptr<PrimaryKeyspaces>>> Open(Host host);

  // Kind
  bool Serves(const placement::Shard& shard) const override { return host_.logs.Serves(shard); }
  KvKeyspace* kv(ShardId shard) override { return host_.logs.kv(shard); }
  runtime::Task<Result<LostWrites>> Lost(placement::Keyspace keyspace) override;

 private:
  explicit PrimaryKeyspaces(Host host);
  void StartReplicas();
  /// Runs `work`, which is given the Kind with the logs and returns a Result<T>, on the shard's
  /// reactor.
  template <class T, class Work>
  runtime::Task<Result<T>> AtLog(ShardId shard, Work work) const;
  runtime::Task<void> FollowLoop();

  /// A node that is being drained gives its lost writes to the nodes that stay.
  void MindDrain(const placement::ClusterMap& map);
  runtime::Task<void> HandOverLost(NodeId to);
  runtime::Task<Result<std::string>> OnLostWrites(std::string piece);

  bool Leads() const;
  runtime::Task<void> LeaseLoop();
  runtime::Task<Status> Renew();

  const Host host_;
  Rulings rulings_;
  std::unique_ptr<LeaseUplink> uplink_;
  std::unique_ptr<LostTails> lost_;
  std::unique_ptr<PrimaryReplicas> replicas_;  // the other reactors keep their own
  std::map<NodeId, std::uint64_t> handed_;     // who has, or is being sent, all of LostTails::kept
  std::uint64_t seen_ = 0;                     // the number of the last answer about leases
  runtime::Scope scope_;
};

}  // namespace coterie::node
