// Whole nodes in three data centers that are 80 ms apart: what requests cost, what survives the
// loss of a data center, and that confined data reaches no disk elsewhere.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clock/wall_interval.h"
#include "consensus/raft/configuration.h"
#include "net/http_call.h"
#include "node/control/control.h"
#include "node/ordered/raft_replica.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/survival.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

constexpr Duration kWideAreaRoundTrip = 80ms;

class RegionCluster {
 public:
  /// `layout` has the digit of each node's data center. The last node must stay up.
  RegionCluster(std::uint64_t seed, const std::string& layout)
      : observer_(layout.size()),
        cluster_(seed, static_cast<int>(layout.size()), [&layout](node::NodeConfig& config) {
          config.security.insecure = true;
          config.data_center = fmt::format("dc{}", layout[config.id.value - 1]);
        }) {
    SetDistances();
    cluster_.StartAll();
    Await("all nodes know the data centers", [&] {
      return cluster_.servers().size() == layout.size() && AllKnow([](const auto& map) {
               return !map.nodes.empty() &&
                      placement::CountOpenNodes(map, placement::kDefaultDataCenter) == 0;
             });
    });
  }

  testing::Cluster& nodes() { return cluster_; }
  placement::ClusterMapPtr map() {
    return cluster_.servers().at(observer_)->node().control().map();
  }
  const std::string& DataCenterOf(NodeId id) { return cluster_.config(id).data_center; }

  /// The new node is in the first node's data center.
  void Join(NodeId id) {
    cluster_.Join(id);
    SetDistances();
  }

  void Await(std::string_view what, const std::function<bool()>& done) {
    for (int i = 0; i < 1200 && !done() && !::testing::Test::HasFailure(); ++i) {
      cluster_.sim().RunFor(100ms);
      if (watch_) watch_();
    }
    EXPECT_TRUE(done()) << what << "; the last response: " << last_;
  }
  /// Await calls this ten times in each simulated second.
  void Watch(std::function<void()> watch) { watch_ = std::move(watch); }

  /// Whether the admin API of the node accepts the request.
  bool Admin(NodeId at, std::string method, std::string path, std::string body = {}) {
    const net::HttpRequest request{
        .method = std::move(method), .path = std::move(path), .body = std::move(body)};
    bool accepted = false;
    cluster_.Ask([&](runtime::World& world) { return AskAdmin(&world, at, request, &accepted); });
    return accepted;
  }
  void Insist(const std::string& method, const std::string& path, const std::string& body = {}) {
    bool accepted = false;
    Await(path, [&] { return accepted = accepted || Admin(observer_, method, path, body); });
  }
  /// The replies to the commands.
  const std::string& Redis(NodeId at, const std::string& keyspace, const std::string& commands) {
    cluster_.Ask([&](runtime::World& world) {
      return testing::AskRedis(&world, HostOf(at),
                               fmt::format("COTERIE USE {}\r\n{}\r\n", keyspace, commands), &last_);
    });
    return last_;
  }
  bool Set(NodeId at, const std::string& keyspace, const std::string& key,
           const std::string& value) {
    return Redis(at, keyspace, fmt::format("SET {} {}", key, value)) == "+OK\r\n+OK\r\n+OK\r\n";
  }
  bool Has(NodeId at, const std::string& keyspace, const std::string& key, const std::string& value,
           const std::string& before = "PING") {
    return Redis(at, keyspace, fmt::format("{}\r\nGET {}", before, key))
        .contains("\r\n" + value + "\r\n");
  }

  /// Everything within a data center takes far less than one wide-area round trip.
  std::uint32_t RoundTripsOf(const std::function<bool()>& request) {
    const Instant began = cluster_.sim().Now();
    EXPECT_TRUE(request()) << last_;
    return static_cast<std::uint32_t>((cluster_.sim().Now() - began) / kWideAreaRoundTrip);
  }

