// Claims, on whole nodes: a conditional write and an unconfirmed lock save a round, and a leader
// that is cut off can confirm neither.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "service/txn/testing/ranges_sim.h"

namespace coterie::node {
namespace {

using runtime::Task;

class ShortTransactionSim : public testing::RangesSim {
 protected:
  static Result<std::unique_ptr<OpenTransaction>> Begin(Node* node, Transactions* transactions) {
    return transactions->Begin("bank", {.isolation = txn::Isolation::kReadCommitted},
                               node->world().Now() + 3s);
  }
  /// Stores whether it committed, the key that existed, or "failed".
  static Task<Status> Insert(Node* node, Transactions* transactions, std::string* outcome) {
    COT_CO_ASSIGN(const auto transaction, Begin(node, transactions));
    COT_CO_TRY(transaction->PutIfAbsent("key", "v"));
    const Status done = co_await transaction->Commit();
    *outcome = done ? "committed" : transaction->existing_key();
    if (outcome->empty()) *outcome = "failed";
    co_return Ok();
  }
  static Task<Status> LockUnconfirmed(Node* node, Transactions* transactions, bool* confirmed) {
    COT_CO_ASSIGN(const auto transaction, Begin(node, transactions));
    transaction->DeferLockConfirmation(true);
    std::vector<std::string> keys(1, "key");
    COT_CO_TRY(co_await transaction->Lock(std::move(keys), txn::LockMode::kNoKeyUpdate,
                                          txn::IfLocked::kWait));
    const Status done = co_await transaction->ConfirmLocks();
    *confirmed = done.has_value();
    co_return Ok();
  }

  std::string InsertAt(NodeId id) {
    std::string outcome;
    const Status done = Do(id, [&](Node& node, Transactions& transactions) {
      return Insert(&node, &transactions, &outcome);
    });
    return done ? outcome : Describe(done.error());
  }
  /// Of the shard of "key".
  NodeId Leader() {
    const ShardId shard =
        cluster_.nodes().node(NodeId(1))->control().map()->Find("bank")->shards[1].id;
    for (std::uint64_t id = 1; id <= testing::RangeCluster::kNodes; ++id) {
      const RaftReplica* const replica = cluster_.nodes().node(NodeId(id))->raft_replica(shard);
      if (replica != nullptr && replica->status().leading) return NodeId(id);
    }
    ADD_FAILURE() << "the shard has no leader";
    return NodeId(1);
  }
};

TEST_F(ShortTransactionSim, OnlyAConfirmedLeaderNamesAnExistingKey) {
  EXPECT_EQ(InsertAt(NodeId(1)), "committed");
  const NodeId leader = Leader();
  EXPECT_EQ(InsertAt(leader), "key");
  cluster_.Cut(leader);
  EXPECT_EQ(InsertAt(leader), "failed");
}

// That the leader grants the lock while it is cut off shows that it asks no other node.
TEST_F(ShortTransactionSim, AnUnconfirmedLockNeedsNoQuorum) {
  EXPECT_EQ(InsertAt(NodeId(1)), "committed");
  const NodeId leader = Leader();
  for (const bool cut : {false, true}) {
    if (cut) cluster_.Cut(leader);
    bool confirmed = cut;
    const Status locked = Do(leader, [&](Node& node, Transactions& transactions) {
      return LockUnconfirmed(&node, &transactions, &confirmed);
    });
    ASSERT_TRUE(locked.has_value()) << Describe(locked.error());
    EXPECT_EQ(confirmed, !cut);
  }
}

}  // namespace
}  // namespace coterie::node
