#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "node/access/user_limits.h"
#include "node/host/lane_view.h"
#include "node/kind/kind.h"
#include "node/kind/lanes.h"
#include "node/leaderless/lanes.h"
#include "node/shards/reactor_balancer.h"
#include "runtime/lane.h"

namespace coterie::node {
class Node;
class RaftReplica;
}  // namespace coterie::node

namespace coterie::server {

class ReactorNode;

/// The reactors of a node that has several: opens, starts and stops them, and keeps them informed.
/// Lives on the first. The calls up to Start are made once, in this order.
class OpenLanes final : public node::Lanes {
 public:
  /// The first `reactors` of `lanes` have a thread each, the others share the first.
  static Result<std::unique_ptr<OpenLanes>> Make(const runtime::NewGround& grounds,
                                                 std::size_t reactors, std::size_t lanes);
  ~OpenLanes() override { End(); }
  /// Ends them all: before anything goes that they ask for, or that asks them.
  void End();

  /// Opens their logs and Raft groups. Errors: as ReactorNode::Open.
  runtime::Task<Status> OpenNodes(node::Node* node, node::FailureDetector* detector);
  /// For the leaderless replicas of each reactor but the first.
  const std::vector<node::LaneBase>& bases() const { return bases_; }
  /// Opens the replication protocols of a reactor, on that reactor.
  using KindsOf = std::function<runtime::Task<Result<node::Kinds>>(
      const node::Reactor*, node::LaneBase, node::LaneCells*)>;
  /// Errors: those of `kinds_of`.
  runtime::Task<Status> OpenServices(node::CellLanes* cells, KindsOf kinds_of);
  /// The first reactor's entry, for the server to complete.
  node::Reactor& first() { return reactors_.front(); }
  /// After the front ends were created, and the first reactor's transport was started.
  void Start();

  /// Transfers the leaderships of the other reactors' groups.
  runtime::Task<void> HandOver(Instant deadline);
  runtime::Task<void> CloseLogs(Instant deadline);

  /// As Server::ReplicaOf.
  node::RaftReplica* ReplicaOf(ShardId shard) const;
  node::ReactorBalancer& balancer() { return *balancer_; }
  const std::shared_ptr<node::UserUsages>& user_usages() const { return user_usages_; }

  // node::Lanes
  const node::Reactors& reactors() const override { return reactors_; }
  std::size_t LaneOf(ShardId shard) const override { return cells_->LaneOf(shard); }
  const node::LaneShard* Find(ShardId shard) const override { return cells_->Find(shard); }
  std::vector<node::LaneLoad> loads() const override;
  runtime::Task<void> Refresh() override;

 private:
  OpenLanes() = default;
  node::Surroundings Surroundings(bool with_health) const;
  runtime::Task<Result<std::uint64_t>> NewestMap();
  runtime::Task<void> ShareSurroundings();
  runtime::Task<void> RefreshOften();

  std::vector<std::unique_ptr<runtime::Lane>> lanes_;
  node::Reactors reactors_;
  std::vector<ReactorNode*> nodes_;  // by reactor; the first is null
  std::vector<node::LaneBase> bases_;
  node::Node* node_ = nullptr;
  node::FailureDetector* detector_ = nullptr;
  node::CellLanes* cells_ = nullptr;
  const std::shared_ptr<node::UserUsages> user_usages_ = std::make_shared<node::UserUsages>();
  std::unique_ptr<node::LaneReports> reports_;
  std::unique_ptr<node::ReactorBalancer> balancer_;
  runtime::Scope scope_;
};

}  // namespace coterie::server