  /// Whether each shard has its active voters and its non-voters, and a leader where it should.
  bool IsSettled(const std::string& name) {
    const placement::ClusterMapPtr now = map();
    const placement::Keyspace* const keyspace = now->Find(name);
    if (keyspace == nullptr) return false;
    return std::ranges::all_of(keyspace->shards, [&](const placement::Shard& shard) {
      const keyspace::Placement& wanted = keyspace->PlacementOf(shard);
      const auto active = [&](const placement::ShardReplica& replica) {
        return replica.phase == placement::Phase::kActive && now->nodes.contains(replica.node) &&
               !now->nodes.at(replica.node).draining &&
               placement::MayHoldReplica(*now, wanted, replica.node);
      };
      const auto has_state = [&](NodeId node) {
        const node::RaftReplica* const replica = ReplicaOn(node, shard.id);
        return replica != nullptr && replica->status().applied != LogIndex();
      };
      const auto leads = [&](const placement::ShardReplica& one) {
        const node::RaftReplica* const replica = ReplicaOn(one.node, shard.id);
        return replica != nullptr && replica->status().leading &&
               placement::MayLead(*now, wanted, shard, one.node);
      };
      return shard.replicas.size() == keyspace->promise.replicas &&
             std::ranges::all_of(shard.replicas, active) &&
             shard.non_voters.size() == wanted.non_voters.size() &&
             std::ranges::all_of(shard.non_voters, has_state) &&
             (keyspace->promise.replication != keyspace::Replication::kRaft ||
              std::ranges::any_of(shard.replicas, leads));
    });
  }
  void AwaitSettled(const std::string& name) {
    Await(name + " is placed", [&] {
      const std::uint64_t version = map()->version;
      return IsSettled(name) && AllKnow([&](const auto& map) { return map.version >= version; });
    });
  }

  bool DiskHas(NodeId id, std::string_view bytes) {
    const runtime::DiskImage& disk = cluster_.sim().disk(cluster_.handles().at(id));
    return std::ranges::any_of(disk.Files(), [&](const std::string& path) {
      const runtime::SimInode& file = **disk.Find(path);
      return file.Read(0, file.size()).contains(bytes);
    });
  }
  node::RaftReplica* ReplicaOn(NodeId id, ShardId shard) {
    const auto server = cluster_.servers().find(id);
    return server == cluster_.servers().end() ? nullptr : server->second->ReplicaOf(shard);
  }

 private:
  static std::string HostOf(NodeId id) { return fmt::format("10.0.0.{}", id.value); }

  void SetDistances() {
    for (const auto& [from, sender] : cluster_.handles()) {
      for (const auto& [to, receiver] : cluster_.handles()) {
        if (DataCenterOf(from) == DataCenterOf(to)) continue;
        cluster_.sim().SetLink(
            sender, receiver,
            {.delay_min = kWideAreaRoundTrip / 2, .delay_max = kWideAreaRoundTrip / 2});
      }
    }
  }
  bool AllKnow(const std::function<bool(const placement::ClusterMap&)>& holds) {
    return std::ranges::all_of(cluster_.servers(), [&](const auto& server) {
      return holds(*server.second->node().control().map());
    });
  }
  runtime::Task<void> AskAdmin(runtime::World* world, NodeId at, net::HttpRequest request,
                               bool* accepted) {
    const runtime::Address address{HostOf(at), 7070};
    const auto response =
        co_await net::AskHttp(*world, address, request, world->Now() + 30s, nullptr, 1U << 20);
    last_ = response ? response->body : Describe(response.error());
    *accepted = response && response->status == 200;
  }

  const NodeId observer_;
  std::string last_;
  std::function<void()> watch_;
  testing::Cluster cluster_;
};

/// Measures a write, a read and a stale read at each node, and compares them with the report.
void ExpectReportedRoundTrips(RegionCluster& cluster, const std::string& name) {
  const placement::ClusterMapPtr map = cluster.map();
  const placement::PlacementReport report =
      placement::ReportPlacements(*map, *map->Find(name)).at(0);
  for (const auto& [id, info] : map->nodes) {
    const NodeId at = id;
    SCOPED_TRACE(fmt::format("{} at {}", name, info.name));
    const auto costs =
        std::ranges::find(report.costs, info.data_center, &placement::DataCenterCosts::name);
    ASSERT_NE(costs, report.costs.end());
    const auto exactly = [](std::uint32_t trips) { return placement::RoundTrips{trips, trips}; };
    EXPECT_EQ(exactly(cluster.RoundTripsOf([&] { return cluster.Set(at, name, "k", "v"); })),
              costs->write);
    EXPECT_EQ(exactly(cluster.RoundTripsOf([&] { return cluster.Has(at, name, "k", "v"); })),
              costs->read);
    const auto stale = [&] { return cluster.Has(at, name, "k", "v", "COTERIE READ eventual"); };
    EXPECT_EQ(exactly(cluster.RoundTripsOf(stale)), costs->stale_read);
  }
}

