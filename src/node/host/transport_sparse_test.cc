// Connections and gossip of a large cluster, in the simulated world.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/host/gossip.h"
#include "node/host/transport.h"
#include "placement/cluster_map.h"
#include "runtime/sim/simulation.h"

namespace coterie::node {
namespace {

using runtime::Task;
using runtime::World;

class SparseTransportTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t kNodes = 30;
  static constexpr std::uint16_t kPeerPort = 7071;
  static constexpr Method kEchoCall = Method::kReadIndex;
  static constexpr Method kSlowCall = Method::kLeaseRenew;
  static constexpr Duration kPastIdle = 25s;  // a connection has closed, and its state is freed

  struct Process {
    runtime::NodeHandle handle;
    std::uint16_t starts = 0;
    Transport* transport = nullptr;
    Gossip* gossip = nullptr;
    runtime::Scope* scope = nullptr;
    std::vector<std::string> received;
    std::map<std::uint64_t, int> lost;  // OnLost calls, by peer
  };

  void StartAll(bool large = true) {
    placement::ClusterMap map;
    map.version = 1;
    map.large = large;
    for (std::uint64_t id = 1; id <= kNodes; ++id) {
      const std::string name = fmt::format("n{}", id);
      nodes_[id].handle = sim_.AddNode(name, HostOf(id));
      map.nodes[NodeId(id)] = {
          .id = NodeId(id), .name = name, .peer = fmt::format("{}:{}", HostOf(id), kPeerPort)};
    }
    map_ = std::make_shared<const placement::ClusterMap>(std::move(map));
    for (std::uint64_t id = 1; id <= kNodes; ++id) Start(id);
    sim_.RunFor(large ? kPastIdle : 2s);
    for (auto& [id, node] : nodes_) node.lost.clear();
  }

  void Start(std::uint64_t id) {
    sim_.Start(nodes_[id].handle, [this, id](World& world) { return Main(this, id, &world); });
  }

  void Publish(placement::ClusterMap map) {
    map_ = std::make_shared<const placement::ClusterMap>(std::move(map));
    for (auto& [id, node] : nodes_) Follow(node);
  }

  void Follow(const Process& node) const {
    if (map_->large) node.transport->FollowLargeMap(map_);
    node.gossip->FollowMap(*map_, node.starts);
  }

  /// A node that is no neighbor of node 1.
  std::uint64_t FarNode() {
    std::uint64_t id = 2;
    while (nodes_[1].gossip->swim().IsNeighbor(NodeId(id))) ++id;
    return id;
  }

  bool HasOnlyNeighbors(std::uint64_t id) {
    const Process& node = nodes_[id];
    return node.transport->ActivePeers().size() == node.gossip->swim().neighbors().size();
  }

  void ExpectIdleWithoutLosses() {
    for (auto& [id, node] : nodes_) {
      EXPECT_TRUE(HasOnlyNeighbors(id)) << "node " << id;
      EXPECT_TRUE(node.lost.empty()) << "node " << id;
    }
  }

  /// A call from node 1.
  Result<std::string> Call(std::uint64_t to, Method method, std::string body) {
    std::optional<Result<std::string>> reply;
    nodes_[1].scope->Spawn(RunCall(nodes_[1].transport, to, method, std::move(body),
                                   sim_.world(nodes_[1].handle).Now() + 60s, &reply));
    EXPECT_TRUE(sim_.RunUntil([&] { return reply.has_value(); }, 70s));
    return reply.value_or(Fail(ErrorCode::kStopped));
  }

  static Task<void> RunCall(Transport* transport, std::uint64_t to, Method method, std::string body,
                            Instant deadline, std::optional<Result<std::string>>* reply) {
    *reply = co_await transport->Call(NodeId(to), method, std::move(body), deadline);
  }

  static Task<void> OpenAndRead(Transport* transport, NodeId to, std::string* text) {
    const auto stream = co_await transport->OpenStream(to, Method::kChunks);
    if (!stream) co_return;
    std::array<char, 16> bytes{};
    const Status written = co_await (*stream)->Write("?");
    const auto read = co_await (*stream)->Read(bytes);
    if (written && read) text->assign(bytes.data(), *read);
  }

  // The nodes' tasks refer to these, so the simulation is destroyed first.
  std::map<std::uint64_t, Process> nodes_;
  placement::ClusterMapPtr map_;
  runtime::Simulation sim_{{.seed = 1}};

 private:
  static std::string HostOf(std::uint64_t id) { return fmt::format("10.0.0.{}", id); }

  static Task<Result<std::string>> EchoAfter(World* world, Duration delay, std::string body) {
    co_await runtime::Sleep(world->executor(), delay);
    co_return body;
  }

  static Task<void> Greet(std::unique_ptr<runtime::Stream> stream) {
    std::array<char, 16> bytes{};
    (void)co_await stream->Read(bytes);
    (void)co_await stream->Write("hello");
    (void)co_await stream->Read(bytes);
  }

