// What each command does to the cluster map, and what it refuses.

#include "base/feature.h"
#include "node/control/apply.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "node/control/apply_alter.h"
#include "node/control/expected.h"
#include "node/control/founding.h"

namespace coterie::node {
namespace {

using placement::Phase;
using placement::ShardReplica;

control::Node NodeNamed(std::uint64_t id, const std::string& name) {
  control::Node node;
  node.set_id(id);
  node.set_name(name);
  node.set_peer("10.0.0." + name.substr(1) + ":7071");
  return node;
}

class ControlApply : public ::testing::Test {
 protected:
  explicit ControlApply(std::uint64_t nodes = 3) {
    control::Command command;
    for (std::uint64_t i = 1; i <= nodes; ++i) {
      *command.mutable_bootstrap()->add_nodes() = NodeNamed(i, "n" + std::to_string(i));
    }
    EXPECT_TRUE(Do(command).changed);
  }
  ControlOutcome Do(const control::Command& command) {
    const placement::ClusterMap before = data_.map;
    ControlOutcome outcome = ApplyControl(data_, command);
    EXPECT_EQ(data_.map.version, before.version + (outcome.changed ? 1 : 0));
    if (!outcome.changed) EXPECT_EQ(data_.map, before);
    return outcome;
  }
  ErrorCode CodeOf(const control::Command& command) {
    const ControlOutcome outcome = Do(command);
    EXPECT_FALSE(outcome.status.has_value());
    return outcome.status ? ErrorCode::kIo : outcome.status.error().code;
  }
  static control::Command Create(const std::string& name, keyspace::Replication replication,
                                 std::uint32_t replicas, std::uint32_t database = 0) {
    control::Command command;
    keyspace::Promise promise;
    promise.name = name;
    promise.replication = replication;
    promise.replicas = replicas;
    promise.redis_database = database;
    ToProto(promise, command.mutable_create_keyspace());
    return command;
  }
  static control::Command Add(const std::string& name, std::uint64_t token) {
    control::Command command;
    *command.mutable_add_node()->mutable_node() = NodeNamed(0, name);
    command.mutable_add_node()->set_token(token);
    return command;
  }
  static control::Command Drain(std::uint64_t node) {
    control::Command command;
    command.set_drain_node(node);
    return command;
  }
  static control::Command Forget(std::uint64_t node) {
    control::Command command;
    command.set_forget_node(node);
    return command;
  }
  static control::Command Remove(std::uint64_t node) {
    control::Command command;
    command.set_remove_node(node);
    return command;
  }
  std::vector<NodeId> VotersNow() const {
    std::vector<NodeId> out;
    for (const ShardReplica& replica : data_.map.Find("main")->shards.front().replicas) {
      out.push_back(replica.node);
    }
    return out;
  }

