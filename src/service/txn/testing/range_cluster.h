#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/control/codec.h"
#include "node/ordered/raft_group.h"
#include "node/testing/node_cluster.h"
#include "node/testing/node_routes.h"
#include "service/txn/transactions.h"

namespace coterie::node::testing {

/// Whole nodes in a simulation with a keyspace `bank` of three shards, from "", "e" and "p" on. Of
/// four nodes one has no replica of each, so some requests come from outside.
class RangeCluster {
 public:
  static constexpr std::uint64_t kNodes = 4;

  explicit RangeCluster(std::uint64_t seed, const NodeCluster::Tweak& tweak = {})
      : nodes_(seed, kNodes, tweak) {}

  /// Clocks may be set before.
  void Start() {
    nodes_.StartAll();
    ASSERT_TRUE(nodes_.RunUntil([&] {
      return AllKnow([](const auto& map) { return map.active_version >= kNewestVersion; });
    }));
    const keyspace::Promise promise{
        .name = "bank", .partition = keyspace::Partition::kRange, .split_at = {"e", "p"}};
    const auto made =
        nodes_.Run<bool>(NodeId(1), [promise](Node& node) { return Create(&node, promise); });
    ASSERT_TRUE(made.has_value()) << Describe(made.error());
    ASSERT_TRUE(nodes_.RunUntil(
        [&] { return AllKnow([](const auto& map) { return map.Find("bank") != nullptr; }); }));
  }

  /// The others do not hear of the node any more, nor it of them, until the simulation heals.
  void Cut(NodeId one) {
    std::vector<runtime::NodeHandle> others;
    for (std::uint64_t id = 1; id <= kNodes; ++id) {
      if (NodeId(id) != one) others.push_back(nodes_.handle(NodeId(id)));
    }
    sim().Partition({{nodes_.handle(one)}, others});
  }

  static Transactions::Host HostOf(Node& node, NodeRoutes& routes) {
    return {.world = node.world(),
            .self = node.config().id,
            .control = node.control(),
            .transport = node.transport(),
            .shards = routes.shards,
            .clock = *node.group_host().clock};
  }

  NodeCluster& nodes() { return nodes_; }
  runtime::Simulation& sim() { return nodes_.sim(); }

 private:
  static runtime::Task<Result<bool>> Create(Node* node, keyspace::Promise promise) {
    const Instant deadline = node->world().Now() + 10s;
    COT_CO_TRY(co_await node->control().CreateKeyspace(std::move(promise), deadline));
    co_return true;
  }
  bool AllKnow(const std::function<bool(const placement::ClusterMap&)>& holds) {
    for (std::uint64_t id = 1; id <= kNodes; ++id) {
      Node* const node = nodes_.node(NodeId(id));
      if (node == nullptr || !holds(*node->control().map())) return false;
    }
    return true;
  }

  NodeCluster nodes_;
};

}  // namespace coterie::node::testing
