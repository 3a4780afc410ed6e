// Whole clusters whose nodes and clients know each other by certificates, in the simulated world.

#include <gtest/gtest.h>

#include "etcd/rpc.pb.h"
#include "net/http.h"
#include "security/credentials.h"
#include "security/testing/certificates.h"
#include "server/testing/cluster.h"

namespace coterie::server {
namespace {

using runtime::Task;
using runtime::World;
using security::Demand;
using security::Role;
using security::testing::Authority;
using security::testing::Holder;
using testing::Cluster;

class TlsTest : public ::testing::Test {
 protected:
  /// Puts a holder's files on a machine that is down.
  void Equip(runtime::NodeHandle machine, Holder holder) {
    cluster_.sim().Start(
        machine, [&](World& world) { return security::testing::Store(&world, "/certs", holder); });
    cluster_.sim().RunFor(1s);
    cluster_.sim().Kill(machine, runtime::Death::kProcess);
  }
  void EquipAll() {
    for (const auto& [id, machine] : cluster_.handles()) {
      Equip(machine, ours_.For("n" + std::to_string(id.value), Role::kNode));
    }
    Equip(cluster_.client(), ours_.For("alice", Role::kClient));
  }
  /// "", or why a put through that node failed.
  std::string Put(int node, bool tls) {
    std::string failed = "not run";
    cluster_.Ask([&](World& world) {
      return PutOne(&world, "10.0.0." + std::to_string(node), tls, &failed);
    });
    return failed;
  }
  static Task<void> PutOne(World* world, std::string host, bool tls, std::string* failed) {
    std::shared_ptr<security::Credentials> credentials;
    if (tls) {
      auto loaded = co_await security::Credentials::Load(world, {.certs = "/certs"}, Role::kClient);
      COT_ASSERT(loaded.has_value());
      credentials = std::move(*loaded);
    }
    auto channel = co_await net::GrpcChannel::Connect(*world, {host, 2379}, 1s, credentials.get());
    if (!channel) {
      *failed = Describe(channel.error());
      co_return;
    }
    etcdserverpb::PutRequest request;
    request.set_key("k");
    auto reply = co_await (*channel)->Unary("/etcdserverpb.KV/Put", request.SerializeAsString(),
                                            world->Now() + 20s);
    *failed = reply ? "" : reply.error().message;
  }
  /// Opens many connections to a door, says nothing, and stays.
  static Task<void> Crowd(World* world, int count) {
    std::vector<std::unique_ptr<runtime::Stream>> streams;
    for (int i = 0; i < count; ++i) {
      auto stream = co_await world->network().Connect({"10.0.0.1", 2379}, 1s);
      if (stream) streams.push_back(std::move(*stream));
    }
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }
  void SetAll(const security::Config& config) {
    for (const auto& [id, machine] : cluster_.handles()) cluster_.config(id).security = config;
  }

  const Authority ours_;
  Cluster cluster_{21, 3};
};

// Three nodes found a cluster over mutual TLS, and serve who has a certificate; who speaks plain
// text is told what is missing.
TEST_F(TlsTest, NodesAndClientsKnowEachOther) {
  EquipAll();
  SetAll({.certs = "/certs"});
  cluster_.StartAll();
  cluster_.AwaitLeader();
  for (int node = 1; node <= 3; ++node) {
    EXPECT_EQ(Put(node, /*tls=*/true), "");
    EXPECT_NE(Put(node, /*tls=*/false).find("COT-3009"), std::string::npos);
  }
}

// Handshakes that run on other reactors accept and refuse the same certificates.
TEST_F(TlsTest, OtherReactorsCheckCertificates) {
  EquipAll();
  SetAll({.certs = "/certs"});
  cluster_.config(NodeId(1)).reactors = 3;
  cluster_.StartAll();
  cluster_.AwaitLeader();
  EXPECT_EQ(Put(1, /*tls=*/true), "");
  Holder stranger = Authority("theirs").For("alice", Role::kClient);
  stranger.authority = ours_.For("alice", Role::kClient).authority;
  Equip(cluster_.client(), stranger);
  EXPECT_NE(Put(1, /*tls=*/true), "");
  Equip(cluster_.client(), ours_.For("alice", Role::kClient));
  EXPECT_EQ(Put(1, /*tls=*/true), "");
}

// A machine with a client's certificate, or another authority's, does not become a node.
TEST_F(TlsTest, StrangersDoNotJoin) {
  EquipAll();
  SetAll({.certs = "/certs"});
  cluster_.Start(NodeId(1));
  cluster_.Start(NodeId(2));
  Equip(cluster_.handles().at(NodeId(3)), Authority("theirs").For("n3", Role::kNode));
  cluster_.Start(NodeId(3));
  cluster_.sim().RunFor(20s);
  EXPECT_EQ(cluster_.Leader(), NodeId()) << "a cluster begins with all of its founders";
  cluster_.Kill(NodeId(3));
  Equip(cluster_.handles().at(NodeId(3)), ours_.For("n3", Role::kNode));
  cluster_.Start(NodeId(3));
  cluster_.AwaitLeader();
  EXPECT_EQ(Put(3, /*tls=*/true), "");
}

// A running cluster changes from plain text to TLS one node at a time, twice around, and serves at
// every step.
TEST_F(TlsTest, ARunningClusterChangesToTls) {
  EquipAll();
  cluster_.StartAll();
  cluster_.AwaitLeader();
  EXPECT_EQ(Put(1, /*tls=*/false), "");
  for (const Demand demand : {Demand::kOptional, Demand::kRequired}) {
    const bool before_plain = demand == Demand::kOptional;
    for (std::uint64_t node = 1; node <= 3; ++node) {
      cluster_.config(NodeId(node)).security = {.certs = "/certs", .tls = demand};
      cluster_.Kill(NodeId(node), runtime::Death::kProcess);
      cluster_.Start(NodeId(node));
      cluster_.sim().RunFor(5s);
      EXPECT_EQ(Put(static_cast<int>(node), /*tls=*/true), "") << node;
      const int next = static_cast<int>(node) % 3 + 1;
      EXPECT_EQ(Put(next, /*tls=*/!before_plain), "") << node << " " << before_plain;
    }
  }
  EXPECT_NE(Put(1, /*tls=*/false), "");
}

// Ten thousand who connect and say nothing keep nobody out, and take a bounded part of the room.
TEST_F(TlsTest, TheSilentKeepNobodyOut) {
  EquipAll();
  SetAll({.certs = "/certs"});
  cluster_.StartAll();
  cluster_.AwaitLeader();
  const runtime::NodeHandle crowd = cluster_.sim().AddNode("crowd", "10.0.1.2");
  cluster_.sim().Start(crowd, [](World& world) { return Crowd(&world, 10'000); });
  for (int i = 0; i < 5; ++i) {
    cluster_.sim().RunFor(1s);
    EXPECT_EQ(Put(1, /*tls=*/true), "");
    World& world = cluster_.sim().world(cluster_.handles().at(NodeId(1)));
    EXPECT_LE(world.connections().clients(), 1100u);
  }
}

}  // namespace
}  // namespace coterie::server
