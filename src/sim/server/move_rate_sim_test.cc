// Claim: leaderless and Paxos shards report their sizes, and are copied within the move rate.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "coterie/load.pb.h"
#include "net/http_call.h"
#include "node/host/memory.h"
#include "node/host/transport.h"
#include "placement/range_steps.h"
#include "runtime/lane.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;

/// More than the recent mutations that a node with the least memory keeps.
constexpr std::uint64_t kMovedValues = 100;
constexpr std::uint64_t kMovedValueBytes = 60'000;
constexpr std::uint64_t kSlowMoveRate = std::uint64_t{1} << 20U;

/// Four nodes with one shard on three of them.
class LoadedShard {
 public:
  LoadedShard(const std::string& replication, std::uint64_t move_rate)
      : cluster_(1, 4, [move_rate](node::NodeConfig& config) {
          config.security.insecure = true;
          config.memory = node::kMemoryMin;
          config.move_rate = move_rate;
          config.reactors = 2;
        }) {
    cluster_.StartAll();
    cluster_.AwaitLeader();
    cluster_.sim().RunFor(3s);
    Post("/keyspaces",
         fmt::format(R"({{"name":"k","replication":"{}","redis_database":5,"shards":1}})",
                     replication));
    cluster_.sim().RunFor(1s);
    const std::string value(kMovedValueBytes, 'v');
    for (std::uint64_t key = 0; key < kMovedValues; ++key) {
      std::string replies;
      cluster_.Ask([&](World& world) {
        return testing::AskRedis(&world, "10.0.0.1",
                                 fmt::format("SELECT 5\r\nSET k{} {}\r\n", key, value), &replies);
      });
      EXPECT_EQ(replies, "+OK\r\n+OK\r\n+OK\r\n");
    }
  }

  /// The simulated time until a drained replica has been replaced.
  Duration Move() {
    const placement::Shard before = shard();
    const Instant began = cluster_.sim().Now();
    Post(fmt::format("/nodes/n{}/drain", before.replicas.back().node.value), "");
    const auto moved = [&] { return shard().epoch > before.epoch && !placement::Moves(shard()); };
    EXPECT_TRUE(cluster_.sim().RunUntil(moved, 60s));
    return cluster_.sim().Now() - began;
  }

  /// What the shard's first replica reports to another node, once that leads the control group.
  std::uint64_t ReportedBytes() {
    cluster_.sim().RunFor(60s);  // for the write-back, and the next measurement
    const placement::Shard placed = shard();
    for (const auto& [id, server] : cluster_.servers()) {
      server->node().transport().OnCall(
          node::Method::kLoadReport, [this](NodeId, const std::string& body, Instant) {
            load::Reports reports;
            EXPECT_TRUE(reports.ParseFromString(body));
            for (const load::Report& report : reports.reports()) {
              for (const load::Shard& one : report.shards()) reported_[one.id()] = one.bytes();
            }
            return runtime::Ready<std::string>(Fail(ErrorCode::kNoLeader));
          });
    }
    const NodeId reporter = placed.replicas.front().node;
    for (int election = 0; election < 10 && !reported_.contains(placed.id.value); ++election) {
      const NodeId leader = cluster_.servers().at(reporter)->node().control().leader().node;
      for (const auto& [id, handle] : cluster_.handles()) {
        if (id != leader) cluster_.sim().CutBoth(cluster_.handles().at(leader), handle);
      }
      cluster_.sim().RunFor(4s);
      cluster_.sim().HealAll();
      cluster_.sim().RunFor(8s);
    }
    return reported_[placed.id.value];
  }

 private:
  placement::Shard shard() {
    return cluster_.servers().at(NodeId(1))->node().control().map()->Find("k")->shards.front();
  }
  void Post(const std::string& path, const std::string& body) {
    const net::HttpRequest request{.method = "POST", .path = path, .body = body};
    cluster_.Ask([&](World& world) { return Send(&world, &request); });
  }
  static Task<void> Send(World* world, const net::HttpRequest* request) {
    const runtime::Address admin{"10.0.0.1", 7070};
    const auto answer =
        co_await net::AskHttp(*world, admin, *request, world->Now() + 20s, nullptr, 1U << 20);
    EXPECT_EQ(answer.value_or(net::HttpAnswer()).status, 200) << request->path;
  }

  std::map<std::uint64_t, std::uint64_t> reported_;  // bytes by shard
  testing::Cluster cluster_;
};

class MoveRateSim : public ::testing::TestWithParam<std::string> {};

// The rate allows a burst of one second, and one response beyond that.
TEST_P(MoveRateSim, LimitsTheCopyOfAReplica) {
  const Duration fast = LoadedShard(GetParam(), 1024 * kSlowMoveRate).Move();
  const Duration slow = LoadedShard(GetParam(), kSlowMoveRate).Move();
  EXPECT_GE((slow - fast) / 1ms, 2000);
}

TEST_P(MoveRateSim, TheFirstReplicaReportsTheSize) {
  const std::uint64_t bytes = LoadedShard(GetParam(), kSlowMoveRate).ReportedBytes();
  EXPECT_GE(bytes, kMovedValues * kMovedValueBytes);
  EXPECT_LE(bytes, 2 * kMovedValues * kMovedValueBytes);
}

INSTANTIATE_TEST_SUITE_P(Protocols, MoveRateSim, ::testing::Values("leaderless", "paxos"));

}  // namespace
}  // namespace coterie::server
