// Idle range shards cost no messages and no periodic work in a cluster with many shards, and their
// groups still fail over, catch up, split, move and release the WAL.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "node/shards/group_monitor.h"
#include "node/testing/control_sim.h"
#include "service/txn/testing/ranges_sim.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::ControlSim;

constexpr int kManyShards = 2100;

Task<Status> PutInBank(Node* node, Transactions* transactions, std::vector<std::string> keys,
                       std::string value) {
  const auto put = [&](RangeTransaction& transaction) {
    Status status = Ok();
    for (const std::string& key : keys) {
      if (status) status = transaction.Put(key, value);
    }
    return runtime::Ready(std::move(status));
  };
  COT_CO_TRY(co_await transactions->Run("bank", put, node->world().Now() + 15s));
  co_return Ok();
}

class IdleShards : public testing::RangesSim {
 protected:
  struct Cost {
    std::uint64_t bytes_received = 0;
    std::uint64_t events = 0;
    std::uint64_t samples = 0;
  };

  testing::NodeCluster& nodes() { return cluster_.nodes(); }
  std::vector<Node*> Running() {
    std::vector<Node*> running;
    for (std::uint64_t id = 1; id <= testing::RangeCluster::kNodes; ++id) {
      if (Node* const node = nodes().node(NodeId(id))) running.push_back(node);
    }
    return running;
  }
  void CreateMany(std::uint32_t replicas) {
    keyspace::Promise promise{.name = "many", .partition = keyspace::Partition::kRange};
    promise.replicas = replicas;
    for (int n = 1; n < kManyShards; ++n) promise.split_at.push_back(fmt::format("{:05}", n));
    const Status created = ControlSim::Create(nodes(), NodeId(1), promise);
    ASSERT_TRUE(created.has_value()) << Describe(created.error());
  }
  /// Leaves only `bank`, whose groups keep their sparse timers.
  void BecomeSparse() {
    ASSERT_NO_FATAL_FAILURE(CreateMany(1));
    ASSERT_TRUE(ControlSim::Drop(nodes(), NodeId(1), "many").has_value());
    ASSERT_TRUE(AwaitIdle());
  }
  /// Checks once a second, because the conditions read many groups.
  bool Await(const std::function<bool()>& holds, int seconds = 60) {
    for (; seconds > 0; --seconds) {
      cluster_.sim().RunFor(1s);
      if (holds()) return true;
    }
    return false;
  }
  /// Until `main` is the only active group.
  bool AwaitIdle() {
    return Await([&] {
      return std::ranges::all_of(Running(), [](Node* node) {
        return node->groups().sparse() && node->groups().active().size() == 1;
      });
    });
  }
  Cost Total() {
    Cost cost{.events = cluster_.sim().events()};
    for (Node* const node : Running()) {
      cost.bytes_received +=
          cluster_.sim().traffic(nodes().handle(node->config().id)).bytes_received;
      cost.samples += node->groups().monitor().samples();
    }
    return cost;
  }
  Cost CostOf(Duration time) {
    const Cost before = Total();
    cluster_.sim().RunFor(time);
    const Cost after = Total();
    return {.bytes_received = after.bytes_received - before.bytes_received,
            .events = after.events - before.events,
            .samples = after.samples - before.samples};
  }
  Status Put(NodeId at, const std::vector<std::string>& keys, const std::string& value = "v") {
    return Do(at, [&](Node& node, Transactions& transactions) {
      return PutInBank(&node, &transactions, keys, value);
    });
  }
  placement::ClusterMapPtr Map() { return Running().front()->control().map(); }
  std::vector<RaftReplica*> ReplicasOf(ShardId shard) {
    std::vector<RaftReplica*> replicas;
    for (Node* const node : Running()) {
      if (RaftReplica* const replica = node->raft_replica(shard)) replicas.push_back(replica);
    }
    return replicas;
  }
  /// Every shard of `bank` has one leader, and all its running replicas have applied the same.
  bool BankIsLevel() {
    const placement::ClusterMapPtr map = Map();
    return std::ranges::all_of(map->Find("bank")->shards, [&](const placement::Shard& shard) {
      const std::vector<RaftReplica*> replicas = ReplicasOf(shard.id);
      const auto leads = [](RaftReplica* replica) { return replica->status().leading; };
      const auto level = [&](RaftReplica* replica) {
        return replica->status().applied == replicas.front()->status().last &&
               replica->core().quiesced();
      };
      return std::ranges::count_if(replicas, leads) == 1 && std::ranges::all_of(replicas, level);
    });
  }
  NodeId LeaderOfFirstShard() {
    return ReplicasOf(Map()->Find("bank")->shards.front().id).front()->status().leader;
  }
};

