// Whatever rack or data center `coterie status` says that a keyspace survives is switched off, and
// every value of that keyspace must still be readable. Also the repair after a node's death.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/contains.h"
#include "base/random.h"
#include "base/testing/test_selection.h"
#include "client/json.h"
#include "health/mutants.h"
#include "runtime/scope.h"
#include "server/testing/cql_client.h"
#include "server/testing/data_center_cluster.h"

namespace coterie::server {
namespace {

/// One for each data model. test/operations/topology_long.py adds pbft and multi-leader ones.
constexpr std::array<std::string_view, 11> kSurvivingKeyspaces = {
    "main",   "kv",      "slots",  "led",  "registers",    "cells",
    "ranges", "streams", "events", "wide", "coterie-files"};

/// Digits, one for each node. Racks have the same names in every data center.
struct NodeLabels {
  std::string data_centers;
  std::string racks;
};

class SurvivingCluster : public testing::DataCenterCluster {
 public:
  /// The first `founders` nodes start, and store some values in every keyspace.
  SurvivingCluster(std::uint64_t seed, const NodeLabels& labels, std::size_t founders)
      : DataCenterCluster(seed, labels.data_centers.substr(0, founders), 0ms,
                          [&](node::NodeConfig& own) {
                            own.failure_domain = {'r', labels.racks[own.id.value - 1]};
                            own.chunk_repair_delay = 600s;  // no repair may hide a wrong verdict
                          }),
        labels_(labels) {
    for (const char* declaration :
         {R"({"name":"kv"})", R"({"name":"slots","model":"redis","shards":2})",
          R"({"name":"led","replication":"primary"})",
          R"({"name":"registers","replication":"paxos","shards":2})",
          R"({"name":"cells","replication":"leaderless","shards":4})",
          R"({"name":"ranges","partition":"range","split_at":["<3"]})",
          R"({"name":"events","partition":"events"})"}) {
      Post("/keyspaces", declaration);
    }
    Post("/streams", R"({"name":"log","partitions":"1"})");
    Cql("CREATE KEYSPACE IF NOT EXISTS wide WITH replication = {'class': 'SimpleStrategy', "
        "'replication_factor': 3}");
    Cql("CREATE TABLE IF NOT EXISTS wide.t (k text PRIMARY KEY)");
    for (int i = 0; i < 2; ++i)
      Insist(kS3Port, {"PUT", "/" + BucketOf(i), "", {{"x-amz-coterie-redundancy", BucketOf(i)}}});
    for (const std::string_view name : kSurvivingKeyspaces) {
      for (int i = 0; i < 8; ++i) Write(name);
    }
  }

  void Grow() {
    for (std::size_t i = handles().size(); i < labels_.racks.size(); ++i) {
      Join(NodeId(i + 1), [&](node::NodeConfig& own) {
        own.data_center = {'d', 'c', labels_.data_centers[i]};
        own.failure_domain = {'r', labels_.racks[i]};
      });
      EXPECT_TRUE(Await([&] { return servers().size() == i + 1; }));
    }
    AwaitQuietMap();
  }

  void AwaitQuietMap() {
    std::uint64_t version = 0;
    for (int i = 0; i < 50 && std::exchange(version, map()->version) != map()->version; ++i)
      sim().RunFor(6s);
  }

  /// What `coterie status` says about each keyspace's placement, once the cluster is healthy.
  std::map<std::string, cli::Json> Verdict(bool healthy = true) {
    cli::Json status;
    EXPECT_TRUE(Await(
        [&] {
          status = cli::Json::Parse(Insist(kAdminPort, {"GET", "/cluster"})).value_or(cli::Json());
          if (status["healthy"].Bool() == healthy || ::testing::Test::HasFailure()) return true;
          sim().RunFor(2s);
          return false;
        },
        15s))
        << status["keyspaces"].ToText();
    std::map<std::string, cli::Json> verdict;
    for (const cli::Json& one : status["keyspaces"].items())
      verdict[one["name"].Text()] = one["placements"][std::size_t{0}];
    return verdict;
  }

