// Large clusters of whole nodes in the simulated world: the switch, map followers under faults, and
// changes of the voters.

#include <gtest/gtest.h>

#include <array>

#include "node/control/large_cluster.h"
#include "node/control/operator_control.h"
#include "node/testing/control_sim.h"
#include "node/testing/lost_log.h"
#include "placement/map_tree.h"

namespace coterie::node {
namespace {

using placement::ClusterMap;
using testing::ControlSim;
using testing::NodeCluster;

/// Seven founders, each in its own data center, and further nodes in that of node 1. So nodes 8 to
/// 15 are children of node 1, and nodes from 16 on are children of node 8.
class MapFeedSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  MapFeedSim()
      : cluster(GetParam(), 7,
                [](NodeConfig& config) { config.data_center = "dc-" + config.name; }) {}

  void Begin(std::uint64_t size) {
    cluster.StartAll();
    all = ControlSim::Ids({1, 2, 3, 4, 5, 6, 7});
    ASSERT_TRUE(AllHave([](const ClusterMap& map) {
      return MayBeLarge(map) && std::ranges::none_of(map.nodes, [](const auto& node) {
               return node.second.data_center.empty();
             });
    }));
    Grow(size);
    ASSERT_TRUE(cluster.Put(NodeId(1), "key", "value").has_value());
  }
  void Grow(std::uint64_t size) {
    while (all.size() < size) {
      const NodeId id(all.size() + 1);
      all.push_back(id);
      cluster.AddJoiner(id);
      cluster.Start(id);
      ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(id) != nullptr; }));
    }
    ASSERT_TRUE(AllHave([&](const ClusterMap& map) { return map.nodes.size() == size; }));
  }
  Status Set(NodeId at, const std::string& name, const std::string& value) {
    auto done = cluster.Run<bool>(at, [name, value](Node& node) {
      return ControlSim::Done(node.operators().Set({"", name}, value, node.world().Now() + 20s));
    });
    return done ? Ok() : Status(std::unexpected(done.error()));
  }
  void MakeLarge() {
    ASSERT_TRUE(Set(NodeId(1), kLargeClusterSetting, "yes").has_value());
    ASSERT_TRUE(AllHave([](const ClusterMap& map) { return map.large; }));
    ASSERT_TRUE(Settled());
  }
  Status Newest(NodeId at) {
    return ControlSim::Ask(cluster, at,
                           [](Control& control, Instant until) { return control.Newest(until); });
  }
  std::vector<NodeId> Running() {
    std::vector<NodeId> running = all;
    std::erase_if(running, [&](NodeId id) { return !cluster.sim().running(cluster.handle(id)); });
    return running;
  }
  bool AllHave(const std::function<bool(const ClusterMap&)>& holds, Duration limit = 60s) {
    return Await(
        [&] {
          return std::ranges::all_of(Running(), [&](NodeId id) {
            const auto map = ControlSim::MapOf(cluster, id);
            return map->version != 0 && holds(*map);
          });
        },
        limit);
  }
  bool Await(const std::function<bool()>& done, Duration limit = 60s) {
    for (const Instant until = cluster.sim().Now() + limit; !done(); cluster.sim().RunFor(20ms)) {
      if (cluster.sim().Now() >= until) return false;
    }
    return true;
  }
  /// The voters' groups have no other members, and followers have no data of either group.
  bool IsSettled(NodeId id) {
    Node* const node = cluster.node(id);
    if (node == nullptr || !node->ready()) return false;
    const auto map = node->control().map();
    const bool follows = placement::IsMapFollower(*map, id);
    if (!map->large || node->serves_main() == follows) return false;
    return std::ranges::all_of(std::array{kControlShard, kMainShard}, [&](ShardId shard) {
      const raft::Raft& core = node->raft_replica(shard)->core();
      if (follows) return core.last_index() == LogIndex() && cluster.Value(id, "key").empty();
      return core.configuration().learners.empty() &&
             ControlSim::Voters(cluster, id, shard) == ControlSim::Set(placement::VotersOf(*map));
    });
  }
  bool Settled() {
    return Await(
        [&] { return std::ranges::all_of(Running(), [&](NodeId id) { return IsSettled(id); }); });
  }
  std::string SettingAt(NodeId id, const std::string& name) {
    const PolicyPtr policy = cluster.node(id)->operators().policy();
    const auto found = policy->settings.find({"", name});
    return found == policy->settings.end() ? "" : found->second;
  }
  std::uint64_t BytesReceived(NodeId id) {
    return cluster.sim().traffic(cluster.handle(id)).bytes_received;
  }

  NodeCluster cluster;
  std::vector<NodeId> all;
};

