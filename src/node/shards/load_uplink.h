#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>

#include "coterie/load.pb.h"
#include "node/control/control.h"
#include "node/host/peers.h"
#include "node/shards/load_table.h"
#include "placement/upstream_cache.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node {

/// Carries load reports to the LoadTable of the control leader. In a large cluster they go up the
/// map tree, and each node sends those of its subtree together. A report is acknowledged only once
/// the leader has it, so a node that fails on the way loses nothing.
class LoadUplink {
 public:
  /// All outlive this.
  LoadUplink(runtime::World& world, NodeId self, Control& control, Peers& peers)
      : world_(world), self_(self), control_(control), peers_(peers) {}
  void Start();

  /// The term of the leader that has taken the reports. Errors: kNoLeader, kOverloaded, and those
  /// of Peers::Call.
  runtime::Task<Result<Term>> Send(load::Reports reports);

  /// The table, which has followed the newest map. Null: this node is not the control leader.
  LoadTable* table();
  /// Updates which nodes the table considers unreachable.
  void ProbeNodes();

 private:
  using Ack = runtime::Slot<Result<Term>>;
  struct Pending {
    load::Reports reports;
    std::size_t bytes;
    std::shared_ptr<Ack> ack;
  };

  runtime::Task<Result<std::string>> OnCall(std::string body);
  runtime::Task<void> ForwardLoop();
  runtime::Task<Result<Term>> Forward(load::Reports reports);
  /// 0: there is none.
  NodeId NextHop();

  runtime::World& world_;
  const NodeId self_;
  Control& control_;
  Peers& peers_;
  LoadTable table_;
  placement::UpstreamCache upstreams_{self_};
  std::deque<Pending> queue_;
  std::size_t queued_bytes_ = 0;
  runtime::Notification queued_{world_.executor()};
  std::size_t failures_ = 0;  // selects the upstream node
  Instant failed_at_{};
  runtime::Scope scope_;
};

}  // namespace coterie::node
