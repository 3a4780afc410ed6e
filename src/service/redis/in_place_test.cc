// Transactions in place and their undo lists, against maps and against a follower's store.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>

#include "model/kv/mutants.h"
#include "model/kv/redis_test_support.h"
#include "model/kv/state.h"
#include "model/kv/undo_list.h"
#include "service/redis/testing/fixture.h"

namespace coterie::redis {
namespace {

/// A leader that writes in place, and a follower that applies the same log.
class InPlaceReplicas {
 public:
  using Contents = kv::testing::Contents;
  using KvTransaction = ordered::KvTransaction;

  explicit InPlaceReplicas(std::uint64_t seed) : random_(seed) {
    for (FakeNode* const each : {&leader, &follower}) {
      each->Apply(kv::EncodeSwitchToRedisModel());
    }
    committed_ = kv::testing::StoredContents(leader.store());
    undo.Attach(leader.store());
  }

  std::unique_ptr<KvTransaction> Open() {
    EXPECT_TRUE(undo.Open(leader.store(), ++last_id_, leader.status().term));
    auto transaction = std::make_unique<KvTransaction>(leader.store());
    transaction->may_grow = true;
    transaction->WriteInPlace(undo);
    return transaction;
  }
  bool Apply(const std::string& command) {
    const bool applied = ordered::Succeeded(*leader.Apply(command)).value_or(false);
    EXPECT_EQ(ordered::Succeeded(*follower.Apply(command)).value_or(false), applied);
    return applied;
  }

  /// The first difference, or "".
  std::string RunDrawn(int steps) {
    for (int step = 0; step < steps; ++step) {
      if (in_flight_.empty()) undo.Attach(leader.store());
      const std::uint64_t drawn = random_.Below(20);
      if (drawn < 10 && in_flight_.size() < 4 && undo.attached()) {
        if (!RunBatch()) return fmt::format("a read of step {}", step);
      } else if (drawn < 18 && !in_flight_.empty()) {
        const Proposed& next = in_flight_.front();
        if (Apply(next.command) == next.lost) return fmt::format("the outcome of step {}", step);
        if (!next.lost) committed_ = next.contents;
        in_flight_.pop_front();
      } else {
        Disturb();
      }
      for (FakeNode* const each : {&leader, &follower}) {
        if (kv::testing::StoredContents(each->store()) != committed_ ||
            *kv::TotalsOf(each->store()) != kv::testing::TotalsOfContents(committed_) ||
            each->store().revision() != leader.store().revision()) {
          return fmt::format("the store after step {}", step);
        }
      }
    }
    return "";
  }

  DatedWorld world;
  FakeNode leader{world};
  FakeNode follower{world};
  kv::UndoLists undo;

 private:
  struct Proposed {
    std::string command;
    Contents contents;
    bool lost = false;
  };

  std::string DrawRecord() { return fmt::format("r{}", random_.Below(14)); }

  void Disturb() {
    switch (random_.Below(5)) {
      case 0:  // as after a timeout: the entries may still commit
        return undo.Detach();
      case 1:
        EXPECT_TRUE(leader.store().Checkpoint());
        return;
      case 2:  // as a snapshot does
        EXPECT_TRUE(leader.store().Checkpoint());
        EXPECT_TRUE(leader.store().Load(*kv::RangeReader::StateOf(leader.store()).engine));
        EXPECT_FALSE(undo.attached());
        return;
      case 3:
        leader.mutable_status().term = Term(leader.status().term.value + 1);
        follower.mutable_status().term = leader.status().term;
        for (; !in_flight_.empty(); in_flight_.pop_front()) {
          EXPECT_FALSE(Apply(in_flight_.front().command));
          EXPECT_FALSE(undo.attached());
        }
        return;
      default: {
        const std::string record = DrawRecord();
        committed_[record] = "foreign";
        EXPECT_TRUE(
            Apply(kv::EncodeEffects({.id = ++last_id_,
                                     .after_revision = leader.store().revision(),
                                     .items = kv::testing::ItemsOf({{record, "foreign"}})})));
        for (Proposed& proposed : in_flight_) proposed.lost = true;
      }
    }
  }

  bool RunBatch() {
    Contents expected = in_flight_.empty() ? committed_ : in_flight_.back().contents;
    const auto transaction = Open();
    for (std::uint64_t left = random_.Below(12); left > 0; --left) {
      if (random_.Chance(0.6)) {
        Write(*transaction, expected);
      } else if (!ReadsAsExpected(*transaction, expected)) {
        return false;
      }
    }
    if (transaction->error()) return false;
    if (random_.Chance(0.2)) {
      undo.Abandon();
    } else {
      in_flight_.push_back({undo.Close(""), std::move(expected)});
    }
    return true;
  }

