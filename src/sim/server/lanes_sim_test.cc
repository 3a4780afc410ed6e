// Nodes with several lanes: the same as nodes with one, seen from outside.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "model/cells/store.h"
#include "node/host/lane_view.h"
#include "node/host/shard_locator.h"
#include "node/kind/cells.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using testing::AskRedis;
using testing::Cluster;

constexpr std::uint32_t kShards = 16;

Task<void> Create(node::Control* control, keyspace::Promise promise, Instant deadline,
                  Status* out) {
  *out = co_await control->CreateKeyspace(std::move(promise), deadline);
}

class LanesTest : public ::testing::Test {
 protected:
  void Begin(int nodes, std::vector<std::uint32_t> reactors, std::uint64_t seed = 71) {
    cluster = std::make_unique<Cluster>(seed, nodes, [&](node::NodeConfig& config) {
      config.reactors = reactors[(config.id.value - 1) % reactors.size()];
    });
    cluster->StartAll();
    const NodeId leader = cluster->AwaitLeader();
    cluster->sim().RunFor(5s);  // until the newest version is active
    promise.name = "cart";
    promise.replicas = static_cast<std::uint32_t>(nodes);
    promise.redis_database = 5;
    Status made = Fail(ErrorCode::kIo, "not run");
    node::Control& control = cluster->servers().at(leader)->node().control();
    cluster->Ask([&](World& world) { return Create(&control, promise, world.Now() + 10s, &made); });
    ASSERT_TRUE(made) << Describe(made.error());
    cluster->sim().RunFor(2s);
  }

  /// The replies to `lines` on the keyspace, without that of SELECT and of QUIT.
  std::string Ask(int node, const std::string& lines) {
    std::string replies;
    cluster->Ask([&](World& world) {
      return AskRedis(&world, "10.0.0." + std::to_string(node), "SELECT 5\r\n" + lines, &replies);
    });
    EXPECT_TRUE(replies.starts_with("+OK\r\n") && replies.ends_with("+OK\r\n")) << replies;
    return replies.size() < 10 ? "" : replies.substr(5, replies.size() - 10);
  }

  void Restart(int node, std::uint32_t reactors, runtime::Death death) {
    cluster->Kill(NodeId(static_cast<std::uint64_t>(node)), death);
    cluster->sim().RunFor(1s);
    cluster->config(NodeId(static_cast<std::uint64_t>(node))).reactors = reactors;
    cluster->Start(NodeId(static_cast<std::uint64_t>(node)));
    cluster->sim().RunFor(5s);
  }

  std::size_t LanesUsed(int node) {
    Server& server = *cluster->servers().at(NodeId(static_cast<std::uint64_t>(node)));
    const auto map = server.node().control().map();
    std::set<node::Cells*> lanes;
    for (const auto& shard : map->Find("cart")->shards) lanes.insert(&server.CellsOf(shard.id));
    return lanes.size();
  }

  void CheckConditionsAcrossRestarts();

  keyspace::Promise promise{.replication = keyspace::Replication::kLeaderless, .shards = kShards};
  std::unique_ptr<Cluster> cluster;
};

/// A pipeline over all lanes, and the replies that one lane would give.
struct Pipeline {
  void Add(const std::string& line, const std::string& reply) {
    lines += line + "\r\n";
    replies += reply + "\r\n";
  }
  std::string lines, replies;
};

