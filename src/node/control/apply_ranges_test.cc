// Where range shards begin: what the cluster map takes, and what it refuses.
#include "node/control/apply_ranges.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace coterie::node {
namespace {

class ShardBorders : public ::testing::Test {
 protected:
  ShardBorders() {
    control::Command command;
    for (std::uint64_t n = 1; n <= 3; ++n) {
      control::Node& node = *command.mutable_bootstrap()->add_nodes();
      node.set_id(n);
      node.set_name(fmt::format("n{}", n));
      node.set_peer(fmt::format("10.0.0.{}:7071", n));
    }
    EXPECT_TRUE(ApplyControl(data_, command).changed);
    ToProto(
        keyspace::Promise{
            .name = "bank", .partition = keyspace::Partition::kRange, .split_at = {"m"}},
        command.mutable_create_keyspace());
    EXPECT_TRUE(ApplyControl(data_, command).status.has_value());
  }

  /// "": it is taken.
  std::string Change(const std::string& at, bool merge, const std::string& keyspace = "bank") {
    control::Command command;
    command.mutable_change_border()->set_keyspace(keyspace);
    command.mutable_change_border()->set_at(at);
    command.mutable_change_border()->set_merge(merge);
    const ControlOutcome outcome = ApplyControl(data_, command);
    EXPECT_EQ(outcome.changed, outcome.status.has_value());
    EXPECT_EQ(DecodeControlData(EncodeControlData(data_))->borders, data_.borders);
    return outcome.status ? "" : fmt::to_string(static_cast<int>(outcome.status.error().code));
  }
  void End(ShardId shard) {
    control::Command command;
    command.set_end_border_work(shard.value);
    ApplyControl(data_, command);
  }
  std::string Begins() const {
    std::string text;
    for (const placement::Shard& shard : data_.map.Find("bank")->shards) {
      text += fmt::format("{}'{}'", text.empty() ? "" : " ", shard.begin);
    }
    return text;
  }
  static std::string Of(ErrorCode code) { return fmt::to_string(static_cast<int>(code)); }

  ControlData data_;
};

// A shard that is new is in the map at once; one that goes, until it is taken in.
TEST_F(ShardBorders, ComeAndGo) {
  EXPECT_EQ(Begins(), "'' 'm'");
  const ShardId last = data_.map.Find("bank")->shards.back().id;
  EXPECT_EQ(data_.founders.at(data_.map.Find("bank")->shards.front().id).end, "m");
  EXPECT_EQ(Change("t", false), "");
  EXPECT_EQ(Begins(), "'' 'm' 't'");
  const placement::Shard made = data_.map.Find("bank")->shards.back();
  EXPECT_EQ(made.replicas.size(), 3u);
  EXPECT_EQ(data_.map.FindShard(made.id)->begin, "t");
  EXPECT_TRUE(IsAtWork(data_, made.id));
  EXPECT_TRUE(IsAtWork(data_, last));
  End(made.id);
  EXPECT_FALSE(IsAtWork(data_, last));
  EXPECT_EQ(Change("t", true), "");
  EXPECT_EQ(Begins(), "'' 'm' 't'");
  End(made.id);
  EXPECT_EQ(Begins(), "'' 'm'");
  EXPECT_FALSE(data_.borders.contains(made.id));
}

// Two successive leaders of a new shard may both report the end of its split.
TEST_F(ShardBorders, ARepeatedEndOfASplitDoesNotEndAMerge) {
  ASSERT_EQ(Change("t", false), "");
  const ShardId right = data_.map.Find("bank")->shards.back().id;
  control::Command end_split;
  end_split.set_end_border_work(right.value | kEndsOnlySplit);
  EXPECT_TRUE(ApplyControl(data_, end_split).changed);
  ASSERT_EQ(Change("t", true), "");
  EXPECT_FALSE(ApplyControl(data_, end_split).changed);
  EXPECT_EQ(Begins(), "'' 'm' 't'");
  End(right);
  EXPECT_EQ(Begins(), "'' 'm'");
}

TEST_F(ShardBorders, AreRefused) {
  EXPECT_EQ(Change("t", false, "other"), Of(ErrorCode::kNoKeyspace));
  EXPECT_EQ(Change("t", false, "main"), Of(ErrorCode::kUnimplemented));
  EXPECT_EQ(Change("", false), Of(ErrorCode::kInvalidArgument));
  EXPECT_EQ(Change(std::string(2000, 'x'), false), Of(ErrorCode::kInvalidArgument));
  EXPECT_EQ(Change("m", false), Of(ErrorCode::kInvalidArgument));
  EXPECT_EQ(Change("t", true), Of(ErrorCode::kInvalidArgument));
  EXPECT_EQ(Change("t", false), "");
  EXPECT_EQ(Change("x", false), Of(ErrorCode::kStaleEpoch));  // one thing at a time
  EXPECT_EQ(Change("m", true), Of(ErrorCode::kStaleEpoch));
  EXPECT_EQ(Change("b", false), "");  // of other shards
}

// While a shard is split or merged its replicas stay where they are, unless a machine is gone.
TEST_F(ShardBorders, HoldReplicas) {
  ASSERT_EQ(Change("t", false), "");
  const placement::Shard shard = data_.map.Find("bank")->shards.back();
  control::Command command;
  command.mutable_set_replicas()->set_shard(shard.id.value);
  command.mutable_set_replicas()->set_from_epoch(shard.epoch.value);
  for (std::uint64_t node = 1; node <= 2; ++node) {
    control::Replica& replica = *command.mutable_set_replicas()->add_replicas();
    replica.set_node(node);
    replica.set_phase(1);
  }
  EXPECT_EQ(ApplyControl(data_, command).status.error().code, ErrorCode::kStaleEpoch);
  data_.map.nodes.erase(NodeId(3));
  EXPECT_TRUE(ApplyControl(data_, command).status.has_value());
}

}  // namespace
}  // namespace coterie::node
