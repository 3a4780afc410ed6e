// What a connection's reads ask for, and its token: at other nodes, and on every kind of keyspace.
#include <gtest/gtest.h>

#include "door/common/testing/fake_node.h"
#include "door/redis/testing/door_fixture.h"
#include "node/route/log_reads.h"
#include "service/redis/testing/local_registers.h"

namespace coterie::door::redis {
namespace {

using enum keyspace::Conflict;

/// Two nodes with a replica each of a raft keyspace: the second one's is as far as the test says.
class TwoReplicas : public DoorTest {
 protected:
  TwoReplicas() {
    control.Add({.name = "main", .replicas = 2, .redis_database = 0}, {NodeId(1), NodeId(2)}, 1);
    control.Add(LeaderlessPromise("cart", kCrdt, 1), {NodeId(1), NodeId(2)}, 2);
    kv = &leader_;
    Start(2);
    machine(2).routes.ordered.store = &follower_;
    for (const auto& each : machines) each->leaderless.Follow();
  }
  ~TwoReplicas() override { machines.clear(); }  // before what they stand on

  /// Brings the follower what the leader has taken.
  void CatchUp() {
    for (const std::string& command : std::exchange(leader_.proposed, {})) follower_.Apply(command);
  }
  static std::string TokenOf(Client& client) {
    const std::string reply = client.Ask("COTERIE TOKEN");
    EXPECT_TRUE(reply.starts_with('"')) << reply;
    return reply.size() < 2 ? "" : reply.substr(1, reply.size() - 2);
  }

