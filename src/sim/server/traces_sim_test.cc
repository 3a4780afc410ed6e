// Traces of whole clusters as a collector receives them, and the metrics of the cluster map.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/testing/metrics_text.h"
#include "coterie/otlp.pb.h"
#include "door/common/acceptor.h"
#include "node/control/large_cluster.h"
#include "server/map_metrics.h"
#include "server/otlp.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;

struct Collector {
  struct Received {
    otlp::Span span;
    std::string node;
  };

  /// "n1 etcd Put > n1 raft propose": the span and its ancestors, the root first.
  std::string PathOf(const Received& one) const {
    std::string name = one.node + " " + one.span.name();
    if (one.span.parent_span_id().empty()) return name;
    const auto parent = spans.find(one.span.parent_span_id());
    if (parent == spans.end() || parent->second.span.trace_id() != one.span.trace_id()) {
      return "? > " + name;
    }
    return PathOf(parent->second) + " > " + name;
  }
  std::multiset<std::string> Paths() const {
    std::multiset<std::string> paths;
    for (const auto& [id, one] : spans) paths.insert(PathOf(one));
    return paths;
  }

  int status = 200;
  int rejects = 0;
  int requests = 0;
  std::map<std::string, Received> spans;  // by ID
};

Task<net::HttpResponse> Collect(Collector* collector, net::HttpRequest request) {
  ++collector->requests;
  otlp::ExportRequest parsed;
  EXPECT_EQ(request.path, "/v1/traces");
  EXPECT_TRUE(parsed.ParseFromString(request.body));
  if (collector->status != 200) co_return net::HttpResponse{.status = collector->status};
  const otlp::ResourceSpans& of_node = parsed.resource_spans(0);
  const auto& attributes = of_node.resource().attributes();
  const auto node = std::ranges::find(attributes, "service.instance.id", &otlp::Attribute::key);
  for (const otlp::Span& span : of_node.scope_spans(0).spans()) {
    collector->spans[span.span_id()] = {span, node->value().text()};
  }
  otlp::ExportResponse response;
  response.mutable_partial_success()->set_rejected_spans(collector->rejects);
  co_return net::HttpResponse{.body = response.SerializeAsString()};
}

Task<void> RunCollector(World* world, Collector* collector) {
  const net::GrpcMethods methods;
  net::HttpServer server(*world, {}, methods, [collector](net::HttpRequest request) {
    return Collect(collector, std::move(request));
  });
  door::Acceptor acceptor(*world, "collector", server);
  acceptor.Serve(world->network().Listen({"10.0.2.1", 4318}).value());
  runtime::Notification never(world->executor());
  co_await never.Wait();
}

Task<void> PostTracedSetting(World* world, std::string name, std::string value) {
  net::HttpRequest request{.method = "POST",
                           .path = "/settings",
                           .body = fmt::format(R"({{"name":"{}","value":"{}"}})", name, value)};
  const auto response =
      co_await net::HttpCall(*world, {"10.0.0.1", 7070}, std::move(request), world->Now() + 20s);
  EXPECT_TRUE(response && response->status == 200);
}

class TracedCluster {
 public:
  TracedCluster(int size, const testing::Cluster::Adjust& adjust)
      : cluster(59, size, [&adjust](node::NodeConfig& config) {
          config.trace_endpoint = "http://10.0.2.1:4318";
          config.trace_sample_ratio = 1;
          config.security.insecure = true;
          if (adjust) adjust(config);
        }) {
    cluster.sim().Start(cluster.sim().AddNode("collector", "10.0.2.1"),
                        [this](World& world) { return RunCollector(&world, &collector); });
    cluster.StartAll();
    cluster.AwaitLeader();
    cluster.sim().RunFor(10s);
    leader = cluster.Leader();
    follower = NodeId(leader == NodeId(1) ? 2 : 1);
  }

  void Put(NodeId node, int count = 1) {
    for (int i = 0; i < count; ++i) {
      Status put = Fail(ErrorCode::kIo, "not run");
      cluster.Ask([&](World& world) {
        return testing::PutOne(&world, fmt::format("10.0.0.{}", node.value), "k", "v", &put);
      });
      ASSERT_TRUE(put) << put.error().message;
    }
  }
  node::Node& NodeOf(NodeId id) { return cluster.servers().at(id)->node(); }
  double Metric(NodeId id, const std::string& sample) {
    return ReadMetricsText(NodeOf(id).world().metrics().Read().Text()).Value(sample).value_or(-1);
  }
  double Spans(NodeId id, const std::string& outcome) {
    return Metric(id, "coterie_trace_spans_total{outcome=\"" + outcome + "\"}");
  }