TEST_P(MapFeedSim, LearnersBecomeFollowersEvenIfTheyMissTheSwitch) {
  ASSERT_NO_FATAL_FAILURE(Begin(10));
  ASSERT_TRUE(Await([&] { return cluster.Value(NodeId(10), "key") == "value"; }));
  cluster.Kill(NodeId(10), runtime::Death::kPowerOff);
  const auto load = ControlSim::StartLoad(cluster, NodeId(2), "k");
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  ControlSim::EndLoad(cluster, load, ControlSim::Ids({1, 7}));
  cluster.Start(NodeId(10));
  ASSERT_TRUE(Settled());

  const NodeId follower(10);
  ASSERT_TRUE(ControlSim::Create(cluster, follower, ControlSim::Raft("ledger")).has_value());
  EXPECT_NE(ControlSim::MapOf(cluster, follower)->Find("ledger"), nullptr);
  const Status twice = ControlSim::Create(cluster, follower, ControlSim::Raft("ledger"));
  EXPECT_EQ(twice.error().code, ErrorCode::kKeyspaceExists);
  EXPECT_EQ(twice.error().outcome, Outcome::kNotApplied);
  EXPECT_EQ(cluster.node(follower)->control().leader().node,
            ControlSim::LeaderOf(cluster, all, kControlShard));
  EXPECT_EQ(cluster.node(follower)->ordered().kv(kMainShard), nullptr);

  // The map is durable on the follower itself.
  const std::uint64_t version = ControlSim::MapOf(cluster, follower)->version;
  for (const NodeId id : all) cluster.Kill(id, runtime::Death::kPowerOff);
  cluster.Start(follower);
  ASSERT_TRUE(Await([&] { return cluster.node(follower) != nullptr; }));
  EXPECT_GE(ControlSim::MapOf(cluster, follower)->version, version);
  EXPECT_FALSE(cluster.node(follower)->ready());
  EXPECT_EQ(Newest(follower).error().code, ErrorCode::kNoLeader);
  const Status refused = ControlSim::Drop(cluster, follower, "ledger");
  EXPECT_EQ(refused.error().code, ErrorCode::kNoLeader);
  EXPECT_EQ(refused.error().outcome, Outcome::kNotApplied);
  for (const NodeId id : all) {
    if (id != follower) cluster.Start(id);
  }
  EXPECT_TRUE(Settled());
}

TEST_P(MapFeedSim, BarriersAreLinearizableWhileUpstreamsFail) {
  ASSERT_NO_FATAL_FAILURE(Begin(7));
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  ASSERT_NO_FATAL_FAILURE(Grow(18));
  ASSERT_TRUE(Settled());
  const NodeId parent(8);
  const NodeId leaf(18);
  ASSERT_EQ(placement::UpstreamsOf(*ControlSim::MapOf(cluster, leaf), leaf).front(), parent);
  int writes = 0;
  const auto write_and_read = [&] {
    const std::string value = std::to_string(++writes);
    ASSERT_TRUE(Set(NodeId(3), "counter", value).has_value());
    const Status newest = Newest(leaf);
    ASSERT_TRUE(newest.has_value()) << Describe(newest.error());
    ASSERT_EQ(SettingAt(leaf, "counter"), value);
  };
  for (int i = 0; i < 15; ++i) ASSERT_NO_FATAL_FAILURE(write_and_read());

  // The parent still responds to its children, and has nothing new for them.
  for (const NodeId id : all) {
    if (id.value < 16 && id != parent)
      cluster.sim().CutBoth(cluster.handle(parent), cluster.handle(id));
  }
  for (int i = 0; i < 3; ++i) ASSERT_NO_FATAL_FAILURE(write_and_read());
  cluster.sim().HealAll();
  ASSERT_TRUE(Settled());

  for (const std::uint64_t id : {1, 8, 9, 10}) cluster.Kill(NodeId(id), runtime::Death::kPowerOff);
  cluster.sim().RunFor(5s);  // for an election
  for (int i = 0; i < 3; ++i) ASSERT_NO_FATAL_FAILURE(write_and_read());
  EXPECT_TRUE(Settled());
}