// Replies come in order, whichever lane they come from; commands on many keys see what those before
// them have written.
TEST_F(LanesTest, APipelineRunsAsOnOne) {
  Begin(1, {3});
  EXPECT_EQ(LanesUsed(1), 3);
  Pipeline all;
  for (int i = 0; i < 300; ++i) {
    const std::string key = "k" + std::to_string(i);
    const std::string value = std::to_string(1000 + i);
    all.Add("SET " + key + " " + value, "+OK");
    all.Add("INCR n" + std::to_string(i % 7), ":" + std::to_string(i / 7 + 1));
    all.Add("GET " + key, "$4\r\n" + value);
    if (i % 10 == 9)
      all.Add("MGET k0 " + key + " none", "*3\r\n$4\r\n1000\r\n$4\r\n" + value + "\r\n$-1");
    if (i % 50 == 49) all.Add("DBSIZE", ":" + std::to_string(i + 1 + 7));
    if (i % 50 == 20)
      all.Add("HGET " + key + " f",
              "-WRONGTYPE Operation against a key holding the wrong kind of value");
  }
  all.Add("DEL k0 k1 k2 k3 k4 none", ":5");
  all.Add("EXISTS k0 k5 k6", ":2");
  EXPECT_EQ(Ask(1, all.lines), all.replies);
  cluster->sim().RunFor(2s);
  EXPECT_NE(Ask(1, "INFO keyspace\r\n").find("db5:keys=302"), std::string::npos);
}

// Whatever a node had stays where it was, however many reactors it is started with.
TEST_F(LanesTest, AnyNumberOfReactorsFindsWhatThereIs) {
  Begin(1, {2});
  Pipeline written;
  Pipeline read;
  for (int i = 0; i < 100; ++i) {
    const std::string key = "k" + std::to_string(i);
    written.Add("SET " + key + " v", "+OK");
    read.Add("GET " + key, "$1\r\nv");
  }
  EXPECT_EQ(Ask(1, written.lines), written.replies);
  cluster->sim().RunFor(2s);  // on disk, whatever the promise says
  for (const std::uint32_t reactors : {1u, 4u, 2u}) {
    Restart(1, reactors, runtime::Death::kMachine);
    EXPECT_EQ(LanesUsed(1), 2) << reactors;
    EXPECT_EQ(Ask(1, read.lines), read.replies) << reactors;
  }
}

// Nodes whose lanes differ in number, and in what is on them, are replicas of each other; who was
// away catches up.
TEST_F(LanesTest, ReplicasNeedNotHaveTheSameLanes) {
  Begin(3, {1, 2, 3});
  Pipeline written;
  Pipeline read;
  for (int i = 0; i < 120; ++i) {
    const std::string key = "k" + std::to_string(i);
    written.Add("SET " + key + " v", "+OK");
    read.Add("GET " + key, "$1\r\nv");
  }
  EXPECT_EQ(Ask(2, written.lines), written.replies);
  cluster->sim().RunFor(2s);
  for (int node = 1; node <= 3; ++node) EXPECT_EQ(Ask(node, read.lines), read.replies) << node;
  cluster->Kill(NodeId(3), runtime::Death::kMachine);
  cluster->sim().RunFor(2s);
  Pipeline more;
  for (int i = 0; i < 120; ++i) more.Add("INCR c" + std::to_string(i), ":1");
  EXPECT_EQ(Ask(2, more.lines), more.replies);
  Restart(3, 2, runtime::Death::kMachine);
  cluster->sim().RunFor(10s);
  const auto map = cluster->servers().at(NodeId(1))->node().control().map();
  for (const auto& shard : map->Find("cart")->shards) {
    std::set<std::uint64_t> digests;
    for (auto& [id, server] : cluster->servers()) {
      digests.insert(server->CellsOf(shard.id).store().Digest(shard.id).value_or(0));
    }
    EXPECT_EQ(digests.size(), 1) << "shard " << shard.id.value;
  }
}

