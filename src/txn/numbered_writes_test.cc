// Claim: whenever writes are flushed, and whichever requests arrive again later, snapshots and
// savepoints give what copies of a map give; and each planted mistake breaks that.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/gate.h"
#include "txn/mutants.h"
#include "txn/transaction.h"

namespace coterie::txn {
namespace {

using Contents = std::map<std::string, std::string>;

/// One shard that answers at once, and remembers the requests that changed it.
class InstantShard {
 public:
  InstantShard() {
    COT_ASSERT(store_.Load(engine_).has_value());
    gate_.Lead(Now());
  }

  clock::HybridTime Now() { return clock::HybridTime(now_ += 10); }
  Transaction Begin() {
    Id id;
    id.set_began(Now().value);
    id.set_number(now_);
    return {id, Routes{{{"", ShardId(1)}}}, {.coordinator = 1, .sizes = {.piece_keys = 2}}};
  }
  void Drive(Transaction& transaction) {
    for (auto calls = transaction.TakeCalls(); !calls.empty(); calls = transaction.TakeCalls()) {
      for (const Transaction::Call& call : calls) {
        if (call.request.has_write() || call.request.has_resolve()) sent.push_back(call.request);
        transaction.Step(call.number, Ask(call.request));
      }
    }
  }
  void Commit(Transaction& transaction) {
    transaction.Commit(Now());
    Drive(transaction);
    transaction.Settle();
    Drive(transaction);
  }
  Contents Read(Transaction& transaction, std::uint64_t before, bool reverse) {
    Contents out;
    transaction.SetReadView({.before = before});
    for (ScanPart part{.limit = 2, .reverse = reverse};;) {
      transaction.Read(part);
      Drive(transaction);
      if (transaction.fate() != Fate::kOpen) return out;
      const ScanPage page = transaction.TakePage();
      for (const Item& item : page.items) out[item.key()] = item.value();
      if (page.next.empty()) return out;
      (reverse ? part.end : part.begin) = page.next;
    }
  }
  Reply Ask(const Request& request) {
    auto decision = gate_.Decide(request, Now());
    COT_ASSERT(decision.has_value());
    if (decision->what != ranges::Gate::Decision::Do::kPropose) return decision->reply;
    const std::string bytes = decision->command.SerializeAsString();
    const LogIndex index = store_.applied() + 1;
    const model::StateMachine::Command command{index, Term(1), bytes, true};
    auto answers = store_.Apply({&command, 1}, index, Term(1));
    COT_ASSERT(answers.has_value() && !answers->empty());
    if (decision->write != 0) gate_.Settle(decision->write);
    return static_cast<ranges::Answer&>(*answers->front()).reply;
  }
  const ranges::Store& store() const { return store_; }

  std::vector<Request> sent;

 private:
  std::uint64_t now_ = clock::MakeHybridTime(1'700'000'000'000, 0).value;
  kv::testing::MapEngine engine_;
  ranges::Store store_{1000, {}, {}};
  ranges::Gate gate_{store_};
};

/// A transaction beside its naive model.
class NumberedWrites {
 public:
  explicit NumberedWrites(std::uint64_t seed) : random_(seed) {
    Transaction first = shard_.Begin();
    for (const char* key : {"a", "c", "e"}) {
      COT_ASSERT(first.Put(key, "old").has_value());
      now_.contents[key] = "old";
    }
    shard_.Commit(first);
    shard_.sent.clear();
  }

  /// What went wrong; "": nothing.
  std::string Run() {
    Transaction transaction = shard_.Begin();
    for (std::uint64_t step = 1; step <= 200; ++step) {
      Act(transaction, step);
      if (!CheckReads(transaction)) return fmt::format("step {} reads otherwise", step);
    }
    shard_.Commit(transaction);
    if (transaction.fate() != Fate::kCommitted) return "it has not committed";
    Transaction reader = shard_.Begin();
    if (shard_.Read(reader, 0, false) != now_.contents) return "it has committed something else";
    return CheckLateFlushes(transaction);
  }

 private:
  struct State {
    Contents contents;
    std::map<std::string, std::uint64_t> writers;  // each step is a statement
  };
  struct Pinned {
    std::uint64_t number;  // of the pin, or of the savepoint
    std::uint64_t step;
    State state;
  };

  std::string DrawKey() { return {static_cast<char>('a' + random_.Below(6))}; }