TEST(Regions, AWriteThatSurvivesADataCenterTakesOneRoundTrip) {
  RegionCluster cluster(1, "112233");
  cluster.Insist("POST", "/keyspaces", R"({"name":"wide","leaders_in":"dc1"})");
  cluster.AwaitSettled("wide");
  ASSERT_FALSE(HasFailure());
  ExpectReportedRoundTrips(cluster, "wide");
  for (const NodeId at : {NodeId(1), NodeId(2)})
    EXPECT_EQ(cluster.RoundTripsOf([&] { return cluster.Set(at, "wide", "last", "kept"); }), 1U);
  for (const NodeId lost : {NodeId(1), NodeId(2)}) cluster.nodes().Kill(lost);
  cluster.Await("the write survives",
                [&] { return cluster.Has(NodeId(6), "wide", "last", "kept"); });
  EXPECT_TRUE(cluster.Set(NodeId(3), "wide", "later", "too"));
  for (const NodeId back : {NodeId(1), NodeId(2)}) cluster.nodes().Start(back);
  cluster.AwaitSettled("wide");
  EXPECT_TRUE(cluster.Has(NodeId(1), "wide", "later", "too"));
}

TEST(Regions, NonVotersServeStaleReadsAndNoWriteWaitsForThem) {
  RegionCluster cluster(2, "11233");
  const std::string placed = R"("replicas":2,"confine_to":["dc1","dc3"],"non_voters":"dc3")";
  cluster.Insist("POST", "/keyspaces", R"({"name":"near",)" + placed + "}");
  cluster.Insist("POST", "/keyspaces", R"({"name":"past","partition":"range",)" + placed + "}");
  for (const char* name : {"near", "past"}) cluster.AwaitSettled(name);
  ASSERT_FALSE(HasFailure());
  ExpectReportedRoundTrips(cluster, "near");
  const auto bounded = [&](NodeId at, const std::string& value, int ms) {
    return cluster.Has(at, "near", "k", value, fmt::format("COTERIE READ bounded({})", ms));
  };
  EXPECT_TRUE(bounded(NodeId(4), "v", 5000));
  for (const NodeId at : {NodeId(4), NodeId(5)}) {
    EXPECT_EQ(cluster.RoundTripsOf([&] { return bounded(at, "v", 5000); }), 0U);
    EXPECT_TRUE(cluster.Set(NodeId(1), "near", "k", "new"));
    cluster.nodes().sim().RunFor(2ms);  // the write is still on its way to dc3
    EXPECT_TRUE(bounded(at, "new", 1));
    EXPECT_TRUE(cluster.Set(NodeId(1), "near", "k", "v"));
    EXPECT_TRUE(cluster.Has(at, "near", "k", "v"));
  }

  // Both halves of a split keep the non-voter, which serves historical reads to its data center.
  EXPECT_TRUE(cluster.Set(NodeId(1), "past", "z", "old"));
  cluster.Insist("POST", "/keyspaces/past/split", R"({"at":"m"})");
  cluster.AwaitSettled("past");
  runtime::World& world = cluster.nodes().servers().at(NodeId(1))->node().world();
  const std::string query = fmt::format(R"({{"at_ms":{},"operations":[{{"op":"get","key":"z"}}]}})",
                                        clock::MiddleMs(world.DateNow()));
  cluster.nodes().sim().RunFor(5s);
  EXPECT_TRUE(cluster.Admin(NodeId(4), "POST", "/keyspaces/past/txn", query));
  for (const NodeId at : {NodeId(4), NodeId(5)})
    EXPECT_EQ(cluster.RoundTripsOf(
                  [&] { return cluster.Admin(at, "POST", "/keyspaces/past/txn", query); }),
              0U);

  // One voter and the non-voter are two of three copies, but no quorum.
  cluster.nodes().Kill(NodeId(2));
  EXPECT_FALSE(cluster.Set(NodeId(1), "near", "other", "v"));
  cluster.nodes().Kill(NodeId(1));
  for (const NodeId at : {NodeId(4), NodeId(5)})
    EXPECT_TRUE(cluster.Has(at, "near", "k", "v", "COTERIE READ eventual"));
}