  ControlData data_;
};

// The first map is made once.
TEST_F(ControlApply, BootstrapOnce) {
  EXPECT_EQ(data_.map.version, 1U);
  EXPECT_EQ(data_.map.next_node, 4U);
  EXPECT_EQ(data_.map.Find("main")->promise.replicas, 3U);
  control::Command again;
  *again.mutable_bootstrap()->add_nodes() = NodeNamed(9, "n9");
  EXPECT_FALSE(Do(again).changed);
}

// Every keyspace has a Redis database of its own: the one that it asks for or, unasked, the lowest
// that is free.
TEST_F(ControlApply, RedisDatabases) {
  using keyspace::Replication;
  ASSERT_TRUE(Do(Create("a", Replication::kLeaderless, 3)).status.has_value());
  ASSERT_TRUE(Do(Create("b", Replication::kPaxos, 3)).status.has_value());
  EXPECT_EQ(data_.map.FindDatabase(0)->promise.name, "a");
  EXPECT_EQ(data_.map.FindDatabase(1)->promise.name, "main");
  EXPECT_EQ(data_.map.FindDatabase(2)->promise.name, "b");
  EXPECT_EQ(CodeOf(Create("c", Replication::kPaxos, 3, 2)), ErrorCode::kPromiseContradiction);
  EXPECT_EQ(CodeOf(Create("control", Replication::kPaxos, 3, 3)), ErrorCode::kKeyspaceExists);
}

// A number is given up or changed only from version 10 on, and never to one that is taken.
TEST_F(ControlApply, RedisDatabasesChangeFromVersion10) {
  constexpr std::uint32_t kNone = keyspace::kNoRedisDatabase;
  const auto renumber = [this](const std::string& name, std::uint32_t number) {
    keyspace::Promise to = data_.map.Find(name)->promise;
    to.redis_database = number;
    control::Command command;
    command.mutable_change_setting()->set_keyspace(name);
    command.mutable_change_setting()->set_name(kPromiseSetting);
    command.mutable_change_setting()->set_value(AlterationText(data_.map.Find(name)->promise, to));
    return command;
  };
  control::Command raise;
  raise.set_raise_version(9);
  ASSERT_TRUE(Do(raise).changed);
  ASSERT_TRUE(Do(Create("a", keyspace::Replication::kLeaderless, 3)).changed);
  EXPECT_EQ(CodeOf(renumber("main", kNone)), ErrorCode::kMalformed);  // as version 9 answers
  EXPECT_FALSE(Do(Create("b", keyspace::Replication::kRaft, 3, kNone)).changed);

  raise.set_raise_version(10);
  ASSERT_TRUE(Do(raise).changed);
  EXPECT_EQ(data_.map.FindDatabase(1)->promise.name, "main");
  EXPECT_EQ(CodeOf(renumber("a", 1)), ErrorCode::kPromiseContradiction);
  EXPECT_EQ(CodeOf(renumber("a", 1024)), ErrorCode::kPromiseContradiction);
  EXPECT_TRUE(Do(renumber("main", kNone)).changed);
  EXPECT_TRUE(Do(Create("b", keyspace::Replication::kRaft, 3, kNone)).changed);
  EXPECT_EQ(data_.map.FindDatabase(kNone), nullptr);
  EXPECT_TRUE(Do(renumber("a", 1)).changed);
  EXPECT_TRUE(Do(renumber("b", 1023)).changed);
  EXPECT_EQ(data_.map.FindDatabase(0), nullptr);
  EXPECT_EQ(data_.map.FindDatabase(1)->promise.name, "a");
  EXPECT_EQ(data_.map.FindDatabase(1023)->promise.name, "b");
}

// A first map in which `main` has no number is of version 10, unless it names another.
TEST_F(ControlApply, BootstrapWithMainEntry) {
  control::Command command;
  *command.mutable_bootstrap()->add_nodes() = NodeNamed(1, "n1");
  ToProto(keyspace::Promise{.name = "redis", .replicas = 1},
          command.mutable_bootstrap()->add_keyspaces());
  AddMainEntry(keyspace::kNoRedisDatabase, command.mutable_bootstrap());
  data_ = ControlData();
  ASSERT_TRUE(Do(command).changed);
  EXPECT_EQ(data_.map.active_version, 10U);
  EXPECT_EQ(data_.map.FindDatabase(0)->promise.name, "redis");
  EXPECT_EQ(data_.map.Find("main")->promise.redis_database, keyspace::kNoRedisDatabase);
}

TEST_F(ControlApply, BootstrapWithVersion) {
  control::Command command;
  *command.mutable_bootstrap()->add_nodes() = NodeNamed(1, "n1");
  AddMainEntry(keyspace::kNoRedisDatabase, command.mutable_bootstrap());
  command.mutable_bootstrap()->set_version(12);
  EXPECT_FALSE(Understands(command, 11).has_value());
  EXPECT_TRUE(Understands(command, 12).has_value());
  data_ = ControlData();
  ASSERT_TRUE(Do(command).changed);
  EXPECT_EQ(data_.map.active_version, 12U);
}

// Shard ids are never given twice; a raft keyspace's first replicas are remembered as long as it
// is there.
TEST_F(ControlApply, ShardIdsAndFounders) {
  ASSERT_TRUE(Do(Create("a", keyspace::Replication::kRaft, 3)).status.has_value());
  const ShardId first = data_.map.Find("a")->shards.front().id;
  EXPECT_EQ(first, ShardId(16));
  EXPECT_EQ(data_.founders.at(first).nodes.size(), 3U);
  control::Command drop;
  drop.set_drop_keyspace("a");
  ASSERT_TRUE(Do(drop).status.has_value());
  EXPECT_TRUE(data_.founders.empty());
  EXPECT_EQ(CodeOf(drop), ErrorCode::kNoKeyspace);
  ASSERT_TRUE(Do(Create("a", keyspace::Replication::kRaft, 3)).status.has_value());
  EXPECT_EQ(data_.map.Find("a")->shards.front().id, ShardId(17));
}

// One machine is one node however often it asks; another one does not get its id. Ids are never
// given twice.
TEST_F(ControlApply, OneIdAMachine) {
  const ControlOutcome added = Do(Add("n4", 77));
  EXPECT_EQ(added.node, NodeId(4));
  EXPECT_TRUE(added.changed);
  const ControlOutcome again = Do(Add("n4", 77));
  EXPECT_EQ(again.node, NodeId(4));
  EXPECT_FALSE(again.changed);
  EXPECT_EQ(CodeOf(Add("n4", 78)), ErrorCode::kInvalidArgument);
  EXPECT_EQ(CodeOf(Add("n1", 78)), ErrorCode::kInvalidArgument);
  control::Command stolen = Add("n5", 78);
  stolen.mutable_add_node()->mutable_node()->set_peer("10.0.0.1:7071");
  EXPECT_EQ(CodeOf(stolen), ErrorCode::kInvalidArgument);
  ASSERT_TRUE(Do(Remove(4)).status.has_value());
  EXPECT_EQ(Do(Add("n4", 78)).node, NodeId(5));
}

// Neither a repeated join nor an announcement from an old map takes a node's key away.
TEST_F(ControlApply, ANodeKeepsItsKey) {
  data_.map.active_version = MinVersionOf(Feature::kNodeKeys);
  control::Command join = Add("n4", 77);
  control::Node* const node = join.mutable_add_node()->mutable_node();
  node->set_public_key("own");
  ASSERT_TRUE(Do(join).changed);
  node->set_peer("10.0.9.9:7071");
  const ControlOutcome repeated = Do(join);
  EXPECT_EQ(repeated.node, NodeId(4));
  EXPECT_FALSE(repeated.changed);
  node->set_public_key("other");
  EXPECT_EQ(CodeOf(join), ErrorCode::kInvalidArgument);
  node->set_id(4);
  node->clear_public_key();
  EXPECT_TRUE(Do(join).changed);
  EXPECT_EQ(data_.map.nodes.at(NodeId(4)).public_key, "own");
}

// Up to five vote, and those who do keep it; a place that becomes free is taken by another node.
TEST_F(ControlApply, Voters) {
  const auto ids = [](std::vector<std::uint64_t> numbers) {
    std::vector<NodeId> out;
    for (const std::uint64_t n : numbers) out.push_back(NodeId(n));
    return out;
  };
  for (const int i : {4, 5, 6, 7}) {
    ASSERT_TRUE(Do(Add("n" + std::to_string(i), 70 + static_cast<std::uint64_t>(i))).changed);
  }
  EXPECT_EQ(VotersNow(), ids({1, 2, 3, 4, 5}));
  EXPECT_EQ(CodeOf(Add("n8", 78)), ErrorCode::kInvalidArgument);
  ASSERT_TRUE(Do(Drain(2)).changed);
  EXPECT_EQ(VotersNow(), ids({1, 3, 4, 5, 6}));
  EXPECT_EQ(data_.map.Find("main")->promise.replicas, 5U);
  ASSERT_TRUE(Do(Forget(2)).changed);
  EXPECT_FALSE(data_.map.nodes.contains(NodeId(2)));
}

// No machine goes that a promise cannot spare, and a drained one stays until it is empty.
TEST_F(ControlApply, DrainAndRemove) {
  ASSERT_TRUE(Do(Add("n4", 77)).changed);
  ASSERT_TRUE(Do(Create("a", keyspace::Replication::kRaft, 3)).status.has_value());
  EXPECT_EQ(CodeOf(Drain(9)), ErrorCode::kNoNode);
  EXPECT_EQ(CodeOf(Remove(9)), ErrorCode::kNoNode);
  const placement::Shard before = data_.map.Find("a")->shards.front();
  const NodeId held = before.replicas.front().node;
  ASSERT_TRUE(Do(Drain(held.value)).changed);
  EXPECT_FALSE(Do(Drain(held.value)).changed);
  EXPECT_EQ(CodeOf(Forget(held.value)), ErrorCode::kInvalidArgument);
  for (const auto& [id, info] : data_.map.nodes) {
    if (id != held) EXPECT_EQ(CodeOf(Drain(id.value)), ErrorCode::kTooFewNodes);
  }
  ASSERT_TRUE(Do(Remove(held.value)).changed);  // it died while it was drained
}

// A shard's replicas change only from the epoch that the change was planned for, and never to what
// cannot be.
TEST_F(ControlApply, SetReplicas) {
  ASSERT_TRUE(Do(Add("n4", 77)).changed);
  ASSERT_TRUE(Do(Create("a", keyspace::Replication::kRaft, 3)).status.has_value());
  const placement::Shard before = data_.map.Find("a")->shards.front();
  NodeId spare;
  for (const auto& [id, info] : data_.map.nodes) {
    if (std::ranges::none_of(before.replicas, [&](const auto& r) { return r.node == id; }))
      spare = id;
  }
  const auto change = [&](std::vector<ShardReplica> replicas, Epoch from) {
    control::Command command;
    command.mutable_set_replicas()->set_shard(before.id.value);
    command.mutable_set_replicas()->set_from_epoch(from.value);
    for (const auto& r : replicas) ToProto(r, command.mutable_set_replicas()->add_replicas());
    return command;
  };
  std::vector<ShardReplica> wider = before.replicas;
  wider.push_back({.node = spare, .phase = Phase::kJoining});
  EXPECT_EQ(CodeOf(change({}, before.epoch)), ErrorCode::kInvalidArgument);
  EXPECT_EQ(CodeOf(change({{.node = NodeId(9)}}, before.epoch)), ErrorCode::kInvalidArgument);
  EXPECT_EQ(CodeOf(change({{.node = spare}, {.node = spare}}, before.epoch)),
            ErrorCode::kInvalidArgument);
  ASSERT_TRUE(Do(change(wider, before.epoch)).changed);
  EXPECT_EQ(CodeOf(change(wider, before.epoch)), ErrorCode::kStaleEpoch);
  control::Command report;
  report.mutable_report_replica()->set_shard(before.id.value);
  report.mutable_report_replica()->set_epoch(before.epoch.value);
  report.mutable_report_replica()->set_node(spare.value);
  EXPECT_FALSE(Do(report).changed);  // about the epoch before
  report.mutable_report_replica()->set_epoch(before.epoch.value + 1);
  EXPECT_TRUE(Do(report).changed);
  EXPECT_FALSE(Do(report).changed);
}

// Whatever commands come, the map stays sound and comes back from its bytes as it was.
TEST(ControlCodec, RandomCommandsKeepTheMapSound) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Random random(seed);
    ControlData data;
    control::Command first;
    for (std::uint64_t i = 1; i <= 3; ++i) {
      *first.mutable_bootstrap()->add_nodes() = NodeNamed(i, "n" + std::to_string(i));
    }
    ASSERT_TRUE(ApplyControl(data, first).changed);
    for (int i = 0; i < 200; ++i) {
      control::Command command;
      const std::string name(1, static_cast<char>('a' + random.Below(5)));
      switch (random.Below(6)) {
        case 0:
          command.mutable_create_keyspace()->set_name(name);
          command.mutable_create_keyspace()->set_replication(
              static_cast<std::uint32_t>(random.Below(5)));
          command.mutable_create_keyspace()->set_replicas(
              static_cast<std::uint32_t>(random.Below(5)));
          break;
        case 1:
          command.set_drop_keyspace(name);
          break;
        case 2:
          *command.mutable_add_node()->mutable_node() =
              NodeNamed(0, "n" + std::to_string(random.Below(12)));
          command.mutable_add_node()->set_token(random.Below(3));
          break;
        case 3:
          command.set_drain_node(random.Below(12));
          break;
        case 4:
          command.set_remove_node(random.Below(12));
          break;
        default:
          command.set_forget_node(random.Below(12));
      }
      (void)ApplyControl(data, command);
      const auto decoded = DecodeControlData(EncodeControlData(data));
      ASSERT_TRUE(decoded.has_value());
      ASSERT_EQ(decoded->map, data.map);
      ASSERT_EQ(decoded->founders, data.founders);
      ASSERT_EQ(decoded->tokens, data.tokens);
      const auto* const main = data.map.Find("main");
      ASSERT_NE(main, nullptr);
      ASSERT_FALSE(main->shards.front().replicas.empty());
      for (const ShardReplica& voter : main->shards.front().replicas) {
        ASSERT_TRUE(data.map.nodes.contains(voter.node));
        ASSERT_FALSE(data.map.nodes.at(voter.node).draining);
      }
    }
  }
}