  void Act(Transaction& transaction, std::uint64_t step) {
    const std::uint64_t choice = random_.Below(20);
    if (choice < 8) {
      const std::string key = DrawKey();
      transaction.SetWriter(now_.writers[key] = step);
      if (choice < 2) now_.contents.erase(key);
      const Status done = choice < 2
                              ? transaction.Remove(key)
                              : transaction.Put(key, now_.contents[key] = std::to_string(step));
      COT_ASSERT(done.has_value());
    } else if (choice < 11) {
      Span span;
      if (choice == 8) span.set_begin(DrawKey());
      transaction.Flush(span, shard_.Now());
    } else if (choice == 11) {
      snapshots_.push_back({transaction.Pin(), step, now_});
    } else if (choice == 12 && !snapshots_.empty()) {
      const auto one = snapshots_.begin() + random_.Between(0, std::ssize(snapshots_) - 1);
      transaction.Unpin(one->number);
      snapshots_.erase(one);
    } else if (choice == 13 || choice == 14) {
      savepoints_.push_back({transaction.Mark(), step, now_});
    } else if (choice < 17 && !savepoints_.empty()) {
      EndSavepoint(transaction, /*rolls_back=*/choice == 15);
    } else if (!shard_.sent.empty()) {
      shard_.Ask(shard_.sent[random_.Below(shard_.sent.size())]);
    }
    shard_.Drive(transaction);
  }

  void EndSavepoint(Transaction& transaction, bool rolls_back) {
    const Pinned to = savepoints_[random_.Below(savepoints_.size())];
    savepoints_.resize(to.number + (rolls_back ? 1 : 0));
    if (!rolls_back) return transaction.Release(to.number);
    // Cursors end with the savepoint that they were opened in.
    for (; !snapshots_.empty() && snapshots_.back().step > to.step; snapshots_.pop_back())
      transaction.Unpin(snapshots_.back().number);
    while (!transaction.GoBackSome(to.number, 1)) {
    }
    transaction.UndoFlushed(to.number);
    shard_.Drive(transaction);
    COT_ASSERT(transaction.UnlockSome(to.number));
    now_ = to.state;
  }

  bool CheckReads(Transaction& transaction) {
    if (shard_.Read(transaction, 0, random_.Chance(0.5)) != now_.contents) return false;
    if (snapshots_.empty()) return true;
    const Pinned& snapshot = snapshots_[random_.Below(snapshots_.size())];
    if (shard_.Read(transaction, snapshot.number, random_.Chance(0.5)) != snapshot.state.contents)
      return false;
    const std::string key = DrawKey();
    std::optional<std::uint64_t> writer = transaction.KnownWriterOf(key, snapshot.number);
    if (!writer) {
      transaction.FindWriter(key, snapshot.number);
      shard_.Drive(transaction);
      writer = transaction.found_writer();
    }
    return *writer == (now_.writers[key] > snapshot.step ? now_.writers[key] : 0);
  }

  /// An intent that is no later than the commit would become a value.
  std::string CheckLateFlushes(const Transaction& transaction) {
    // No reader has been there yet.
    ranges::Gate gate(shard_.store());
    for (const Request& request : shard_.sent) {
      if (request.write().sequence() == 0) continue;
      const auto decision = gate.Decide(request, shard_.Now());
      const bool written = decision->what == ranges::Gate::Decision::Do::kPropose;
      if (written && decision->command.write().at() <= transaction.at().value)
        return "a late flush can still be committed";
    }
    return "";
  }

