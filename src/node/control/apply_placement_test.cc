// The control state machine keeps confined data in its data centers, whatever is proposed.
#include "node/control/apply_placement.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <utility>

#include "base/random.h"
#include "node/control/apply_alter.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/plan.h"

namespace coterie::node {
namespace {

/// n1 to n4 are in dc1, n5 to n8 in dc2, and n9 to n12 in dc3.
class PlacementCommands : public ::testing::Test {
 protected:
  using Placement = keyspace::Placement;

  PlacementCommands() {
    control::Command command;
    for (std::uint64_t id = 1; id <= 12; ++id)
      ToProto(NodeIn(id, fmt::format("dc{}", (id + 3) / 4)),
              command.mutable_bootstrap()->add_nodes());
    EXPECT_EQ(Run(command), "");
    data_.map.active_version = 11;
  }

  static placement::NodeInfo NodeIn(std::uint64_t id, std::string data_center) {
    return {.id = NodeId(id),
            .name = fmt::format("n{}", id),
            .peer = fmt::format("10.0.0.{}:7071", id),
            .data_center = std::move(data_center)};
  }

  /// The message of its error; "": it is applied.
  std::string Run(const control::Command& command) {
    const ControlOutcome outcome = ApplyControl(data_, command);
    return outcome.status ? "" : outcome.status.error().message;
  }
  std::string Create(const keyspace::Promise& promise) {
    control::Command command;
    ToProto(promise, command.mutable_create_keyspace());
    return Run(command);
  }
  std::string CreateRanges(Placement placement) {
    return Create({.name = "k",
                   .partition = keyspace::Partition::kRange,
                   .split_at = {"g", "p"},
                   .placement = std::move(placement)});
  }
  std::string Alter(Placement placement) {
    keyspace::Promise to = ranges().promise;
    to.placement = std::move(placement);
    control::Command command;
    command.mutable_change_setting()->set_keyspace("k");
    command.mutable_change_setting()->set_name(kPromiseSetting);
    command.mutable_change_setting()->set_value(AlterationText(ranges().promise, to));
    return Run(command);
  }
  std::string SetReplicas(const placement::ShardChange& change) {
    control::Command command;
    command.mutable_set_replicas()->set_shard(change.shard.value);
    command.mutable_set_replicas()->set_from_epoch(change.from.value);
    for (const placement::ShardReplica& replica : change.replicas)
      ToProto(replica, command.mutable_set_replicas()->add_replicas());
    return Run(command);
  }
  std::string Drain(std::uint64_t id) {
    control::Command command;
    command.set_drain_node(id);
    return Run(command);
  }
  std::string Merge(const std::string& at) {
    control::Command command;
    command.mutable_change_border()->set_keyspace("k");
    command.mutable_change_border()->set_at(at);
    command.mutable_change_border()->set_merge(true);
    return Run(command);
  }

  /// One round of the planners and of the replicas' reports. False: there was nothing to do.
  bool Step() {
    const std::uint64_t before = data_.map.version;
    placement::ClusterMap placed = data_.map;
    placed.keyspaces.erase(std::string(kMainKeyspace));
    for (const placement::ShardChange& change : placement::NextSteps(placed))
      EXPECT_EQ(SetReplicas(change), "");
    if (const auto command = NonVotersCommand(data_.map)) EXPECT_EQ(Run(*command), "");
    const placement::ShardList shards = ranges().shards;
    for (const placement::Shard& shard : shards) {
      for (const placement::ShardReplica& replica : shard.replicas) {
        control::Command command;
        command.mutable_report_replica()->set_shard(shard.id.value);
        command.mutable_report_replica()->set_epoch(shard.epoch.value);
        command.mutable_report_replica()->set_node(replica.node.value);
        Run(command);
      }
    }
    return data_.map.version != before;
  }
  void Settle() {
    int rounds = 0;
    while (Step()) ASSERT_LT(++rounds, 200);
  }

  const placement::Keyspace& ranges() const { return *data_.map.Find("k"); }
  /// The digits of the data centers of a shard's voters, then of its non-voters: "111+3".
  std::string LayoutOf(std::size_t position) const {
    const placement::Shard& shard = ranges().shards[position];
    std::string text;
    for (const placement::ShardReplica& replica : shard.replicas)
      text += placement::DataCenterOf(data_.map, replica.node).back();
    std::ranges::sort(text);
    if (!shard.non_voters.empty()) text += '+';
    for (const NodeId node : shard.non_voters)
      text += placement::DataCenterOf(data_.map, node).back();
    return text;
  }
  static void ExpectRefusal(const std::string& message, std::string_view part) {
    EXPECT_NE(message.find(part), std::string::npos) << message;
  }

