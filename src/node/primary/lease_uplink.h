#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "coterie/tree.pb.h"
#include "node/control/control.h"
#include "node/host/peers.h"
#include "node/primary/rulings.h"
#include "node/route/tree_upstream.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node {

/// Carries the renewals of primaries' leases to the control leader. In a large cluster they go up
/// the map tree, and each node sends those of its subtree together. The leader still grants each
/// one after it was requested, so a node on the way can delay a lease but never extend it.
class LeaseUplink {
 public:
  /// Sets the handlers of Method::kPrimaryLease and kPrimaryLeases. All outlive this.
  LeaseUplink(runtime::World& world, NodeId self, Control& control, Peers& peers, Rulings& rulings,
              Duration lease);

  /// Returns a serialized peer::PrimaryLeaseAnswer. `seen` is the number of the last one. After a
  /// failure in the tree, it asks the leader directly for a while. Errors: kNoLeader, and those of
  /// Peers::Call and Rulings::Confirm.
  runtime::Task<Result<std::string>> Renew(std::uint64_t seen);

 private:
  using Grants = std::vector<std::string>;
  struct Batch;

  runtime::Task<Result<std::string>> RenewDirectly(std::uint64_t seen);
  runtime::Task<Result<std::string>> OnRenewal(NodeId from, std::string body, Instant deadline);
  runtime::Task<Result<std::string>> OnBatch(std::string body, Instant deadline);
  /// Adds the requests to the next batch, and waits for their grants.
  runtime::Task<Result<Grants>> Enqueue(tree::LeaseRequests requests, Instant deadline);
  runtime::Task<void> SendBatch(std::shared_ptr<Batch> batch);
  runtime::Task<Result<Grants>> Forward(tree::LeaseRequests requests);

  runtime::World& world_;
  const NodeId self_;
  Control& control_;
  Peers& peers_;
  Rulings& rulings_;
  const Duration lease_;
  TreeUpstream upstream_;
  std::shared_ptr<Batch> gathering_;
  Instant next_batch_at_ = Instant::min();
  Instant direct_until_ = Instant::min();
  runtime::Scope scope_;
};

}  // namespace coterie::node
