// Commit in two steps, told step by step: what is asked of whom, and what others make of it that
// meet what is prepared.
#include "txn/two_steps.h"

#include "txn/testing/scenario.h"

namespace coterie::txn {
namespace {

using testing::Locking;
using testing::Scenario;

// What is prepared stays as long as its anchor holds something: it takes place later than that was
// seen, so it is read as if it were the reader's own, which is not in its way.
TEST_F(Scenario, PassesOverWhatIsPrepared) {
  Reply blocked = BlockedBy(NewId(5, 3), "b");
  blocked.mutable_blocker()->set_alive(kPrepared);
  transaction_.Read({.begin = "z"});
  EXPECT_EQ(Calls(), "2: read z at 0");
  Answer("2: read z at 0", blocked);
  EXPECT_EQ(Calls(), "1: push 3");
  Answer("1: push 3", Is(PENDING));
  EXPECT_EQ(Calls(), "1: read b at 0");
  Reply there = At(40);
  there.add_items()->set_key("b");
  Answer("1: read b at 0", there);
  EXPECT_EQ(Calls(), "2: read z at 40");
  Answer("2: read z at 40", At(40));
  EXPECT_FALSE(transaction_.busy());
  EXPECT_EQ(transaction_.at(), clock::HybridTime(40));
}

// The anchor is gone: its record says that it is committed, or nothing, and then it never will be.
TEST_F(Scenario, EndsWhatWasPreparedAndRolledBack) {
  Reply blocked = BlockedBy(NewId(5, 3), "b");
  blocked.mutable_blocker()->set_alive(kPrepared);
  transaction_.Read({.begin = "z"});
  Calls();
  Answer("2: read z at 0", blocked);
  Calls();
  Answer("1: push 3", Is(PENDING));
  EXPECT_EQ(Calls(), "1: read b at 0");
  Answer("1: read b at 0", At(40));
  EXPECT_EQ(Calls(), "1: push 3");
  Answer("1: push 3", Is(PENDING));
  EXPECT_EQ(Calls(), "2: resolve 3 b aborted");
}

struct TwoSteps : Locking {
  TwoSteps() : Locking({.isolation = Isolation::kReadCommitted, .coordinator = 1}) {}
};

TEST_F(TwoSteps, TheFirstLeavesIntents) {
  Lock("b");
  Calls();
  Answer("1: lock b at 0", Took("b", 12, 20));
  ASSERT_TRUE(transaction_.Put("b", "is").has_value());
  ASSERT_TRUE(transaction_.Put("z", "is").has_value());
  transaction_.Prepare("a", clock::HybridTime(29));
  EXPECT_EQ(Calls(), "1: intend b at 30; 2: intend z at 30");
  Answer("1: intend b at 30", At(30));
  Answer("2: intend z at 30", At(33));
  EXPECT_FALSE(transaction_.busy());
  transaction_.Beat();
  EXPECT_EQ(Calls(), "");  // it lives without
  transaction_.Leave();
  EXPECT_EQ(Calls(), "1: unlock 7");
  Answer("1: unlock 7", At(0));
  EXPECT_TRUE(transaction_.finished());
}

struct SecondStep : Locking {
  SecondStep() : Locking({.coordinator = 1, .is_second_step = true}) {}
};

// One command decides, and so there is nothing that could be half done.
TEST_F(SecondStep, CommitsByOneWrite) {
  Lock("a");
  Calls();
  Answer("1: lock a at 0", Took("a", 35, 40));
  transaction_.CommitPrepared("a", {"b", "z"}, clock::HybridTime(41));
  EXPECT_EQ(Calls(), "1: prove b at 41; 2: prove z at 41");
  Answer("1: prove b at 41", At(0));
  Answer("2: prove z at 41", At(0));
  EXPECT_EQ(Calls(), "1: intend a at 41, promising a");
  Answer("1: intend a at 41, promising a", At(45, Reply::LATER));  // somebody has read it
  EXPECT_EQ(Calls(), "1: intend a at 45, promising a");
  Answer("1: intend a at 45, promising a", At(45));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
  EXPECT_EQ(transaction_.at(), clock::HybridTime(45));
  EXPECT_EQ(Calls(), "1: unlock 7");
  transaction_.Settle();
  EXPECT_EQ(Calls(), "1: commit a b at 45, as promised");
}

TEST_F(SecondStep, CommitsNothingOfWhatIsNotThere) {
  Lock("a");
  Calls();
  Answer("1: lock a at 0", Took("a", 35, 40));
  transaction_.CommitPrepared("a", {"z"}, clock::HybridTime(41));
  EXPECT_EQ(Calls(), "2: prove z at 41");
  Answer("2: prove z at 41", At(0, Reply::CHANGED));
  EXPECT_EQ(Calls(), "1: push 7");  // another may have committed it
  Answer("1: push 7", Is(PENDING));
  EXPECT_EQ(transaction_.fate(), Fate::kRestart);
  EXPECT_TRUE(transaction_.incomplete());
  EXPECT_EQ(Calls(), "1: unlock 7");  // and takes no intent away
}

}  // namespace
}  // namespace coterie::txn
