// The messages of a cluster with and without the map tree, from which its threshold follows.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "net/http_call.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

/// A message is a write to a socket.
struct MessageCosts {
  std::int64_t idle = 0;  ///< that the average node sends in a second
  std::int64_t put = 0;   ///< that all nodes send for one write to `main`, beyond those
};

runtime::Task<void> TurnOnTree(runtime::World* world) {
  const net::HttpRequest request{
      .method = "POST", .path = "/settings", .body = R"({"name":"large_cluster","value":"yes"})"};
  const runtime::Address admin{"10.0.0.1", 7070};
  const auto response =
      co_await net::AskHttp(*world, admin, request, world->Now() + 30s, nullptr, 1U << 20);
  EXPECT_TRUE(response && response->status == 200);
}

std::int64_t CountMessages(testing::Cluster& cluster, int puts, Duration window) {
  const auto sent = [&] {
    std::uint64_t writes = 0;
    for (const auto& [id, handle] : cluster.handles())
      writes += cluster.sim().traffic(handle).writes_sent;
    return static_cast<std::int64_t>(writes);
  };
  const std::int64_t before = sent();
  const Instant end = cluster.sim().Now() + window;
  for (int i = 0; i < puts; ++i) {
    Status put;
    cluster.Ask(
        [&](runtime::World& world) { return testing::PutOne(&world, "10.0.0.1", "k", "v", &put); });
    EXPECT_TRUE(put.has_value());
  }
  cluster.sim().RunFor(end - cluster.sim().Now());
  return sent() - before;
}

MessageCosts MeasureMessages(testing::Cluster& cluster) {
  constexpr int kPuts = 100;
  constexpr Duration kWindow = 4s;
  const std::int64_t idle = CountMessages(cluster, 0, kWindow);
  return {.idle = idle / (kWindow / 1s) / std::ssize(cluster.handles()),
          .put = (CountMessages(cluster, kPuts, kWindow) - idle) / kPuts};
}

/// Returns the factor by which the tree lowers the idle messages.
double CompareWithTree(int nodes) {
  testing::Cluster cluster(1, nodes,
                           [](node::NodeConfig& config) { config.security.insecure = true; });
  cluster.StartAll();
  cluster.AwaitLeader();
  cluster.sim().RunFor(10s);
  const MessageCosts mesh = MeasureMessages(cluster);
  cluster.Ask([](runtime::World& world) { return TurnOnTree(&world); });
  cluster.sim().RunFor(40s);  // unused connections close
  const MessageCosts tree = MeasureMessages(cluster);
  fmt::print("{} nodes: idle {} without the tree and {} with it; a put {} and {}\n", nodes,
             mesh.idle, tree.idle, mesh.put, tree.put);
  EXPECT_LT(tree.put, mesh.put);
  return static_cast<double>(mesh.idle) / static_cast<double>(tree.idle);
}

TEST(TreeThresholdLong, TheSavingGrowsWithTheCluster) {
  std::vector<double> savings;
  for (const int nodes : {9, 16, 32}) savings.push_back(CompareWithTree(nodes));
  EXPECT_TRUE(std::ranges::is_sorted(savings));
}

}  // namespace
}  // namespace coterie::server
