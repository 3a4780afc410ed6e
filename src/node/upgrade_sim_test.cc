// Holding the active format version, going back to the previous release, and finalizing.

#include <gtest/gtest.h>

#include <cstdint>

#include "node/control/operator_control.h"
#include "node/testing/node_cluster.h"

namespace coterie::node {
namespace {

runtime::Task<Result<bool>> HoldOrFinalize(Node* node, bool hold) {
  const Instant deadline = node->world().Now() + 20s;
  if (hold) {
    COT_CO_TRY(co_await node->operators().HoldVersion(deadline));
  } else {
    COT_CO_TRY(co_await node->operators().FinalizeUpgrade(deadline));
  }
  co_return true;
}

class UpgradeSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  UpgradeSim() {
    cluster_.StartAll();
    EXPECT_TRUE(IsActiveEverywhere(kPreviousVersion));
  }

  void Install(std::uint64_t node, std::uint32_t version) {
    cluster_.Kill(NodeId(node));
    cluster_.config(NodeId(node)).version = version;
    cluster_.Start(NodeId(node));
    EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.node(NodeId(node)) != nullptr; }));
  }
  void InstallEverywhere(std::uint32_t version) {
    for (std::uint64_t node = 1; node <= 3; ++node) {
      Install(node, version);
      cluster_.sim().RunFor(3s);
    }
    cluster_.sim().RunFor(10s);
  }
  bool IsActiveEverywhere(std::uint32_t version) {
    return cluster_.RunUntil([&] {
      for (std::uint64_t id = 1; id <= 3; ++id) {
        Node* node = cluster_.node(NodeId(id));
        if (node == nullptr || node->control().map()->active_version != version) return false;
      }
      return true;
    });
  }
  Result<bool> Hold() {
    return cluster_.Run<bool>(NodeId(1), [](Node& node) { return HoldOrFinalize(&node, true); });
  }
  Result<bool> Finalize() {
    return cluster_.Run<bool>(NodeId(1), [](Node& node) { return HoldOrFinalize(&node, false); });
  }
  std::uint32_t Held(std::uint64_t node) {
    return cluster_.node(NodeId(node))->operators().held_version();
  }

  testing::NodeCluster cluster_{GetParam(), 3,
                                [](NodeConfig& config) { config.version = kPreviousVersion; }};
};
INSTANTIATE_TEST_SUITE_P(Seeds, UpgradeSim, ::testing::Range<std::uint64_t>(1, 5));

TEST_P(UpgradeSim, AHeldVersionAllowsARollbackUntilItIsFinalized) {
  Install(1, kNewestVersion);
  cluster_.sim().RunFor(3s);
  ASSERT_TRUE(Hold().has_value());
  const Result<bool> early = Finalize();
  ASSERT_FALSE(early.has_value());
  EXPECT_EQ(early.error().code, ErrorCode::kInvalidArgument);
  for (const std::uint32_t version : {kNewestVersion, kPreviousVersion, kNewestVersion}) {
    InstallEverywhere(version);
    ASSERT_TRUE(IsActiveEverywhere(kPreviousVersion));
    ASSERT_TRUE(cluster_.Put(NodeId(2), "key", "value").has_value());
  }
  ASSERT_TRUE(Finalize().has_value());
  ASSERT_TRUE(IsActiveEverywhere(kNewestVersion));
  EXPECT_EQ(Held(2), 0U);
}

TEST_P(UpgradeSim, AHoldInOneConfigurationBindsEveryLeader) {
  cluster_.config(NodeId(1)).hold_version = kPreviousVersion;
  InstallEverywhere(kNewestVersion);
  ASSERT_TRUE(IsActiveEverywhere(kPreviousVersion));
  EXPECT_EQ(Held(3), kPreviousVersion);
  ASSERT_TRUE(Finalize().has_value());
  ASSERT_TRUE(IsActiveEverywhere(kNewestVersion));
  EXPECT_EQ(Held(1), 0U);  // although its configuration still has the setting
}

TEST_P(UpgradeSim, AHoldThatRacesWithTheLastNodeSucceedsOnlyIfItHolds) {
  Install(1, kNewestVersion);
  Install(2, kNewestVersion);
  cluster_.sim().RunFor(5s);
  Install(3, kNewestVersion);
  cluster_.sim().RunFor((GetParam() - 1) * 300ms);
  const bool held = Hold().has_value() && Held(1) == kPreviousVersion;
  cluster_.sim().RunFor(10s);
  EXPECT_TRUE(IsActiveEverywhere(held ? kPreviousVersion : kNewestVersion));
}

}  // namespace
}  // namespace coterie::node
