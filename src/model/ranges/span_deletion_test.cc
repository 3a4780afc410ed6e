// Deleting spans within a transaction, and locking pages: scenarios, a naive model, the simulation,
// and the planted mistakes that each of them notices.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/knob.h"
#include "base/random.h"
#include "coterie/pushdown.pb.h"
#include "model/kv/test_support.h"
#include "model/ranges/changes.h"
#include "model/ranges/gate.h"
#include "txn/mutants.h"
#include "txn/testing/simulated_ranges.h"
#include "txn/transaction.h"

namespace coterie::ranges {
namespace {

using KeysAndValues = std::map<std::string, std::string>;

txn::Span SpanBetween(std::string begin, std::string end) {
  txn::Span span;
  span.set_begin(std::move(begin));
  span.set_end(std::move(end));
  return span;
}

/// One shard that answers at once. A write or a lock that has to wait gets no answer.
class DeletingShard {
 public:
  explicit DeletingShard(const KeysAndValues& contents) {
    COT_ASSERT(store.Load(engine).has_value());
    gate_.Lead(Now());
    txn::Transaction first = Begin();
    for (const auto& [key, value] : contents) COT_ASSERT(first.Put(key, value).has_value());
    COT_ASSERT(Commit(first));
    commands.clear();
  }

  HybridTime Now() { return HybridTime(now_ += 10); }
  txn::Transaction Begin(txn::Isolation isolation = txn::Isolation::kReadCommitted) {
    txn::Id id;
    id.set_began(Now().value);
    id.set_number(now_);
    return {id, txn::Routes{{{"", ShardId(1)}}}, {.isolation = isolation, .coordinator = 1}};
  }
  /// False: it waits.
  bool Drive(txn::Transaction& transaction) {
    for (auto calls = transaction.TakeCalls(); !calls.empty(); calls = transaction.TakeCalls()) {
      for (const txn::Transaction::Call& call : calls) {
        const txn::Reply reply = Ask(call.request);
        const bool takes_keys = call.request.has_write() || call.request.has_lock();
        if (!takes_keys || reply.result() != txn::Reply::BLOCKED)
          transaction.Step(call.number, reply);
      }
    }
    return !transaction.busy();
  }
  bool Commit(txn::Transaction& transaction) {
    transaction.Commit(Now());
    Drive(transaction);
    transaction.Settle();
    Drive(transaction);
    return transaction.fate() == txn::Fate::kCommitted;
  }
  /// By a transaction of its own. False: that would wait, and has given up.
  bool Put(const std::string& key, const std::string& value) {
    txn::Transaction writer = Begin();
    COT_ASSERT(writer.Put(key, value).has_value());
    return Commit(writer);
  }
  bool Lock(txn::Transaction& transaction, const std::string& key) {
    COT_ASSERT(
        transaction.Lock({key}, txn::LockMode::kExclusive, txn::IfLocked::kWait).has_value());
    return Drive(transaction);
  }
  bool Delete(txn::Transaction& transaction, const txn::Span& span) {
    transaction.DeleteSpans({span}, Now());
    COT_ASSERT(Drive(transaction));
    return transaction.has_deleted_spans();
  }
  KeysAndValues Read(txn::Transaction& transaction, std::uint64_t before = 0,
                     bool reverse = false) {
    KeysAndValues out;
    transaction.SetReadView({.before = before});
    for (txn::ScanPart part{.begin = "a", .end = "z", .limit = 3, .reverse = reverse};;) {
      transaction.Read(part);
      COT_ASSERT(Drive(transaction));
      if (transaction.fate() != txn::Fate::kOpen) return {{"restarted", ""}};
      const txn::ScanPage page = transaction.TakePage();
      for (const txn::Item& item : page.items) out[item.key()] = item.value();
      if (page.next.empty()) return out;
      (reverse ? part.end : part.begin) = page.next;
    }
  }
  KeysAndValues Read(bool reverse = false) {
    txn::Transaction reader = Begin();
    return Read(reader, 0, reverse);
  }
  txn::Reply Ask(const txn::Request& request) {
    ++requests;
    auto decision = gate_.Decide(request, Now());
    COT_ASSERT(decision.has_value());
    if (decision->what != Gate::Decision::Do::kPropose) return decision->reply;
    commands.push_back(request);
    const std::string bytes = decision->command.SerializeAsString();
    const LogIndex index = store.applied() + 1;
    const model::StateMachine::Command command{index, Term(1), bytes, true};
    auto answers = store.Apply({&command, 1}, index, Term(1));
    COT_ASSERT(answers.has_value() && !answers->empty());
    if (decision->write != 0) gate_.Settle(decision->write);
    if (request.write().final()) gate_.Unlock(request.write().owner().id());
    return static_cast<Answer&>(*answers->front()).reply;
  }
  /// Lets the history pass, and removes all garbage.
  void Purge() {
    now_ += (kHistoryMs + 1) << 16U;
    txn::Request nothing;
    nothing.mutable_resolve();
    Ask(nothing);
    while (store.PurgeSome(4).value()) {
    }
  }
  /// Applies the changes since `from` to `contents`, as a feed that starts only now tells them.
  /// False: one does not fit, or is out of order.
  bool Follow(HybridTime from, KeysAndValues& contents) {
    Changes changes(store);
    feed::Wanted wanted;
    wanted.set_at(from.value);
    wanted.set_before(Now().value);
    wanted.set_bytes(16);
    Written last;
    while (wanted.at() < wanted.before()) {
      const std::optional<feed::Found> found = changes.Read(wanted).value();
      for (Changes::Walk walk; !found && !changes.Find(wanted, walk).value();) {
      }
      if (!found) continue;
      for (const feed::Change& change : found->changes()) {
        const Written place{HybridTime(change.at()), change.key()};
        if (std::exchange(last, place) >= place || contents[change.key()] != change.before())
          return false;
        contents[change.key()] = change.after();
        if (!change.has_after()) contents.erase(change.key());
      }
      wanted.set_at(found->at());
      wanted.set_key(found->key());
    }
    return true;
  }

