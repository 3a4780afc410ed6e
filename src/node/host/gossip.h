#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "membership/swim.h"
#include "node/host/failure_detector.h"
#include "node/host/route_suspicion.h"
#include "node/host/transport.h"
#include "placement/cluster_map.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node {

/// Runs membership::Swim over the transport, so that what happens to data happens to probes, too,
/// injected faults included; and judges peers by how this node's own requests to them fare.
class Gossip final : public FailureDetector {
 public:
  /// Takes the transport's kGossip messages: create it before the transport starts, and stop the
  /// transport before destroying it. `config.self` is set from `self`.
  Gossip(runtime::World& world, Transport& transport, NodeId self, membership::Config config = {});
  ~Gossip() override;
  Gossip(const Gossip&) = delete;
  Gossip& operator=(const Gossip&) = delete;

  /// Who the others are; `self` may be among them. At any time.
  void SetMembers(std::vector<NodeId> members);
  /// Takes the members from `map`, and makes gossip sparse if it is large. It costs little while
  /// the nodes stay the same. `start`: this process's incarnation, from 1.
  void FollowMap(const placement::ClusterMap& map, std::uint16_t start);
  /// Begins to probe. Once.
  void Start();
  /// Called when gossip has changed its mind about a node; at most one. Not for routing: that is in
  /// Cost.
  void OnChange(std::function<void(const NodeHealth&)> listener) {
    on_change_ = std::move(listener);
  }

  /// The other members, ascending.
  std::vector<NodeHealth> view() const override;
  NodeHealth HealthOf(NodeId node) const override;
  std::vector<NodeHealth> Unhealthy() const override;
  Instant changed_at() const override { return changed_at_; }
  std::uint64_t Cost(NodeId node) const override;
  void OnAnswer(NodeId node, Duration round_trip) override;
  void OnLate(NodeId node) override;

  const membership::Swim& swim() const { return swim_; }

 private:
  runtime::Task<void> Run();
  void OnMessage(NodeId from, std::string_view body);
  void Flush();
  void ReplaceMembers(std::vector<NodeId> members);
  void OnStateChanged(const membership::Member& member);
  NodeHealth HealthOf(const membership::Member& member) const;
  void Tell(MetricSamples& out) const;

  runtime::World& world_;
  Transport& transport_;
  const NodeId self_;
  membership::Swim swim_;
  std::map<NodeId, RouteSuspicion> routes_;  // of members only
  std::map<NodeId, membership::State> unhealthy_;
  placement::NodeMap nodes_;  // of the last FollowMap
  Instant changed_at_;
  Instant first_map_at_ = Instant::max();
  std::function<void(const NodeHealth&)> on_change_;
  Instant waits_until_ = Instant::max();
  runtime::Notification sooner_;
  const std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;  // last: its tasks use everything above
};

}  // namespace coterie::node
