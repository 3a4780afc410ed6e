// The peer port hears only the holders of the members' keys, and no member is locked out.

#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "access/users.h"
#include "base/varint_reader.h"
#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "node/control/user_store.h"
#include "node/host/handshake.h"
#include "node/host/join.h"
#include "node/host/peer_keys.h"
#include "node/host/scrub_options.h"
#include "node/repair/damaged_stores.h"
#include "node/testing/node_cluster.h"

namespace coterie::node {
namespace {

using runtime::Task;
using StreamPtr = std::unique_ptr<runtime::Stream>;

constexpr NodeId kFirst(1);
constexpr NodeId kSecond(2);
constexpr NodeId kThird(3);

/// A process that connects to the peer port under a node's ID.
struct Claimant {
  NodeId id;
  std::optional<security::SigningKey> key{};  // without one, it does no handshake
  std::string vouchers{};
  FrameType type = FrameType::kHello;
};

std::string EncodedFrame(FrameType type, std::string_view body = {}) {
  std::string frame;
  net::EncodeFrame({.type = static_cast<std::uint16_t>(type)}, body, frame);
  return frame;
}

/// Ok if the node responds to a ping, and otherwise its refusal.
Task<Status> PingOn(runtime::Stream* stream) {
  COT_CO_TRY(co_await stream->Write(EncodedFrame(FrameType::kPing)));
  net::FrameDecoder decoder;
  std::array<char, 256> bytes{};
  for (;;) {
    COT_CO_ASSIGN(const auto frame, decoder.Next());
    if (frame && !IsRefusal(frame)) co_return Ok();
    if (peer::Refusal refusal; frame && refusal.ParseFromString(std::string(frame->body))) {
      co_return Fail(static_cast<ErrorCode>(refusal.error()));
    }
    COT_CO_ASSIGN(const std::size_t count, co_await stream->Read(bytes));
    if (count == 0) co_return Fail(ErrorCode::kConnectionClosed);
    decoder.Feed(std::string_view(bytes.data(), count));
  }
}

/// They believe every peer, since they have no map.
Task<Result<std::unique_ptr<PeerKeys>>> KeysOf(runtime::World* world, Claimant claimant) {
  if (!claimant.key) co_return nullptr;
  if (claimant.vouchers.empty()) {
    co_return std::make_unique<PeerKeys>(*world, "/nowhere", claimant.id, *claimant.key);
  }
  COT_CO_TRY(co_await WriteVouchers(&world->disk(), "/data", claimant.vouchers));
  COT_CO_ASSIGN(auto stored, co_await PeerKeys::Open(world, "/data", claimant.id, nullptr));
  co_return stored;
}

/// Connects from `at`, and pings until `*stop` is true; null: once.
Task<Status> SpeakAs(Node* at, Claimant claimant, NodeConfig to, const bool* stop) {
  runtime::World* const world = &at->world();
  COT_CO_ASSIGN(const auto keys, co_await KeysOf(world, claimant));
  COT_CO_ASSIGN(StreamPtr stream, co_await world->network().Connect(to.peer_listen, 1s));
  peer::Hello hello;
  hello.set_cluster_id(at->cluster_id());
  hello.set_from(claimant.id.value);
  hello.set_to(to.id.value);
  hello.set_address("10.0.9.9:7071");
  hello.set_version(kNewestVersion);
  if (claimant.type == FrameType::kReactorHello) hello.set_reactor(1);
  Greeting greeting{.type = claimant.type, .hello = hello.SerializeAsString()};
  COT_CO_TRY(co_await Greet(world, keys.get(), &stream, std::move(greeting)));
  COT_CO_TRY(co_await PingOn(stream.get()));
  while (stop != nullptr && !*stop) {
    co_await runtime::Sleep(world->executor(), 100ms);
    COT_CO_TRY(co_await PingOn(stream.get()));
  }
  co_return Ok();
}

Task<void> StoreOutcome(Task<Status> task, std::optional<Status>* outcome) {
  Status status = co_await std::move(task);
  *outcome = std::move(status);
}

class KeyedCluster : public testing::NodeCluster {
 public:
  explicit KeyedCluster(int size, const Tweak& tweak = {}) : NodeCluster(1, size, tweak) {
    StartAll();
    AwaitLeader();
    sim().RunFor(5s);
  }

