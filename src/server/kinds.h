#pragma once

#include <memory>
#include <optional>

#include "node/host/failure_detector.h"
#include "node/kind/cells.h"
#include "node/kind/kind.h"
#include "node/node.h"
#include "runtime/task.h"

namespace coterie::node {
class ShardClient;
}

namespace coterie::server {

class OpenLanes;

/// Every kind of keyspace that this version has, open on one node. A new one is named in kinds.cc,
/// and nowhere else outside its own room and `keyspace/`.
class OpenKinds {
 public:
  /// Before Node::Serve: they set handlers of the node's transport. All outlive them; of `lanes`
  /// (null: the node has one) that is so of what is asked there, and they are ended before. Errors:
  /// as LeaderlessReplicas::Open and PaxosKeyspaces::Open.
  static runtime::Task<Result<std::unique_ptr<OpenKinds>>> Open(node::Node* node,
                                                                node::FailureDetector* detector,
                                                                OpenLanes* lanes);
  /// After Transport::Stop.
  ~OpenKinds();

  node::Kinds& list() { return list_; }
  /// The way to their shards, from the first reactor.
  node::ShardClient& shards();
  /// Stops what is on lanes beside the first, as Kind::PrepareToStop.
  runtime::Task<void> PrepareLanesToStop(Instant deadline);
  /// The cells of the lane that a shard is on, to be used on its reactor.
  node::Cells& CellsOf(ShardId shard);

 private:
  OpenKinds();
  /// What this node's replica of a shard holds; nullopt: there is none, or it is not known yet.
  std::optional<node::QuotaUse> HeldIn(node::Node& node, const placement::Keyspace& keyspace,
                                       const placement::Shard& shard);
  void OpenRoutes(node::Node* node, node::FailureDetector* detector, OpenLanes* lanes);
  void KeepQuotas(node::Node& node);

  struct Parts;
  node::Kinds list_;  // outlives what asks it
  std::unique_ptr<Parts> parts_;
};

}  // namespace coterie::server
