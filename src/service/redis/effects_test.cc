// The leader's batches in flight, on a keyspace of the Redis model.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "model/kv/redis_test_support.h"
#include "model/kv/state.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/view.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/random_commands.h"

namespace coterie::redis {
namespace {

class BatchesInFlight : public OrderedTest {
 protected:
  BatchesInFlight() {
    node.Apply(kv::EncodeSwitchToRedisModel());
    reference_.Apply(kv::EncodeSwitchToRedisModel());
  }
  void TearDown() override { ordered::active_mutant = ordered::Mutant::kNone; }

  /// Sends a command from a new client, and lets its batch start. The date stands still.
  Client& Send(const OwnedWords& words) {
    Client& client = *clients_.emplace_back(Connect());
    Begin(client, words);
    world.executor().Settle();
    world.wall_ms -= 3;
    world.executor().Advance(Duration(3ms));
    return client;
  }
  void Commit() {
    node.Release();
    world.executor().Settle();
    world.wall_ms -= 30;
    world.executor().Advance(Duration(30ms));
  }
  /// Commits a command of another node in front of all that are held.
  std::string Overtake(const OwnedWords& words) {
    node.hold_proposals = false;
    std::string reply = RunOn(elsewhere, words);
    node.hold_proposals = true;
    return reply;
  }
  std::string RunOn(OrderedCommands& on, const OwnedWords& words) {
    const auto client = Connect();
    BeginOn(on, *client, words);
    world.executor().Settle();
    return client->reply.value_or("<none>");
  }

  /// Random commands in flight against the same ones one by one: the first difference, or "".
  std::string RunDrawn(std::uint64_t seed, int rounds) {
    OrderedCommands alone(world, {[this](std::string_view) { return &reference_; }, {}, {}});
    Generator generator(seed);
    Random random(seed);
    for (int round = 0; round < rounds; ++round) {
      if (random.Below(20) == 0) world.executor().Advance(Duration(100s));
      if (random.Chance(0.3)) EXPECT_TRUE(node.store().Checkpoint());
      clients_.clear();
      node.hold_proposals = true;
      std::vector<OwnedWords> sent = {{"INCR", "first"}};
      while (sent.size() < 7) sent.push_back(Drawn(generator, random));
      for (const OwnedWords& words : sent) Send(words);
      if (random.Chance(0.3)) {
        const OwnedWords theirs = Drawn(generator, random);
        if (Overtake(theirs) != RunOn(alone, theirs)) return fmt::format("overtaking {}", theirs);
      }
      Commit();
      for (std::size_t i = 0; i < sent.size(); ++i) {
        const std::string reply = clients_[i]->reply.value_or("<none>");
        const std::string expected = RunOn(alone, sent[i]);
        if (reply == expected) continue;
        return fmt::format("seed {}, round {}, {} of {}: {} | {}", seed, round, i, sent, reply,
                           expected);
      }
      const auto counted = kv::testing::TotalsOfContents(kv::testing::StoredContents(node.store()));
      if (*kv::TotalsOf(node.store()) != counted) return fmt::format("totals after {}", sent);
    }
    return "";
  }

 private:
  /// A command that is queued. Those that only read become part of a script that may write.
  static OwnedWords Drawn(Generator& generator, Random& random) {
    for (;;) {
      OwnedWords words = generator.Next();
      const Command& row = *FindCommand(words[0]);
      if (row.first != 1 || !row.AcceptsWords(words.size()) || (row.flags & kBlocking) != 0 ||
          ordered::HandlerOf(row.id) == nullptr || row.id == CommandId::kMove ||
          row.id == CommandId::kCopy) {
        continue;
      }
      if (random.Chance(0.6)) words[1] = "k0";
      if ((row.flags & kWrite) != 0) return words;
      words.insert(words.begin(), {"EVAL", "return redis.pcall(unpack(ARGV))", "0"});
      return words;
    }
  }

