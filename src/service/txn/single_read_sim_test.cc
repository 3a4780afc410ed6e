// Reads of one key without a coordinator, on whole nodes, and the heartbeat rounds that they share.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "service/txn/testing/ranges_sim.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::RangeCluster;

Task<Status> PutInTwoShards(RangeTransaction* transaction, std::string value) {
  COT_CO_TRY(transaction->Put("a", value));
  co_return transaction->Put("q", std::move(value));
}

Task<Status> CommitToTwoShards(Node* node, Transactions* transactions, std::string value) {
  const auto body = [&value](RangeTransaction& one) { return PutInTwoShards(&one, value); };
  COT_CO_TRY(co_await transactions->Run("bank", body, node->world().Now() + 15s));
  co_return Ok();
}

/// Leaves `value` as it is if the read fails.
Task<Status> ReadSingleInto(Transactions* transactions, std::string key, std::string* value) {
  const std::string keyspace = "bank";
  const auto read = co_await transactions->ReadSingle(&keyspace, std::move(key));
  if (read) *value = read->value.value_or("none");
  co_return Ok();
}

struct ConcurrentSingleReads {
  runtime::Notification ended;
  int running = 0;
  int succeeded = 0;
};

Task<void> RepeatSingleReads(Transactions* transactions, int client, ConcurrentSingleReads* all) {
  ++all->running;
  const std::string keyspace = "bank";
  for (int n = 0; n < 20; ++n) {
    const auto read = co_await transactions->ReadSingle(&keyspace, fmt::format("a{}", client));
    all->succeeded += read ? 1 : 0;
  }
  if (--all->running == 0) all->ended.NotifyAll();
}

Task<Status> RunSingleReaders(Node* node, Transactions* transactions, int* succeeded) {
  ConcurrentSingleReads all{.ended = runtime::Notification(node->world().executor())};
  runtime::Scope scope;
  for (int client = 0; client < 16; ++client)
    scope.Spawn(RepeatSingleReads(transactions, client, &all));
  while (all.running > 0) co_await all.ended.Wait();
  *succeeded = all.succeeded;
  co_return Ok();
}

class SingleReadSim : public testing::RangesSim {
 protected:
  void Write(NodeId at, const std::string& value) {
    const Status done = Do(at, [&](Node& node, Transactions& transactions) {
      return CommitToTwoShards(&node, &transactions, value);
    });
    ASSERT_TRUE(done.has_value()) << Describe(done.error());
  }
  /// "failed": the caller would have to use a transaction.
  std::string Read(NodeId at, const std::string& key) {
    std::string value = "failed";
    const Status done = Do(at, [&](Node&, Transactions& transactions) {
      return ReadSingleInto(&transactions, key, &value);
    });
    EXPECT_TRUE(done.has_value());
    return value;
  }
  double ReadRounds() {
    constexpr std::string_view kLine = "\ncoterie_raft_read_rounds_total ";
    double total = 0;
    for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) {
      const std::string text = cluster_.nodes().node(NodeId(id))->world().metrics().Read().Text();
      const std::size_t line = text.find(kLine);
      if (line != std::string::npos) total += std::strtod(&text[line + kLine.size()], nullptr);
    }
    return total;
  }
};

// Claim: every node reads what was committed, and none does at a leader that is cut off.
TEST_F(SingleReadSim, NeverReturnsAnOldValue) {
  for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) {
    const NodeId lone(id), other((id % RangeCluster::kNodes) + 1);
    Write(other, "before");
    cluster_.sim().RunFor(1s);
    EXPECT_EQ(Read(lone, "a"), "before");
    EXPECT_EQ(Read(lone, "b"), "none");
    cluster_.Cut(lone);
    Write(other, "after");
    EXPECT_EQ(Read(lone, "a"), "failed");
    EXPECT_EQ(Read(lone, "q"), "failed");
    cluster_.sim().HealAll();
    cluster_.sim().RunFor(5s);
  }
}

// Claim: a commit whose coordinator has gone before it resolved its intents is not missed.
TEST_F(SingleReadSim, DoesNotSkipCommittedIntents) {
  Write(NodeId(1), "before");
  rest_ = {};
  Write(NodeId(1), "after");
  EXPECT_NE(Read(NodeId(2), "a"), "before");
  EXPECT_NE(Read(NodeId(2), "q"), "before");
}

TEST_F(SingleReadSim, IsRefusedInAStrictKeyspace) {
  Write(NodeId(1), "value");
  strict_ = true;
  EXPECT_EQ(Read(NodeId(1), "a"), "failed");
}

// Claim: 16 clients of one shard need at most one round for four reads.
TEST_F(SingleReadSim, ConcurrentReadsShareRounds) {
  Write(NodeId(1), "value");
  const double before = ReadRounds();
  int succeeded = 0;
  const Status done = Do(NodeId(1), [&](Node& node, Transactions& transactions) {
    return RunSingleReaders(&node, &transactions, &succeeded);
  });
  ASSERT_TRUE(done.has_value());
  EXPECT_EQ(succeeded, 16 * 20);
  EXPECT_GE(ReadRounds() - before, 20);
  EXPECT_LE(ReadRounds() - before, 16 * 20 / 4);
}

}  // namespace
}  // namespace coterie::node