  /// Switches off "dc1" or "dc1/r2" for a while. Returns the keyspaces that were said to survive.
  std::set<std::string_view> Lose(const std::string& location) {
    SCOPED_TRACE("without " + location);
    std::map<std::string, cli::Json> verdict = Verdict();
    std::vector<NodeId> lost;
    for (const auto& [id, handle] : handles()) {
      if (RackName(id).starts_with(location)) lost.push_back(id);
    }
    for (const NodeId id : lost) Kill(id, runtime::Death::kPowerOff);
    sim().RunFor(8s);
    std::set<std::string_view> survivors;
    for (const std::string_view name : kSurvivingKeyspaces) {
      const cli::Json& failure =
          verdict[std::string(name)]
                 [location.contains('/') ? "rack_failure" : "data_center_failure"];
      if (failure.ToText().contains('"' + location + '"')) continue;
      survivors.insert(name);
      Write(name);
      ReadAll(name);
    }
    for (const NodeId id : lost) Start(id);
    return survivors;
  }

  std::string RackName(NodeId id) {
    return config(id).data_center + "/" + config(id).failure_domain;
  }

  /// Other than those of `main`.
  std::size_t ReplicasOn(NodeId id) {
    std::size_t count = 0;
    const placement::ClusterMapPtr known = map();
    for (const auto& [name, keyspace] : known->keyspaces) {
      for (const placement::Shard& shard : keyspace.shards) {
        if (name != "main" && RangeContains(shard.replicas, id, &placement::ShardReplica::node))
          ++count;
      }
    }
    return count;
  }

  void WriteAndReadAll() {
    for (const std::string_view name : kSurvivingKeyspaces) {
      Write(name);
      ReadAll(name);
    }
  }

  /// Sends every request to this node from now on; 0: to all in turn.
  void UseOnly(NodeId id) { only_ = id; }

  /// Runs a command for some keys in each keyspace that Redis clients reach, and checks its reply.
  void ExpectForEachKey(std::string_view command, std::string_view value, std::string_view reply) {
    std::string commands;
    std::string replies;
    for (int i = 0; i < 12; ++i) {
      commands += fmt::format("{}{} key{} {}", i == 0 ? "" : "\r\n", command, i, value);
      replies += fmt::format("{}\r\n", reply);
    }
    for (const char* name : {"main", "kv", "slots", "led", "registers", "cells", "ranges"})
      EXPECT_EQ(Redis(name, commands), "+OK\r\n" + replies + "+OK\r\n") << name << ' ' << command;
  }

  std::string Post(const std::string& path, const std::string& body,
                   const std::string& query = "") {
    return Insist(kAdminPort, {.method = "POST", .path = path, .query = query, .body = body});
  }

 private:
  static std::string BucketOf(int number) { return number % 2 == 0 ? "replicas-2" : "xor-2-1"; }
  static std::string ObjectPath(int number) {
    return fmt::format("/{}/{}", BucketOf(number), number);
  }

  /// The running nodes in turn.
  int NextNode() {
    if (only_ != NodeId()) return static_cast<int>(only_.value);
    const auto next = servers().upper_bound(asked_);
    asked_ = (next == servers().end() ? servers().begin() : next)->first;
    return static_cast<int>(asked_.value);
  }

  std::string Insist(std::uint16_t port, const net::HttpRequest& request) {
    net::HttpAnswer answer;
    const auto succeeds = [&] {
      answer = Call(NextNode(), port, request);
      return answer.status == 200;
    };
    if (::testing::Test::HasFailure()) return "";
    EXPECT_TRUE(Await(succeeds, 8s)) << request.method << ' ' << request.path << ' ' << answer.body;
    return answer.body;
  }

  runtime::Task<void> CallCql(runtime::World* world, std::string text, std::string* frame) {
    const std::string host = fmt::format("10.0.0.{}", NextNode());
    const auto response = co_await runtime::WithDeadline(
        world->executor(), testing::ExchangeQuorumCql(world, host, std::move(text)),
        world->Now() + 15s);
    *frame = response.value_or("");
  }

  std::string Cql(const std::string& text) {
    constexpr char kResultOpcode = 8;
    std::string frame;
    const auto succeeds = [&] {
      Ask([&](runtime::World& world) { return CallCql(&world, text, &frame); });
      return frame.size() > 4 && frame[4] == kResultOpcode;
    };
    if (::testing::Test::HasFailure()) return "";
    EXPECT_TRUE(Await(succeeds, 8s)) << text << ' ' << frame;
    return frame;
  }

