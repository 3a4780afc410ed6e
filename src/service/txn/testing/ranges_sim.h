#pragma once

#include <functional>
#include <utility>

#include "service/txn/testing/range_cluster.h"

namespace coterie::node::testing {

/// Runs work on the nodes of a RangeCluster, one piece after the other.
class RangesSim : public ::testing::Test {
 protected:
  void SetUp() override { cluster_.Start(); }

  /// Runs `work` on a node with coordinators of its own, and gives them time to put all in order.
  using Work = std::function<runtime::Task<Status>(Node& node, Transactions& transactions)>;
  Status Do(NodeId id, const Work& work) {
    const auto done = cluster_.nodes().Run<bool>(
        id, [this, &work](Node& node) { return DoOn(&node, &work, strict_, rest_); });
    return done ? Ok() : Status(std::unexpected(done.error()));
  }
  static runtime::Task<Result<bool>> DoOn(Node* node, const Work* work, bool strict,
                                          Duration rest) {
    NodeRoutes routes(*node);
    Transactions::Host host = RangeCluster::HostOf(*node, routes);
    host.is_strict = [strict](const std::string&) { return strict; };
    Transactions transactions(std::move(host));
    COT_CO_TRY(co_await (*work)(*node, transactions));
    co_await runtime::Sleep(node->world().executor(), rest);
    co_return true;
  }

  bool strict_ = false;
  Duration rest_ = 200ms;
  RangeCluster cluster_{1};
};

}  // namespace coterie::node::testing