  FakeNode reference_{world};
  std::vector<std::unique_ptr<Client>> clients_;
};

TEST_F(BatchesInFlight, EachReadsThoseBeforeItAndNoneRepliesEarly) {
  node.hold_proposals = true;
  const Client& first = Send({"RPUSH", "l", "a", "b"});
  const Client& second = Send({"LPOP", "l"});
  const Client& unchanged = Send({"SETNX", "l", "x"});
  const Client& fourth = Send({"RPUSH", "l", "c"});
  const Client& fifth = Send({"RPOP", "l"});
  EXPECT_EQ(node.proposed.size(), 4U);
  EXPECT_FALSE(first.reply || second.reply || unchanged.reply || fourth.reply);
  Commit();
  EXPECT_EQ(first.reply, ":2\r\n");
  EXPECT_EQ(second.reply, "$1\r\na\r\n");
  EXPECT_EQ(unchanged.reply, ":0\r\n");
  EXPECT_EQ(fourth.reply, ":2\r\n");
  EXPECT_EQ(fifth.reply, "$1\r\nc\r\n");
  EXPECT_EQ(node.proposed.size(), 5U);
  for (const std::string& command : node.proposed) EXPECT_TRUE(kv::DecodeEffects(command));
}

// The other write gets the revision that the second batch expects.
TEST_F(BatchesInFlight, AllRunAgainInOrderAfterAnotherWrite) {
  node.hold_proposals = true;
  const Client& first = Send({"INCR", "n"});
  const Client& second = Send({"INCR", "n"});
  PutAsEtcd("n", "10");
  const Client& third = Send({"INCR", "n"});
  Commit();
  EXPECT_EQ(first.reply, ":11\r\n");
  EXPECT_EQ(second.reply, ":12\r\n");
  EXPECT_EQ(third.reply, ":13\r\n");
}

TEST_F(BatchesInFlight, NoneIsAppliedInAnotherTerm) {
  EXPECT_EQ(Do("INCR n"), "1");
  node.hold_proposals = true;
  const Client& client = Send({"INCR", "n"});
  const std::string effects = node.proposed.back();
  node.mutable_status().term = Term(4);
  node.mutable_status().leading = false;
  const kv::Revision revision = node.store().revision();
  node.Apply(effects);
  EXPECT_EQ(node.store().revision(), revision);
  Commit();
  EXPECT_EQ(client.reply, ":2\r\n");
  EXPECT_FALSE(kv::DecodeEffects(node.proposed.back()));
}

TEST_F(BatchesInFlight, AnUnknownOutcomeIsNeverRunAgain) {
  node.hold_proposals = true;
  const Client& first = Send({"INCR", "n"});
  const Client& second = Send({"INCR", "n"});
  node.propose_error = Error{ErrorCode::kTimedOut, Outcome::kUnknown, "in the log"};
  Commit();
  EXPECT_TRUE(first.reply.value_or("").starts_with('-'));
  EXPECT_TRUE(second.reply.value_or("").starts_with('-'));
  EXPECT_EQ(node.proposed.size(), 2U);
  node.propose_error.reset();
  EXPECT_EQ(Do("INCR n"), "1");
}

TEST_F(BatchesInFlight, ABatchWithoutWritesNeedsABarrierAndNoEntry) {
  EXPECT_EQ(Do("SET k v"), "OK");
  const int barriers = node.barriers;
  EXPECT_EQ(Do("SETNX k w"), "0");
  EXPECT_EQ(node.barriers, barriers + 1);
  EXPECT_EQ(node.proposed.size(), 1U);
  node.barrier_error = Error{ErrorCode::kNoLeader, Outcome::kNotApplied, {}};
  EXPECT_TRUE(Do("SETNX k w").starts_with('-'));
}

TEST_F(BatchesInFlight, ABatchWithoutWritesKeepsNoAbsentKeysInMemory) {
  const kv::ResidentTable& table = *kv::RangeReader::StateOf(node.store()).table;
  const std::size_t records = table.records();
  EXPECT_EQ(Do("DEL a b c"), "0");
  EXPECT_EQ(table.records(), records);
}

TEST_F(BatchesInFlight, ACommandFromBeforeTheSwitchRunsAgain) {
  for (const OwnedWords& words : {OwnedWords{"SET", "k", "1"}, OwnedWords{"INCR", "k"}}) {
    FakeNode fresh(world);
    OrderedCommands on(world, {[&fresh](std::string_view) { return &fresh; }, {}, {}});
    const auto client = Connect();
    fresh.hold_proposals = true;
    BeginOn(on, *client, words);
    world.executor().Settle();
    fresh.Apply(kv::EncodeSwitchToRedisModel());
    fresh.Release();
    world.executor().Settle();
    EXPECT_FALSE(client->reply.value_or("-").starts_with('-'));
    EXPECT_EQ(RunOn(on, {"GET", "k"}), "$1\r\n1\r\n");
  }
}

TEST_F(BatchesInFlight, WatchNoticesAKeyThatCameAndWentAndNoOther) {
  const auto watcher = Connect();
  const auto exec_after = [&](std::string_view script) {
    Expect(*watcher, "WATCH k -> OK\n MULTI -> OK\n INCR n -> QUEUED");
    Expect(script);
    EXPECT_TRUE(node.store().Checkpoint());
    return Do(*watcher, "EXEC");
  };
  EXPECT_EQ(exec_after("SET k v -> OK\n DEL k -> 1"), "(nil array)");
  EXPECT_EQ(exec_after("SET other v -> OK\n DEL other -> 1"), "[1]");
  EXPECT_EQ(exec_after("MULTI -> OK\n SADD k v -> QUEUED\n DEL k -> QUEUED\n EXEC -> [1 1]"),
            "(nil array)");
  Expect(*watcher, "WATCH k -> OK\n MULTI -> OK\n INCR n -> QUEUED");
  node.hold_proposals = true;
  Send({"EVAL", "redis.call('SET', 'k', 1) return redis.call('DEL', 'k')", "0"});
  Begin(*watcher, {"EXEC"});
  Send({"INCR", "later"});
  Commit();
  EXPECT_EQ(watcher->reply, "*-1\r\n");
}

TEST_F(BatchesInFlight, AreTheirCommandsOneAfterAnother) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) ASSERT_EQ(RunDrawn(seed, 120), "");
}