  /// The code with which `to` refuses; nullopt: it does not.
  std::optional<ErrorCode> Refusal(NodeId at, const Claimant& claimant, NodeId to = kFirst) {
    NodeConfig target = config(to);
    target.id = to;
    const Status spoken =
        Run<void>(at, [&](Node& node) { return SpeakAs(&node, claimant, target, nullptr); });
    return spoken ? std::nullopt : std::optional(spoken.error().code);
  }
  security::SigningKey KeyOf(NodeId id) {
    const auto load = [](Node& node) { return LoadNodeKey(&node.world(), "/data"); };
    return Run<security::SigningKey>(id, load).value();
  }
  void Join(NodeId id, NodeId through) {
    AddJoiner(id);
    config(id).join = {config(through).peer_listen};
    Start(id);
    sim().RunFor(20s);
    ASSERT_NE(node(id), nullptr);
  }
  void Drain(NodeId id, NodeId at) {
    ASSERT_TRUE(Run<void>(
        at, [id](Node& node) { return node.control().DrainNode(id, node.world().Now() + 5s); }));
    ASSERT_TRUE(RunUntil([&] { return node(id) == nullptr; }));
    sim().RunFor(5s);
  }
  Status EnableAuthentication() {
    return Run<void>(kFirst, [](Node& node) {
      auto users = std::make_shared<access::Users>(*node.users().users());
      users->enabled = true;
      return node.users().ReplaceUsers(std::move(users), node.world().Now() + 5s);
    });
  }
};

security::SigningKey NewKey() { return security::SigningKey::Make().value(); }

TEST(PeerKeys, OnlyTheHolderOfAKeySpeaksAsItsNode) {
  KeyedCluster cluster(3);
  const security::SigningKey key = cluster.KeyOf(kThird);
  for (const auto type : {FrameType::kHello, FrameType::kBulkHello, FrameType::kReactorHello}) {
    for (const NodeId id : {kSecond, NodeId(4)}) {
      EXPECT_EQ(cluster.Refusal(kThird, {.id = id, .type = type}), ErrorCode::kNodeKeyRefused);
      EXPECT_EQ(cluster.Refusal(kThird, {.id = id, .key = key, .type = type}),
                ErrorCode::kNodeKeyRefused);
    }
    EXPECT_EQ(cluster.Refusal(kThird, {.id = kThird, .key = key, .type = type}), std::nullopt);
  }
  EXPECT_FALSE(cluster.node(kFirst)->transport().StatusOf(NodeId(4)));
}

TEST(PeerKeys, ARemovedNodeCannotSpeakOrVouch) {
  KeyedCluster cluster(5);
  const NodeId removed(5);
  const NodeId unknown(9);
  const security::SigningKey removed_key = cluster.KeyOf(removed);
  const security::SigningKey key = cluster.KeyOf(kThird);
  const auto vouched_by = [&](NodeId signer, const security::SigningKey& signer_key) {
    const PeerKeys keys(cluster.node(kThird)->world(), "/nowhere", signer, signer_key);
    return Claimant{
        .id = unknown, .key = key, .vouchers = keys.VouchFor(unknown, key.public_key())};
  };
  EXPECT_EQ(cluster.Refusal(kThird, vouched_by(kSecond, NewKey())), ErrorCode::kNodeKeyRefused);
  const Claimant vouched = vouched_by(removed, removed_key);
  EXPECT_EQ(cluster.Refusal(kThird, vouched), std::nullopt);

  cluster.Drain(removed, kFirst);
  EXPECT_EQ(cluster.Refusal(kThird, vouched), ErrorCode::kNodeKeyRefused);
  EXPECT_EQ(cluster.Refusal(kThird, {.id = removed, .key = removed_key}), ErrorCode::kRemovedNode);
  EXPECT_EQ(cluster.Refusal(kThird, {.id = kSecond, .key = removed_key}),
            ErrorCode::kNodeKeyRefused);
}

TEST(PeerKeys, ANodeCatchesUpAfterAllThatItKnewWereReplaced) {
  KeyedCluster cluster(3);
  cluster.Kill(kThird);
  cluster.Join(NodeId(4), kFirst);
  for (const std::uint64_t id : {5U, 6U, 7U}) cluster.Join(NodeId(id), NodeId(id - 1));
  for (const NodeId id : {kFirst, kSecond, NodeId(4)}) cluster.Drain(id, NodeId(7));
  cluster.Start(kThird);
  const auto newest = cluster.node(NodeId(7))->control().map();
  EXPECT_TRUE(cluster.RunUntil([&] {
    Node* const late = cluster.node(kThird);
    return late != nullptr && late->control().map()->version >= newest->version;
  }));
}

TEST(PeerKeys, ActivationEndsUnprovedConnectionsAndNoOthers) {
  KeyedCluster cluster(3, [](NodeConfig& config) { config.hold_version = 12; });
  const std::array<Claimant, 3> claimants{{{.id = NodeId(8)},
                                           {.id = kSecond, .type = FrameType::kReactorHello},
                                           {.id = NodeId(9), .key = NewKey()}}};
  std::array<std::optional<Status>, 3> ended;
  const bool stop = false;
  for (std::size_t i = 0; i < claimants.size(); ++i) {
    cluster.On(kThird, [&, i](Node& node) {
      return StoreOutcome(SpeakAs(&node, claimants[i], cluster.config(kFirst), &stop), &ended[i]);
    });
  }
  cluster.sim().RunFor(2s);
  for (const auto& outcome : ended) EXPECT_FALSE(outcome);
  int lost = 0;
  cluster.node(kThird)->transport().OnLost([&lost](NodeId) { ++lost; });

  ASSERT_TRUE(cluster.Run<void>(kFirst, [](Node& node) {
    return node.operators().FinalizeUpgrade(node.world().Now() + 5s);
  }));
  cluster.sim().RunFor(3s);
  for (const auto& outcome : ended) EXPECT_TRUE(outcome);
  EXPECT_EQ(lost, 0);
  cluster.Kill(kThird);  // before the variables that its tasks use
}

/// Tells whoever connects that it was removed, and counts the frames after the Hello and the probe.
Task<void> ListenAsMember(runtime::World* world, runtime::Address address, int* further_frames) {
  const auto listener = world->network().Listen(address).value();
  peer::Refusal refusal;
  refusal.set_error(static_cast<std::uint32_t>(ErrorCode::kRemovedNode));
  const std::array replies{EncodedFrame(FrameType::kRefusal, refusal.SerializeAsString()),
                           EncodedFrame(FrameType::kPong)};
  for (std::size_t i = 0;; ++i) {
    const auto stream = co_await listener->Accept();
    (void)co_await (*stream)->Write(replies[i % replies.size()]);
    net::FrameDecoder decoder;
    std::array<char, 1024> bytes{};
    for (int frames = 0;;) {
      const auto count = co_await (*stream)->Read(bytes);
      if (count.value_or(0) == 0) break;
      decoder.Feed(std::string_view(bytes.data(), *count));
      while (decoder.Next().value()) *further_frames += ++frames > 2 ? 1 : 0;
    }
  }
}

TEST(PeerKeys, AProcessAtAMembersAddressHearsNothingAndStopsNoNode) {
  int further_frames = 0;
  KeyedCluster cluster(3);
  cluster.Kill(kThird);
  const runtime::Address address = cluster.config(kThird).peer_listen;
  cluster.sim().Start(cluster.handle(kThird), [&](runtime::World& world) {
    return ListenAsMember(&world, address, &further_frames);
  });
  cluster.sim().RunFor(30s);
  EXPECT_EQ(further_frames, 0);
  ASSERT_TRUE(cluster.node(kFirst) != nullptr && cluster.node(kSecond) != nullptr);
  EXPECT_TRUE(cluster.node(kFirst)->transport().StatusOf(kThird)->refused);
}

Task<Status> AskToRebuild(Node* at, Claimant claimant, runtime::Address to) {
  COT_CO_ASSIGN(const auto keys, co_await KeysOf(&at->world(), std::move(claimant)));
  std::string request;
  PutVarint(request, at->cluster_id());
  PutVarint(request, kThird.value);
  PutVarint(request, 1);
  PutLengthPrefixed(request, "groups");
  COT_CO_TRY(
      co_await AskAsGuest(&at->world(), to, &at->config(), Method::kRebuild, request, keys.get()));
  co_return Ok();
}

Task<Status> StartRepairOn(Node* node) {
  node->StartRepair(NewScrubOptions(node->config()), [] {});
  co_return Ok();
}

TEST(PeerKeys, OnlyANodeItselfMayAskToBeRebuilt) {
  KeyedCluster cluster(3);
  for (const NodeId id : {kFirst, kSecond, kThird}) {
    ASSERT_TRUE(cluster.Run<void>(id, [](Node& node) { return StartRepairOn(&node); }));
  }
  const auto ask = [&](const Claimant& claimant) {
    const Status approved = cluster.Run<void>(kThird, [&](Node& node) {
      return AskToRebuild(&node, claimant, cluster.config(kFirst).peer_listen);
    });
    return approved ? std::nullopt : std::optional(approved.error().code);
  };
  EXPECT_EQ(ask({.id = kThird}), ErrorCode::kNodeKeyRefused);
  EXPECT_EQ(ask({.id = kThird, .key = NewKey()}), ErrorCode::kNodeKeyRefused);
  EXPECT_EQ(ask({.id = kSecond, .key = cluster.KeyOf(kSecond)}), ErrorCode::kNodeKeyRefused);
  EXPECT_EQ(ask({.id = kThird, .key = cluster.KeyOf(kThird)}), std::nullopt);
}

Task<Status> AuthenticatesWhenItServes(Node* node) {
  co_await node->AwaitStateOfJoin();
  if (!node->users().users()->enabled) co_return Fail(ErrorCode::kPermissionDenied);
  co_return Ok();
}

TEST(PeerKeys, ANodeWithoutItsControlStoreAdmitsNoClientAndNoFalsePeer) {
  std::optional<Status> serves;
  KeyedCluster cluster(3);
  ASSERT_TRUE(cluster.EnableAuthentication());
  ASSERT_TRUE(cluster.Run<void>(kFirst, [](Node& node) {
    return WriteRebuildPlan(&node.world(), "/data", StoresNamedIn("/data/wal/1.log", "/data"), "");
  }));
  cluster.sim().RunFor(1s);
  for (const NodeId id : {kFirst, kSecond, kThird}) cluster.Kill(id);
  cluster.Start(kFirst);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(kFirst) != nullptr; }));
  cluster.On(kFirst,
             [&](Node& node) { return StoreOutcome(AuthenticatesWhenItServes(&node), &serves); });
  cluster.sim().RunFor(20s);
  EXPECT_EQ(cluster.node(kFirst)->control().map()->version, 0U);
  EXPECT_FALSE(serves);
  EXPECT_EQ(cluster.Refusal(kFirst, {.id = kSecond}), ErrorCode::kNodeKeyRefused);

  cluster.Start(kSecond);
  cluster.Start(kThird);
  ASSERT_TRUE(cluster.RunUntil([&] { return serves.has_value(); }));
  EXPECT_TRUE(*serves);

  // The store has caught up, so the node now starts alone as any other does.
  for (const NodeId id : {kFirst, kSecond, kThird}) cluster.Kill(id);
  cluster.Start(kFirst);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(kFirst) != nullptr; }));
  EXPECT_TRUE(
      cluster.Run<void>(kFirst, [](Node& node) { return AuthenticatesWhenItServes(&node); }));
}