// Node 1 begins as earlier versions did: everything is on one reactor, and it has no shard table.
void LanesTest::CheckConditionsAcrossRestarts() {
  Begin(3, {1, 2, 3});
  const auto reactor_on = [&](std::uint64_t id) {
    node::Node& node = cluster->servers().at(NodeId(id))->node();
    return node.locator().ReactorOf(node.control().map()->Find("cart")->shards.front().id);
  };
  ASSERT_NE(reactor_on(3), 0U);
  Pipeline taken;
  for (const std::uint32_t reactors : {4U, 1U, 2U}) {
    for (int node = 1; node <= 3; ++node) {
      Pipeline fresh;
      for (int i = 0; i < 8; ++i) {
        const std::string key = fmt::format("k{}-{}-{}", reactors, node, i);
        fresh.Add("SETNX " + key + " v", ":1");
        taken.Add("SETNX " + key + " late", ":0");
        taken.Add("GET " + key, "$1\r\nv");
      }
      EXPECT_EQ(Ask(node, fresh.lines), fresh.replies) << node;
    }
    cluster->sim().RunFor(2s);
    for (int node = 1; node <= 3; ++node) Restart(node, reactors, runtime::Death::kMachine);
    for (int node = 1; node <= 3; ++node) EXPECT_EQ(Ask(node, taken.lines), taken.replies) << node;
    EXPECT_EQ(reactor_on(1), 0U);
  }
}

TEST_F(LanesTest, LastWriterShardsOutliveAnyNumberOfReactors) {
  promise.conflict = keyspace::Conflict::kLww;
  CheckConditionsAcrossRestarts();
  EXPECT_EQ(LanesUsed(1), 1);
  EXPECT_EQ(LanesUsed(3), 3);
}

TEST_F(LanesTest, PaxosRegistersOutliveAnyNumberOfReactors) {
  promise.replication = keyspace::Replication::kPaxos;
  CheckConditionsAcrossRestarts();
}

TEST_F(LanesTest, SiteCopiesOutliveAnyNumberOfReactors) {
  promise = {.replication = keyspace::Replication::kMultiLeader,
             .conflict = keyspace::Conflict::kLww};
  CheckConditionsAcrossRestarts();
}

// Only nodes 1 and 3 accept the value, and node 3 then loses the log of the keyspace's reactor.
TEST_F(LanesTest, AReactorThatLostItsLogDoesNotVoteUntilItHasCaughtUp) {
  promise.replication = keyspace::Replication::kPaxos;
  Begin(3, {2});
  cluster->Kill(NodeId(2));
  ASSERT_EQ(Ask(1, "SET k v\r\n"), "+OK\r\n");
  cluster->Kill(NodeId(1));
  cluster->Kill(NodeId(3));
  runtime::DiskImage& disk = cluster->sim().disk(cluster->handles().at(NodeId(3)));
  const std::string log = node::DirOfLane(cluster->config(NodeId(3)).data_dir, 1) + "/wal";
  for (const std::string& path : disk.Files()) {
    if (path.starts_with(log + "/")) disk.Remove(path);
  }
  cluster->Start(NodeId(2));
  cluster->Start(NodeId(3));
  cluster->sim().RunFor(10s);
  EXPECT_TRUE(Ask(3, "GET k\r\n").starts_with('-'));
  cluster->Start(NodeId(1));
  cluster->sim().RunFor(10s);
  cluster->Kill(NodeId(1));
  EXPECT_EQ(Ask(3, "GET k\r\n"), "$1\r\nv\r\n");
}

// Each node writes the same keys while the other is down, so every key has one loser.
TEST_F(LanesTest, ConflictsOfAllLanesAreListed) {
  promise.conflict = keyspace::Conflict::kLww;
  promise.read = promise.write = 1;
  Begin(2, {3});
  for (const int node : {1, 2}) {
    cluster->Kill(NodeId(node == 1 ? 2 : 1), runtime::Death::kMachine);
    if (node == 2) cluster->Start(NodeId(2));
    cluster->sim().RunFor(5s);
    Pipeline all;
    for (int i = 0; i < 20; ++i) all.Add(fmt::format("SET k{} {}", i, node), "+OK");
    ASSERT_EQ(Ask(node, all.lines), all.replies);
    cluster->sim().RunFor(2s);
  }
  cluster->Start(NodeId(1));
  cluster->sim().RunFor(15s);
  const std::string listed = Ask(1, "COTERIE CONFLICTS\r\n");
  EXPECT_TRUE(listed.contains("count\r\n:20\r\n$6\r\nnewest\r\n*20\r\n")) << listed;
}

}  // namespace
}  // namespace coterie::server