// A machine that drains stays if that is said in time, and votes again.
TEST_F(ControlApply, Undrain) {
  ASSERT_TRUE(Do(Add("n4", 77)).changed);
  control::Command undrain;
  undrain.set_undrain_node(2);
  EXPECT_FALSE(Do(undrain).changed);
  const std::vector<NodeId> voters = VotersNow();
  ASSERT_TRUE(Do(Drain(2)).changed);
  EXPECT_NE(VotersNow(), voters);
  ASSERT_TRUE(Do(undrain).changed);
  EXPECT_EQ(VotersNow().size(), voters.size());
  EXPECT_FALSE(Do(Forget(2)).changed) << "it is not to leave any more";
  ASSERT_TRUE(Do(Drain(2)).changed);
  ASSERT_TRUE(Do(Forget(2)).changed);
  EXPECT_EQ(CodeOf(undrain), ErrorCode::kNoNode);
}

control::Command Setting(const std::string& keyspace, const std::string& name,
                         const std::string& value) {
  control::Command command;
  command.mutable_change_setting()->set_keyspace(keyspace);
  command.mutable_change_setting()->set_name(name);
  command.mutable_change_setting()->set_value(value);
  return command;
}

// Settings are kept as text, survive in the stored state, and go with their keyspace.
TEST_F(ControlApply, Settings) {
  ASSERT_TRUE(Do(Create("a", keyspace::Replication::kRaft, 3)).changed);
  EXPECT_TRUE(Do(Setting("", "request_timeout", "10s")).changed);
  EXPECT_FALSE(Do(Setting("", "request_timeout", "10s")).changed);
  EXPECT_TRUE(Do(Setting("a", "keys_max", "5")).changed);
  EXPECT_EQ(CodeOf(Setting("b", "keys_max", "5")), ErrorCode::kNoKeyspace);
  EXPECT_EQ(CodeOf(Setting("", "x", std::string(300, 'x'))), ErrorCode::kInvalidArgument);
  const auto stored = DecodeControlData(EncodeControlData(data_));
  ASSERT_TRUE(stored.has_value());
  EXPECT_EQ(*stored->policy, *data_.policy);
  control::Command drop;
  drop.set_drop_keyspace("a");
  ASSERT_TRUE(Do(drop).changed);
  EXPECT_EQ(data_.policy->settings.size(), 1U);
  EXPECT_TRUE(Do(Setting("", "request_timeout", "")).changed);
  EXPECT_EQ(*data_.policy, Policy());
}

