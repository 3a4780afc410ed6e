// Claims, on whole nodes: shards that split or change hands cost transactions neither their locks
// nor an error, and few of those that want the same keys are sent back.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>

#include "runtime/at_once.h"
#include "service/txn/testing/ranges_sim.h"

namespace coterie::node {
namespace {

using runtime::Task;

class ShardsSim : public testing::RangesSim {
 protected:
  static Task<Status> Split(Node* node, Transactions* transactions, std::string at) {
    const Instant deadline = node->world().Now() + 10s;
    Status done =
        co_await transactions->ChangeBorder("bank", std::move(at), /*merge=*/false, deadline);
    co_return done;
  }
};

Task<Status> LockOne(OpenTransaction* transaction, std::string key) {
  std::vector<std::string> keys(1, std::move(key));
  COT_CO_ASSIGN(
      const auto locked,
      co_await transaction->Lock(std::move(keys), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  co_return locked.size() == 1 ? Ok() : Fail(ErrorCode::kCorruptState, "locks");
}

// Both began before the split, and look for the key where it was then.
TEST_F(ShardsSim, WhatWasLockedBeyondANewBorderIsFreeAgain) {
  const auto lock_twice = [](Node& node, Transactions& transactions) -> Task<Status> {
    const Instant deadline = node.world().Now() + 20s;
    COT_CO_ASSIGN(auto first, transactions.Begin("bank", {}, deadline));
    COT_CO_ASSIGN(const auto second, transactions.Begin("bank", {}, deadline));
    COT_CO_TRY(co_await Split(&node, &transactions, "c"));
    COT_CO_TRY(co_await LockOne(first.get(), "d"));
    first.reset();
    second->SetDeadline(node.world().Now() + 2s);
    Status locked = co_await LockOne(second.get(), "d");
    co_return locked;
  };
  const Status done = Do(NodeId(1), lock_twice);
  EXPECT_TRUE(done.has_value()) << Describe(done.error());
}

/// Locks "f" on one transaction, runs `meanwhile`, and tries the same lock on a second one. Then
/// both commit, the second first, without writing "f". Reports how far each got.
Task<Status> LockTwice(Node* node, Transactions* transactions,
                       std::function<Task<Status>()> meanwhile, std::string* story) {
  const Instant deadline = node->world().Now() + 30s;
  const TransactionOptions options{.isolation = txn::Isolation::kReadCommitted};
  COT_CO_ASSIGN(const auto first, transactions->Begin("bank", options, deadline));
  COT_CO_TRY(co_await LockOne(first.get(), "f"));
  COT_CO_TRY(first->Put("a", "first"));
  COT_CO_TRY(co_await meanwhile());
  COT_CO_ASSIGN(const auto second, transactions->Begin("bank", options, deadline));
  std::vector<std::string> keys(1, "f");
  const auto locked =
      co_await second->Lock(std::move(keys), txn::LockMode::kShared, txn::IfLocked::kFail);
  if (locked) COT_CO_TRY(co_await second->Commit());
  if (!locked && locked.error().code != ErrorCode::kLocked)
    co_return std::unexpected(locked.error());
  const Status committed = co_await first->Commit();
  if (!committed && committed.error().code != ErrorCode::kContended) co_return committed;
  *story = fmt::format("second {}, first {}", locked ? "commits" : "is refused",
                       committed ? "commits" : "restarts");
  co_return Ok();
}

class LocksAndShardsSim : public ShardsSim {
 protected:
  std::string Story(const Work& meanwhile) {
    std::string story;
    const Status done = Do(NodeId(1), [&](Node& node, Transactions& transactions) {
      const auto bound = [&] { return meanwhile(node, transactions); };
      return LockTwice(&node, &transactions, bound, &story);
    });
    return done ? story : Describe(done.error());
  }
  /// Asks the shard of "f" to be led by another replica, or by a node that does not exist.
  static Task<Status> MoveLeader(Node* node, Transactions* transactions, bool exists) {
    const Instant deadline = node->world().Now() + 5s;
    COT_CO_ASSIGN(auto heat, co_await transactions->HeatOf("bank", deadline));
    const placement::Shard shard = node->control().map()->Find("bank")->shards[1];
    const NodeId leader(heat.loads[shard.id].leader());
    const NodeId other = shard.replicas[shard.replicas[0].node == leader ? 1 : 0].node;
    txn::Request request;
    request.mutable_lead()->set_node(exists ? other.value : 99);
    const auto moved = co_await node->transport().Call(
        leader, Method::kRange, request.SerializeAsString(), deadline, shard.id);
    co_return moved.has_value() == exists ? Ok() : Fail(ErrorCode::kCorruptState, "the transfer");
  }
};

TEST_F(LocksAndShardsSim, ASplitKeepsLocks) {
  const auto split = [](Node& node, Transactions& all) { return Split(&node, &all, "f"); };
  EXPECT_EQ(Story(split), "second is refused, first commits");
}

TEST_F(LocksAndShardsSim, ALeadershipTransferKeepsLocksWhetherOrNotItSucceeds) {
  for (const bool exists : {true, false, true}) {
    const auto move = [=](Node& node, Transactions& all) {
      return MoveLeader(&node, &all, exists);
    };
    EXPECT_EQ(Story(move), "second is refused, first commits") << exists;
  }
}

TEST_F(LocksAndShardsSim, ABlindWriteThatReachesTheNewLeaderFirstRespectsLocks) {
  for (const bool splits : {false, true}) {
    const auto write = [splits](Node& node, Transactions& all) -> Task<Status> {
      Task<Status> change =
          splits ? Split(&node, &all, "f") : MoveLeader(&node, &all, /*exists=*/true);
      COT_CO_TRY(co_await std::move(change));
      COT_CO_ASSIGN(const auto blind, all.Begin("bank", {}, node.world().Now() + 3s));
      COT_CO_TRY(blind->Put("f", "blind"));
      const Status committed = co_await blind->Commit();
      EXPECT_FALSE(committed.has_value()) << splits;
      co_await runtime::Sleep(node.world().executor(), 1s);  // for it to leave the lock's queue
      co_return Ok();
    };
    EXPECT_EQ(Story(write), "second is refused, first commits") << splits;
  }
}

TEST_F(LocksAndShardsSim, ATransactionThatLostALockDoesNotCommit) {
  const auto merge = [](Node& node, Transactions& all) {
    return all.ChangeBorder("bank", "e", /*merge=*/true, node.world().Now() + 10s);
  };
  EXPECT_EQ(Story(merge), "second commits, first restarts");
}

/// Tries to lock "f" without waiting, every five seconds. Error kLocked: it never succeeded.
Task<Status> PollForLock(Node* node, Transactions* transactions, txn::IfLocked if_locked) {
  for (int attempt = 0; attempt < 4; ++attempt) {
    co_await runtime::Sleep(node->world().executor(), 5s);
    COT_CO_ASSIGN(const auto poll, transactions->Begin("bank", {}, node->world().Now() + 10s));
    std::vector<std::string> keys(1, "f");
    const auto locked = co_await poll->Lock(std::move(keys), txn::LockMode::kExclusive, if_locked);
    if (locked && !locked->empty()) co_return Ok();
  }
  co_return Fail(ErrorCode::kLocked);
}

Task<void> HoldLock(Node* node) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(testing::RangeCluster::HostOf(*node, routes));
  const auto holder = transactions.Begin("bank", {}, node->world().Now() + 10s);
  const Status locked = co_await LockOne(holder->get(), "f");
  EXPECT_TRUE(locked.has_value());
  co_await runtime::Sleep(node->world().executor(), std::chrono::hours(1));
}

class OrphanedLocksSim : public ShardsSim, public ::testing::WithParamInterface<txn::IfLocked> {};

// NOWAIT and SKIP LOCKED respect a lock while its coordinator lives, and get the key after it died.
TEST_P(OrphanedLocksSim, AreReleasedThoughNobodyWaits) {
  testing::NodeCluster& nodes = cluster_.nodes();
  const auto replicas = nodes.node(NodeId(1))->control().map()->Find("bank")->shards[1].replicas;
  NodeId outsider(1);  // its death leaves the shard's leader, and so the lock, in place
  while (std::ranges::count(replicas, outsider, &placement::ShardReplica::node) != 0) {
    ++outsider.value;
  }
  nodes.On(outsider, [](Node& node) { return HoldLock(&node); });
  const auto poll = [](Node& node, Transactions& all) {
    return PollForLock(&node, &all, GetParam());
  };
  EXPECT_FALSE(Do(replicas[0].node, poll).has_value());
  nodes.Kill(outsider, runtime::Death::kProcess);
  EXPECT_TRUE(Do(replicas[0].node, poll).has_value());
}
INSTANTIATE_TEST_SUITE_P(Modes, OrphanedLocksSim,
                         ::testing::Values(txn::IfLocked::kSkip, txn::IfLocked::kFail));

TEST_F(ShardsSim, AllLeadersSpreadAtOnce) {
  std::map<std::uint64_t, int> led;
  const auto scatter = [&led](Node& node, Transactions& transactions) -> Task<Status> {
    for (const char* const at : {"b", "c", "d", "f", "g", "h", "i", "q", "r"}) {
      COT_CO_TRY(co_await Split(&node, &transactions, at));
    }
    const Instant deadline = node.world().Now() + 20s;
    COT_CO_TRY(co_await transactions.Scatter("bank", deadline));
    COT_CO_ASSIGN(const auto heat, co_await transactions.HeatOf("bank", deadline));
    for (const auto& [shard, load] : heat.loads) ++led[load.leader()];
    const Status none = co_await transactions.Scatter("none", deadline);
    const bool refused = !none && none.error().code == ErrorCode::kNoKeyspace;
    co_return refused ? Ok() : Fail(ErrorCode::kCorruptState, "there is no such keyspace");
  };
  const Status done = Do(NodeId(2), scatter);
  ASSERT_TRUE(done.has_value()) << Describe(done.error());
  int shards = 0;
  for (std::uint64_t id = 1; id <= testing::RangeCluster::kNodes; ++id) {
    EXPECT_NEAR(led[id], 3, 1) << "node " << id;
    shards += led[id];
  }
  EXPECT_EQ(shards, 12);
}

// As a view does with each step, and sagas that share a transaction.
TEST_F(ShardsSim, WhoAsksForManyKeysAtOnceIsNoCrowd) {
  double most = 0;
  const auto read = [&most](Node& node, Transactions& transactions) -> Task<Status> {
    std::vector<std::string> keys;
    for (int i = 0; i < 100; ++i) keys.push_back(fmt::format("a-{:02}", i));
    for (int turn = 0; turn < 100; ++turn) {
      COT_CO_ASSIGN(const auto reader, transactions.Begin("bank", {}, node.world().Now() + 5s));
      COT_CO_TRY(co_await reader->GetMany(keys));
      co_await runtime::Sleep(node.world().executor(), 20ms);
      // The shard may change its leader at any time, and the new one counts from zero.
      COT_CO_ASSIGN(const auto heat, co_await transactions.HeatOf("bank", node.world().Now() + 5s));
      for (const auto& [shard, load] : heat.loads) most = std::max(most, load.requests());
    }
    co_return Ok();
  };
  ASSERT_TRUE(Do(NodeId(1), read).has_value());
  EXPECT_GT(most, 50);
  EXPECT_LT(most, RangeLimits().split_requests / 3);
}

TEST_F(ShardsSim, TheLeaderOfABusyShardFollowsItsGateway) {
  txn::ShardLoad busiest;
  const auto read = [&busiest](Node& node, Transactions& transactions) -> Task<Status> {
    std::vector<std::string> keys;
    for (int i = 0; i < 200; ++i) keys.push_back(fmt::format("a-{:03}", i));
    for (const Instant until = node.world().Now() + 14s; node.world().Now() < until;) {
      COT_CO_ASSIGN(const auto reader, transactions.Begin("bank", {}, node.world().Now() + 5s));
      COT_CO_TRY(co_await reader->GetMany(keys));
      co_await runtime::Sleep(node.world().executor(), 15ms);
    }
    COT_CO_ASSIGN(const auto heat, co_await transactions.HeatOf("bank", node.world().Now() + 5s));
    busiest.Clear();
    for (const auto& [shard, load] : heat.loads) {
      if (load.requests() > busiest.requests()) busiest = load;
    }
    co_return Ok();
  };
  for (const NodeId gateway : {NodeId(2), NodeId(3)}) {
    ASSERT_TRUE(Do(gateway, read).has_value());
    EXPECT_EQ(busiest.gateway(), gateway.value);
    EXPECT_EQ(busiest.leader(), gateway.value) << busiest.requests() << " requests per second";
  }
}

/// What 16 clients do with 100 keys that all want.
struct Hot {
  static constexpr std::uint64_t kKeys = 100;
  static constexpr std::size_t kClients = 16;
  static constexpr int kTurns = 100;
  int committed = 0;
  int sent_back = 0;
  std::string error;  ///< of another kind
};
std::string HotKey(std::uint64_t n) { return fmt::format("{}-{:02}", "afq"[n % 3], n); }

/// As statements do that change a row by what it holds, one after the other.
Task<Status> AddTwice(OpenTransaction* transaction, std::uint64_t one, std::uint64_t other) {
  for (const std::uint64_t n : {one, other}) {
    transaction->BeginStatement();
    COT_CO_TRY(co_await LockOne(transaction, HotKey(n)));
    COT_CO_ASSIGN(const auto before, co_await transaction->Get(HotKey(n)));
    COT_CO_TRY(transaction->Put(HotKey(n), before.value_or("") + "."));
  }
  Status done = co_await transaction->Commit();
  co_return done;
}

Task<void> RunHot(Node* node, Transactions* transactions, Hot* hot) {
  for (int turn = 0; turn < Hot::kTurns; ++turn) {
    const std::uint64_t one = node->world().random().Below(Hot::kKeys);
    const std::uint64_t other = (one + 1 + node->world().random().Below(Hot::kKeys - 1)) % 100;
    auto begun = transactions->Begin("bank", {}, node->world().Now() + 10s);
    const Status done = co_await AddTwice(begun->get(), one, other);
    if (done) {
      ++hot->committed;
    } else if (done.error().code == ErrorCode::kContended) {
      ++hot->sent_back;
    } else {
      hot->error = Describe(done.error());
    }
  }
}

TEST_F(ShardsSim, FewAreSentBack) {
  Hot hot;
  const auto all = [&hot](Node& node, Transactions& transactions) -> Task<Status> {
    const auto client = [&](std::size_t) { return RunHot(&node, &transactions, &hot); };
    co_await runtime::ForEachAtOnce(&node.world().executor(), Hot::kClients, Hot::kClients,
                                    &client);
    co_return Ok();
  };
  ASSERT_TRUE(Do(NodeId(1), all).has_value());
  EXPECT_EQ(hot.error, "");
  EXPECT_LT(hot.sent_back * 100, hot.committed) << hot.committed;
}

}  // namespace
}  // namespace coterie::node