  static Task<void> Main(SparseTransportTest* test, std::uint64_t id, World* world) {
    Process& node = test->nodes_[id];
    std::vector<MemberConfig> members;
    for (std::uint64_t other = 1; other <= kNodes; ++other) {
      if (test->map_->large && other != id) continue;
      members.push_back({NodeId(other), fmt::format("n{}", other), {HostOf(other), kPeerPort}});
    }
    auto listener = world->network().Listen({HostOf(id), kPeerPort});
    COT_ASSERT(listener.has_value());
    // Fewer than a node has peers: their connections must not count.
    Transport transport(*world, NodeId(id), 1, members,
                        {.accepted_max = test->map_->large ? 16U : 256U});
    Gossip gossip(*world, transport, NodeId(id));
    runtime::Scope scope;
    ++node.starts;
    node.transport = &transport;
    node.gossip = &gossip;
    node.scope = &scope;
    transport.OnLost([&node](NodeId peer) { ++node.lost[peer.value]; });
    transport.OnMessage(FrameType::kRaft, [&node](NodeId, std::string_view body) {
      node.received.emplace_back(body);
    });
    for (const Method method : {kEchoCall, kSlowCall, Method::kLogEntries}) {
      transport.OnCall(method, [world, method](NodeId, std::string body, Instant) {
        return EchoAfter(world, method == kSlowCall ? 30s : 0s, std::move(body));
      });
    }
    transport.OnStream(Method::kChunks, [&scope](std::unique_ptr<runtime::Stream> stream) {
      scope.Spawn(Greet(std::move(stream)));
    });
    test->Follow(node);
    transport.Start(std::move(*listener));
    gossip.Start();
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }
};

TEST_F(SparseTransportTest, AnIdleNodeKeepsOnlyItsNeighbors) {
  StartAll();
  sim_.RunFor(10s);
  ExpectIdleWithoutLosses();
  const Transport& transport = *nodes_[1].transport;
  EXPECT_LE(transport.ActivePeers().size(), 2 * membership::kRings);
  ASSERT_EQ(transport.peers().size(), kNodes - 1);
  for (const PeerStatus& peer : transport.peers()) {
    EXPECT_TRUE(peer.connected && peer.HeardWithin(3s) && transport.connected(peer.id));
  }
  EXPECT_FALSE(transport.connected(NodeId(kNodes + 1)));
}

TEST_F(SparseTransportTest, CallsAndStreamsConnectOnDemand) {
  StartAll();
  const std::uint64_t far = FarNode();
  const std::string large(std::size_t{1} << 20, 'x');
  for (const Method method : {kEchoCall, Method::kLogEntries, kSlowCall}) {
    EXPECT_TRUE(Call(far, method, large).value_or("") == large);
    EXPECT_FALSE(HasOnlyNeighbors(1));
    sim_.RunFor(kPastIdle);
    ExpectIdleWithoutLosses();
  }
  std::string text;
  nodes_[1].scope->Spawn(OpenAndRead(nodes_[1].transport, NodeId(far), &text));
  sim_.RunFor(1s);
  EXPECT_EQ(text, "hello");
}

// The reply does not need this connection, but its end tells the caller that the peer has died.
TEST_F(SparseTransportTest, APendingCallKeepsItsConnection) {
  StartAll();
  const std::uint64_t far = FarNode();
  std::optional<Result<std::string>> reply;
  nodes_[1].scope->Spawn(RunCall(nodes_[1].transport, far, kSlowCall, "",
                                 sim_.world(nodes_[1].handle).Now() + 60s, &reply));
  sim_.RunFor(kPastIdle);
  EXPECT_FALSE(reply.has_value());
  sim_.Kill(nodes_[far].handle, runtime::Death::kProcess);
  EXPECT_TRUE(sim_.RunUntil([&] { return reply.has_value(); }, 50ms));
}

TEST_F(SparseTransportTest, NoMessageIsLostWhileAConnectionCloses) {
  StartAll();
  const std::uint64_t far = FarNode();
  // The pauses sweep over the moment at which the idle connection closes.
  std::vector<std::string> sent;
  for (Duration pause = 9998ms; pause < 10'010ms; pause += 500us) {
    sent.push_back(std::to_string(sent.size()));
    nodes_[1].transport->Send(NodeId(far), FrameType::kRaft, sent.back());
    sim_.RunFor(pause);
  }
  EXPECT_EQ(nodes_[far].received, sent);
  sim_.RunFor(kPastIdle);
  ExpectIdleWithoutLosses();
}

TEST_F(SparseTransportTest, AcceptsAConnectionFromEveryPeer) {
  StartAll();
  for (std::uint64_t id = 2; id <= kNodes; ++id) {
    nodes_[id].transport->Send(NodeId(1), FrameType::kRaft, "hello");
    sim_.RunFor(10ms);
  }
  sim_.RunFor(kPastIdle);
  EXPECT_EQ(nodes_[1].received.size(), kNodes - 1);
  ExpectIdleWithoutLosses();
}

TEST_F(SparseTransportTest, EveryNodeLearnsOfADeathAndOfTheReturn) {
  StartAll();
  const std::uint64_t far = FarNode();
  sim_.Kill(nodes_[far].handle);
  sim_.RunFor(8s);
  for (auto& [id, node] : nodes_) {
    if (id == far) continue;
    EXPECT_TRUE(node.lost.size() == 1 && node.lost.contains(far)) << "node " << id;
    EXPECT_FALSE(node.transport->connected(NodeId(far)));
    EXPECT_EQ(node.gossip->HealthOf(NodeId(far)).health, Health::kDead);
    EXPECT_EQ(node.gossip->Unhealthy().size(), 1U);
  }
  const Result<std::string> refused = Call(far, kEchoCall, "a");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().outcome, Outcome::kNotApplied);
  Start(far);
  sim_.RunFor(3s);
  for (auto& [id, node] : nodes_) EXPECT_TRUE(node.gossip->Unhealthy().empty()) << "node " << id;
  EXPECT_EQ(Call(far, kEchoCall, "b").value_or(""), "b");
}