  /// A new leader takes over, with the locks of the old one.
  void TransferLeadership() {
    txn::Request lead;
    lead.mutable_lead();
    const std::optional<txn::Request> handover = gate_.HandOver(gate_.Close(lead, Now()).command);
    gate_.Lead(Now());
    if (handover) gate_.Inherit(*handover);
  }

  kv::testing::MapEngine engine;
  Store store{1000, {}, {}};
  std::vector<txn::Request> commands;  ///< the requests that went into the log
  std::size_t requests = 0;

 private:
  std::uint64_t now_ = clock::MakeHybridTime(1'700'000'000'000, 0).value;
  Gate gate_{store};
};

KeysAndValues ThreeOldKeys() { return {{"b", "old"}, {"d", "old"}, {"x", "old"}}; }

// Claim: a deletion keeps writers off the keys that it has read. Inserts and readers go on.
TEST(SpanDeletion, CoversOnlyTheKeysThatItHasRead) {
  DeletingShard shard(ThreeOldKeys());
  txn::Transaction deleter = shard.Begin();
  shard.Read(deleter);
  ASSERT_TRUE(shard.Put("c", "before the intent"));
  ASSERT_TRUE(shard.Delete(deleter, SpanBetween("a", "m")));
  EXPECT_TRUE(shard.Put("e", "after the intent"));
  EXPECT_TRUE(shard.Put("c", "again"));
  EXPECT_FALSE(shard.Put("b", "waits"));
  txn::Transaction locker = shard.Begin();
  EXPECT_FALSE(shard.Lock(locker, "d"));
  EXPECT_EQ(shard.Read().size(), 5U);
  ASSERT_TRUE(shard.Lock(deleter, "d"));
  EXPECT_FALSE(deleter.TakeLocked()->front().value);
  ASSERT_TRUE(deleter.Put("d", "own").has_value());
  ASSERT_TRUE(shard.Commit(deleter));
  const KeysAndValues left = {
      {"c", "again"}, {"d", "own"}, {"e", "after the intent"}, {"x", "old"}};
  EXPECT_EQ(shard.Read(), left);
  EXPECT_TRUE(shard.store.span_intents().empty());
  shard.Purge();
  EXPECT_TRUE(shard.store.tombstones().empty());
  EXPECT_EQ(shard.Read(), left);
}

// Claim: a span deletion has no effect if another transaction has locked or changed a key in it.
TEST(SpanDeletion, YieldsToLocksChangesAndOtherDeletions) {
  for (int obstacle = 0; obstacle < 4; ++obstacle) {
    DeletingShard shard(ThreeOldKeys());
    txn::Transaction deleter = shard.Begin();
    txn::Transaction other = shard.Begin();
    shard.Read(deleter);
    shard.Read(other);
    ASSERT_TRUE(obstacle != 0 || shard.Lock(other, "d"));
    ASSERT_TRUE(obstacle != 1 || shard.Put("d", "changed"));
    ASSERT_TRUE(obstacle != 2 || shard.Delete(other, SpanBetween("c", "e")));
    if (obstacle == 3) {
      ASSERT_TRUE(other.Put("d", "flushed").has_value());
      other.Flush({}, shard.Now());
      ASSERT_TRUE(shard.Drive(other));
    }
    EXPECT_FALSE(shard.Delete(deleter, SpanBetween("a", "m"))) << obstacle;
    EXPECT_TRUE(shard.Put("b", "free")) << obstacle;
    ASSERT_TRUE(shard.Commit(deleter));
    EXPECT_EQ(shard.Read().size(), 3U) << obstacle;
  }
}

// Claim: a deletion costs the same for any number of keys, and so does a scan of the emptied span.
// A replica that has not led reads the hidden versions once.
TEST(SpanDeletion, CostsNothingForEachKey) {
  KeysAndValues many;
  for (int n = 0; n < 25'000; ++n) many[fmt::format("k{:05}", n)] = "v";
  DeletingShard shard(many);
  const std::size_t records = shard.engine.mutable_content().size();
  txn::Transaction deleter = shard.Begin();
  deleter.Read({.begin = "a", .end = "b"});
  shard.Drive(deleter);
  shard.requests = 0;
  ASSERT_TRUE(shard.Delete(deleter, SpanBetween("k", "l")));
  ASSERT_TRUE(shard.Commit(deleter));
  EXPECT_LE(shard.commands.size(), 5U);
  EXPECT_LE(shard.requests, 10U);
  EXPECT_LE(shard.engine.mutable_content().size(), records + 3);
  const auto requests_of_scan = [&shard](std::size_t keys, bool reverse) {
    shard.requests = 0;
    EXPECT_EQ(shard.Read(reverse).size(), keys);
    return shard.requests;
  };
  EXPECT_LE(requests_of_scan(0, /*reverse=*/false), 2U);
  EXPECT_LE(requests_of_scan(0, /*reverse=*/true), 2U);
  ASSERT_TRUE(shard.store.Load(shard.engine).has_value());
  EXPECT_GT(requests_of_scan(0, /*reverse=*/false), 2U);
  ASSERT_TRUE(shard.Put("k12345", "new"));
  EXPECT_LE(requests_of_scan(1, /*reverse=*/false), 6U);
  EXPECT_LE(requests_of_scan(1, /*reverse=*/true), 6U);
}

// Claim: a feed does not pass a pending deletion within its keys, unless that is known to be dead.
TEST(SpanDeletion, HoldsUpFeedsWhileItIsPending) {
  DeletingShard shard(ThreeOldKeys());
  Changes changes(shard.store);
  const auto blocker_from = [&](const std::string& begin, HybridTime before) {
    feed::Wanted wanted;
    wanted.set_begin(begin);
    wanted.set_before(before.value);
    Changes::Walk walk;
    feed::Found blocked;
    EXPECT_TRUE(changes.LookForIntents(wanted, walk, blocked).value());
    EXPECT_EQ(blocked.blocked().empty(), !walk.streaming);
    return walk.streaming;
  };
  txn::Transaction deleter = shard.Begin();
  shard.Read(deleter);
  const HybridTime earlier = shard.Now();
  ASSERT_TRUE(shard.Delete(deleter, SpanBetween("a", "m")));
  EXPECT_FALSE(blocker_from("a", earlier));
  EXPECT_FALSE(blocker_from("m", shard.Now()));
  const std::optional<txn::Owner> blocker = blocker_from("c", shard.Now());
  ASSERT_TRUE(blocker && txn::IsSame(blocker->id(), deleter.id()));
  changes.PassAborted(*blocker);
  EXPECT_FALSE(blocker_from("c", shard.Now()));
}

// Claim: the job that resolves old intents ends a deletion whose coordinator is gone, either way.
TEST(SpanDeletion, IsResolvedWithoutItsCoordinator) {
  for (const txn::State state : {txn::COMMITTED, txn::ABORTED}) {
    DeletingShard shard(ThreeOldKeys());
    txn::Transaction deleter = shard.Begin();
    shard.Read(deleter);
    ASSERT_TRUE(shard.Delete(deleter, SpanBetween("a", "m")));
    OldIntents old(shard.Now());
    ASSERT_TRUE(old.Take(old.Count(shard.store).value()));
    ASSERT_EQ(old.holders().size(), 1U);
    old.holders().begin()->second.verdict = {.state = state, .at = shard.Now().value};
    const OldIntents::Page page = old.Resolve(shard.store).value();
    ASSERT_EQ(page.commands.size(), 1U);
    txn::Request request;
    *request.mutable_resolve() = page.commands.front();
    shard.Ask(request);
    EXPECT_TRUE(shard.store.span_intents().empty());
    EXPECT_EQ(shard.Read().size(), state == txn::COMMITTED ? 1U : 3U);
  }
}

// Claim: a statement learns that a nested one has deleted its row by range, until that is undone.
TEST(SpanDeletion, NamesItsStatement) {
  DeletingShard shard(ThreeOldKeys());
  txn::Transaction transaction = shard.Begin();
  shard.Read(transaction);
  const std::uint64_t outer = transaction.Pin();
  const std::uint64_t savepoint = transaction.Mark();
  transaction.SetWriter(7);
  ASSERT_TRUE(shard.Delete(transaction, SpanBetween("a", "m")));
  EXPECT_EQ(transaction.KnownWriterOf("d", outer), 7U);
  EXPECT_NE(transaction.KnownWriterOf("x", outer), 7U);
  EXPECT_EQ(transaction.KnownWriterOf("d", transaction.Pin()), 0U);
  transaction.UndoSpanDeletions(savepoint);
  ASSERT_TRUE(shard.Drive(transaction));
  EXPECT_NE(transaction.KnownWriterOf("d", outer), 7U);
}

/// A transaction that deletes spans among its other writes, beside copies of a map.
class DeletionModel {
 public:
  explicit DeletionModel(std::uint64_t seed) : random_(seed), shard_(Drawn()) {}

  /// What went wrong; "": nothing.
  std::string Run() {
    KeysAndValues followed = now_;
    const HybridTime began = shard_.Now();
    for (int round = 0; round < 4; ++round) {
      txn::Transaction transaction = shard_.Begin(txn::Isolation::kSnapshot);
      for (int step = 0; step < 25; ++step) {
        if (!ReadsAsModel(transaction)) return fmt::format("step {} reads otherwise", step);
        Act(transaction, fmt::format("{}.{}", round, step));
      }
      if (!shard_.Commit(transaction)) return "it has not committed";
      now_.merge(inserted_);
      snapshots_.clear();
      savepoints_.clear();
      shard_.commands.clear();
      if (shard_.Read() != now_) return "it has committed something else";
    }
    if (!shard_.Follow(began, followed) || followed != now_) return "a feed tells something else";
    shard_.Purge();
    return shard_.Read() == now_ ? "" : "the purge has changed it";
  }
  std::size_t deletions() const { return deletions_; }

 private:
  std::string DrawKey() { return {static_cast<char>('b' + random_.Below(20))}; }
  KeysAndValues Drawn() {
    for (int n = 0; n < 15; ++n) now_[DrawKey()] = "old";
    return now_;
  }

  void Act(txn::Transaction& transaction, const std::string& name) {
    const std::uint64_t choice = random_.Below(16);
    const std::string key = DrawKey();
    if (choice < 2) {
      COT_ASSERT(transaction.Put(key, now_[key] = name).has_value());
    } else if (choice == 2) {
      transaction.Flush({}, shard_.Now());
    } else if (choice < 6) {
      const std::string end(1, static_cast<char>(key[0] + random_.Between(1, 4)));
      if (!transaction.CanDeleteSpans({SpanBetween(key, end)})) return;
      COT_ASSERT(shard_.Delete(transaction, SpanBetween(key, end)));
      now_.erase(now_.lower_bound(key), now_.lower_bound(end));
      ++deletions_;
    } else if (choice == 6) {
      COT_ASSERT(shard_.Put(key + name, inserted_[key + name] = "inserted"));
    } else if (choice == 7) {
      snapshots_.emplace_back(transaction.Pin(), now_);
    } else if (choice < 10) {
      savepoints_.emplace_back(transaction.Mark(), now_);
    } else if (choice < 12 && !savepoints_.empty()) {
      RollBack(transaction);
    } else if (!shard_.commands.empty()) {
      const txn::Request late = shard_.commands[random_.Below(shard_.commands.size())];
      if (!late.write().final()) shard_.Ask(late);
    }
    COT_ASSERT(shard_.Drive(transaction));
  }

  void RollBack(txn::Transaction& transaction) {
    savepoints_.resize(1 + random_.Below(savepoints_.size()));
    const std::uint64_t savepoint = savepoints_.back().first;
    for (; !snapshots_.empty(); snapshots_.pop_back()) transaction.Unpin(snapshots_.back().first);
    while (!transaction.GoBackSome(savepoint, 1)) {
    }
    transaction.UndoFlushed(savepoint);
    COT_ASSERT(shard_.Drive(transaction));
    transaction.UndoSpanDeletions(savepoint);
    COT_ASSERT(shard_.Drive(transaction) && transaction.UnlockSome(savepoint));
    now_ = savepoints_.back().second;
  }

  bool ReadsAsModel(txn::Transaction& transaction) {
    if (shard_.Read(transaction, 0, random_.Chance(0.5)) != now_) return false;
    if (snapshots_.empty()) return true;
    const auto& [pin, contents] = snapshots_[random_.Below(snapshots_.size())];
    return shard_.Read(transaction, pin, random_.Chance(0.5)) == contents;
  }

  Random random_;
  KeysAndValues now_;       // as the transaction sees it
  KeysAndValues inserted_;  // by others since it began
  std::vector<std::pair<std::uint64_t, KeysAndValues>> snapshots_, savepoints_;
  std::size_t deletions_ = 0;
  DeletingShard shard_;
};

// Claim: with snapshots, savepoints, flushes, inserts of others and late duplicates, a transaction
// reads and commits what a map gives. A feed that starts later tells each key, and a purge changes
// nothing. Tiny knobs make scans skip and pages end everywhere.
TEST(SpanDeletion, IsLikeAMap) {
  std::size_t deletions = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    const std::uint64_t knobs = std::exchange(knob_seed, seed % 2 == 0 ? seed : 0);
    DeletionModel model(seed);
    EXPECT_EQ(model.Run(), "") << "seed " << seed;
    deletions += model.deletions();
    knob_seed = knobs;
  }
  EXPECT_GT(deletions, 300U);
}

// Claim: amounts that move by span deletions or under page locks keep their sum, at every level,
// under lost and late messages, crashes, leader changes, splits and merges.
TEST(SpanDeletion, KeepsTheSumInSimulation) {
  using txn::testing::SimulatedRanges;
  std::size_t deleted = 0;
  std::size_t borders = 0;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    SimulatedRanges ranges(seed, SimulatedRanges::Workload::kDeleting);
    ASSERT_EQ(ranges.Run(2000), "") << "seed " << seed;
    deleted += ranges.deleted_spans();
    borders += ranges.splits() + ranges.merges();
  }
  EXPECT_GT(deleted, 30U);
  EXPECT_GT(borders, 50U);
}

TEST(SpanDeletion, MutantsDie) {
  using txn::Mutant;
  using txn::testing::SimulatedRanges;
  for (const Mutant mutant :
       {Mutant::kSpanIntentAdmitsWriters, Mutant::kSpanIntentInvisible, Mutant::kSpanUnclaimed,
        Mutant::kTombstoneHidesInserts, Mutant::kSplitLosesSpanIntents, Mutant::kSpanUndoUnordered,
        Mutant::kForgiveLostLocks}) {
    txn::active_mutant = mutant;
    std::string wrong;
    for (std::uint64_t seed = 1; seed <= 1000 && wrong.empty(); ++seed) {
      wrong = mutant == Mutant::kSpanUndoUnordered
                  ? DeletionModel(seed).Run()
                  : SimulatedRanges(seed, SimulatedRanges::Workload::kDeleting).Run(2000);
    }
    txn::active_mutant = Mutant::kNone;
    EXPECT_NE(wrong, "") << "mutant " << static_cast<int>(mutant);
  }
}

/// Reads [begin, end) with a page lock, and returns those of `keys` that the lock vouches for.
std::string LockPageOf(DeletingShard& shard, txn::Transaction& transaction, std::string begin,
                       std::string end, std::string_view keys) {
  pushdown::Program program;
  program.set_keys(true);
  transaction.Read({.begin = std::move(begin),
                    .end = std::move(end),
                    .program = std::make_shared<const std::string>(program.SerializeAsString()),
                    .lock = txn::LockMode::kExclusive});
  COT_ASSERT(shard.Drive(transaction));
  std::string locked;
  for (const char key : keys) {
    if (transaction.UsePageLock(std::string(1, key))) locked += key;
  }
  return locked;
}

// Claim: a page's keys are locked in order up to the first that another transaction has. One that
// has changed since the read time is locked, but has to be read again.
TEST(PageLock, NamesTheKeysThatItCannotVouchFor) {
  for (const txn::Mutant mutant : {txn::Mutant::kNone, txn::Mutant::kPageLockIgnoresChanges}) {
    DeletingShard shard({{"b", "1"}, {"c", "1"}, {"d", "1"}, {"e", "1"}, {"f", "1"}});
    txn::Transaction large = shard.Begin();
    txn::Transaction other = shard.Begin();
    shard.Read(large);
    ASSERT_TRUE(shard.Put("c", "2") && shard.Lock(other, "e"));
    txn::active_mutant = mutant;
    EXPECT_EQ(LockPageOf(shard, large, "a", "z", "bcdef") == "bd", mutant == txn::Mutant::kNone);
    txn::active_mutant = txn::Mutant::kNone;
    EXPECT_FALSE(shard.Put("c", "waits"));
    EXPECT_TRUE(shard.Put("bb", "inserted") && shard.Put("f", "2"));
    // The writer that waits for it is not ahead of it in line.
    ASSERT_TRUE(shard.Lock(large, "c"));
    EXPECT_EQ(large.TakeLocked()->front().value, "2");
  }
}

// Claim: a page stays locked when the leader hands over, and is free once its transaction ends.
TEST(PageLock, IsHandedOver) {
  DeletingShard shard({{"b", "1"}, {"c", "1"}});
  txn::Transaction large = shard.Begin();
  ASSERT_EQ(LockPageOf(shard, large, "a", "z", "cb"), "cb");
  shard.TransferLeadership();
  EXPECT_FALSE(shard.Put("b", "waits"));
  EXPECT_FALSE(shard.Put("c", "waits"));
  ASSERT_TRUE(large.Remove("b").has_value());
  ASSERT_TRUE(shard.Commit(large));
  EXPECT_TRUE(shard.Put("c", "2"));
  EXPECT_EQ(shard.Read(), (KeysAndValues{{"c", "2"}}));
}

// Claim: a page is unlocked once a flush has passed it, and a write under a lost lock is checked.
TEST(PageLock, EndsAfterAFlush) {
  DeletingShard shard({{"b", "1"}, {"c", "1"}, {"d", "1"}, {"e", "1"}});
  txn::Transaction large = shard.Begin();
  ASSERT_EQ(LockPageOf(shard, large, "a", "d", "cb"), "cb");
  ASSERT_TRUE(large.Remove("b").has_value());
  ASSERT_EQ(LockPageOf(shard, large, "d", "e", "d"), "d");
  EXPECT_FALSE(shard.Put("c", "waits"));
  large.Flush({}, shard.Now());
  ASSERT_TRUE(shard.Drive(large));
  large.SetReadView({.before = 1});
  ASSERT_EQ(LockPageOf(shard, large, "e", "z", "e"), "e");
  EXPECT_TRUE(shard.Put("c", "2"));
  EXPECT_FALSE(shard.Put("d", "waits"));
  txn::Request lost;
  *lost.mutable_unlock()->mutable_id() = large.id();
  shard.Ask(lost);
  ASSERT_TRUE(shard.Put("e", "2"));
  large.BeginStatement();
  ASSERT_TRUE(large.Remove("e").has_value());
  EXPECT_FALSE(shard.Commit(large));
}

}  // namespace
}  // namespace coterie::ranges