TEST_P(MapFeedSim, ALargeStateArrivesInPartsAndAChangeAsADelta) {
  ASSERT_NO_FATAL_FAILURE(Begin(7));
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  constexpr std::size_t kBytes = 600'000;
  placement::NodeInfo absent{.name = "absent", .peer = "10.0.9.9:7071"};
  absent.addresses["padding"] = std::string(kBytes, 'x');
  absent.data_center = "dc-n2";
  cluster.AddJoiner(NodeId(8));
  cluster.Start(NodeId(8));
  all.emplace_back(8);
  ASSERT_TRUE(Settled());
  ASSERT_TRUE(cluster
                  .Run<NodeId>(NodeId(8),
                               [absent](Node& node) {
                                 return node.control().AddNode(absent, node.world().Now() + 20s);
                               })
                  .has_value());
  const NodeId late(10);
  cluster.AddJoiner(late);
  cluster.Start(late);
  all.push_back(late);
  ASSERT_TRUE(Settled());
  ASSERT_TRUE(Newest(late).has_value());
  EXPECT_TRUE(ControlSim::MapOf(cluster, late)->nodes ==
              ControlSim::MapOf(cluster, NodeId(1))->nodes);
  const std::uint64_t before = BytesReceived(late);
  ASSERT_TRUE(Set(late, "counter", "1").has_value());
  EXPECT_EQ(SettingAt(late, "counter"), "1");
  EXPECT_LT(BytesReceived(late) - before, kBytes / 100);
}

TEST_P(MapFeedSim, FollowersReplaceVotersAndRemovedFollowersStop) {
  ASSERT_NO_FATAL_FAILURE(Begin(11));
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  const NodeId asked(11);
  const NodeId leader = ControlSim::LeaderOf(cluster, all, kControlShard);
  const NodeId writer = cluster.Other(leader);
  const NodeId lost = cluster.Other(leader, writer);
  const auto load = ControlSim::StartLoad(cluster, writer, "k");
  ASSERT_TRUE(ControlSim::Drain(cluster, asked, leader).has_value());
  ASSERT_TRUE(Await([&] { return cluster.failure(leader).has_value(); }));
  EXPECT_EQ(cluster.failure(leader)->code, ErrorCode::kRemovedNode);
  std::erase(all, leader);
  ASSERT_TRUE(Settled());
  ControlSim::EndLoad(cluster, load, {NodeId(8)});

  cluster.Kill(lost, runtime::Death::kPowerOff);
  cluster.sim().RunFor(5s);  // for an election
  ASSERT_TRUE(ControlSim::Remove(cluster, asked, lost).has_value());
  ASSERT_TRUE(AllHave([&](const ClusterMap& map) { return !map.nodes.contains(lost); }));
  ASSERT_TRUE(Settled());
  ASSERT_TRUE(cluster.ReadBarrier(NodeId(9)).has_value());
  EXPECT_EQ(cluster.Value(NodeId(9), "key"), "value");

  ASSERT_TRUE(ControlSim::Remove(cluster, asked, NodeId(10)).has_value());
  ASSERT_TRUE(Await([&] { return cluster.failure(NodeId(10)).has_value(); }));
  EXPECT_EQ(cluster.failure(NodeId(10))->code, ErrorCode::kRemovedNode);
}

TEST_P(MapFeedSim, AVoterThatIsReplacedWhileDownFollowsAndCanVoteAgain) {
  ASSERT_NO_FATAL_FAILURE(Begin(7));
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  ASSERT_NO_FATAL_FAILURE(Grow(8));
  const auto votes = [](std::uint64_t id) {
    return [id](const ClusterMap& map) { return !placement::IsMapFollower(map, NodeId(id)); };
  };
  const auto relabel = [&](std::uint64_t id, const std::string& data_center) {
    cluster.Kill(NodeId(id), runtime::Death::kProcess);
    cluster.config(NodeId(id)).data_center = data_center;
    cluster.Start(NodeId(id));
  };
  // Nodes 6 and 7 share a data center, so node 7 gives way to a node in an eighth one.
  relabel(6, "dc-n7");
  ASSERT_TRUE(AllHave(
      [](const ClusterMap& map) { return map.nodes.at(NodeId(6)).data_center == "dc-n7"; }));
  cluster.Kill(NodeId(7), runtime::Death::kPowerOff);
  relabel(8, "dc-n8");
  ASSERT_TRUE(AllHave(votes(8)));
  ASSERT_TRUE(Settled());
  cluster.Start(NodeId(7));
  ASSERT_TRUE(AllHave(votes(8)));
  ASSERT_TRUE(Settled());
  EXPECT_FALSE(cluster.node(NodeId(7))->serves_main());

  ASSERT_TRUE(ControlSim::Drain(cluster, NodeId(7), NodeId(5)).has_value());
  std::erase(all, NodeId(5));
  ASSERT_TRUE(AllHave(votes(7)));
  ASSERT_TRUE(Settled());
  ASSERT_TRUE(cluster.ReadBarrier(NodeId(7)).has_value());
  EXPECT_EQ(cluster.Value(NodeId(7), "key"), "value");
}

