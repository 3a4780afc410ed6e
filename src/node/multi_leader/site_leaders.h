#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/metrics.h"
#include "node/control/control.h"
#include "node/host/peers.h"
#include "node/kind/cells.h"
#include "node/kind/kind.h"
#include "node/kind/site_copies.h"
#include "replication/multi_leader/lease.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::node {

class SiteConditions;

/// Keyspaces whose sites order their own writes, on one node: has the copies of this node's site
/// agree on who leads them, without any other site. The copies are those of another kind.
class SiteLeaders final : public Kind {
 public:
  /// What it stands on; all of it outlives it.
  struct Host {
    runtime::World& world;
    NodeId self;
    std::uint64_t incarnation = 0;  ///< greater with every start of the node
    Control& control;
    Peers& transport;
    SiteCopies& copies;
    Cells& cells;  ///< the same, as doors use them
  };
  /// Takes the transport's handler of FrameType::kSiteLeaders; the transport is stopped first.
  explicit SiteLeaders(Host host);
  ~SiteLeaders() override;

  // Kind
  bool Serves(const placement::Shard& shard) const override { return host_.cells.Serves(shard); }
  /// Gives up what it leads, so that the next leader need not wait.
  runtime::Task<void> PrepareToStop(Instant deadline) override;
  /// Of last-writer-wins keyspaces: conditions are decided by the site's leader.
  Registers* registers(std::string_view keyspace) override;

 private:
  multi_leader::Lease NewLease(const placement::Shard& shard) const;
  void FollowMap();
  runtime::Task<void> Run();
  void Look();
  void Look(const SiteCopies::Copy& copy);
  void OnFrame(NodeId from, std::string_view body);
  void Send(ShardId shard, multi_leader::Lease& lease);
  void Tell(MetricSamples& out) const;

  const Host host_;
  const Instant begun_;
  bool stopping_ = false;
  placement::ClusterMapPtr followed_;
  std::map<ShardId, multi_leader::Lease> leases_;  // of shards with a replica here
  std::map<std::string, std::unique_ptr<SiteConditions>, std::less<>> conditions_;
  const std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