TEST_F(BatchesInFlight, AreTheirCommandsOneAfterAnotherWhenPacked) {
  UseModel(KeyModel::kPacked);
  for (std::uint64_t seed = 7; seed <= 12; ++seed) ASSERT_EQ(RunDrawn(seed, 120), "");
}

TEST_F(BatchesInFlight, AFailedJobLeavesNothingAndItsNeighborsRunOnce) {
  EXPECT_EQ(Do("SET k before"), "OK");
  node.hold_proposals = true;
  const Client& first = Send({"INCR", "n"});
  const auto neighbor = Connect();
  Begin(*neighbor, {"INCR", "n"});
  const Client& failed = Send({"MSET", "k", "after", std::string(3U << 20U, 'k'), "v"});
  Commit();
  EXPECT_EQ(first.reply, ":1\r\n");
  EXPECT_EQ(neighbor->reply, ":2\r\n");
  EXPECT_TRUE(failed.reply.value_or("").starts_with('-'));
  EXPECT_EQ(Do("MGET k n"), R"(["before" "2"])");
}

TEST_F(BatchesInFlight, MutantIgnoreInFlightDies) {
  ordered::active_mutant = ordered::Mutant::kIgnoreInFlight;
  node.hold_proposals = true;
  Send({"INCR", "n"});
  const Client& second = Send({"INCR", "n"});
  Commit();
  EXPECT_NE(second.reply, ":2\r\n") << "survives";
}

using NewDatabase = OrderedTest;

TEST_F(NewDatabase, AFirstWriteBeforeTheSwitchStartsNoConversion) {
  auto next = std::make_shared<placement::ClusterMap>(*map);
  next->keyspaces.at("main").promise.partition = keyspace::Partition::kBySlot;
  map = std::move(next);
  self = Connect();
  EXPECT_EQ(Raw(*self, {"RPUSH", "l", "a"}), ":1\r\n");
  EXPECT_FALSE(kv::KeepsHistory(node.store()));
  EXPECT_TRUE(IsConverted());
}

}  // namespace
}  // namespace coterie::redis