  void Write(KvTransaction& transaction, Contents& expected) {
    const std::string record = DrawRecord();
    const std::string other = DrawRecord();
    const std::uint64_t drawn = random_.Below(12);
    if (drawn == 0 && record < other) {
      transaction.Erase(ordered::KeyRange{record, other});
      expected.erase(expected.lower_bound(record), expected.lower_bound(other));
    } else if (drawn < 3) {
      transaction.Erase(record);
      expected.erase(record);
    } else if (drawn < 5 || !expected.contains(record)) {
      expected[record] = std::string(random_.Below(random_.Chance(0.5) ? 3 : 3000), other.back());
      transaction.Put(record, expected[record]);
    } else {
      std::string& value = expected[record];
      const std::size_t offset = random_.Below(value.size() + 1);
      const std::size_t erased = std::min<std::size_t>(random_.Below(5), value.size() - offset);
      const std::string inserted = other.substr(0, random_.Below(4));
      value.replace(offset, erased, inserted);
      drawn < 7 ? transaction.Put(record, value)
                : transaction.Splice(record, offset, erased, inserted);
    }
  }

  bool ReadsAsExpected(KvTransaction& transaction, const Contents& expected) {
    const std::string record = DrawRecord();
    if (random_.Chance(0.5)) {
      const auto found = transaction.Get(record);
      return expected.contains(record) ? found && found->value == expected.at(record) : !found;
    }
    const ordered::KeyRange range{random_.Chance(0.5) ? "r" : record, "s"};
    std::vector<std::pair<std::string, std::string>> all(expected.lower_bound(range.begin),
                                                         expected.end());
    if (transaction.Count(range) != all.size()) return false;
    const bool backwards = random_.Chance(0.5);
    if (backwards) std::ranges::reverse(all);
    const std::size_t max = random_.Below(4);
    if (max != 0 && max < all.size()) all.resize(max);
    const auto from = backwards ? KvTransaction::From::kLast : KvTransaction::From::kFirst;
    return std::ranges::equal(transaction.Scan(range, max, from), all, {}, [](const auto& entry) {
      return std::pair(entry.record, entry.value);
    });
  }

  Random random_;
  std::uint64_t last_id_ = 0;
  Contents committed_;
  std::deque<Proposed> in_flight_;
};

TEST(InPlace, BatchesSeeEachOtherAndTheStoreShowsOnlyCommits) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    InPlaceReplicas replicas(seed);
    if (seed % 5 == 0) replicas.Apply(kv::EncodeKeepHistory());
    ASSERT_EQ(replicas.RunDrawn(200), "") << "seed " << seed;
  }
}

TEST(InPlace, MutantsOfTheUndoDie) {
  for (const auto mutant : {kv::Mutant::kKeepLostWrites, kv::Mutant::kKeepAbandonedWrites}) {
    kv::active_mutant = mutant;
    EXPECT_NE(InPlaceReplicas(1).RunDrawn(1000), "");
  }
  kv::active_mutant = kv::Mutant::kNone;
}

TEST(InPlace, TheLeaderDoesNotReadItsOwnItems) {
  InPlaceReplicas replicas(1);
  replicas.Open()->Put("r", "v");
  const std::string command = replicas.undo.Close("");
  kv::Effects emptied = *kv::DecodeEffects(command);
  emptied.items = {};
  replicas.leader.Apply(kv::EncodeEffects(emptied));
  EXPECT_EQ(kv::testing::StoredContents(replicas.leader.store())["r"], "v");
}

TEST(InPlace, SmallChangesOfALongValueAreLoggedAsSplices) {
  InPlaceReplicas replicas(1);
  replicas.Open()->Put("r", std::string(4000, 'v'));
  EXPECT_GT(replicas.undo.Close("").size(), 4000U);
  replicas.Open()->Put("r", std::string(4000, 'v') + "appended");
  EXPECT_LT(replicas.undo.Close("").size(), 100U);
  replicas.Open()->Splice("r", 7, 1, "inserted");
  EXPECT_LT(replicas.undo.Close("").size(), 100U);
}

// A replica that moves to another node or reactor closes its store.
TEST(InPlace, AStoreThatClosesUndoesItsBatches) {
  DatedWorld world;
  kv::UndoLists undo;
  {
    FakeNode moved(world);
    moved.Apply(kv::EncodeSwitchToRedisModel());
    undo.Attach(moved.store());
    ASSERT_TRUE(undo.Open(moved.store(), 1, moved.status().term));
    undo.Write(**undo.Load("r", /*absent=*/false), "v");
    undo.Close("");
  }
  EXPECT_FALSE(undo.attached());
}

}  // namespace
}  // namespace coterie::redis
