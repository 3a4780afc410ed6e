#include <gtest/gtest.h>

#include "model/redis/commands/kv.h"
#include "service/redis/testing/batches.h"

namespace coterie::redis {
namespace {

// Two clients that read the same value and write back what follows from it: one of them loses, also
// when both EXECs come while another transaction of the key is under way.
TEST_F(OrderedBatches, OneOfTwoThatReadTheSameLoses) {
  auto x = Connect(), a = Connect(), b = Connect(), plug = Connect();
  Expect(*x, "WATCH k -> OK");
  EXPECT_EQ(Do("SET k 10"), "OK");
  Expect(*x, "MULTI -> OK\n SET k 99 -> QUEUED");
  for (Client* one : {a.get(), b.get()}) {
    Expect(*one, "WATCH k -> OK\n GET k -> \"10\"\n MULTI -> OK\n SET k 11 -> QUEUED");
  }
  Expect(*plug, "MULTI -> OK\n SETNX k 0 -> QUEUED\n SET other 1 -> QUEUED");
  node.hold_proposals = true;
  for (Client* one : {plug.get(), x.get(), a.get(), b.get()}) Begin(*one, {"EXEC"});
  world.executor().Settle();
  node.Release();
  world.executor().Settle();
  EXPECT_EQ(ReplyText::Of(x->reply.value_or("")), "(nil array)");
  EXPECT_EQ(ReplyText::Of(a->reply.value_or("")), "[OK]");
  EXPECT_EQ(ReplyText::Of(b->reply.value_or("")), "(nil array)");
}

// Whatever the commands of a batch are, it is as if they had come one after the other.
TEST_F(OrderedBatches, ABatchIsItsMembersOneAfterAnother) {
  for (std::uint64_t seed = 1; seed <= 15; ++seed) ASSERT_EQ(RunRaft(seed, 150), "");
}

// Also if another node has changed some of their keys meanwhile: it came first then.
TEST_F(OrderedBatches, ABatchThatOthersOvertakeIsDecidedAnew) {
  for (std::uint64_t seed = 1; seed <= 15; ++seed) ASSERT_EQ(RunOvertaken(seed, 100), "");
}

// Keys that nobody else changes cost one entry of the log, however many they are.
TEST_F(OrderedBatches, ClientsShareAnEntry) {
  std::vector<std::unique_ptr<Client>> clients;
  const auto before = node.status().last;
  for (int i = 0; i < 50; ++i) {
    clients.push_back(Connect());
    Begin(*clients.back(), {"LPUSH", "l" + std::to_string(i), "x"});
  }
  world.executor().Settle();
  for (const auto& client : clients) EXPECT_EQ(client->reply, ":1\r\n");
  EXPECT_EQ(node.status().last.value - before.value, 1u);
}

runtime::Task<void> Repeat(OrderedCommands* commands, Context context, OwnedWords words,
                           int times) {
  for (int i = 0; i < times; ++i) {
    const std::string reply = co_await commands->Run(context, words);
    EXPECT_EQ(reply, ":" + std::to_string(i + 1) + "\r\n");
  }
}

// Who is answered comes again at once, as most clients do: all go together from then on, though
// they did not begin so.
TEST_F(OrderedBatches, ClientsThatComeAgainShareEntries) {
  constexpr int kTimes = 20;
  std::vector<std::unique_ptr<Client>> clients;
  const auto before = node.status().last;
  node.hold_proposals = true;
  for (int i = 0; i < 8; ++i) {
    Client& client = *clients.emplace_back(Connect());
    client.context.command = FindCommand("INCR");
    client.context.deadline = world.Now() + Duration(5s);
    const OwnedWords words = {"INCR", "n" + std::to_string(i)};
    client.scope.Spawn(Repeat(&commands, client.context, words, kTimes));
    world.executor().Settle();  // the first one is under way, the others wait
  }
  node.Release();
  world.executor().Settle();
  for (int i = 0; i < 8; ++i) EXPECT_EQ(Do("GET n" + std::to_string(i)), "\"20\"");
  EXPECT_EQ(node.status().last.value - before.value, 1u + kTimes);
}

TEST_F(OrderedBatches, SoItIsWhereLeadersAreAppointed) {
  AppointLeaders();
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    ASSERT_EQ(RunRaft(seed, 100), "");
    ASSERT_EQ(RunOvertaken(seed, 60), "");
  }
}

// What went with a leader that was lost had revisions, which the next one gives to other changes:
// what was decided on those does not happen.
TEST_F(OrderedBatches, ARevisionThatComesAgainIsNoProof) {
  AppointLeaders();
  auto client = Connect();
  Expect(*client, "SET n 5 -> OK\n INCR n -> 6");
  const std::string decided = node.proposed.back();
  etcdserverpb::PutRequest other;
  other.set_key("other");
  second.Apply(kv::EncodePut(other.SerializeAsString()));
  ASSERT_EQ(second.store().revision(), node.store().revision() - 1);
  EXPECT_FALSE(ordered::Succeeded(*second.Apply(decided)).value());
}

// A pipeline is its commands one after the other, on one state, and costs one entry of the log.
TEST_F(OrderedBatches, APipelineIsItsCommandsInOrder) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    ASSERT_EQ(RunPipelines("main", seed, 60), "");
  }
  std::vector<OwnedWords> lines;
  for (int i = 0; i < 100; ++i) lines.push_back({"INCR", "n" + std::to_string(i)});
  lines.push_back({"GET", "n7"});
  const auto before = node.status().last;
  EXPECT_EQ(Pipeline(*self, lines).back(), "$1\r\n1\r\n");
  EXPECT_EQ(node.status().last.value - before.value, 1u);
}

// On paxos keyspaces commands of one key share its round.
TEST_F(OrderedBatches, APipelineOnRegistersIsItsCommandsInOrder) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    ASSERT_EQ(RunPipelines("slots", seed, 60), "");
  }
  registers.writes = 0;
  std::vector<OwnedWords> lines;
  for (int i = 0; i < 100; ++i) lines.push_back({"INCR", "n" + std::to_string(i % 4)});
  EXPECT_EQ(Pipeline(*self, lines).back(), ":25\r\n");
  auto slots = Connect("slots");
  EXPECT_EQ(Pipeline(*slots, lines).back(), ":25\r\n");
  EXPECT_EQ(registers.writes, 4);
}

}  // namespace
}  // namespace coterie::redis
