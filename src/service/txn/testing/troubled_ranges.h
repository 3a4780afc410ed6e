#pragma once

#include <chrono>

#include "base/random.h"
#include "service/txn/testing/range_cluster.h"

namespace coterie::node::testing {

/// A RangeCluster whose nodes have clients, and die, freeze and are cut off; with an even parameter
/// their clocks differ, too.
class TroubledRanges : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  static constexpr std::uint64_t kNodes = RangeCluster::kNodes;

  void SetUp() override {
    Random random(GetParam() + 100);
    for (std::uint64_t id = 1; GetParam() % 2 == 0 && id <= kNodes; ++id) {
      cluster_.sim().SetClock(cluster_.handle(NodeId(id)),
                              {.offset_ns = random.Between(-200, 200) * 1'000'000});
    }
    ranges_.Start();
  }

  /// Called again whenever the node has started anew.
  virtual void StartClients(NodeId id) = 0;

  /// Runs a transaction on node 1.
  Result<bool> Run(const Ranges::Body& body) {
    return cluster_.Run<bool>(NodeId(1), [&body](Node& node) { return RunOn(&node, &body); });
  }
  static runtime::Task<Result<bool>> RunOn(Node* node, const Ranges::Body* body) {
    NodeRoutes routes(*node);
    Transactions transactions(RangeCluster::HostOf(*node, routes));
    const Instant deadline = node->world().Now() + 60s;
    COT_CO_TRY(co_await transactions.Run("bank", *body, deadline));
    co_return true;
  }

  /// One fault, and its end.
  void Trouble(Random& random) {
    const NodeId one(1 + random.Below(kNodes));
    switch (random.Below(4)) {
      case 0:
        cluster_.Kill(one,
                      random.Chance(0.5) ? runtime::Death::kPowerOff : runtime::Death::kProcess);
        cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(2000)));
        cluster_.Start(one);
        ASSERT_TRUE(cluster_.RunUntil([&] {
          return cluster_.node(one) != nullptr || !cluster_.crash(one).empty() ||
                 cluster_.failure(one).has_value();
        }));
        ASSERT_NE(cluster_.node(one), nullptr)
            << cluster_.crash(one)
            << (cluster_.failure(one) ? Describe(*cluster_.failure(one)) : std::string());
        StartClients(one);
        return;
      case 1:
        ranges_.Cut(one);
        break;
      case 2:
        cluster_.sim().Pause(cluster_.handle(one));
        break;
      default:
        break;  // a quiet time
    }
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(3000)));
    cluster_.sim().HealAll();
    if (cluster_.sim().paused(cluster_.handle(one))) cluster_.sim().Resume(cluster_.handle(one));
  }

  RangeCluster ranges_{GetParam()};
  NodeCluster& cluster_ = ranges_.nodes();
};

}  // namespace coterie::node::testing
