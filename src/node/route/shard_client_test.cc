// Which node ShardClient calls, and how often, on whole nodes whose RPCs are counted or failed.
#include "node/route/shard_client.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "coterie/feed.pb.h"
#include "service/txn/testing/range_cluster.h"

namespace coterie::node {
namespace {

using runtime::Task;

class RecordingPeers final : public Peers {
 public:
  explicit RecordingPeers(Peers& inner) : inner_(inner) {}
  std::vector<NodeId> called;
  std::deque<Error> failures;  ///< of the next calls

  void OnMessage(FrameType /*type*/, MessageHandler /*handler*/) override {}
  void OnCall(Method /*method*/, CallHandler /*handler*/) override {}
  void Send(NodeId to, FrameType type, std::string_view body, std::string_view rest) override {
    inner_.Send(to, type, body, rest);
  }
  bool connected(NodeId peer) const override { return inner_.connected(peer); }
  Task<Result<std::string>> Call(NodeId to, Method method, std::string body, Instant deadline,
                                 ShardId shard) override {
    called.push_back(to);
    if (failures.empty())
      co_return co_await inner_.Call(to, method, std::move(body), deadline, shard);
    Error error = std::move(failures.front());
    failures.pop_front();
    co_return std::unexpected(std::move(error));
  }

 private:
  Peers& inner_;
};

struct CountingClient {
  CountingClient(Node& on, ShardId of)
      : node(on),
        shard(of),
        routes(on),
        peers(on.transport()),
        shards(on.world(), routes.directory, &peers, nullptr) {}

  Task<Result<txn::Reply>> Read(Retry retry, Duration timeout = 10s) {
    txn::Request request;
    txn::Read& read = *request.mutable_read();  // of the present, which only the leader serves
    read.mutable_id()->set_number(1);
    read.mutable_span()->set_begin("a");
    read.mutable_span()->set_end("b");
    return shards.Call(shard, std::move(request),
                       {.deadline = node.world().Now() + timeout, .retry = retry});
  }

  Node& node;
  ShardId shard;
  testing::NodeRoutes routes;
  RecordingPeers peers;
  ShardClient shards;
};

class ShardClientSim : public ::testing::Test {
 protected:
  using Check = Task<Status> (*)(CountingClient* client);

  /// Runs `check` on a node that has a replica of the first shard, or on the one that has none.
  void RunOn(bool has_replica, Check check) {
    cluster_.Start();
    const auto map = cluster_.nodes().node(NodeId(1))->control().map();
    const placement::Shard& shard = map->Find("bank")->shards.front();
    NodeId at(1);
    while ((std::ranges::count(shard.replicas, at, &placement::ShardReplica::node) > 0) !=
           has_replica) {
      at = NodeId(at.value + 1);
    }
    const auto done = cluster_.nodes().Run<bool>(
        at, [&shard, check](Node& node) { return WithClient(&node, shard.id, check); });
    EXPECT_TRUE(done.has_value()) << Describe(done.error());
  }

 private:
  static Task<Result<bool>> WithClient(Node* node, ShardId shard, Check check) {
    CountingClient client(*node, shard);
    COT_CO_TRY(co_await client.Read(Retry::kIfMisrouted));  // the shard has a leader after this
    COT_CO_TRY(co_await check(&client));
    co_return true;
  }

  testing::RangeCluster cluster_{1};
};

TEST_F(ShardClientSim, CallsALocalReplicaDirectly) {
  RunOn(/*has_replica=*/true, [](CountingClient* client) -> Task<Status> {
    EXPECT_TRUE(client->peers.called.empty());
    EXPECT_NE(client->shards.LeaderOf(client->shard, Method::kRange).node, NodeId());
    co_return Ok();
  });
}

TEST_F(ShardClientSim, KeepsTheLeaderUntilARequestIsMisrouted) {
  RunOn(/*has_replica=*/false, [](CountingClient* client) -> Task<Status> {
    const auto cached = [client] {
      return client->shards.LeaderOf(client->shard, Method::kRange).node;
    };
    const NodeId leader = cached();
    client->peers.called.clear();
    for (int i = 0; i < 10; ++i) COT_CO_TRY(co_await client->Read(Retry::kNever));
    EXPECT_EQ(client->peers.called, std::vector<NodeId>(10, leader));

    client->peers.failures = {Fail(ErrorCode::kOverloaded).error(),
                              Fail(ErrorCode::kNotLeader).error()};
    (void)co_await client->Read(Retry::kNever);
    EXPECT_EQ(cached(), leader);
    (void)co_await client->Read(Retry::kNever);
    EXPECT_EQ(cached(), NodeId());
    co_return Ok();
  });
}

// A write whose outcome is unknown must never be sent twice.
TEST_F(ShardClientSim, RetriesOnlyWhatThePolicyAllows) {
  RunOn(/*has_replica=*/false, [](CountingClient* client) -> Task<Status> {
    struct Case {
      Retry retry;
      Error error;
      bool retried;
    };
    const Error misrouted = Fail(ErrorCode::kNotLeader).error();
    const Error lost = FailUnknown(ErrorCode::kConnectionClosed).error();
    const std::vector<Case> cases{
        {Retry::kNever, misrouted, false},
        {Retry::kIfMisrouted, misrouted, true},
        {Retry::kIfMisrouted, lost, false},
        {Retry::kIfMisrouted, FailUnknown(ErrorCode::kNotLeader).error(), false},
        {Retry::kIdempotent, lost, true},
        {Retry::kIdempotent, FailUnknown(ErrorCode::kTimedOut).error(), false},
        {Retry::kIdempotent, Fail(ErrorCode::kTooLarge).error(), false}};
    for (const Case& one : cases) {
      client->peers.called.clear();
      client->peers.failures = {one.error};
      const auto reply = co_await client->Read(one.retry);
      EXPECT_EQ(reply.has_value(), one.retried) << Describe(one.error);
      EXPECT_EQ(client->peers.called.size(), one.retried ? 2U : 1U) << Describe(one.error);
    }

    // Attempts begin after 0, 10, 30 and 70 ms; the next one would be past the deadline.
    client->peers.called.clear();
    client->peers.failures.assign(100, misrouted);
    const auto reply = co_await client->Read(Retry::kIfMisrouted, 100ms);
    EXPECT_FALSE(reply.has_value());
    EXPECT_EQ(client->peers.called.size(), 4U);
    co_return Ok();
  });
}

TEST_F(ShardClientSim, StaysWithTheReplicaThatResponded) {
  RunOn(/*has_replica=*/false, [](CountingClient* client) -> Task<Status> {
    const ShardClient::ReplicaRead read{.method = Method::kRangeChanges,
                                        .body = feed::Wanted().SerializeAsString(),
                                        .timeout = 1s,
                                        .is_final = std::not_fn(IsMisrouted)};
    std::vector<NodeId>& called = client->peers.called;
    called.clear();
    client->peers.failures = {Fail(ErrorCode::kNotReplica).error()};
    COT_CO_TRY(co_await client->shards.CallAnyReplica(client->shard, read));
    COT_CO_TRY(co_await client->shards.CallAnyReplica(client->shard, read));
    EXPECT_EQ(called.size(), 3U);
    EXPECT_NE(called.at(0), called.at(1));
    EXPECT_EQ(called.at(1), called.at(2));
    co_return Ok();
  });
}

}  // namespace
}  // namespace coterie::node
