#include "node/control/voters.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>

#include "node/control/large_cluster.h"
#include "placement/map_tree.h"

namespace coterie::node {
namespace {

class VotersTest : public ::testing::Test {
 protected:
  VotersTest() {
    control::Command command;
    control::Node& first = *command.mutable_bootstrap()->add_nodes();
    first.set_id(1);
    first.set_name("n1");
    first.set_peer("10.0.0.1:1");
    first.set_data_center("a");
    EXPECT_TRUE(ApplyControl(data_, command).changed);
    Raise(10);
  }
  void Raise(std::uint32_t version) {
    control::Command command;
    command.set_raise_version(version);
    EXPECT_TRUE(ApplyControl(data_, command).changed);
  }
  Status Join(std::size_t count, const std::string& data_center = "a",
              const std::string& rack = "") {
    for (; count > 0; --count) {
      control::Command command;
      control::Node& node = *command.mutable_add_node()->mutable_node();
      node.set_name("n" + std::to_string(data_.map.next_node));
      node.set_peer("10.0.0.1:" + std::to_string(data_.map.next_node));
      node.set_data_center(data_center);
      node.set_failure_domain(rack);
      COT_TRY(ApplyControl(data_, command).status);
    }
    return Ok();
  }
  Status SetLarge(const std::string& value) {
    control::Command command;
    command.mutable_change_setting()->set_name(kLargeClusterSetting);
    command.mutable_change_setting()->set_value(value);
    return ApplyControl(data_, command).status;
  }
  using Spread = std::map<std::string, int>;
  Spread VotersByDataCenter() const {
    Spread spread;
    for (const NodeId id : placement::VotersOf(data_.map))
      ++spread[data_.map.nodes.at(id).data_center];
    return spread;
  }

  ControlData data_;
};

TEST_F(VotersTest, The101stNodeNeedsVersion11AndMakesTheClusterLarge) {
  ASSERT_TRUE(Join(kNodesMax - 1).has_value());
  EXPECT_EQ(Join(1).error().message, "a cluster has at most 100 nodes");
  Raise(11);
  EXPECT_FALSE(data_.map.large);
  ASSERT_TRUE(Join(1).has_value());
  EXPECT_TRUE(data_.map.large);
  ASSERT_TRUE(Join(kLargeNodesMax - data_.map.nodes.size()).has_value());
  EXPECT_EQ(Join(1).error().message, "a cluster has at most 2000 nodes");
  EXPECT_EQ(placement::VotersOf(data_.map).size(), kVotersMax);
}

TEST_F(VotersTest, Version12StartsTheTreeEarlierButOnlyAtAJoin) {
  ASSERT_TRUE(Join(kSmallClusterNodesMax - 1).has_value());
  const ControlData before = data_;
  Raise(12);
  EXPECT_FALSE(data_.map.large);
  ASSERT_TRUE(Join(1).has_value());
  EXPECT_TRUE(data_.map.large);
  data_ = before;
  ASSERT_TRUE(Join(1).has_value());
  Raise(12);
  control::Command announce;
  control::Node& first = *announce.mutable_add_node()->mutable_node();
  first.set_id(1);
  first.set_peer("10.0.0.2:1");
  ASSERT_TRUE(ApplyControl(data_, announce).changed);
  EXPECT_FALSE(data_.map.large);
  ASSERT_TRUE(Join(1).has_value());
  EXPECT_TRUE(data_.map.large);
}

TEST_F(VotersTest, Version12SpreadsTheVotersOfASmallCluster) {
  ASSERT_TRUE(Join(6, "a").has_value());
  ASSERT_TRUE(Join(3, "b").has_value());
  Raise(12);
  EXPECT_EQ(VotersByDataCenter(), (Spread{{"a", 4}, {"b", 3}}));
  ASSERT_TRUE(Join(3, "c").has_value());
  EXPECT_EQ(VotersByDataCenter(), (Spread{{"a", 3}, {"b", 2}, {"c", 2}}));
}

TEST_F(VotersTest, VotersSpreadOverRacksAndLeaveDeadNodes) {
  Raise(12);
  ASSERT_TRUE(Join(6, "a", "r1").has_value());
  ASSERT_TRUE(Join(4, "a", "r2").has_value());
  const auto voters = [this] {
    std::set<std::uint64_t> ids;
    for (const NodeId id : placement::VotersOf(data_.map)) ids.insert(id.value);
    return ids;
  };
  EXPECT_EQ(voters(), (std::set<std::uint64_t>{1, 2, 3, 4, 8, 9, 10}));
  control::Command mark;
  mark.set_mark_node_dead(9);
  ASSERT_TRUE(ApplyControl(data_, mark).changed);
  EXPECT_EQ(voters(), (std::set<std::uint64_t>{1, 2, 3, 4, 8, 10, 11}));
}

TEST_F(VotersTest, TheSettingCannotBeUndone) {
  Raise(11);
  ASSERT_TRUE(SetLarge("").has_value());
  EXPECT_FALSE(data_.map.large);
  ASSERT_TRUE(SetLarge("yes").has_value());
  EXPECT_TRUE(SetLarge("yes").has_value());
  EXPECT_EQ(SetLarge("").error().code, ErrorCode::kInvalidArgument);
  EXPECT_TRUE(data_.map.large);
}

TEST_F(VotersTest, ASmallClusterSpreadsOnlyVacanciesAndALargeOneAllVoters) {
  Raise(11);
  ASSERT_TRUE(Join(8, "a").has_value());
  ASSERT_TRUE(Join(4, "b").has_value());
  ASSERT_TRUE(Join(1, "c").has_value());
  EXPECT_EQ(VotersByDataCenter(), (Spread{{"a", 7}}));
  control::Command drain;
  drain.set_drain_node(2);
  ASSERT_TRUE(ApplyControl(data_, drain).changed);
  EXPECT_EQ(VotersByDataCenter(), (Spread{{"a", 6}, {"b", 1}}));
  ASSERT_TRUE(SetLarge("yes").has_value());
  EXPECT_EQ(VotersByDataCenter(), (Spread{{"a", 3}, {"b", 3}, {"c", 1}}));
  ASSERT_TRUE(Join(3, "c").has_value());
  EXPECT_EQ(VotersByDataCenter(), (Spread{{"a", 3}, {"b", 2}, {"c", 2}}));
}

}  // namespace
}  // namespace coterie::node