constexpr const char* kRaft = R"("replication":"raft")";
constexpr const char* kRanges = R"("partition":"range")";
constexpr const char* kPrimary = R"("replication":"primary","ack":"async")";

/// The only replica is on its way to dc2 when the placement changes again.
void RunAbandonedMove(const std::string& kind, Duration delay) {
  SCOPED_TRACE(fmt::format("{} after {} ms", kind, delay / 1ms));
  RegionCluster cluster(1, "123");
  cluster.Insist("POST", "/keyspaces",
                 R"({"name":"k","replicas":1,"confine_to":"dc1",)" + kind + "}");
  cluster.AwaitSettled("k");
  cluster.Await("a write", [&] { return cluster.Set(NodeId(1), "k", "key", "kept"); });
  ASSERT_FALSE(::testing::Test::HasFailure());
  const ShardId shard = cluster.map()->Find("k")->shards.front().id;
  cluster.Insist("POST", "/keyspaces/k", R"({"confine_to":"dc2"})");
  cluster.nodes().sim().RunFor(delay);
  cluster.Insist("POST", "/keyspaces/k", R"({"confine_to":"dc3"})");
  cluster.AwaitSettled("k");
  cluster.Await("the other nodes drop their replicas", [&] {
    return cluster.ReplicaOn(NodeId(1), shard) == nullptr &&
           cluster.ReplicaOn(NodeId(2), shard) == nullptr;
  });
  EXPECT_TRUE(cluster.Has(NodeId(3), "k", "key", "kept"));
  EXPECT_TRUE(cluster.Set(NodeId(3), "k", "key", "new"));
}

TEST(Regions, AnAbandonedMoveKeepsTheQuorum) {
  for (const char* kind : {kRaft, kRanges, kPrimary}) {
    for (Duration delay = 0ms; delay < 1500ms && !HasFailure(); delay += 150ms)
      RunAbandonedMove(kind, delay);
  }
}

/// Returns when the only replica, on n1, has given n2 a vote.
void BeginMove(RegionCluster& cluster, const std::string& kind) {
  cluster.Insist("POST", "/keyspaces",
                 R"({"name":"k","replicas":1,"confine_to":"dc1",)" + kind + "}");
  cluster.AwaitSettled("k");
  ASSERT_FALSE(::testing::Test::HasFailure());
  const ShardId shard = cluster.map()->Find("k")->shards.front().id;
  cluster.Insist("POST", "/keyspaces/k", R"({"confine_to":"dc2"})");
  const auto votes = [&] {
    return raft::IsVoter(cluster.ReplicaOn(NodeId(1), shard)->core().configuration(), NodeId(2));
  };
  ASSERT_TRUE(cluster.nodes().sim().RunUntil(votes, 30s));
}

TEST(Regions, ANodeThatMayStillVoteIsNotRemoved) {
  RegionCluster cluster(1, "1234");
  ASSERT_NO_FATAL_FAILURE(BeginMove(cluster, kRaft));
  cluster.nodes().Kill(NodeId(2));
  cluster.Insist("POST", "/keyspaces/k", R"({"confine_to":"dc1"})");
  cluster.Await("the move is abandoned",
                [&] { return !cluster.map()->Find("k")->shards.front().replaced.empty(); });
  cluster.nodes().sim().RunFor(10s);
  EXPECT_FALSE(cluster.Admin(NodeId(4), "DELETE", "/nodes/n2"));
  cluster.nodes().Start(NodeId(2));
  cluster.Await("a write", [&] { return cluster.Set(NodeId(1), "k", "key", "v"); });
}

