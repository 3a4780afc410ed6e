#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "node/host/config.h"
#include "node/repair/damaged_stores.h"
#include "runtime/scope.h"

namespace coterie::node {

class Control;
class Transport;

/// Decides when a node's damaged stores may be rebuilt, for this node and for one that cannot
/// start, and deletes their old files afterwards. On the first reactor.
class Rebuilder {
 public:
  struct Host {
    runtime::World& world;
    const NodeConfig& config;
    std::uint64_t cluster_id;
    Transport& transport;
    Control& control;
    std::function<runtime::Task<Status>(Instant deadline)> await_newest_map;
    /// Ends when the replicas of all reactors have caught up.
    std::function<runtime::Task<void>()> await_recovery;
    /// Transfers the leaderships of all reactors.
    std::function<runtime::Task<void>()> hand_over;
    /// The plan is durable, and the node must restart.
    std::function<void()> restart;
  };
  explicit Rebuilder(Host host);

 private:
  runtime::Task<void> WatchForDamage();
  runtime::Task<void> FinishRebuild();
  /// Whether the other nodes can restore all that `node` has in `stores`.
  runtime::Task<Status> Approve(NodeId node, Stores stores, Instant deadline);
  runtime::Task<void> AskSource(NodeId source, std::string name, Instant deadline, Status* verdict);
  runtime::Task<Result<std::string>> OnAskedAsSource();
  runtime::Task<Result<std::string>> OnAskedToApprove(NodeId from, std::string body,
                                                      Instant deadline);

  const Host host_;
  std::vector<std::uint64_t> rebuild_times_;
  const std::shared_ptr<const Metrics::Source> metrics_;
  runtime::Scope scope_;
};

/// After `error` has kept the node from starting: if that is damage, and a running node approves,
/// plans a rebuild for the next start. It logs why it returns false.
runtime::Task<bool> PlanRebuildAfterFailedStart(runtime::World* world, NodeConfig config,
                                                Error error);

}  // namespace coterie::node
