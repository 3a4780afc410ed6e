// Scenarios of coordinators against real leaders: hot keys, commit markers, batches, conditional
// writes and unconfirmed locks.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "txn/mutants.h"
#include "txn/testing/leader_pair.h"
#include "txn/transaction.h"

namespace coterie::txn {
namespace {

using testing::LeaderPair;

class ShortTransactions : public ::testing::Test {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
  LeaderPair leaders_;
};

// Claim: the holders of a hot key follow each other with one entry a shard, and without a wait. The
// cleanup may come in any order, and leaves nothing.
TEST_F(ShortTransactions, AHotKeyPassesOnBeforeTheCleanup) {
  Transaction& first = leaders_.Append({"a", "x"}, "1");
  Transaction& second = leaders_.Append({"b", "x"}, "2");
  Transaction& third = leaders_.Append({"a", "x"}, "3");
  EXPECT_EQ(leaders_.Get("x"), "123");
  EXPECT_EQ(leaders_.entries, 3 * 2);
  EXPECT_EQ(leaders_.waits, 0);
  for (Transaction* transaction : {&second, &third, &first}) leaders_.CleanUp(*transaction);
  EXPECT_EQ(leaders_.Leftovers(), 0);
  EXPECT_EQ(leaders_.Get("a") + leaders_.Get("b") + leaders_.Get("x"), "132123");
}

// Claim: a lock over a committed intent stays good after the leader has forgotten that commit,
// whether or not its holder writes the key.
TEST_F(ShortTransactions, ALockOutlastsTheCommitCache) {
  leaders_.Append({"a", "x"}, "1");
  Transaction& holder = leaders_.Begin();
  EXPECT_EQ(leaders_.Lock(holder, "a") + leaders_.Lock(holder, "x"), "11");
  Request other;
  other.mutable_unlock()->set_committed_at(1);
  for (std::uint64_t number = 1000; number < 3000; ++number) {
    other.mutable_unlock()->mutable_id()->set_number(number);
    leaders_.Serve(0, other);
    leaders_.Serve(1, other);
  }
  ASSERT_TRUE(holder.Put("x", "12").has_value());
  EXPECT_EQ(leaders_.Commit(holder), Fate::kCommitted);
  EXPECT_EQ(leaders_.waits, 0);
  EXPECT_EQ(leaders_.Get("x"), "12");
}

// Claim: a transaction stays committed if its coordinator dies after the next writer has resolved
// one of its intents.
TEST_F(ShortTransactions, AMarkerProvesAResolvedIntent) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kNoCommitMarker}) {
    active_mutant = mutant;
    LeaderPair leaders;
    Transaction& dies = leaders.Begin(Isolation::kSerializable);
    leaders.Lock(dies, "x");
    ASSERT_TRUE(dies.Put("a", "1").has_value() && dies.Put("x", "1").has_value());
    ASSERT_EQ(leaders.Commit(dies), Fate::kCommitted);
    leaders.Append({"x"}, "2");
    leaders.Pause();
    EXPECT_EQ(leaders.Get("a"), mutant == Mutant::kNone ? "1" : "");
  }
}

// Claim: an intent that a late duplicate leaves does not hide the versions since its commit.
TEST_F(ShortTransactions, ALateDuplicateIsNotTheCommittedIntent) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kCommitsLateDuplicate}) {
    active_mutant = mutant;
    LeaderPair leaders;
    Transaction& first = leaders.Begin(Isolation::kSerializable);
    leaders.Lock(first, "w");
    ASSERT_TRUE(first.Put("a", "1").has_value() && first.Put("x", "1").has_value());
    ASSERT_EQ(leaders.Commit(first), Fate::kCommitted);
    const Request duplicate = leaders.last_write;
    leaders.CleanUp(first);
    leaders.Append({"x"}, "2");
    ASSERT_EQ(leaders.Serve(1, duplicate).result(), Reply::DONE);
    leaders.Pause();
    EXPECT_EQ(leaders.Get("x"), mutant == Mutant::kNone ? "12" : "1");
  }
}

// Claim: a batch is one entry, and a part whose keys are elsewhere does not affect the others.
TEST_F(ShortTransactions, EachPartOfABatchHasItsReply) {
  Request batch;
  for (const char* key : {"a", "b"}) {
    Transaction& transaction = leaders_.Append({key, "x"}, "1");
    transaction.Settle();
    batch.mutable_batch()->add_requests()->mutable_resolve()->add_keys("x");
    *batch.mutable_batch()->add_requests() = transaction.TakeCalls().at(0).request;
  }
  leaders_.entries = 0;
  const Reply reply = leaders_.Serve(0, batch);
  EXPECT_EQ(leaders_.entries, 1);
  ASSERT_EQ(reply.replies_size(), 4);
  for (const int part : {0, 2}) {
    EXPECT_EQ(reply.replies(part).result(), Reply::MOVED);
    EXPECT_EQ(reply.replies(part + 1).state(), COMMITTED);
  }
}

// Claim: a lock that no quorum has confirmed is no longer good under another leader.
TEST_F(ShortTransactions, AnUnconfirmedLockIsChecked) {
  for (const bool deposed : {false, true}) {
    Transaction& transaction = leaders_.Begin();
    transaction.DeferLockConfirmation(true);
    leaders_.Lock(transaction, deposed ? "x" : "y");
    ASSERT_TRUE(transaction.has_unconfirmed_locks());
    if (deposed) leaders_.ChangeLeader(1);
    transaction.ConfirmLocks();
    leaders_.Deliver(transaction);
    EXPECT_FALSE(transaction.busy() || transaction.has_unconfirmed_locks());
    EXPECT_EQ(transaction.fate(), deposed ? Fate::kRestart : Fate::kOpen);
  }
  Transaction& snapshot = leaders_.Begin(Isolation::kSnapshot);
  snapshot.DeferLockConfirmation(true);
  leaders_.Lock(snapshot, "a");
  EXPECT_FALSE(snapshot.has_unconfirmed_locks());
}