TEST(Regions, AShardThatLosesItsOnlyReplicaDuringAMoveBeginsAgain) {
  for (const auto& [kind, place] : {std::pair(kRaft, "dc2"), std::pair(kRaft, "dc3"),
                                    std::pair(kRanges, "dc2"), std::pair(kRanges, "dc3")}) {
    SCOPED_TRACE(fmt::format("{} in {}", kind, place));
    RegionCluster cluster(1, "1234");
    ASSERT_NO_FATAL_FAILURE(BeginMove(cluster, kind));
    cluster.nodes().Kill(NodeId(1));
    cluster.Insist("POST", "/keyspaces/k", fmt::format(R"({{"confine_to":"{}"}})", place));
    cluster.Insist("DELETE", "/nodes/n1?allow_data_loss=1");
    cluster.AwaitSettled("k");
    cluster.Await("a write", [&] { return cluster.Set(NodeId(3), "k", "key", "v"); });
    cluster.Await("n2 is let go",
                  [&] { return cluster.map()->Find("k")->shards.front().replaced.empty(); });
  }
}

void RunConfinedChanges(std::uint64_t seed) {
  RegionCluster cluster(seed, "11112233");
  const std::vector<std::string> names{"log", "ranges", "cells", "registers"};
  for (const char* declaration :
       {R"("name":"log")", R"("name":"ranges","partition":"range","split_at":["m"])",
        R"("name":"cells","replication":"leaderless","shards":2)",
        R"("name":"registers","replication":"paxos","shards":2)"}) {
    cluster.Insist("POST", "/keyspaces", fmt::format(R"({{{},"confine_to":"dc1"}})", declaration));
  }
  cluster.Watch([&] {
    const placement::ClusterMapPtr map = cluster.map();
    for (const std::string& name : names) {
      for (const placement::Shard& shard : map->Find(name)->shards) {
        ASSERT_TRUE(placement::IsWithinConfinement(*map, {.confined_to = {"dc1"}}, shard));
        for (std::uint64_t id = 5; id <= 8; ++id)
          ASSERT_EQ(cluster.ReplicaOn(NodeId(id), shard.id), nullptr);
      }
    }
  });
  int steps = 0;
  const auto write_and_search = [&] {
    const std::string key = fmt::format("{}{}", steps % 2 == 0 ? 'a' : 'z', steps);
    ++steps;
    for (const std::string& name : names) {
      cluster.AwaitSettled(name);
      cluster.Await("a write from outside",
                    [&] { return cluster.Set(NodeId(7), name, key, "resident-data"); });
    }
    for (std::uint64_t id = 5; id <= 8; ++id)
      EXPECT_FALSE(cluster.DiskHas(NodeId(id), "resident-data")) << id;
  };
  write_and_search();
  const std::uint64_t lost = 1 + (seed % 4);
  const std::uint64_t drained = 1 + ((seed + 1) % 4);
  EXPECT_TRUE(cluster.DiskHas(NodeId(lost), "resident-data"));

  cluster.nodes().Kill(NodeId(lost));
  cluster.Insist("DELETE", fmt::format("/nodes/n{}", lost));
  write_and_search();
  EXPECT_FALSE(cluster.Admin(NodeId(8), "POST", fmt::format("/nodes/n{}/drain", drained)));
  cluster.Join(NodeId(9));
  cluster.Insist("POST", fmt::format("/nodes/n{}/drain", drained));
  cluster.Await("the drain ends", [&] { return !cluster.map()->nodes.contains(NodeId(drained)); });
  cluster.nodes().Kill(NodeId(drained));
  cluster.Insist("POST", "/keyspaces/ranges/split", R"({"at":"t"})");
  write_and_search();
  for (const std::string& name : names) {
    for (const char* key : {"a0", "z1", "a2"})
      EXPECT_TRUE(cluster.Has(NodeId(9), name, key, "resident-data")) << name << key;
  }
}

TEST(Regions, ConfinedDataStaysThroughRepairMovesAndDrains) { RunConfinedChanges(1); }

TEST(Regions, ConfinedDataStaysWithMoreSeeds) {
  for (std::uint64_t seed = 2; seed <= 8 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    RunConfinedChanges(seed);
  }
}

}  // namespace
}  // namespace coterie::server