  Random random_;
  InstantShard shard_;
  State now_;
  std::vector<Pinned> snapshots_;
  std::vector<Pinned> savepoints_;
};

std::string FirstFailureOfNumberedWrites() {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    const std::string failure = NumberedWrites(seed).Run();
    if (!failure.empty()) return fmt::format("seed {}: {}", seed, failure);
  }
  return "";
}

TEST(NumberedWritesModel, Agrees) { EXPECT_EQ(FirstFailureOfNumberedWrites(), ""); }

TEST(NumberedWritesModel, KillsMutants) {
  for (const Mutant mutant :
       {Mutant::kSeesLaterWrites, Mutant::kSeesLaterIntents, Mutant::kFlushForgetsVersions,
        Mutant::kKeepFlushedWrites, Mutant::kUndoUnordered, Mutant::kCommitsUndone}) {
    active_mutant = mutant;
    EXPECT_NE(FirstFailureOfNumberedWrites(), "") << static_cast<int>(mutant) << " survives";
    active_mutant = Mutant::kNone;
  }
}

// Claim: a key whose only write was rolled back is not written by others before the commit's time,
// since the transaction may have read it under the lock that its intent replaced.
TEST(NumberedWritesModel, AnUndoneIntentGuardsItsKeyUpToTheCommit) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kNoWriteFloor}) {
    active_mutant = mutant;
    InstantShard shard;
    Write early;
    early.add_mutations()->set_key("a");
    const std::uint64_t before = shard.Now().value;
    Transaction transaction = shard.Begin();
    const std::uint64_t savepoint = transaction.Mark();
    ASSERT_TRUE(transaction.Put("a", "v").has_value());
    transaction.Flush({}, shard.Now());
    shard.Drive(transaction);
    ASSERT_TRUE(transaction.GoBackSome(savepoint, 1));
    transaction.UndoFlushed(savepoint);
    shard.Drive(transaction);
    shard.Commit(transaction);
    active_mutant = Mutant::kNone;
    EXPECT_EQ(shard.store().Judge(early, before)->at() > transaction.at().value,
              mutant == Mutant::kNone);
  }
}

// Claim: an intent drops the versions that would not fit in a log entry. A transaction that needs
// one of them restarts, and never reads an older one in its place.
TEST(NumberedWritesModel, LostVersionsEndTheTransaction) {
  constexpr std::size_t kBytes = 900U << 10;
  InstantShard shard;
  Transaction transaction = shard.Begin();
  std::vector<std::uint64_t> pins;
  for (char fill = 'a'; fill <= 'f'; ++fill) {
    pins.push_back(transaction.Pin());
    ASSERT_TRUE(transaction.Put("key", std::string(kBytes, fill)).has_value());
    transaction.Flush({}, shard.Now());
    shard.Drive(transaction);
  }
  EXPECT_LT(shard.store().IntentOn("key").value()->ByteSizeLong(), 4U << 20);
  EXPECT_TRUE(shard.Read(transaction, pins[0], false).empty());
  EXPECT_EQ(shard.Read(transaction, pins[5], false).at("key").front(), 'e');
  EXPECT_TRUE(shard.Read(transaction, pins[2], false).empty());
  EXPECT_EQ(transaction.fate(), Fate::kRestart);
}

// Claim: any number of savepoints, each around a write of one key, keep a constant amount.
TEST(NumberedWritesModel, ReleasedSavepointsKeepNothing) {
  Writes writes;
  const std::uint64_t outer = writes.Pin();
  for (int n = 0; n < 10'000; ++n) {
    const std::uint64_t savepoint = writes.Mark();
    ASSERT_TRUE(writes.Set("counter", {.bytes = std::to_string(n)}).has_value());
    if (n % 3 == 1) ASSERT_TRUE(writes.GoBackSome(savepoint, 1));
    writes.Release(savepoint);
  }
  EXPECT_LT(writes.bytes(), 200U);
  EXPECT_EQ(writes.all().begin()->second.Before(outer), nullptr);
}

// Claim: a commit within the time that a guard vouches for takes one request. A later one checks
// the span, and fails if that has changed.
TEST(NumberedWritesModel, GuardsCostNothingInTime) {
  Span guarded;
  guarded.set_begin("v");
  guarded.set_end("w");
  for (const auto& [is_late, changes] : {std::pair(false, false), {true, false}, {true, true}}) {
    InstantShard shard;
    Transaction transaction = shard.Begin();
    ASSERT_TRUE(transaction.Put("a", "v").has_value());
    transaction.Guard(guarded, clock::HybridTime(shard.Now().value + 1000));
    transaction.Commit(shard.Now());
    for (int n = 0; is_late && n < 200; ++n) shard.Now();  // its request is on its way meanwhile
    Transaction other = shard.Begin();
    ASSERT_TRUE(other.Put(changes ? "v" : "x", "v").has_value());
    shard.Commit(other);
    Transaction reader = shard.Begin();
    shard.Read(reader, 0, false);
    shard.sent.clear();
    shard.Drive(transaction);
    EXPECT_EQ(transaction.fate(), changes ? Fate::kRestart : Fate::kCommitted);
    EXPECT_EQ(shard.sent.size() == 1, !is_late);
  }
}

}  // namespace
}  // namespace coterie::txn
