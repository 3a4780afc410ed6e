// What tools ask: MONITOR, WAIT, pauses, shard channels, and the settings of a keyspace.
#include <gtest/gtest.h>

#include "door/redis/testing/raft_door.h"

namespace coterie::door::redis {
namespace {

class ToolsTest : public RaftDoorTest {
 protected:
  ToolsTest() { Start(2); }
};

TEST_F(ToolsTest, MonitorsSeeCommands) {
  const auto monitor = Connect(), other = Connect();
  EXPECT_EQ(monitor->Ask("MONITOR"), "+OK");
  other->Ask({"SET", "k", "a\"\n\x01"});
  monitor->Run();
  const std::string line = monitor->Take();
  EXPECT_NE(line.find("] \"SET\" \"k\" \"a\\\"\\n\\x01\""), std::string::npos) << line;
  other->Ask("CONFIG GET maxmemory");
  EXPECT_EQ(monitor->Take(), "(none)");
  EXPECT_EQ(monitor->Ask("RESET"), "+RESET");
  other->Ask("GET k");
  monitor->Run();
  EXPECT_EQ(monitor->Take(), "(none)");
}

// What was answered has what its keyspace promises, whatever is known of more.
TEST_F(ToolsTest, WaitTellsThePromise) {
  const auto client = Connect();
  EXPECT_EQ(client->Ask("WAIT 1 0"), ":1");
  EXPECT_EQ(client->Ask("WAITAOF 1 1 0"), "*[:1 :1 ]");
  client->Ask("SELECT 0");
  EXPECT_EQ(client->Ask("WAIT 1 0"), ":0");
  EXPECT_TRUE(client->Ask("SWAPDB 0 1").starts_with("-ERR SWAPDB is refused"));
}

TEST_F(ToolsTest, WaitOutlastsAnElection) {
  node.view.match = {{NodeId(2), LogIndex(99)}, {NodeId(3), LogIndex(99)}};
  for (const std::uint64_t at : {1u, 2u}) {
    const auto client = Connect(at);
    node.mutable_status().leader = NodeId();
    EXPECT_EQ(client->Ask("WAIT 1 0"), ":1");  // A majority has every acknowledged write.
    EXPECT_EQ(client->Ask("WAIT 2 0"), "(none)");
    node.mutable_status().leader = NodeId(1);
    client->Run(100ms);
    EXPECT_EQ(client->Take(), ":2");
  }
}

TEST_F(ToolsTest, WaitDoesNotTrustAnUnconfirmedLeader) {
  node.view.match = {{NodeId(2), LogIndex(99)}, {NodeId(3), LogIndex(99)}};
  const auto client = Connect();
  node.barrier_error = Fail(ErrorCode::kNoLeader).error();
  EXPECT_EQ(client->Ask("WAIT 2 50"), "(none)");
  client->Run(100ms);
  EXPECT_EQ(client->Take(), ":1");
}

// Who leads knows how far each copy is, and whoever is asked asks that one: of a write that went on
// with fewer copies than its keyspace is to have this is told.
class WaitTest : public DoorTest {
 protected:
  WaitTest() {
    const std::vector<NodeId> all = {NodeId(1), NodeId(2), NodeId(3)};
    control.Add({.name = "stock",
                 .replication = keyspace::Replication::kPrimary,
                 .redis_database = 3,
                 .ack = keyspace::Ack::kSemiSync,
                 .copies = 1,
                 .on_timeout = keyspace::OnTimeout::kDegrade},
                all, 1);
    auto map = std::make_shared<placement::ClusterMap>(*control.map());
    map->keyspaces["stock"].shards[0].leadership = {
        .epoch = Term(1), .primary = NodeId(1), .in_sync = all};
    control.Set(std::move(map));
    kv = &node;
    node.mutable_status().commit = LogIndex(5);
    node.view.match = {
        {NodeId(1), LogIndex(5)}, {NodeId(2), LogIndex(4)}, {NodeId(3), LogIndex(2)}};
    Start(2);
  }
  ~WaitTest() override { machines.clear(); }

