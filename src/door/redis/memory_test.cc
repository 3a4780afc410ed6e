#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "door/common/testing/fake_node.h"
#include "door/redis/testing/door_fixture.h"
#include "runtime/memory_budget.h"

namespace coterie::door::redis {
namespace {

/// Databases: 0 crdt, 1 raft. The budget is 4 MiB.
class RedisMemory : public DoorTest {
 protected:
  RedisMemory() {
    control.Add(LeaderlessPromise("crdt", keyspace::Conflict::kCrdt, 0), {NodeId(1)});
    control.Add({.name = "main", .replicas = 1, .redis_database = 1}, {NodeId(1)}, 1);
    kv = &node_;
    Start(1);
    world.memory().pool()->SetLimit(4U << 20);
  }
  void TearDown() override { machines.clear(); }  // before what they stand on

  /// Another protocol's request that takes the whole budget.
  runtime::Reservation FillBudget() {
    runtime::Reservation other(world, runtime::MemoryConsumer::kSql);
    other.Resize(4U << 20);
    return other;
  }
  std::size_t Reserved() { return world.memory().reserved(runtime::MemoryConsumer::kRedis); }
  static bool IsRefusal(const std::string& reply) {
    return reply.starts_with("-OOM COT-1006") && reply.contains("not applied");
  }

  const std::string value = std::string(600'000, 'v');

 private:
  FakeNode node_{world};
};

// A request and a reply that are larger than the budget pass when they are alone. Afterwards, and
// while it is blocked, the connection holds nothing.
TEST_F(RedisMemory, LargeRequestsRunAlone) {
  Client client(world, NodeId(1));
  const std::string large(6U << 20, 'v');
  EXPECT_EQ(client.Ask({"SET", "k", large}), "+OK");
  EXPECT_EQ(client.Ask("GET k").size(), large.size() + 2);
  EXPECT_EQ(Reserved(), 0U);
  client.Ask("SELECT 1");
  EXPECT_EQ(client.Ask("BLPOP list 0"), "(none)");
  EXPECT_EQ(Reserved(), 0U);
}

// A large request waits for memory. At its timeout it is refused in its place, and the requests
// behind it and those of other clients are served.
TEST_F(RedisMemory, LargeRequestsWaitAndAreRefusedInStep) {
  Client client(world, NodeId(1));
  Client small(world, NodeId(1));
  runtime::Reservation other = FillBudget();
  client.Tell(PeerClient::Encode({"SET", "k", value}) + PeerClient::Encode({"EXISTS", "k"}));
  EXPECT_EQ(client.Take(), "(none)");
  EXPECT_EQ(small.Ask("SET a 1"), "+OK");
  client.Run(node::kRequestTimeout + 1s);
  EXPECT_TRUE(IsRefusal(client.Take()));
  EXPECT_EQ(client.Take(), ":0");
  EXPECT_EQ(client.Ask({"SET", "k", value}), "(none)");
  other.Resize(0);
  client.Run(100ms);
  EXPECT_EQ(client.Take(), "+OK");
}

// A read whose reply exceeds the budget is refused. On Raft a command first waits for memory, and a
// write is refused before it takes effect.
TEST_F(RedisMemory, LargeRepliesAreRefusedWithoutEffect) {
  Client cells(world, NodeId(1));
  Client raft(world, NodeId(1));
  raft.Ask("SELECT 1");
  ASSERT_EQ(cells.Ask({"SET", "k", value}), "+OK");
  ASSERT_EQ(raft.Ask({"SET", "k", value}), "+OK");
  runtime::Reservation other = FillBudget();
  EXPECT_TRUE(IsRefusal(cells.Ask("GET k")));
  for (const char* command : {"GET k", "GETDEL k"}) {
    EXPECT_EQ(raft.Ask(command), "(none)") << command;
    raft.Run(31s);  // the queue has not moved for 30 s
    EXPECT_TRUE(IsRefusal(raft.Take())) << command;
  }
  EXPECT_EQ(raft.Ask("STRLEN k"), ":600000");
  EXPECT_EQ(raft.Ask("GETDEL k"), "(none)");
  other.Resize(0);
  raft.Run(100ms);
  EXPECT_EQ(raft.Take().size(), value.size() + 2);
}

// A transaction that outgrows the budget is discarded as a whole.
TEST_F(RedisMemory, TransactionsAreDiscarded) {
  Client client(world, NodeId(1));
  client.Ask("SELECT 1");
  const runtime::Reservation other = FillBudget();
  client.Ask("MULTI");
  std::string last;
  for (int i = 0; i < 20; ++i) last = client.Ask({"SET", "k", std::string(20'000, 'v')});
  EXPECT_TRUE(IsRefusal(last)) << last;
  EXPECT_TRUE(client.Ask("EXEC").starts_with("-EXECABORT"));
  EXPECT_EQ(client.Ask("EXISTS k"), ":0");
  EXPECT_EQ(Reserved(), 0U);
}

// Clients that send half a request or do not read are left alone until others need their memory.
TEST_F(RedisMemory, StalledClientsAreDisconnectedUnderPressure) {
  Client reader(world, NodeId(1));
  Client writer(world, NodeId(1));
  Client waiting(world, NodeId(1));
  ASSERT_EQ(reader.Ask({"SET", "k", value}), "+OK");
  reader.StopReading();
  reader.Tell("GET k\r\nGET k\r\n");
  writer.Tell(PeerClient::Encode({"SET", "half", value}).substr(0, 1000));
  waiting.Run(20s);
  EXPECT_EQ(machine(1).door.acceptor().clients(), 3U);
  EXPECT_GT(Reserved(), 2U << 20);
  waiting.Tell(PeerClient::Encode({"SET", "k", std::string(2U << 20, 'v')}));
  waiting.Run(2s);
  EXPECT_EQ(waiting.Take(), "+OK");
  EXPECT_TRUE(writer.closed());
}

// Subscriptions count in the budget for as long as they last, and cannot take all of it.
TEST_F(RedisMemory, SubscriptionsAreBounded) {
  Client client(world, NodeId(1));
  for (const char* name : {"a", "b"}) client.Ask({"SUBSCRIBE", name + value});
  EXPECT_TRUE(IsRefusal(client.Ask("SUBSCRIBE c")));
  EXPECT_EQ(client.Ask("RESET"), "+RESET");
  EXPECT_EQ(world.memory().pool()->charged(runtime::MemoryConsumer::kRedis), 0U);
  EXPECT_TRUE(client.Ask("SUBSCRIBE c").contains(":1"));
}

// One push wakes one of the clients that wait for its key.
TEST_F(RedisMemory, OnePushWakesOneClient) {
  std::vector<std::unique_ptr<Client>> blocked;
  for (int i = 0; i < 20; ++i) {
    blocked.push_back(std::make_unique<Client>(world, NodeId(1)));
    blocked.back()->Ask("SELECT 1");
    blocked.back()->Ask("BLPOP list 0");
  }
  Client pusher(world, NodeId(1));
  pusher.Ask("SELECT 1");
  pusher.Run(60s);
  const auto& wakeups = world.metrics().counter(Metric::kWakeups, {"redis"});
  EXPECT_EQ(wakeups.value(), 0U);
  EXPECT_EQ(pusher.Ask("RPUSH list x"), ":1");
  EXPECT_EQ(blocked.front()->Take(), "*[\"list\" \"x\" ]");
  EXPECT_EQ(wakeups.value(), 1U);
}

}  // namespace
}  // namespace coterie::door::redis
