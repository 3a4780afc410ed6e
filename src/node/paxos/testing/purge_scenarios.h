#pragma once

#include <string>
#include <tuple>

#include "node/paxos/codec.h"
#include "node/paxos/testing/paxos_cluster.h"

namespace coterie::node::testing {

/// Three replicas that purge often, and a fourth node. Each scenario deletes the key "k", and
/// returns what a read finds in the end.
class PurgingCluster : public PaxosCluster {
 public:
  static constexpr NodeId kFirst{1}, kSecond{2}, kThird{3}, kOutsider{4};

  explicit PurgingCluster(std::uint64_t seed)
      : PaxosCluster(
            seed, 4, 3,
            {.write_back_interval = 50ms, .reach_patience = 30s, .purge_interval = 300ms}) {
    StartAll();
  }

  bool Delete(NodeId at, const std::string& key) {
    return Update(at, key, [](const auto&) { return Registers::Change{.write = true}; })
        .has_value();
  }
  /// The registers that have accepted something, summed over the three replicas.
  std::size_t CountRegisters(ShardId shard = kShard) {
    const registers::KeysAsked asked{
        .shard = shard, .epoch = Epoch(1), .from_start = true, .max = 1000};
    std::size_t count = 0;
    for (const NodeId replica : {kFirst, kSecond, kThird})
      count += registers::DecodeKeysReport(Call(replica, Method::kPaxosKeys, Encode(asked)))
                   .value()
                   .keys.size();
    return count;
  }

  std::string DeliverAnAcceptAgain() {
    const paxos::Ballot ballot{.epoch = Epoch(1), .counter = 1};
    const paxos::Accept accept{.ballot = ballot,
                               .value = {.bytes = std::string("\0old", 4)},
                               .next = {.epoch = Epoch(1), .counter = 2}};
    const auto deliver = [&] {
      for (const NodeId replica : {kFirst, kSecond, kThird})
        Call(replica, Method::kPaxos, registers::EncodeRequest(kShard, "k", accept));
    };
    deliver();
    EXPECT_EQ(Text(kFirst, "k"), "old");
    DeleteAndWait();
    EXPECT_EQ(CountRegisters(), 0U);
    deliver();
    return Text(kFirst, "k");
  }

  std::string MissTheDeletion() {
    SetOnAll();
    Kill(kThird, runtime::Death::kProcess);
    DeleteAndWait();
    Start(kThird);
    sim().RunFor(20s);
    return ReadWithTheThird();
  }

  /// The replicas accept a change, and its proposer hears nothing until the key is deleted.
  std::string RetryAfterTheDeletion() {
    On(kOutsider, [this](PaxosNode& node) { return SetAndLoseReplies(&node); });
    sim().RunFor(100ms);
    EXPECT_EQ(Text(kFirst, "k"), "old");
    DeleteAndWait();
    sim().HealAll();
    sim().RunFor(40s);
    return Text(kFirst, "k");
  }

  /// The third replica is down while it is removed and added again.
  std::string RejoinAfterThePurge() {
    SetOnAll();
    Kill(kThird, runtime::Death::kProcess);
    SetReplicas({{kFirst}, {kSecond}});
    TellAll();
    DeleteAndWait();
    SetReplicas({{kFirst}, {kSecond}, {kThird, placement::Phase::kJoining}});
    TellAll();
    Start(kThird);
    EXPECT_TRUE(RunUntil([this] { return Reported(kThird); }));
    SetReplicas({{kFirst}, {kSecond}, {kThird}});
    TellAll();
    sim().RunFor(5s);
    return ReadWithTheThird();
  }

 private:
  static constexpr ShardId kShard{16};

  void SetOnAll() {
    EXPECT_TRUE(Set(kFirst, "k", "old").has_value());
    sim().RunFor(1s);
  }
  void DeleteAndWait() {
    EXPECT_TRUE(Delete(kFirst, "k"));
    sim().RunFor(8s);
  }
  std::string ReadWithTheThird() {
    Kill(kFirst, runtime::Death::kProcess);
    return Text(kThird, "k");
  }
  runtime::Task<void> SetAndLoseReplies(PaxosNode* node) {
    bool first = true;
    const Registers::Decide decide = [&](const std::optional<Registers::Value>&) {
      if (std::exchange(first, false)) {
        for (const NodeId replica : {kFirst, kSecond, kThird})
          sim().Cut(handle(replica), handle(kOutsider));
      }
      return Registers::Change{.write = true, .value = Registers::Value{.bytes = "old"}};
    };
    std::ignore =
        co_await node->paxos->registers("r")->Update("k", decide, node->world->Now() + 40s);
  }
  static runtime::Task<void> CallFrom(PaxosNode* node, NodeId to, Method method, std::string body,
                                      std::optional<std::string>* reply) {
    const auto bytes =
        co_await node->transport->Call(to, method, std::move(body), node->world->Now() + 2s);
    *reply = bytes.value_or("");
  }
  std::string Call(NodeId to, Method method, const std::string& body) {
    std::optional<std::string> reply;
    On(kOutsider, [&](PaxosNode& node) { return CallFrom(&node, to, method, body, &reply); });
    EXPECT_TRUE(RunUntil([&] { return reply.has_value(); }));
    return reply.value_or("");
  }
};

}  // namespace coterie::node::testing
