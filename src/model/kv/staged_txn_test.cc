#include "model/kv/staged_txn.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <tuple>

#include "model/kv/command_options.h"
#include "model/kv/receipts.h"
#include "model/kv/snapshot.h"
#include "model/kv/staged_outcomes.h"
#include "model/kv/test_support.h"

namespace coterie::kv {
namespace {

constexpr int kStagedKeys = 6000;

/// A store that pauses, with the key "guard" at revision 2.
class StagedTxnTest : public ::testing::Test {
 protected:
  StagedTxnTest() { kv.Put("guard", "1"); }

  /// `restarts`: it loads its state again after every turn.
  void Apply(const std::string& payload, Term term = Term(1), bool restarts = false) {
    const model::StateMachine::Command command{kv.store.applied() + 1, term, payload, false};
    while (kv.store.applied() < command.index) {
      ASSERT_TRUE(kv.store.Apply(std::span(&command, 1), command.index, term).has_value());
      if (restarts) kv.Reload();
    }
  }
  /// Stages a transaction that deletes "guard" and puts many keys, and returns its commit.
  std::string Stage() {
    StagedTxnBuilder builder(7);
    builder.Compare("guard", 2);
    builder.Write("guard", std::nullopt);
    for (int i = 0; i < kStagedKeys; ++i) builder.Write("k" + std::to_string(i), "v");
    for (const std::string& stage : builder.TakeStages()) Apply(stage);
    return builder.Commit(2, /*then_only=*/false);
  }
  static std::string PutOf(const std::string& key) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    return EncodePut(put.SerializeAsString());
  }
  int Keys() {
    int keys = 0;
    const auto count = [&](auto, auto, auto) { return ++keys > 0; };
    EXPECT_TRUE(kv.store.VisitRange("a", "z", count).has_value());
    return keys;
  }
  const StagedTxn& txn() { return StagedTxnOf(kv.store); }

  testing::Kv kv{{.apply_records_max = 2000}};
};

// Nothing is visible before the last step, whether or not the replica restarts in between.
TEST_F(StagedTxnTest, AllAppearsAtOneRevision) {
  Apply(Stage());
  int steps = 0;
  for (; txn().phase == StagedTxn::kCommitting; ++steps) {
    EXPECT_EQ(Keys(), 1);
    Apply(EncodeNextStep(txn()), Term(1), /*restarts=*/true);
  }
  EXPECT_GT(steps, 1);
  EXPECT_EQ(txn().phase, StagedTxn::kCommitted);
  EXPECT_EQ(Keys(), kStagedKeys);
  EXPECT_EQ(kv.store.revision(), 3);
  EXPECT_EQ(kv.engine.content().lower_bound("s"), kv.engine.content().end());
}

// A commit whose proposer has failed is completed by the next command, which comes after it.
TEST_F(StagedTxnTest, AnotherCommandCompletesIt) {
  Apply(Stage());
  Apply(EncodeNextStep(txn()));
  Apply(PutOf("guard"), Term(2));
  EXPECT_EQ(Keys(), kStagedKeys + 1);
  EXPECT_EQ(kv.store.LastChange("k0"), 3);
  EXPECT_EQ(kv.store.LastChange("guard"), 4);
}

// A proposer's replica may apply another node's stage command before the proposer looks.
TEST_F(StagedTxnTest, TheOutcomeOutlastsTheNextTransaction) {
  Apply(Stage());
  StagedTxnBuilder other(8);
  other.Write("other", "v");
  Apply(other.TakeStages().at(0));
  EXPECT_EQ(txn().id, 8U);
  const StagedTxn found = FindStagedTxn(kv.store, 7).value_or(StagedTxn());
  EXPECT_EQ(found.phase, StagedTxn::kCommitted);
  EXPECT_EQ(found.revision, 3);
  kv.Reload();
  EXPECT_FALSE(FindStagedTxn(kv.store, 7));
}

// A write before the commit defeats it if it changes a key that was compared.
TEST_F(StagedTxnTest, ComparisonsHoldAtTheCommit) {
  const std::string commit = Stage();
  Apply(PutOf("guard"));
  Apply(commit);
  Apply(PutOf("other"));
  EXPECT_EQ(txn().phase, StagedTxn::kFailed);
  EXPECT_EQ(Keys(), 2);
}

TEST_F(StagedTxnTest, OtherKeysMayChangeBeforeTheCommit) {
  const std::string commit = Stage();
  Apply(PutOf("other"));
  Apply(commit);
  Apply(PutOf("other"));
  EXPECT_EQ(Keys(), kStagedKeys + 1);
}

// Parts that a failed leader has left are removed, and cannot be committed.
TEST_F(StagedTxnTest, ALaterTermDropsTheParts) {
  Apply(Stage(), Term(2));
  EXPECT_EQ(txn().phase, StagedTxn::kFailed);
  EXPECT_EQ(kv.engine.content().lower_bound("s"), kv.engine.content().end());
}

// A receipt is heard only if its command succeeds, and a listener knows when it may have missed
// one.
TEST_F(StagedTxnTest, ReceiptsAreHeard) {
  std::string heard;
  const ReceiptListener listener(kv.store, [&](auto receipt, auto) { heard += receipt; });
  for (const std::uint64_t term : {1, 2}) {
    std::string command = EncodeTxn("");
    AppendOptions(command, {.term = Term(term), .receipt = std::to_string(term)});
    Apply(command, Term(2));
  }
  EXPECT_EQ(heard, "2");
  EXPECT_TRUE(listener.HasHeardAll(kv.store));
  kv.Reload();
  EXPECT_FALSE(listener.HasHeardAll(kv.store));
}

// A snapshot reads its revision in both directions, and fails once another state is loaded.
TEST_F(StagedTxnTest, SnapshotsKeepTheirRevision) {
  kv.Put("h", "1");
  const Snapshot snapshot(kv.store);
  std::ignore = kv.Delete("guard");
  kv.Put("i", "1");
  for (const bool backwards : {false, true}) {
    std::string keys;
    for (Snapshot::Range range{.begin = "a", .end = "z", .backwards = backwards}; !range.done;) {
      const auto entries = snapshot.ReadSome(range, 1);
      for (const Snapshot::Entry& entry : entries.value()) keys += entry.key;
    }
    EXPECT_EQ(keys, backwards ? "hguard" : "guardh");
  }
  kv.Reload();
  EXPECT_FALSE(snapshot.LastChange("h").has_value());
}

TEST_F(StagedTxnTest, AStepOfASnapshotEndsAmongLaterKeys) {
  kv.Put("y", "1");
  const Snapshot snapshot(kv.store);
  for (int n = 0; n < 1024; ++n) kv.Put("later" + std::to_string(n), "1");
  for (const bool backwards : {false, true}) {
    std::string keys;
    int steps = 0;
    for (Snapshot::Range range{.begin = "a", .end = "z", .backwards = backwards}; !range.done;
         ++steps) {
      const auto entries = snapshot.ReadSome(range, 10);
      for (const Snapshot::Entry& entry : entries.value()) keys += entry.key;
    }
    EXPECT_EQ(keys, backwards ? "yguard" : "guardy");
    EXPECT_GT(steps, 1) << backwards;
  }
}

}  // namespace
}  // namespace coterie::kv
