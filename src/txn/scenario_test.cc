// What a coordinator asks of whom, told step by step. Shard 1 has the keys before "m", shard 2 the
// rest; times are small numbers.
#include "txn/testing/scenario.h"

namespace coterie::txn {
namespace {

using testing::Locking;
using testing::Scenario;

TEST_F(Scenario, WritesOneShardInOneRound) {
  ReadAndPut("a");
  transaction_.Commit(clock::HybridTime(30));
  EXPECT_EQ(Calls(), "1: write a at 20");
  Answer("1: write a at 20", At(20));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
  EXPECT_TRUE(transaction_.finished());
}

/// It has too many keys for its record to name them.
struct Unstaged : Scenario {
  Unstaged() : Scenario({.coordinator = 1, .sizes = {.staged_keys = 1}}) {}
};

TEST_F(Unstaged, WritesTwoShardsByIntentsAndARecord) {
  ASSERT_TRUE(transaction_.Put("a", "1").has_value());
  ASSERT_TRUE(transaction_.Put("z", "2").has_value());
  transaction_.Commit(clock::HybridTime(30));
  EXPECT_EQ(Calls(), "1: intend a at 0; 2: intend z at 0");
  Answer("1: intend a at 0", At(31));
  Answer("2: intend z at 0", At(35));
  EXPECT_EQ(Calls(), "1: commit a at 35");
  EXPECT_EQ(transaction_.fate(), Fate::kOpen);
  Answer("1: commit a at 35", Is(COMMITTED, 35));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
  EXPECT_EQ(Calls(), "");
  transaction_.Settle();
  EXPECT_EQ(Calls(), "2: resolve 7 z committed");
  Answer("2: resolve 7 z committed", At(0));
  EXPECT_EQ(Calls(), "1: forget");
  Answer("1: forget", At(0));
  EXPECT_TRUE(transaction_.finished());
}

TEST_F(Scenario, LooksAgainWhenItIsLater) {
  ReadAndPut("a");
  transaction_.Commit(clock::HybridTime(30));
  EXPECT_EQ(Calls(), "1: write a at 20");
  Answer("1: write a at 20", At(25, Reply::LATER));
  EXPECT_EQ(Calls(), "1: refresh a from 20 to 25");
  Answer("1: refresh a from 20 to 25", At(0));
  EXPECT_EQ(Calls(), "1: write a at 25");
  Answer("1: write a at 25", At(26, Reply::LATER));
  EXPECT_EQ(Calls(), "1: refresh a from 25 to 26");
  Answer("1: refresh a from 25 to 26", At(0, Reply::CHANGED));
  EXPECT_EQ(transaction_.fate(), Fate::kRestart);
  EXPECT_TRUE(transaction_.finished());
}

// Its user has decided something by what was there at 5, or at 12, outside of it.
TEST_F(Scenario, ComparesWithAnEarlierTime) {
  ReadAndPut("a");
  Span span;
  span.set_begin("a");
  span.set_end("n");
  transaction_.Compare({span}, clock::HybridTime(5));
  EXPECT_EQ(Calls(), "1: refresh a from 5 to 20; 2: refresh m from 5 to 20");
  Answer("2: refresh m from 5 to 20", At(0, Reply::CHANGED));
  EXPECT_TRUE(transaction_.busy());
  Answer("1: refresh a from 5 to 20", At(0));
  EXPECT_FALSE(transaction_.busy());
  EXPECT_FALSE(transaction_.same());
  transaction_.Compare({span}, clock::HybridTime(12));
  Calls();
  Answer("1: refresh a from 12 to 20", At(0));
  Answer("2: refresh m from 12 to 20", At(0));
  EXPECT_TRUE(transaction_.same());
  transaction_.Commit(clock::HybridTime(30));  // it goes on either way
  EXPECT_EQ(Calls(), "1: write a at 20");
}

TEST_F(Scenario, EndsWhatADeadCoordinatorLeft) {
  transaction_.Read({.begin = "z"});
  EXPECT_EQ(Calls(), "2: read z at 0");
  Answer("2: read z at 0", BlockedBy(NewId(5, 3), "b"));
  EXPECT_EQ(Calls(), "1: push 3");
  Answer("1: push 3", Is(PENDING));
  EXPECT_EQ(Calls(), "2: read z at 0");  // it may live
  Answer("2: read z at 0", BlockedBy(NewId(5, 3), "b"));
  EXPECT_EQ(Calls(), "1: push 3");
  Answer("1: push 3", Is(ABORTED));
  EXPECT_EQ(Calls(), "2: resolve 3 b aborted");
  Answer("2: resolve 3 b aborted", At(0));
  EXPECT_EQ(Calls(), "2: read z at 0");
  Answer("2: read z at 0", At(40));
  EXPECT_FALSE(transaction_.busy());
}

// Two transactions that hold what the other wants: the older one goes on.
TEST_F(Unstaged, AnOlderOneEndsAYounger) {
  ASSERT_TRUE(transaction_.Put("a", "1").has_value());
  ASSERT_TRUE(transaction_.Put("z", "2").has_value());
  transaction_.Commit(clock::HybridTime(30));
  EXPECT_EQ(Calls(), "1: intend a at 0; 2: intend z at 0");
  Answer("1: intend a at 0", BlockedBy(NewId(5, 3), "a"));
  EXPECT_EQ(Calls(), "1: push 3");
  Answer("2: intend z at 0", BlockedBy(NewId(15, 4), "z"));
  EXPECT_EQ(Calls(), "2: push 4 to its end");
}

TEST_F(Scenario, DoesNotKnowWhatBecameOfALostWrite) {
  ReadAndPut("a");
  transaction_.Commit(clock::HybridTime(30));
  EXPECT_EQ(Calls(), "1: write a at 20");
  transaction_.Lost(calls_.at("1: write a at 20"), Outcome::kNotApplied);
  EXPECT_EQ(Calls(), "1: write a at 20");  // for sure it was not taken: again
  transaction_.Lost(calls_.at("1: write a at 20"), Outcome::kUnknown);
  EXPECT_EQ(transaction_.fate(), Fate::kUnknown);
}

TEST_F(Scenario, ReadsItsOwnWrites) {
  ASSERT_TRUE(transaction_.Put("b", "own").has_value());
  ASSERT_TRUE(transaction_.Remove("c").has_value());
  transaction_.Read({.begin = "a", .end = "e", .limit = 2});
  EXPECT_EQ(Calls(), "1: read a at 0");
  Reply reply = At(20);
  for (const char* key : {"a", "c", "d"}) {
    reply.add_items()->set_key(key);
  }
  Answer("1: read a at 0", reply);
  std::string keys;
  for (const Item& item : transaction_.TakePage().items) keys += item.key() + item.value();
  EXPECT_EQ(keys, "abown");
}

TEST_F(Scenario, HasBounds) {
  EXPECT_EQ(transaction_.Put("", "v").error().code, ErrorCode::kEmptyKey);
  EXPECT_EQ(transaction_.Put("k", std::string(kMutationBytesMax, 'v')).error().code,
            ErrorCode::kTooLarge);
  for (std::size_t n = 0; n < kMutationsMax; ++n) {
    ASSERT_TRUE(transaction_.Put(std::to_string(n), "").has_value());
  }
  EXPECT_TRUE(transaction_.Put("0", "again").has_value());
  EXPECT_EQ(transaction_.Put("one more", "").error().code, ErrorCode::kTooManyOperations);
}

TEST_F(Scenario, WritesInPieces) {
  for (int n = 0; n < 1001; ++n) {
    ASSERT_TRUE(transaction_.Put(fmt::format("{:04}", n), "").has_value());
  }
  transaction_.Commit(clock::HybridTime(30));
  std::vector<Transaction::Call> calls = transaction_.TakeCalls();
  ASSERT_EQ(calls.size(), 5u);
  for (const Transaction::Call& call : calls) {
    EXPECT_LE(call.request.write().mutations_size(), 250);
    transaction_.Step(call.number, At(31));
  }
  calls = transaction_.TakeCalls();
  ASSERT_EQ(calls.size(), 1u);
  EXPECT_EQ(calls[0].request.commit().at(), 31u);
  EXPECT_EQ(calls[0].request.commit().keys_size(), 250);
  transaction_.Step(calls[0].number, Is(COMMITTED, 31));
  transaction_.Settle();
  calls = transaction_.TakeCalls();
  ASSERT_EQ(calls.size(), 4u);
  for (const Transaction::Call& call : calls) transaction_.Step(call.number, At(0));
  EXPECT_EQ(Calls(), "1: forget");
}

// The shards say what time it is there before a long scan begins.
TEST_F(Scenario, MeetsTheShardsOfALongScan) {
  transaction_.Read({});
  EXPECT_EQ(Calls(), "1: read  at 0; 2: read m at 0");
  Answer("1: read  at 0", At(20));
  Answer("2: read m at 0", At(25));
  EXPECT_EQ(Calls(), "1: read  at 25");
}

TEST_F(Locking, WritesWhatItHasLockedInOneRound) {
  Lock("a");
  EXPECT_EQ(Calls(), "1: lock a at 0");
  Answer("1: lock a at 0", Took("a", 12, 20));
  EXPECT_EQ(transaction_.TakeLocked()->front().value, "was");
  ASSERT_TRUE(transaction_.Put("a", "is").has_value());
  transaction_.Commit(clock::HybridTime(30));
  EXPECT_EQ(Calls(), "1: write a at 20");
  Answer("1: write a at 20", At(20));
  EXPECT_EQ(Calls(), "");  // the leader has unlocked it
  EXPECT_TRUE(transaction_.finished());
}

struct OfTwoShards : Locking {
  /// "a" only locked, "z" only written; it commits at 30.
  void LockHereAndWriteThere() {
    Lock("a");
    Calls();
    Answer("1: lock a at 0", Took("a", 12, 20));
    ASSERT_TRUE(transaction_.Put("z", "is").has_value());
    transaction_.Commit(clock::HybridTime(30));
  }
};

TEST_F(OfTwoShards, LooksAgainAtWhatItHasOnlyLocked) {
  LockHereAndWriteThere();
  EXPECT_EQ(Calls(), "1: check a at 30");
  Answer("1: check a at 30", At(0, Reply::CHANGED));
  EXPECT_EQ(transaction_.fate(), Fate::kRestart);
  EXPECT_EQ(Calls(), "1: unlock 7");
}

// One entry of one log, and no intent that others could meet.
TEST_F(OfTwoShards, WritesOnceItHasLookedElsewhere) {
  LockHereAndWriteThere();
  Calls();
  Answer("1: check a at 30", At(0));
  EXPECT_EQ(Calls(), "2: write z at 30");
  Answer("2: write z at 30", At(30));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
  EXPECT_EQ(Calls(), "1: unlock 7");
}

// Somebody has read "z" later: "a" need not be the same then.
TEST_F(OfTwoShards, WritesNoLaterThanItHasLooked) {
  LockHereAndWriteThere();
  Calls();
  Answer("1: check a at 30", At(0));
  Calls();
  Answer("2: write z at 30", At(35, Reply::LATER));
  EXPECT_EQ(Calls(), "1: check a at 35");
  Answer("1: check a at 35", At(0));
  EXPECT_EQ(Calls(), "2: intend z at 35, promising z");
  Answer("2: intend z at 35, promising z", At(35));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
}

struct OfStatements : Locking {
  OfStatements() : Locking({.isolation = Isolation::kReadCommitted, .coordinator = 1}) {}
};

// What it has locked since a savepoint is as it was then.
TEST_F(OfStatements, UnlocksWhatItGoesBackFrom) {
  Lock("a", LockMode::kKeyShare);
  Calls();
  Answer("1: lock a at 0", Took("a", 12, 20));
  const std::uint64_t savepoint = transaction_.Mark();
  Lock("a");
  Calls();
  Answer("1: lock a at 0", Took("a", 15, 20));  // somebody has changed it, as they might
  Lock("z");
  Calls();
  Answer("2: lock z at 0", Took("z", 12, 20));
  EXPECT_TRUE(transaction_.GoBackSome(savepoint, 1));
  EXPECT_TRUE(transaction_.UnlockSome(savepoint));
  EXPECT_EQ(Calls(), "1: unlock 7 a to 0; 2: unlock 7 z to 4");
  EXPECT_TRUE(transaction_.is_unlocking());
  Answer("1: unlock 7 a to 0", At(0));
  Answer("2: unlock 7 z to 4", At(0));
  EXPECT_FALSE(transaction_.is_unlocking());
  ASSERT_TRUE(transaction_.Put("c", "is").has_value());
  transaction_.Commit(clock::HybridTime(30));
  EXPECT_EQ(Calls(), "1: write c at 30");
}

// The lock on "a" may be lost with its leader: whoever was faster may have written "z" as well, and
// what that holds would not go with what "a" held.
TEST_F(Locking, SeesNothingLaterThanItsLocksAreGoodFor) {
  Lock("a");
  Calls();
  Answer("1: lock a at 0", Took("a", 12, 20));
  Lock("z");
  Calls();
  Answer("2: lock z at 20", Took("z", 30, 31));
  EXPECT_TRUE(transaction_.busy());
  EXPECT_EQ(Calls(), "1: check a at 31");
  Answer("1: check a at 31", At(0));
  EXPECT_EQ(transaction_.TakeLocked()->front().key, "z");
  transaction_.Read({.begin = "b", .end = "c"});
  EXPECT_EQ(Calls(), "1: read b at 31");
  Answer("1: read b at 31", At(40, Reply::LATER));
  EXPECT_EQ(Calls(), "1: check a at 40; 2: check z at 40");
  Answer("1: check a at 40", At(0, Reply::CHANGED));
  EXPECT_EQ(transaction_.fate(), Fate::kRestart);
}

// -- a record that comes with its intents ----------------------------------------------------

struct Staging : Locking {
  void WriteBoth() {
    ASSERT_TRUE(transaction_.Put("a", "1").has_value());
    ASSERT_TRUE(transaction_.Put("z", "2").has_value());
    transaction_.Commit(clock::HybridTime(30));
    EXPECT_EQ(Calls(), "1: intend a at 30, promising a z; 2: intend z at 30");
  }
  static Reply Staged(bool refutable) {
    Reply reply = Is(STAGED, 25);
    reply.add_keys("b");
    reply.add_keys("z");
    reply.set_refutable(refutable);
    return reply;
  }
};

// What a commit costs: one round for any number of shards; the rest is nobody's who waits.
TEST_F(Staging, CommitsInOneRound) {
  WriteBoth();
  Answer("1: intend a at 30, promising a z", At(30));
  EXPECT_EQ(transaction_.fate(), Fate::kOpen);
  Answer("2: intend z at 30", At(30));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
  EXPECT_EQ(transaction_.at().value, 30u);
  EXPECT_EQ(Calls(), "");
  EXPECT_FALSE(transaction_.finished());
  transaction_.Settle();
  EXPECT_EQ(Calls(), "1: commit a at 30, as promised");
  Answer("1: commit a at 30, as promised", Is(COMMITTED, 30));
  EXPECT_EQ(Calls(), "2: resolve 7 z committed");
  Answer("2: resolve 7 z committed", At(0));
  EXPECT_EQ(Calls(), "1: forget");
  Answer("1: forget", At(0));
  EXPECT_TRUE(transaction_.finished());
}

// Somebody has read "z" later: then the record must say when.
TEST_F(Staging, SaysWhenIfAnIntentCameLater) {
  WriteBoth();
  Answer("1: intend a at 30, promising a z", At(30));
  Answer("2: intend z at 30", At(35));
  EXPECT_EQ(Calls(), "1: commit a at 35");
  Answer("1: commit a at 35", Is(COMMITTED, 35));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
  transaction_.Settle();
  EXPECT_EQ(Calls(), "2: resolve 7 z committed");
}

// Others may have found all that it has promised: only its record can say that they have not.
TEST_F(Staging, TakesItsPromiseBackBeforeItBeginsAnew) {
  WriteBoth();
  Answer("2: intend z at 30", At(0, Reply::CHANGED));
  EXPECT_EQ(transaction_.fate(), Fate::kOpen);
  EXPECT_TRUE(transaction_.deciding());
  EXPECT_EQ(Calls(), "1: push 7 to its end");
  Answer("1: push 7 to its end", Is(ABORTED));
  EXPECT_EQ(transaction_.fate(), Fate::kRestart);
  EXPECT_EQ(Calls(), "1: resolve 7 a aborted; 2: resolve 7 z aborted");
}

TEST_F(Staging, IsCommittedIfOthersHaveFoundItSo) {
  WriteBoth();
  transaction_.Abandon();
  EXPECT_EQ(Calls(), "1: push 7 to its end");
  Answer("1: push 7 to its end", Is(COMMITTED, 30));
  EXPECT_EQ(transaction_.fate(), Fate::kCommitted);
}

TEST_F(Staging, FindsWhatADeadCoordinatorHasPromised) {
  transaction_.Read({.begin = "z"});
  Calls();
  Answer("2: read z at 0", BlockedBy(NewId(5, 3), "b"));
  EXPECT_EQ(Calls(), "1: push 3");
  Answer("1: push 3", Staged(/*refutable=*/false));
  EXPECT_EQ(Calls(), "1: prove b at 25");
  Answer("1: prove b at 25", At(0));
  EXPECT_EQ(Calls(), "2: prove z at 25");
  Answer("2: prove z at 25", At(0));
  EXPECT_EQ(Calls(), "1: commit at 25, as promised");
  Answer("1: commit at 25, as promised", Is(COMMITTED, 25));
  EXPECT_EQ(Calls(), "2: resolve 3 b committed");
}

TEST_F(Staging, RefutesWhatNeverCame) {
  transaction_.Read({.begin = "z"});
  Calls();
  Answer("2: read z at 0", BlockedBy(NewId(5, 3), "b"));
  Calls();
  Answer("1: push 3", Staged(/*refutable=*/true));
  EXPECT_EQ(Calls(), "1: prove b at 25, or never");
  Answer("1: prove b at 25, or never", At(0, Reply::CHANGED));
  EXPECT_EQ(Calls(), "1: push 3, refuted");
  Answer("1: push 3, refuted", Is(ABORTED));
  EXPECT_EQ(Calls(), "2: resolve 3 b aborted");
}

// Several keys cost as much as one: their shards are asked at once.
TEST_F(Staging, ReadsManyKeysInOneRound) {
  std::vector<ScanPart> parts;
  for (const std::string key : {"a", "b", "z"}) parts.push_back({key, key + '\0', 1});
  transaction_.Read(parts, clock::HybridTime(15));
  EXPECT_EQ(Calls(), "1: read a at 15; 1: read b at 15; 2: read z at 15");
  Answer("1: read a at 15", At(15));
  Answer("1: read b at 15", At(15));
  EXPECT_TRUE(transaction_.busy());
  Answer("2: read z at 15", At(20, Reply::LATER));
  EXPECT_EQ(Calls(), "1: refresh a from 15 to 20; 1: refresh b from 15 to 20");
  Answer("1: refresh a from 15 to 20", At(0));
  Answer("1: refresh b from 15 to 20", At(0));
  EXPECT_EQ(Calls(), "2: read z at 20");
  Answer("2: read z at 20", At(20));
  EXPECT_FALSE(transaction_.busy());
  EXPECT_EQ(transaction_.TakePages().size(), 3u);
}

// 7 waits for 3, 3 for 9, and that for 7: the youngest, 9, ends.
TEST_F(Locking, EndsTheYoungestOfACircle) {
  Lock("a");
  Calls();
  Answer("1: lock a at 0", Took("a", 12, 20));
  Lock("z");
  EXPECT_EQ(Calls(), "2: lock z at 20");
  Answer("2: lock z at 20", LockedBy(NewId(5, 3), "z"));
  EXPECT_EQ(Calls(), "node 2: whom awaits 3");
  Answer("node 2: whom awaits 3", WaitsFor(NewId(15, 9)));
  EXPECT_EQ(Calls(), "node 3: whom awaits 9");
  Answer("node 3: whom awaits 9", WaitsFor(NewId(10, 7)));
  EXPECT_EQ(Calls(), "node 3: end 9");
  Answer("node 3: end 9", At(0));
  EXPECT_EQ(Calls(), "2: lock z at 20");
}

TEST_F(Locking, FreesWhatADeadCoordinatorHasLocked) {
  Lock("z");
  Calls();
  Answer("2: lock z at 0", LockedBy(NewId(5, 3), "z"));
  EXPECT_EQ(Calls(), "node 2: whom awaits 3");
  Answer("node 2: whom awaits 3", Is(ABORTED));
  EXPECT_EQ(Calls(), "2: unlock 3");
  Answer("2: unlock 3", At(0));
  EXPECT_EQ(Calls(), "2: lock z at 0");
}

}  // namespace
}  // namespace coterie::txn