// Claim: a duplicate is refused at once, although another transaction has locked the key.
TEST_F(ShortTransactions, AConditionFailsBeforeItWaitsForALock) {
  leaders_.Append({"a"}, "1");
  leaders_.Lock(leaders_.Begin(), "a");
  Transaction& duplicate = leaders_.Begin(Isolation::kSerializable);
  ASSERT_TRUE(duplicate.PutIfAbsent("a", "2").has_value());
  EXPECT_EQ(leaders_.Commit(duplicate), Fate::kRestart);
  EXPECT_EQ(duplicate.existing_key(), "a");
  EXPECT_EQ(leaders_.waits, 0);
}

// Claim: a repeated conditional write may find its own value, after a reader has proved the commit
// and resolved the intent. The transaction is then committed, and names no existing key.
TEST_F(ShortTransactions, AConditionThatMeetsItsOwnCommitIsNoDuplicate) {
  for (const std::size_t lost : {0U, 1U}) {
    LeaderPair leaders;
    Transaction& insert = leaders.Begin(Isolation::kSerializable);
    ASSERT_TRUE(insert.PutIfAbsent("a", "1").has_value());
    ASSERT_TRUE(insert.PutIfAbsent("x", "1").has_value());
    insert.Commit(leaders.Tick());
    for (const Transaction::Call& call : insert.TakeCalls()) {
      const Reply reply = leaders.Serve(call.shard.value, call.request);
      call.shard.value == lost ? insert.Lost(call.number, Outcome::kUnknown)
                               : insert.Step(call.number, reply);
    }
    ASSERT_EQ(leaders.Get("a") + leaders.Get("x"), "11");
    const Transaction::Call repeated = insert.TakeCalls().at(0);
    const Reply refusal = leaders.Serve(lost, repeated.request);
    ASSERT_EQ(refusal.result(), Reply::EXISTS);
    insert.Step(repeated.number, refusal);
    EXPECT_TRUE(insert.deciding());  // so a timeout here has an unknown outcome
    leaders.Deliver(insert);
    EXPECT_EQ(insert.fate(), Fate::kCommitted);
    EXPECT_EQ(insert.existing_key(), "");
  }
}

// Claim: a conditional write that commits in one phase is not repeated if its reply is lost.
TEST_F(ShortTransactions, ALostConditionalCommitIsUnknown) {
  Transaction& insert = leaders_.Begin(Isolation::kSerializable);
  ASSERT_TRUE(insert.PutIfAbsent("a", "1").has_value());
  insert.Commit(leaders_.Tick());
  const Transaction::Call call = insert.TakeCalls().at(0);
  ASSERT_EQ(leaders_.Serve(0, call.request).result(), Reply::DONE);
  insert.Lost(call.number, Outcome::kUnknown);
  EXPECT_EQ(insert.fate(), Fate::kUnknown);
  EXPECT_TRUE(insert.TakeCalls().empty());
}

using KeyValues = std::map<std::string, std::string>;

/// Runs one transaction of puts, removals and conditional puts, and applies it to `model` too.
/// False: the two disagree.
bool RunConditionalWrites(LeaderPair& leaders, Random& random, KeyValues& model, int& refused) {
  const std::array<std::string, 4> keys = {"a", "b", "x", "y"};
  Transaction& transaction = leaders.Begin();
  // These locks have the commit announced, so later conditions meet unresolved intents.
  leaders.Lock(transaction, "l");
  leaders.Lock(transaction, "z");
  KeyValues after = model;
  std::vector<std::string> existing;
  for (std::uint64_t left = 1 + random.Below(4); left > 0; --left) {
    const std::string& key = keys.at(random.Below(keys.size()));
    const std::string value = std::to_string(random.Below(1000));
    if (random.Chance(0.4)) {
      EXPECT_TRUE(transaction.Remove(key).has_value());
      after.erase(key);
      continue;
    }
    const bool own = transaction.writes().all().contains(key);
    if (transaction.PutIfAbsent(key, value).has_value() == (own && after.contains(key)))
      return false;
    if (!own && after.contains(key)) existing.push_back(key);
    after.try_emplace(key, value);
  }
  if ((leaders.Commit(transaction) == Fate::kCommitted) != existing.empty()) return false;
  if (existing.empty()) {
    model = std::move(after);
  } else {
    ++refused;
    if (std::ranges::count(existing, transaction.existing_key()) == 0) return false;
  }
  if (random.Chance(0.5)) leaders.CleanUp(transaction);
  return std::ranges::all_of(keys, [&](const std::string& key) {
    return leaders.Get(key) == (model.contains(key) ? model.at(key) : "");
  });
}

// Claim: a transaction commits exactly if a map lacks the keys of its conditional writes, and
// otherwise names one that the map has.
TEST_F(ShortTransactions, ConditionalWritesAgreeWithAMap) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kIgnoreConditions}) {
    active_mutant = mutant;
    LeaderPair leaders;
    Random random(1);
    KeyValues model;
    int refused = 0;
    bool agree = true;
    for (int turn = 0; turn < 300 && agree; ++turn) {
      agree = RunConditionalWrites(leaders, random, model, refused);
    }
    EXPECT_EQ(agree, mutant == Mutant::kNone);
    EXPECT_EQ(refused > 30, mutant == Mutant::kNone);
  }
}

}  // namespace
}  // namespace coterie::txn