  FakeNode leader_{world}, follower_{world};
};

// A follower answers who has seen nothing at once, and without asking who leads; whoever shows a
// token waits until it has what that names.
TEST_F(TwoReplicas, AFollowerWaitsForWhatWasSeen) {
  Client writer(world, NodeId(1)), reader(world, NodeId(2));
  writer.Ask("SET k 1");
  CatchUp();
  EXPECT_EQ(reader.Ask("COTERIE READ sequential"), "+OK");
  EXPECT_EQ(reader.Ask("GET k"), "\"1\"");
  writer.Ask("SET k 2");
  EXPECT_EQ(reader.Ask("GET k"), "\"1\"");
  EXPECT_EQ(follower_.barriers, 0);
  EXPECT_EQ(reader.Ask("COTERIE TOKEN " + TokenOf(writer)), "+OK");
  EXPECT_EQ(reader.Ask("GET k"), "(none)");
  CatchUp();
  reader.Run();
  EXPECT_EQ(reader.Take(), "\"2\"");
  EXPECT_EQ(follower_.barriers, 0);
  // An etcd client's revision says the same.
  writer.Ask("SET k 3");
  EXPECT_EQ(reader.Ask("COTERIE TOKEN " + std::to_string(leader_.store().revision())), "+OK");
  EXPECT_EQ(reader.Ask("GET k"), "(none)");
  CatchUp();
  reader.Run();
  EXPECT_EQ(reader.Take(), "\"3\"");
  EXPECT_EQ(follower_.barriers, 0);
}

// What does not come may be gone with a primary: then the leader is asked, and what it has counts.
TEST_F(TwoReplicas, WhatIsLostIsNotWaitedForTwice) {
  Client writer(world, NodeId(1)), reader(world, NodeId(2));
  writer.Ask("SET k 1");
  reader.Ask("COTERIE READ session");
  reader.Ask("COTERIE TOKEN " + TokenOf(writer));
  EXPECT_EQ(reader.Ask("GET k"), "(none)");
  reader.Run(node::LogReads::kPatience);
  EXPECT_EQ(reader.Take(), "(nil)");
  EXPECT_EQ(follower_.barriers, 1);
  EXPECT_EQ(reader.Ask("GET k"), "(nil)");
  EXPECT_EQ(follower_.barriers, 1);
}

// Without a level every read asks who leads; at a bound only the first one in that time does.
TEST_F(TwoReplicas, ABoundIsShared) {
  Client reader(world, NodeId(2));
  reader.Ask("GET k");
  reader.Ask("GET k");
  EXPECT_EQ(follower_.barriers, 2);
  EXPECT_EQ(reader.Ask("COTERIE READ bounded(300)"), "+OK");
  reader.Run(400ms);
  for (int i = 0; i < 10; ++i) reader.Ask("GET k");
  EXPECT_EQ(follower_.barriers, 3);
  reader.Run(400ms);
  reader.Ask("GET k");
  EXPECT_EQ(follower_.barriers, 4);
  EXPECT_EQ(reader.Ask("COTERIE READ 0"), "+OK");
  reader.Ask("GET k");
  EXPECT_EQ(follower_.barriers, 5);
}

// Another keyspace is another promise: its reads ask for nothing yet.
TEST_F(TwoReplicas, ALevelBelongsToAKeyspace) {
  Client reader(world, NodeId(2));
  reader.Ask("COTERIE READ eventual");
  EXPECT_TRUE(reader.Ask("COTERIE KEYSPACE").ends_with("\"level\" \"eventual\" ]"));
  reader.Ask("SELECT 1");
  EXPECT_TRUE(reader.Ask("COTERIE KEYSPACE").ends_with("\"level\" \"\" ]"));
  reader.Ask("SELECT 0");
  reader.Ask("GET k");
  EXPECT_EQ(follower_.barriers, 1);
}

// A level that the keyspace does not keep is refused with the nearest that it does; so are tokens
// that are none, or another keyspace's.
TEST_F(TwoReplicas, WhatCannotBeKeptIsRefused) {
  Client client(world, NodeId(1));
  EXPECT_TRUE(client.Ask("COTERIE READ strong").starts_with("-COT COT-0001"));
  EXPECT_TRUE(client.Ask("COTERIE TOKEN nonsense").starts_with("-COT COT-3003"));
  const std::string token = TokenOf(client);
  client.Ask("SELECT 1");
  const std::string refused = client.Ask("COTERIE READ causal");
  EXPECT_TRUE(refused.starts_with("-COT COT-1030")) << refused;
  EXPECT_TRUE(refused.contains("level is session")) << refused;
  EXPECT_TRUE(client.Ask("COTERIE TOKEN").starts_with("-ERR"));
  EXPECT_EQ(client.Ask("COTERIE READ session"), "+OK");
  EXPECT_TRUE(client.Ask("COTERIE TOKEN " + token).starts_with("-COT COT-0001"));
}

// Of replicas that merge, one that has not got what a token names refuses it, and takes it later.
TEST_F(TwoReplicas, MergingReplicasWaitForATokenOnce) {
  Client writer(world, NodeId(1)), reader(world, NodeId(2));
  for (Client* client : {&writer, &reader}) {
    client->Ask("SELECT 1");
    EXPECT_EQ(client->Ask("COTERIE READ session"), "+OK");
  }
  writer.Ask("SET k 1");
  const std::string token = TokenOf(writer);
  EXPECT_EQ(reader.Ask("COTERIE TOKEN " + token), "(none)");
  reader.Run(3s);
  EXPECT_TRUE(reader.Take().starts_with("-COT COT-1031"));
  for (const placement::Shard& shard : control.map()->Find("cart")->shards) {
    machine(2).leaderless.Merge(machine(1).leaderless, shard.id);
  }
  EXPECT_EQ(reader.Ask("COTERIE TOKEN " + token), "+OK");
  EXPECT_EQ(reader.Ask("GET k"), "\"1\"");
}

/// Two nodes; the only replica of the raft keyspace is on the second.
class ReplicaElsewhere : public DoorTest {
 protected:
  ReplicaElsewhere() {
    control.Add({.name = "main", .replicas = 1, .redis_database = 0}, {NodeId(2)}, 1);
    kv = &node_;
    Start(2);
    machine(1).routes.ordered.store = nullptr;
  }
  ~ReplicaElsewhere() override { machines.clear(); }

  FakeNode node_{world};
};

// Where there is no replica, one elsewhere is asked for the same, and tells how far it is.
TEST_F(ReplicaElsewhere, ALevelTravels) {
  Client client(world, NodeId(1));
  EXPECT_EQ(client.Ask("SET k 1"), "+OK");
  EXPECT_EQ(client.Ask("COTERIE READ session"), "+OK");
  EXPECT_EQ(client.Ask("GET k"), "\"1\"");  // nobody noted how far the write was
  EXPECT_EQ(node_.barriers, 1);
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(client.Ask("SET k " + std::to_string(i)), "+OK");
    EXPECT_EQ(client.Ask("GET k"), '"' + std::to_string(i) + '"');
  }
  EXPECT_EQ(node_.barriers, 1);
  EXPECT_EQ(client.Ask("COTERIE READ 0"), "+OK");
  client.Ask("GET k");
  EXPECT_EQ(node_.barriers, 2);
  // What was not noted is asked for when a token is made.
  EXPECT_TRUE(client.Ask("COTERIE TOKEN").starts_with('"'));
  EXPECT_EQ(node_.barriers, 3);
}

}  // namespace
}  // namespace coterie::door::redis