  Collector collector;
  testing::Cluster cluster;
  NodeId leader;
  NodeId follower;
};

// A write at a follower is one tree that reaches the leader's disk and quorum, and each of several
// writes has its own.
TEST(TracesSim, AForwardedWriteIsOneTreeAcrossNodes) {
  for (const std::uint32_t reactors : {1U, 3U}) {
    TracedCluster traced(3, [reactors](node::NodeConfig& config) { config.reactors = reactors; });
    constexpr std::size_t kPuts = 5;
    traced.Put(traced.follower, kPuts);
    traced.cluster.sim().RunFor(3s);
    const auto paths = traced.collector.Paths();
    SCOPED_TRACE(::testing::PrintToString(paths));
    const std::string append = fmt::format(
        "n{0} etcd Put > n{0} raft propose > n{0} call proposal > n{1} serve proposal > "
        "n{1} raft replicate",
        traced.follower.value, traced.leader.value);
    EXPECT_EQ(paths.count(append), kPuts);
    EXPECT_EQ(paths.count(fmt::format("{} > n{} wait log", append, traced.leader.value)), kPuts);
    EXPECT_GE(paths.count(fmt::format("{} > n{} wait quorum", append, traced.leader.value)), 1U);
    std::set<std::string> traces;
    for (const auto& [id, one] : traced.collector.spans) {
      traces.insert(one.span.trace_id());
      EXPECT_FALSE(traced.collector.PathOf(one).starts_with('?'));
      EXPECT_LE(one.span.start_unix_ns(), one.span.end_unix_ns());
    }
    EXPECT_EQ(traces.size(), kPuts);
    EXPECT_EQ(traced.Metric(traced.leader, "coterie_raft_proposals_waiting"), 0);
  }
}

TEST(TracesSim, UnsampledRequestsSendNothing) {
  TracedCluster traced(3, [](node::NodeConfig& config) { config.trace_sample_ratio = 0; });
  traced.Put(traced.follower, 5);
  traced.cluster.sim().RunFor(3s);
  EXPECT_EQ(traced.collector.requests, 0);
}

// A short outage loses nothing, a long one or a refusal is counted, and requests never notice.
TEST(TracesSim, TheCollectorMayFail) {
  TracedCluster traced(1, {});
  const NodeId node(1);
  Collector& collector = traced.collector;
  collector.status = 503;
  traced.Put(node);
  traced.cluster.sim().RunFor(5s);
  collector.status = 200;
  traced.cluster.sim().RunFor(15s);
  EXPECT_EQ(collector.Paths().count("n1 etcd Put"), 1U);
  EXPECT_EQ(traced.Spans(node, "exported"), collector.spans.size());
  EXPECT_EQ(traced.Spans(node, "failed"), 0);

  for (const int status : {503, 400, 200}) {
    const double failed = traced.Spans(node, "failed");
    collector.status = status;
    collector.rejects = 1;
    collector.requests = 0;
    traced.Put(node);
    traced.cluster.sim().RunFor(70s);
    EXPECT_GT(traced.Spans(node, "failed"), failed) << status;
    EXPECT_EQ(collector.requests > 2, status == 503) << status;
    EXPECT_LE(collector.requests, 12) << status;
  }
  EXPECT_EQ(collector.Paths().count("n1 etcd Put"), 2U);
}

// A map follower's etcd call continues at the voter, and its metrics tell how current its map is.
TEST(TracesSim, AMapFollowerReportsItsMapAndForwardsTraces) {
  TracedCluster traced(7, {});
  testing::Cluster& cluster = traced.cluster;
  const NodeId follower(8);
  const node::Control& control = traced.NodeOf(traced.leader).control();
  ASSERT_TRUE(cluster.sim().RunUntil([&] { return node::MayBeLarge(*control.map()); }, 60s));
  cluster.Ask([](World& world) { return PostTracedSetting(&world, "large_cluster", "yes"); });
  cluster.Join(follower);
  ASSERT_TRUE(cluster.sim().RunUntil(
      [&] { return cluster.servers().contains(follower) && traced.NodeOf(follower).ready(); },
      60s));
  cluster.Ask([](World& world) { return PostTracedSetting(&world, "slow_operation", "5s"); });
  cluster.sim().RunFor(10s);
  traced.Put(follower);
  cluster.sim().RunFor(3s);
  const auto paths = traced.collector.Paths();
  EXPECT_TRUE(std::ranges::any_of(paths, [](const std::string& path) {
    return path.starts_with("n8 etcd Put > n8 call etcd > ") && path.ends_with("raft propose");
  })) << ::testing::PrintToString(paths);

  EXPECT_EQ(traced.Metric(follower, "coterie_map_version"), control.map()->version);
  EXPECT_GT(traced.Metric(follower, R"(coterie_map_received_bytes_total{kind="full"})"), 0);
  EXPECT_GT(traced.Metric(follower, R"(coterie_map_received_bytes_total{kind="delta"})"), 0);
  EXPECT_GT(traced.Metric(follower, "coterie_peer_open_connections"), 0);
  EXPECT_LE(traced.Metric(follower, "coterie_map_age_seconds"), 6);
  EXPECT_EQ(traced.Metric(follower, "coterie_cluster_misplaced_shards"), -1);
  EXPECT_EQ(traced.Metric(traced.leader, "coterie_cluster_misplaced_shards"), 0);
  EXPECT_EQ(traced.Metric(traced.leader, "coterie_map_age_seconds"), 0);
  for (std::uint64_t id = 1; id < follower.value; ++id) cluster.Kill(NodeId(id));
  cluster.sim().RunFor(20s);
  EXPECT_GE(traced.Metric(follower, "coterie_map_age_seconds"), 20);
  EXPECT_EQ(traced.Metric(follower, "coterie_peer_open_connections"), 0);
}