TEST_P(MapFeedSim, AFollowerRecoversFromALostLog) {
  ASSERT_NO_FATAL_FAILURE(Begin(8));
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  const NodeId follower(8);
  ASSERT_TRUE(ControlSim::Create(cluster, follower, ControlSim::Raft("ledger", 7)).has_value());
  cluster.sim().RunFor(3s);
  cluster.Kill(follower, runtime::Death::kPowerOff);
  testing::RotTail(testing::DiskOf(cluster, follower), 2);
  cluster.Start(follower);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(follower) != nullptr; }));
  ASSERT_TRUE(cluster.node(follower)->lost_memory().lost());
  EXPECT_TRUE(Await([&] { return !cluster.node(follower)->lost_memory().lost(); }));
  EXPECT_TRUE(Settled());
}

// Node 8 is the parent of node 16. It may publish only what it has stored, and must not hold up
// the node below it.
TEST_P(MapFeedSim, AFollowerWithAFullDiskFallsBehindAlone) {
  ASSERT_NO_FATAL_FAILURE(Begin(7));
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  ASSERT_NO_FATAL_FAILURE(Grow(16));
  ASSERT_TRUE(Settled());
  const NodeId full(8);
  const NodeId child(16);
  constexpr std::uint64_t kCapacity = std::uint64_t{1} << 30U;
  cluster.sim().SetDisk(cluster.handle(full),
                        {.capacity_bytes = kCapacity, .others_bytes = kCapacity});
  for (const std::string value : {"1", "2", "3"}) {
    ASSERT_TRUE(Set(NodeId(3), "counter", value).has_value());
    EXPECT_TRUE(Await([&] { return SettingAt(child, "counter") == value; }, 25s)) << value;
  }
  ASSERT_NE(cluster.node(full), nullptr);
  EXPECT_EQ(SettingAt(full, "counter"), "");
  EXPECT_FALSE(Newest(full).has_value());
  EXPECT_TRUE(cluster.node(full)->world().conditions().Holds(ConditionKind::kDiskFull));

  cluster.sim().SetDisk(cluster.handle(full), {});
  ASSERT_TRUE(Await([&] { return SettingAt(full, "counter") == "3"; }));
  EXPECT_TRUE(Await(
      [&] { return !cluster.node(full)->world().conditions().Holds(ConditionKind::kDiskFull); }));
  for (const NodeId id : all) cluster.Kill(id, runtime::Death::kPowerOff);
  cluster.Start(full);
  ASSERT_TRUE(Await([&] { return cluster.node(full) != nullptr; }));
  EXPECT_EQ(SettingAt(full, "counter"), "3");
}

TEST_P(MapFeedSim, TheVersionRisesOnlyAfterTheLastFollowerIsUpgraded) {
  ASSERT_NO_FATAL_FAILURE(Begin(9));
  ASSERT_NO_FATAL_FAILURE(MakeLarge());
  const auto upgrade = [&](NodeId id) {
    cluster.Kill(id, runtime::Death::kProcess);
    cluster.config(id).version = kNewestVersion + 1;
    cluster.Start(id);
  };
  for (const NodeId id : all) {
    if (id != NodeId(8)) upgrade(id);
  }
  const auto raised = [](const ClusterMap& map) { return map.active_version > kNewestVersion; };
  EXPECT_FALSE(AllHave(raised, 25s));
  EXPECT_FALSE(raised(*ControlSim::MapOf(cluster, NodeId(1))));
  upgrade(NodeId(8));
  EXPECT_TRUE(AllHave(raised));
}

INSTANTIATE_TEST_SUITE_P(Seeds, MapFeedSim, ::testing::Values(1, 2));

}  // namespace
}  // namespace coterie::node