  std::string Redis(std::string_view name, const std::string& command) {
    std::string replies;
    const auto succeeds = [&] {
      Ask([&](runtime::World& world) {
        return testing::AskRedis(&world, fmt::format("10.0.0.{}", NextNode()),
                                 fmt::format("COTERIE USE {}\r\n{}\r\n", name, command), &replies);
      });
      return !replies.empty() && !replies.contains('-');
    };
    if (::testing::Test::HasFailure()) return "";
    EXPECT_TRUE(Await(succeeds, 8s)) << name << ' ' << command << ' ' << replies;
    return replies;
  }

  void Write(std::string_view name) {
    const int number = written_[name]++;
    const std::string value = fmt::format("<{}>", number);
    if (name == "streams") {
      Post("/streams/log/records", R"({"records":[{"value":")" + value + R"("}]})", "partition=0");
    } else if (name == "events") {
      Post("/events/events/append",
           R"({"writes":[{"stream":"s","events":[{"type":"t","text":")" + value + R"("}]}]})");
    } else if (name == "wide") {
      Cql("INSERT INTO wide.t (k) VALUES ('" + value + "')");
    } else if (name == "coterie-files") {
      Insist(
          kS3Port,
          {.method = "PUT", .path = ObjectPath(number), .body = std::string(66'000, 'x') + value});
    } else {
      Redis(name, fmt::format("SET {0} {0}", value));
    }
  }

  std::string Read(std::string_view name, int number) {
    if (name == "streams")
      return Insist(kAdminPort, {"GET", "/streams/log/records", "partition=0"});
    if (name == "events") return Insist(kAdminPort, {"GET", "/events/events/read", "count=1000"});
    if (name == "wide") return Cql("SELECT k FROM wide.t");
    if (name == "coterie-files") return Insist(kS3Port, {"GET", ObjectPath(number)});
    return Redis(name, fmt::format("GET <{}>", number));
  }

  void ReadAll(std::string_view name) {
    std::string response;  // some have all values
    for (int number = 0; number < written_[name] && !::testing::Test::HasFailure(); ++number) {
      const std::string value = fmt::format("<{}>", number);
      if (!response.contains(value)) response = Read(name, number);
      EXPECT_TRUE(response.contains(value)) << name << " has lost " << value;
    }
  }

  const NodeLabels labels_;
  std::map<std::string_view, int> written_;
  NodeId asked_;
  NodeId only_;
};

/// With an odd seed, the cluster grows from its first three nodes.
void RunDrawnTopology(std::uint64_t seed) {
  Random random(seed);
  const auto digit = [&](int most) { return static_cast<char>('0' + random.Between(1, most)); };
  NodeLabels labels{{'1', digit(2), digit(3), '2'}, {'1', '2', '3', digit(3)}};
  for (auto more = random.Between(1, 6); more > 0; --more) {
    labels.data_centers += digit(4);
    labels.racks += digit(2);
  }
  SCOPED_TRACE(fmt::format("seed {}: {} {}", seed, labels.data_centers, labels.racks));
  SurvivingCluster cluster(seed, labels, seed % 2 == 1 ? 3 : labels.racks.size());
  cluster.Grow();
  std::set<std::string> locations;
  for (const auto& [id, handle] : cluster.handles())
    locations.insert({cluster.config(id).data_center, cluster.RackName(id)});
  std::size_t survived = 0;
  for (const std::string& location : locations) {
    if (!::testing::Test::HasFailure()) survived += cluster.Lose(location).size();
  }
  EXPECT_GT(survived, 2 * kSurvivingKeyspaces.size());
}

TEST(TopologySim, TheVerdictOnADrawnTopologyHolds) { RunDrawnTopology(1); }

TEST(TopologySimLong, TheVerdictHoldsWithMoreSeeds) {
  for (std::uint64_t seed = 2; seed <= 12 && !HasFailure(); ++seed) RunDrawnTopology(seed);
}

TEST(TopologySim, AllDataSpreadsToNewDataCenters) {
  SurvivingCluster cluster(1, {"111112233", "123121111"}, 5);
  cluster.Grow();
  cluster.sim().RunFor(20s);  // for a pass over the chunks
  for (const auto& [id, handle] : cluster.handles()) {
    Status put;
    const std::string host = cluster.config(id).peer_listen.host;
    cluster.Ask(
        [&](runtime::World& world) { return testing::PutOne(&world, host, "k", "v", &put); });
    EXPECT_TRUE(put.has_value()) << "etcd at " << host;
  }
  for (const char* location : {"dc1", "dc2"})
    EXPECT_EQ(cluster.Lose(location).size(), kSurvivingKeyspaces.size()) << location;
}

// The metadata spreads over the data centers, but a bucket's chunks are confined to the first one.
// A stronger redundancy would give the metadata five replicas, three of them in that data center.
TEST(TopologySim, TheVerdictCoversChunksThatCannotSpread) {
  SurvivingCluster cluster(1, {"11123", "12345"}, 5);
  cluster.Must(1, SurvivingCluster::kS3Port,
               {.method = "PUT",
                .path = "/confined",
                .headers = {{"x-amz-coterie-redundancy", "replicas-2"},
                            {"x-amz-coterie-confine-to", "dc1"}}});
  cluster.Must(1, SurvivingCluster::kS3Port,
               {.method = "PUT", .path = "/confined/object", .body = std::string(66'000, 'x')});
  cluster.sim().RunFor(20s);  // for a pass over the chunks
  const std::set<std::string_view> survivors = cluster.Lose("dc1");
  EXPECT_TRUE(survivors.contains("ranges"));
  EXPECT_FALSE(survivors.contains("coterie-files"));
}

TEST(TopologyMutants, VerdictIgnoresChunks) {
  const TestSelection tests{{"sim/server/topology_sim_test.cc"}, "TopologySim.TheVerdictCovers*"};
  EXPECT_TRUE(Detects(tests, cli::active_health_mutant, cli::HealthMutant::kIgnoreChunks));
}

TEST(TopologySim, NoSurvivalIsClaimedWhileAReplicaIsDown) {
  SurvivingCluster cluster(1, {"123", "123"}, 3);
  for (const bool healthy : {true, false}) {
    if (!healthy) cluster.Kill(NodeId(3));
    cluster.sim().RunFor(8s);
    for (const auto& [name, report] : cluster.Verdict(healthy)) {
      EXPECT_EQ(report["data_center_failure"]["survives"].Bool(), healthy) << name;
      EXPECT_EQ(report["summary"].Text().contains("survives"), healthy) << name;
    }
  }
}

void RunDeathAndReturn(std::uint64_t seed) {
  SCOPED_TRACE(seed);
  SurvivingCluster cluster(seed, {"11111", "12345"}, 5);
  cluster.Post("/settings", R"({"name":"replica_repair_delay","value":"20s"})");
  cluster.AwaitQuietMap();
  const NodeId dead(1 + (seed % 5));
  const NodeId second(1 + ((seed + 1) % 5));
  const std::size_t replicas = cluster.ReplicasOn(dead);
  cluster.Kill(dead, runtime::Death::kPowerOff);
  cluster.sim().RunFor(15s);
  EXPECT_EQ(cluster.ReplicasOn(dead), replicas);
  ASSERT_TRUE(cluster.Await([&] { return cluster.ReplicasOn(dead) == 0; }));
  cluster.AwaitQuietMap();
  cluster.sim().RunFor(20s);  // for a pass over the chunks
  cluster.Kill(second, runtime::Death::kPowerOff);
  cluster.sim().RunFor(8s);
  cluster.WriteAndReadAll();
  // The second node returns before, during or after the repair of its own replicas.
  cluster.sim().RunFor(1ms * cluster.sim().random().Between(8'000, 20'000));
  for (const NodeId id : {dead, second}) cluster.Start(id);
  ASSERT_TRUE(cluster.Await([&] { return cluster.ReplicasOn(dead) > 0; }));
  cluster.AwaitQuietMap();
  EXPECT_TRUE(cluster.Verdict()["cells"]["rack_failure"]["survives"].Bool());
  cluster.WriteAndReadAll();
}

TEST(TopologySim, ADeadNodeIsReplacedAndCanReturn) { RunDeathAndReturn(1); }

/// With an odd seed the node is only cut off, and keeps its memory. Seeds above 4 use the tree.
void RunDeletionWhileDead(std::uint64_t seed) {
  SCOPED_TRACE(seed);
  const bool large = seed > 4;
  const std::size_t nodes = large ? 8 : 4;
  SurvivingCluster cluster(seed, {std::string(nodes, '1'), "12345678"}, nodes);
  if (large) cluster.Post("/settings", R"({"name":"large_cluster","value":"yes"})");
  cluster.Post("/settings", R"({"name":"replica_repair_delay","value":"10s"})");
  cluster.AwaitQuietMap();
  const NodeId dead(2 + (seed % 3));
  cluster.UseOnly(NodeId(1));  // a register is not purged while one of its writers is down
  cluster.ExpectForEachKey("SET", "v", "+OK");
  cluster.sim().RunFor(2s);
  if (seed % 2 == 0) cluster.Kill(dead, runtime::Death::kPowerOff);
  for (const auto& [id, handle] : cluster.handles()) {
    if (id != dead) cluster.sim().CutBoth(handle, cluster.handles().at(dead));
  }
  ASSERT_TRUE(cluster.Await([&] { return cluster.ReplicasOn(dead) == 0; }, 300s));
  cluster.AwaitQuietMap();
  cluster.ExpectForEachKey("DEL", "", ":1");
  cluster.sim().RunFor(130s);  // for two passes of the purge
  cluster.sim().HealAll();
  if (seed % 2 == 0) cluster.Start(dead);
  ASSERT_TRUE(cluster.Await([&] { return cluster.ReplicasOn(dead) > 0; }, 300s));
  cluster.AwaitQuietMap();
  const placement::ClusterMapPtr map = cluster.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    for (const placement::Shard& shard : keyspace.shards)
      EXPECT_TRUE(shard.replaced.empty()) << name;
  }
  EXPECT_TRUE(cluster.Verdict()["registers"]["rack_failure"]["survives"].Bool());
  cluster.UseOnly(dead);
  cluster.ExpectForEachKey("EXISTS", "", ":0");
  cluster.UseOnly(NodeId());  // only its leader serves a partition's records
  cluster.WriteAndReadAll();
}

TEST(TopologySim, AReturningNodeRevivesNoDeletedKey) { RunDeletionWhileDead(1); }

TEST(TopologySimLong, ReturningNodesWithMoreSeeds) {
  for (std::uint64_t seed = 2; seed <= 6 && !HasFailure(); ++seed) RunDeletionWhileDead(seed);
}

TEST(TopologySimLong, DeadNodesWithMoreSeeds) {
  for (std::uint64_t seed = 2; seed <= 10 && !HasFailure(); ++seed) RunDeathAndReturn(seed);
}

// Slow links stand for a busy machine: a rebuild takes a good part of the time that its rate
// allows.
TEST(TopologySim, SlowRebuildsDoNotLowerTheRepairRate) {
  using testing::DataCenterCluster;
  constexpr std::size_t kBytes = 70'000;
  DataCenterCluster cluster(1, "1234", 100ms, [](node::NodeConfig& config) {
    config.chunk_repair_rate = kBytes / 4;
    config.chunk_repair_delay = 600s;
  });
  cluster.Must(1, DataCenterCluster::kS3Port, {"PUT", "/bucket"});
  cluster.Kill(NodeId(4));
  cluster.sim().RunFor(8s);
  // The first node holds the first fragment of each, so it repairs them all.
  for (int i = 0; i < 20; ++i) {
    cluster.Must(
        1, DataCenterCluster::kS3Port,
        {.method = "PUT", .path = fmt::format("/bucket/{}", i), .body = std::string(kBytes, 'x')});
  }
  cluster.Kill(NodeId(3));
  cluster.Start(NodeId(4));
  cluster.Must(1, DataCenterCluster::kAdminPort, {"DELETE", "/nodes/n3", "allow_data_loss=1"});
  Metrics& metrics = cluster.servers().at(NodeId(1))->node().world().metrics();
  const auto rebuilt = [&] { return metrics.counter(Metric::kChunkEvents, {"rebuilt"}).value(); };
  ASSERT_TRUE(cluster.Await([&] { return rebuilt() >= 2; }));
  cluster.sim().RunFor(50s);
  EXPECT_GE(rebuilt(), 14U);
  EXPECT_LE(rebuilt(), 15U);
}

}  // namespace
}  // namespace coterie::server