// A join token lets one machine in, before its time is over; that one may ask again.
TEST_F(ControlApply, JoinTokens) {
  ASSERT_TRUE(Do(Setting("", kJoinTokenSetting, kRequired)).changed);
  EXPECT_EQ(CodeOf(Add("n4", 77)), ErrorCode::kPermissionDenied);
  control::Command token;
  token.mutable_add_join_token()->set_digest("secret's");
  token.mutable_add_join_token()->set_until_s(1000);
  token.mutable_add_join_token()->set_now_s(900);
  ASSERT_TRUE(Do(token).changed);
  control::Command join = Add("n4", 77);
  join.mutable_add_node()->set_join_token("another");
  join.mutable_add_node()->set_now_s(950);
  EXPECT_EQ(CodeOf(join), ErrorCode::kPermissionDenied);
  join.mutable_add_node()->set_join_token("secret's");
  join.mutable_add_node()->set_now_s(1000);
  EXPECT_EQ(CodeOf(join), ErrorCode::kPermissionDenied) << "it has expired";
  join.mutable_add_node()->set_now_s(950);
  ASSERT_TRUE(Do(join).changed);
  EXPECT_TRUE(Do(join).status.has_value()) << "the same machine, whose answer was lost";
  control::Command thief = Add("n5", 78);
  *thief.mutable_add_node()->mutable_join_token() = "secret's";
  thief.mutable_add_node()->set_now_s(950);
  EXPECT_EQ(CodeOf(thief), ErrorCode::kPermissionDenied) << "it was used";
}