  FakeNode node{world};
};

TEST_F(WaitTest, CountsTheCopiesThatHaveIt) {
  for (const std::uint64_t at : {1u, 2u}) {
    node.view.match[NodeId(2)] = LogIndex(4);
    node.view.match[NodeId(3)] = LogIndex(2);
    Client client(world, NodeId(at));
    EXPECT_EQ(client.Ask("SELECT 3"), "+OK");
    EXPECT_EQ(client.Ask("WAIT 1 50"), "(none)");
    client.Run(100ms);
    EXPECT_EQ(client.Take(), ":0");
    EXPECT_EQ(client.Ask("WAIT 1 0"), "(none)");
    node.view.match[NodeId(2)] = LogIndex(5);
    client.Run(20ms);
    EXPECT_EQ(client.Take(), ":1");
    node.view.match[NodeId(3)] = LogIndex(9);
    EXPECT_EQ(client.Ask("WAIT 1 0"), ":2");
    EXPECT_EQ(client.Ask("WAIT 5 0"), ":2");  // there are no more
    EXPECT_EQ(client.Ask("WAITAOF 1 2 0"), "*[:1 :2 ]");
    EXPECT_TRUE(client.Ask("WAIT 1 -1").starts_with("-ERR timeout is negative"));
  }
}

TEST_F(WaitTest, AForwardedWaitReturnsItsPartialCount) {
  node.view.match[NodeId(2)] = LogIndex(5);
  Client client(world, NodeId(2));
  EXPECT_EQ(client.Ask("SELECT 3"), "+OK");
  EXPECT_EQ(client.Ask("WAIT 2 0"), "(none)");
  client.Run(30s);
  EXPECT_EQ(client.Take(), ":1");
}

// Who leads next is not known yet: what is promised of every write is so whoever that is.
TEST_F(WaitTest, TellsThePromiseWhileNobodyLeads) {
  node.mutable_status().leading = false;
  for (const std::uint64_t at : {1u, 2u}) {
    Client client(world, NodeId(at));
    EXPECT_EQ(client.Ask("SELECT 3"), "+OK");
    EXPECT_EQ(client.Ask("WAIT 1 50"), "(none)");
    client.Run(100ms);
    EXPECT_EQ(client.Take(), ":0");
  }
}

TEST_F(WaitTest, DoesNotCountTheCopiesOfALaterPrimary) {
  node.mutable_status().leading = false;
  Client client(world, NodeId(1));
  EXPECT_EQ(client.Ask("SELECT 3"), "+OK");
  EXPECT_EQ(client.Ask("WAIT 1 0"), "(none)");
  auto map = std::make_shared<placement::ClusterMap>(*control.map());
  ++map->version;
  map->keyspaces["stock"].shards[0].leadership.epoch = Term(2);
  machines[0]->control.Set(std::move(map));
  node.mutable_status().leading = true;
  node.view.match[NodeId(2)] = LogIndex(5);
  client.Run(100ms);
  EXPECT_EQ(client.Take(), ":0");
}

TEST_F(WaitTest, DoesNotVouchForAWriteBeforeAFailover) {
  node.view.match = {{NodeId(2), LogIndex(99)}, {NodeId(3), LogIndex(99)}};
  Client client(world, NodeId(1));
  EXPECT_EQ(client.Ask("SELECT 3"), "+OK");
  EXPECT_EQ(client.Ask("SET before 1"), "+OK");
  auto map = std::make_shared<placement::ClusterMap>(*control.map());
  ++map->version;
  map->keyspaces["stock"].shards[0].leadership.epoch = Term(2);
  machines[0]->control.Set(std::move(map));
  EXPECT_EQ(client.Ask("SET after 1"), "+OK");
  EXPECT_EQ(client.Ask("WAIT 1 0"), ":0");
  EXPECT_EQ(client.Ask("WAIT 1 0"), ":0");
  EXPECT_EQ(client.Ask("SET before 1"), "+OK");
  EXPECT_EQ(client.Ask("WAIT 1 0"), ":2");
}

TEST_F(ToolsTest, PausesHoldClients) {
  const auto one = Connect(), other = Connect();
  EXPECT_EQ(one->Ask("CLIENT PAUSE 10000 WRITE"), "+OK");
  EXPECT_EQ(other->Ask("GET k"), "_");
  EXPECT_EQ(other->Ask("SET k 1"), "(none)");
  other->Run(2s);
  EXPECT_EQ(other->Take(), "(none)");
  EXPECT_EQ(one->Ask("CLIENT UNPAUSE"), "+OK");
  other->Run();
  EXPECT_EQ(other->Take(), "+OK");
  one->Ask("CLIENT PAUSE 1000");
  EXPECT_EQ(other->Ask("GET k"), "(none)");
  other->Run(2s);
  EXPECT_EQ(other->Take(), "\"1\"");
}

// Shard channels are a space of names of their own, over all nodes.
TEST_F(ToolsTest, ShardChannels) {
  const auto here = Connect(), there = Connect(2), writer = Connect();
  EXPECT_EQ(here->Ask("SSUBSCRIBE c"), ">[\"ssubscribe\" \"c\" :1 ]");
  there->Ask("SSUBSCRIBE c");
  there->Ask("PSUBSCRIBE *");
  EXPECT_EQ(writer->Ask("SPUBLISH c m"), ":2");
  for (const auto* one : {&here, &there}) {
    (*one)->Run();
    EXPECT_EQ((*one)->Take(), ">[\"smessage\" \"c\" \"m\" ]");
  }
  EXPECT_EQ(there->Take(), "(none)");
  EXPECT_EQ(writer->Ask("PUBLISH c m"), ":1");
  EXPECT_EQ(writer->Ask("PUBSUB SHARDCHANNELS"), "*[\"c\" ]");
  EXPECT_EQ(writer->Ask("PUBSUB SHARDNUMSUB c"), "*[\"c\" :2 ]");
  EXPECT_EQ(here->Ask("SUNSUBSCRIBE"), ">[\"sunsubscribe\" \"c\" :0 ]");
}

// The setting is the keyspace's: a write at any node tells subscribers at all.
TEST_F(ToolsTest, KeyspaceEvents) {
  const auto subscriber = Connect(), writer = Connect(2);
  EXPECT_EQ(subscriber->Ask("CONFIG SET notify-keyspace-events KEA hz 20"), "+OK");
  EXPECT_EQ(writer->Ask("CONFIG GET notify-keyspace-*"), "%[\"notify-keyspace-events\" \"AKE\" ]");
  subscriber->Ask("PSUBSCRIBE __key*@1__:*");
  writer->Run(200ms);
  writer->Ask("LPUSH l a");
  subscriber->Run();
  EXPECT_EQ(subscriber->Take(), ">[\"pmessage\" \"__key*@1__:*\" \"__keyspace@1__:l\" \"lpush\" ]");
  EXPECT_EQ(subscriber->Take(), ">[\"pmessage\" \"__key*@1__:*\" \"__keyevent@1__:lpush\" \"l\" ]");
  writer->Ask("SELECT 0");
  EXPECT_TRUE(writer->Ask("CONFIG SET notify-keyspace-events KEA").starts_with("-ERR CONFIG SET"));
}

TEST_F(ToolsTest, FiguresAreTold) {
  const auto client = Connect();
  client->Ask("SET k 12345");
  client->Ask("GET none");
  client->Ask("HGET k f");
  const std::string bytes = client->Ask("MEMORY USAGE k");
  EXPECT_GT(std::stoi(bytes.substr(1)), 5);
  EXPECT_EQ(client->Ask("MEMORY USAGE none"), "_");
  const std::string info = client->Ask("INFO everything");
  for (const char* part :
       {"used_memory:", "cmdstat_set:calls=1,", "errorstat_WRONGTYPE:count=1", "keyspace_misses:1",
        "cmdstat_hget:calls=1,usec=0,usec_per_call=0.00,"
        "rejected_calls=0,failed_calls=1"})
    EXPECT_NE(info.find(part), std::string::npos) << part;
  client->Run();
  EXPECT_NE(client->Ask("INFO keyspace").find("db1:keys=1,"), std::string::npos);
  EXPECT_NE(client->Ask("LATENCY HISTOGRAM set").find("\"calls\" :1"), std::string::npos);
  EXPECT_EQ(client->Ask("DEBUG SLEEP 1"), "(none)");
  client->Run(2s);
  EXPECT_EQ(client->Take(), "+OK");
}

}  // namespace
}  // namespace coterie::door::redis