  ControlData data_;
};

TEST_F(PlacementCommands, RefuseWhatCannotBeKept) {
  using keyspace::Replication;
  ExpectRefusal(CreateRanges({.confined_to = {"dc9"}}), "No node is in data center 'dc9'");
  ExpectRefusal(CreateRanges({.confined_to = {"a b"}}), "Invalid data center name");
  ExpectRefusal(CreateRanges({.confined_to = {"dc1"}, .leaders_in = "dc2"}),
                "leaders-in dc2 conflicts");
  ExpectRefusal(CreateRanges({.confined_to = {"dc1"}, .non_voters = {{"dc2", 1}}}),
                "Add dc2 to confine-to");
  ExpectRefusal(CreateRanges({.confined_to = {"dc1"}, .non_voters = {{"dc1", 1}}}),
                "no data center for");
  ExpectRefusal(CreateRanges({.leaders_in = "dc1", .non_voters = {{"dc1", 1}}}), "cannot lead");
  ExpectRefusal(CreateRanges({.non_voters = {{"dc1", 5}}}), "too few for 5 non-voters");
  ExpectRefusal(Create({.name = "k", .replicas = 5, .placement = {.confined_to = {"dc1"}}}),
                "allows 4 nodes");
  ExpectRefusal(
      Create({.name = "k", .replication = Replication::kPaxos, .placement = {.leaders_in = "dc1"}}),
      "needs raft");
  ExpectRefusal(Create({.name = "k",
                        .replication = Replication::kMultiLeader,
                        .placement = {.confined_to = {"dc1"}}}),
                "multi-leader");
  --data_.map.active_version;
  ExpectRefusal(CreateRanges({.confined_to = {"dc1"}}), "Upgrade all nodes");
  EXPECT_EQ(data_.map.Find("k"), nullptr);
}

TEST_F(PlacementCommands, KeepReplicasAndNodesInside) {
  ASSERT_EQ(CreateRanges({.confined_to = {"dc1"}}), "");
  const placement::Shard shard = ranges().shards.front();
  placement::ShardChange outside{shard.id, shard.epoch, shard.replicas};
  outside.replicas.push_back({.node = NodeId(5), .phase = placement::Phase::kJoining});
  ExpectRefusal(SetReplicas(outside), "allows no replica on node 'n5'");
  control::Command command;
  control::SetNonVoters::Change& non_voter = *command.mutable_set_non_voters()->add_changes();
  non_voter.set_shard(shard.id.value);
  non_voter.set_from_epoch(shard.epoch.value);
  non_voter.add_nodes(5);
  EXPECT_NE(Run(command), "");
  ToProto(NodeIn(shard.replicas.front().node.value, "dc2"),
          command.mutable_add_node()->mutable_node());
  ExpectRefusal(Run(command), "stays in data center 'dc1'");
  EXPECT_EQ(Drain(1), "");
  ExpectRefusal(Drain(2), "needs 3 nodes for its placement");
  EXPECT_EQ(Drain(5), "");
}

TEST_F(PlacementCommands, MoveTheReplicasOfAnAlteredKeyspace) {
  ASSERT_EQ(CreateRanges({}), "");
  EXPECT_EQ(LayoutOf(0), "123");
  ASSERT_EQ(Alter({.confined_to = {"dc2", "dc3"}, .non_voters = {{"dc3", 2}}}), "");
  Settle();
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(LayoutOf(i), "222+33");
  ASSERT_EQ(Alter({.confined_to = {"dc1", "dc3"}, .leaders_in = "dc3"}), "");
  Settle();
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(LayoutOf(i), "133");
  ASSERT_EQ(Alter({}), "");
  Settle();
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(LayoutOf(i), "123");
}

TEST_F(PlacementCommands, GiveASpanItsOwnPlacement) {
  ASSERT_EQ(CreateRanges({.confined_to = {"dc1", "dc2"}}), "");
  const Placement second{.confined_to = {"dc2"}};
  ExpectRefusal(Run(PlaceSpanCommand("k", "g", "h", second)), "shard boundaries");
  ExpectRefusal(Run(PlaceSpanCommand("k", "g", "p", Placement{.confined_to = {"dc3"}})),
                "conflicts with");
  ASSERT_EQ(Run(PlaceSpanCommand("k", "g", "", second)), "");
  EXPECT_FALSE(placement::IsSpanWithinConfinement(data_.map, ranges(), "g", "p"));
  ExpectRefusal(Merge("p"), "being moved into its data centers");
  Settle();
  EXPECT_TRUE(placement::IsSpanWithinConfinement(data_.map, ranges(), "", ""));
  EXPECT_EQ(LayoutOf(1), "222");
  ExpectRefusal(Merge("g"), "different placements");
  ExpectRefusal(Alter({.confined_to = {"dc1"}}), "its own placement");
  // A span that names no confinement has the keyspace's.
  ASSERT_EQ(Run(PlaceSpanCommand("k", "g", "p", Placement{.leaders_in = "dc1"})), "");
  EXPECT_EQ(ranges().shards[1].placement->confined_to, ranges().promise.placement.confined_to);
  ASSERT_EQ(Run(PlaceSpanCommand("k", "g", "", std::nullopt)), "");
  EXPECT_FALSE(ranges().shards[2].placement);
}

// Nodes join, drain and are removed at any step of the moves that earlier changes have caused.
TEST_F(PlacementCommands, NoSequenceOfChangesTakesACopyOutside) {
  ASSERT_EQ(CreateRanges({.confined_to = {"dc1", "dc3"}, .non_voters = {{"dc3", 1}}}), "");
  const ControlData first = data_;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    data_ = first;
    Random random(seed);
    for (int step = 0; step < 60; ++step) {
      control::Command command;
      const std::uint64_t some = 1 + random.Below(data_.map.next_node - 1);
      if (random.Chance(0.3)) {
        placement::NodeInfo info =
            NodeIn(data_.map.next_node, fmt::format("dc{}", 1 + random.Below(3)));
        info.id = NodeId();
        ToProto(info, command.mutable_add_node()->mutable_node());
      } else if (random.Chance(0.5)) {
        command.set_drain_node(some);
      } else {
        command.set_remove_node(some);
      }
      Run(command);
      Step();
      ASSERT_TRUE(placement::IsSpanWithinConfinement(data_.map, ranges(), "", "")) << seed;
    }
    Settle();
    const bool has_non_voters = placement::CountOpenNodes(data_.map, "dc3") > 0;
    for (std::size_t i = 0; i < 3; ++i)
      EXPECT_EQ(LayoutOf(i), has_non_voters ? "111+3" : "111") << seed;
  }
}

}  // namespace
}  // namespace coterie::node