// A machine that was announced comes without a token, once.
TEST_F(ControlApply, ExpectedMachines) {
  ASSERT_TRUE(Do(Setting("", kJoinTokenSetting, kRequired)).changed);
  const auto expect = [](const std::string& peer, const std::string& value) {
    return Setting("", "expected " + peer, value);
  };
  EXPECT_EQ(CodeOf(expect("10.0.0.1:7071", "yes")), ErrorCode::kInvalidArgument) << "n1's";
  EXPECT_TRUE(Do(expect("10.0.0.5:7071", "yes")).changed);
  EXPECT_FALSE(Do(expect("10.0.0.5:7071", "yes")).changed) << "it is expected already";
  EXPECT_TRUE(Do(expect("10.0.0.6:7071", "yes")).changed);
  EXPECT_EQ(ExpectedIn(*data_.policy),
            (std::vector<std::string>{"10.0.0.5:7071", "10.0.0.6:7071"}));
  EXPECT_EQ(CodeOf(Add("n4", 77)), ErrorCode::kPermissionDenied) << "nobody announced that one";
  EXPECT_EQ(Do(Add("n5", 78)).node, NodeId(4));
  EXPECT_EQ(Do(Add("n5", 78)).node, NodeId(4)) << "it asks again: its answer was lost";
  ASSERT_TRUE(Do(expect("10.0.0.6:7071", "")).changed);
  EXPECT_EQ(CodeOf(Add("n6", 79)), ErrorCode::kPermissionDenied) << "it is expected no longer";
}

}  // namespace
}  // namespace coterie::node