TEST_F(IdleShards, CostNoMessagesTimersOrSamples) {
  cluster_.sim().RunFor(15s);
  const Cost few = CostOf(60s);
  ASSERT_NO_FATAL_FAILURE(CreateMany(3));
  ASSERT_TRUE(AwaitIdle());
  const Cost many = CostOf(60s);
  EXPECT_LE(many.bytes_received, few.bytes_received * 11 / 10);
  EXPECT_LE(many.events, few.events * 11 / 10);
  EXPECT_LT(many.samples, 3U * kManyShards / 5);

  std::int64_t led = 0;
  for (Node* const node : Running()) {
    const std::vector<LogHealth> health = node->groups().log_health();
    EXPECT_EQ(std::ranges::count(health, true, &LogHealth::leaderless), 0);
    const std::int64_t here = std::ranges::count(health, true, &LogHealth::leads);
    const std::string metrics = node->world().metrics().Read().Text();
    EXPECT_TRUE(metrics.contains(fmt::format("\ncoterie_raft_groups_led {}\n", here)));
    EXPECT_TRUE(metrics.contains(fmt::format("\ncoterie_raft_groups {}\n", health.size())));
    led += here;
  }
  EXPECT_EQ(led, kManyShards + 5);  // with `bank`, `main` and the control group

  ASSERT_TRUE(Put(NodeId(1), {"a"}).has_value());
  std::size_t active = 0;
  for (Node* const node : Running()) active += node->groups().active().size() - 1;
  EXPECT_EQ(active, 3U);
}

TEST_F(IdleShards, FailOverAndQuiesceWhileANodeIsAwayAndCatchItUp) {
  ASSERT_NO_FATAL_FAILURE(BecomeSparse());
  for (const bool partitioned : {false, true}) {
    const NodeId away = LeaderOfFirstShard();
    const NodeId other = nodes().Other(away);
    partitioned ? cluster_.Cut(away) : nodes().Kill(away);
    if (!partitioned) ASSERT_TRUE(Await([&] { return BankIsLevel(); }, 15));
    ASSERT_TRUE(Put(other, {"a", "f", "q"}).has_value());
    ASSERT_TRUE(Await([&] { return nodes().node(other)->groups().active().size() == 1; }));
    for (int second = 0; second < 30; ++second) {
      cluster_.sim().RunFor(1s);
      ASSERT_EQ(nodes().node(other)->groups().active().size(), 1U) << second;
    }
    partitioned ? cluster_.sim().HealAll() : nodes().Start(away);
    ASSERT_TRUE(Await([&] { return nodes().node(away) != nullptr && BankIsLevel(); }, 20));
  }
}

TEST_F(IdleShards, ARequestReplacesALeaderThatHasStoppedOnARunningNode) {
  ASSERT_NO_FATAL_FAILURE(BecomeSparse());
  const placement::Shard shard = Map()->Find("bank")->shards.front();
  const NodeId leader = LeaderOfFirstShard();
  const auto stop = [&](Node& node, Transactions&) {
    node.raft_replica(shard.id)->Stop();
    return runtime::Ready(Ok());
  };
  ASSERT_TRUE(Do(leader, stop).has_value());
  const NodeId follower = shard.replicas[shard.replicas[0].node == leader ? 1 : 0].node;
  const Status put = Put(follower, {"a"});
  EXPECT_TRUE(put.has_value()) << Describe(put.error());
}

TEST_F(IdleShards, SplitMergeAndLeaveADrainedNode) {
  ASSERT_NO_FATAL_FAILURE(BecomeSparse());
  ASSERT_TRUE(Put(NodeId(1), {"a", "c", "f", "q"}).has_value());
  for (const auto& [at, merge] : {std::pair("b", false), std::pair("p", true)}) {
    ASSERT_TRUE(AwaitIdle());
    const Status changed = Do(NodeId(1), [&](Node& node, Transactions& transactions) {
      return transactions.ChangeBorder("bank", at, merge, node.world().Now() + 20s);
    });
    ASSERT_TRUE(changed.has_value()) << Describe(changed.error());
  }
  ASSERT_TRUE(AwaitIdle());
  ASSERT_TRUE(ControlSim::Drain(nodes(), NodeId(1), NodeId(2)).has_value());
  ASSERT_TRUE(Await([&] { return !Map()->nodes.contains(NodeId(2)) && BankIsLevel(); }, 120));
  const placement::ClusterMapPtr map = Map();
  for (const placement::Shard& shard : map->Find("bank")->shards) {
    EXPECT_EQ(ControlSim::Voters(nodes(), NodeId(1), shard.id),
              ControlSim::Set(ControlSim::Ids({1, 3, 4})));
  }
  EXPECT_TRUE(Put(NodeId(1), {"a", "c", "f", "q"}).has_value());
}

TEST_F(IdleShards, ReleaseOldSegmentsOfTheWal) {
  ASSERT_NO_FATAL_FAILURE(BecomeSparse());
  ASSERT_TRUE(Put(NodeId(1), {"f", "q"}).has_value());
  constexpr std::uint64_t kSegments = 32;  // of 1 MiB; an idle group may hold twice eight
  const NodeId leader = LeaderOfFirstShard();
  for (std::uint64_t n = 0; n < 2 * kSegments; ++n) {
    ASSERT_TRUE(Put(leader, {"a"}, std::string(512U << 10, 'v')).has_value());
    cluster_.sim().RunFor(2s);
  }
  EXPECT_GE(nodes().node(leader)->wal_stats().bytes, kSegments << 20);
  EXPECT_LE(nodes().node(leader)->wal_stats().segments, 24U);
}

}  // namespace
}  // namespace coterie::node