TEST(OtlpHeaders, AreParsedWithoutBeingQuoted) {
  EXPECT_EQ(ParseOtlpHeaders("# keys\r\nAuthorization: Bearer a:b\r\n\n x-Team:t ").value(),
            (net::Headers{{"authorization", "Bearer a:b"}, {"x-team", "t"}}));
  for (const char* const invalid :
       {"secret", "a b: secret", ": secret", "a: secret\rb: c", "Content-Length: secret"}) {
    const auto parsed = ParseOtlpHeaders(invalid);
    ASSERT_FALSE(parsed.has_value()) << invalid;
    EXPECT_FALSE(parsed.error().message.contains("secret"));
  }
}

// Creating and dropping a keyspace is no split or merge, and a move counts when it has ended.
TEST(MapMetrics, CountChangesOfShards) {
  using placement::Phase;
  Metrics metrics;
  MapMetrics watched(metrics);
  placement::ClusterMap map;
  map.nodes[NodeId(1)] = {.id = NodeId(1), .data_center = "eu"};
  map.nodes[NodeId(2)] = {.id = NodeId(2), .data_center = "us"};
  const auto shard = [](std::uint64_t id, std::uint64_t origin = 0) {
    return placement::Shard{
        .id = ShardId(id), .replicas = {{NodeId(1)}}, .origin = ShardId(origin)};
  };
  // Splits, merges, moves; stable, moving, splitting; misplaced.
  const auto publish = [&] {
    watched.Follow(std::make_shared<const placement::ClusterMap>(map), false);
    const MetricsText text = ReadMetricsText(metrics.Read().Text());
    std::string out;
    for (const char* const sample :
         {R"(shard_changes_total{change="split"})", R"(shard_changes_total{change="merge"})",
          R"(shard_changes_total{change="move"})", R"(shards{state="stable"})",
          R"(shards{state="moving"})", R"(shards{state="splitting"})", "misplaced_shards"}) {
      out += fmt::to_string(text.Value(std::string("coterie_cluster_") + sample).value_or(-1));
    }
    return out;
  };
  EXPECT_EQ(publish(), "0000000");
  placement::Keyspace& ranges = map.keyspaces["ranges"];
  placement::Keyspace& cells = map.keyspaces["cells"];
  ranges.shards = {shard(16), shard(17)};
  cells.shards = {shard(18), shard(19)};
  EXPECT_EQ(publish(), "0004000");
  ranges.shards.push_back(shard(20));
  EXPECT_EQ(publish(), "1005000");
  ranges.shards.erase(ranges.shards.begin() + 1);
  EXPECT_EQ(publish(), "1104000");
  ranges.promise.placement.confined_to = {"us"};
  ranges.shards[0].replicas.push_back({NodeId(2), Phase::kJoining});
  EXPECT_EQ(publish(), "1103102");
  ranges.shards[0].replicas = {{NodeId(2)}};
  EXPECT_EQ(publish(), "1114001");
  cells.shards[1].split = {.lower = ShardId(21), .upper = ShardId(22)};
  EXPECT_EQ(publish(), "1113011");
  cells.shards = {shard(18), shard(21, 19), shard(22, 19)};
  EXPECT_EQ(publish(), "2115001");
  map.keyspaces.clear();
  EXPECT_EQ(publish(), "2110000");
}

}  // namespace
}  // namespace coterie::server
