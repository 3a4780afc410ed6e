// When migrations run, and on which node, with a migration that only records its steps.
#include "service/migration/migrations.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "service/txn/testing/range_cluster.h"

namespace coterie::node {
namespace {

class MigrationsSim : public ::testing::Test {
 protected:
  using Steps = std::vector<std::string>;

  void SetUp() override {
    cluster.Start();
    cluster.sim().RunFor(60s);  // the leaders settle
    for (std::uint64_t id = 1; id <= testing::RangeCluster::kNodes; ++id)
      cluster.nodes().On(NodeId(id), [this](Node& node) { return Host(&node); });
    cluster.sim().RunFor(10s);
    ASSERT_EQ(steps.size(), 1U);
    leader = steps.begin()->first;
  }

  void Restart() {
    cluster.nodes().On(leader, [this](Node&) { return RestartOnLeader(); });
    cluster.sim().RunFor(30s);
  }

  std::map<NodeId, Steps> steps;  // where each began
  std::map<NodeId, Migrations*> migrations;
  NodeId leader;
  std::string fails_at = "never";
  testing::RangeCluster cluster{1};

 private:
  runtime::Task<void> RestartOnLeader() {
    migrations.at(leader)->Restart();
    EXPECT_EQ(migrations.at(leader)->Pending().size(), 1U);
    co_return;
  }

  runtime::Task<Result<MigrationStep>> Step(Node* node, std::string from) {
    co_await runtime::Sleep(node->world().executor(), 10ms);
    steps[node->config().id].push_back(from);
    if (from == fails_at) co_return Fail(ErrorCode::kTimedOut);
    co_return MigrationStep{.converted = 1, .next = from == "xx" ? "" : from + 'x'};
  }

  runtime::Task<void> Host(Node* node) {
    testing::NodeRoutes routes(*node);
    Migration migration{
        .name = "test",
        .applies_to = [](const placement::Keyspace& one) { return one.promise.name == "bank"; },
        .step = [this, node](const std::string&,
                             std::string from) { return Step(node, std::move(from)); }};
    Migrations own(node->world(), routes.shards, {std::move(migration)});
    migrations[node->config().id] = &own;
    own.Start();
    runtime::Notification never(node->world().executor());
    co_await never.Wait();
  }
};

// One node makes one pass, and then reads nothing until a restore.
TEST_F(MigrationsSim, RunsOnceOnTheLeaderAndAgainAfterARestore) {
  cluster.sim().RunFor(120s);
  EXPECT_EQ(steps, (std::map<NodeId, Steps>{{leader, {"", "x", "xx"}}}));
  Restart();
  EXPECT_EQ(steps[leader], (Steps{"", "x", "xx", "", "x", "xx"}));
}

// A step that fails is retried in place. When its node dies, the next leader makes a whole pass.
TEST_F(MigrationsSim, ANewLeaderStartsOver) {
  steps.clear();
  fails_at = "x";
  Restart();
  ASSERT_GT(steps[leader].size(), 2U);
  EXPECT_EQ(steps[leader].back(), "x");
  cluster.nodes().Kill(leader);
  steps.clear();
  fails_at = "never";
  ASSERT_TRUE(cluster.nodes().RunUntil(
      [this] { return !steps.empty() && steps.begin()->second.size() == 3; }));
  EXPECT_EQ(steps.begin()->second, (Steps{"", "x", "xx"}));
}

}  // namespace
}  // namespace coterie::node