TEST(PeerKeys, DamagedCopiesOfKeysStopNoNode) {
  KeyedCluster cluster(3);
  for (const char* const path : {"/data/peer-keys", "/data/vouchers"}) {
    ASSERT_TRUE(cluster.Run<void>(
        kFirst, [path](Node& node) { return ReplaceFile(node.world().disk(), path, "damaged"); }));
  }
  cluster.Kill(kFirst);
  cluster.Start(kFirst);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(kFirst) != nullptr; }));
  EXPECT_EQ(cluster.Refusal(kSecond, {.id = kThird}), ErrorCode::kNodeKeyRefused);
  EXPECT_TRUE(cluster.ReadBarrier(kFirst));
}

TEST(PeerKeys, ANodeAnnouncesItsKeyAlthoughItsAddressIsTaken) {
  KeyedCluster cluster(3, [](NodeConfig& config) { config.hold_version = 12; });
  cluster.Kill(kThird);
  cluster.config(kThird).peer_advertise = cluster.config(kSecond).peer_listen;
  cluster.Start(kThird);
  cluster.sim().RunFor(5s);
  ASSERT_TRUE(cluster.Run<void>(kFirst, [](Node& node) {
    return node.operators().FinalizeUpgrade(node.world().Now() + 5s);
  }));
  cluster.sim().RunFor(5s);
  EXPECT_EQ(cluster.Refusal(kSecond, {.id = kThird}), ErrorCode::kNodeKeyRefused);
}

// A node that repeats its join gets its voucher from any member, even from a newer one.
TEST(PeerKeys, AChainMayReturnToAKnownNode) {
  KeyedCluster cluster(3);
  const security::SigningKey own = cluster.KeyOf(kThird);
  const security::SigningKey newer = NewKey();
  runtime::World& world = cluster.node(kThird)->world();
  const PeerKeys second(world, "/nowhere", kSecond, cluster.KeyOf(kSecond));
  const std::string chain =  // concatenated messages have the entries of all
      second.VouchFor(NodeId(8), newer.public_key()) +
      PeerKeys(world, "/nowhere", NodeId(8), newer).VouchFor(kSecond, second.public_key()) +
      second.VouchFor(NodeId(9), own.public_key());
  EXPECT_EQ(cluster.Refusal(kThird, {.id = NodeId(9), .key = own, .vouchers = chain}),
            std::nullopt);
}

}  // namespace
}  // namespace coterie::node