TEST_F(SparseTransportTest, EveryNodeLearnsOfAnImmediateRestart) {
  StartAll();
  sim_.Kill(nodes_[5].handle, runtime::Death::kProcess);
  Start(5);
  sim_.RunFor(3s);
  for (auto& [id, node] : nodes_) {
    EXPECT_EQ(node.lost.contains(5), id != 5) << "node " << id;
    EXPECT_EQ(node.transport->connected(NodeId(5)), id != 5) << "node " << id;
  }
}

TEST_F(SparseTransportTest, ACallThatFindsNoConnectionIsNotApplied) {
  StartAll();
  const std::uint64_t far = FarNode();
  // Gossip does not use this link, so only node 1's own retries can find that it is back.
  sim_.CutBoth(nodes_[1].handle, nodes_[far].handle);
  nodes_[1].transport->Send(NodeId(far), FrameType::kRaft, "dropped");
  const Result<std::string> reply = Call(far, kEchoCall, "a");
  ASSERT_FALSE(reply);
  EXPECT_EQ(reply.error().code, ErrorCode::kConnectFailed);
  EXPECT_EQ(reply.error().outcome, Outcome::kNotApplied);
  sim_.RunFor(kPastIdle);
  EXPECT_FALSE(nodes_[1].transport->connected(NodeId(far)));
  EXPECT_EQ(nodes_[1].lost[far], 1);
  sim_.HealAll();
  EXPECT_TRUE(sim_.RunUntil([&] { return nodes_[1].transport->connected(NodeId(far)); }, 5s));
  EXPECT_EQ(Call(far, kEchoCall, "b").value_or(""), "b");
  EXPECT_TRUE(nodes_[far].received.empty());
}

TEST_F(SparseTransportTest, AnInjectedFaultOutlastsTheConnection) {
  StartAll();
  const std::uint64_t far = FarNode();
  nodes_[1].transport->SetFault(NodeId(far), {.delay = 2s});
  sim_.RunFor(kPastIdle);
  nodes_[1].transport->Send(NodeId(far), FrameType::kRaft, "late");
  sim_.RunFor(1s);
  EXPECT_TRUE(nodes_[far].received.empty());
  sim_.RunFor(2s);
  EXPECT_EQ(nodes_[far].received.size(), 1U);
}

TEST_F(SparseTransportTest, ARunningClusterBecomesSparseWithoutALoss) {
  StartAll(/*large=*/false);
  EXPECT_EQ(nodes_[1].transport->ActivePeers().size(), kNodes - 1);
  placement::ClusterMap map = *map_;
  map.large = true;
  Publish(std::move(map));
  sim_.RunFor(kPastIdle);
  ExpectIdleWithoutLosses();
  EXPECT_EQ(Call(FarNode(), kEchoCall, "a").value_or(""), "a");
}

TEST_F(SparseTransportTest, ANodeThatLeftTheMapIsAPeerUntilItIsRemoved) {
  StartAll();
  const std::uint64_t far = FarNode();
  placement::ClusterMap map = *map_;
  map.nodes.erase(NodeId(far));
  Publish(std::move(map));
  sim_.RunFor(kPastIdle);
  EXPECT_EQ(Call(far, kEchoCall, "a").value_or(""), "a");
  nodes_[1].transport->RemovePeer(NodeId(far));
  EXPECT_FALSE(nodes_[1].transport->StatusOf(NodeId(far)).has_value());
  EXPECT_FALSE(Call(far, kEchoCall, "b").has_value());
}

}  // namespace
}  // namespace coterie::node
