#include "check/session_guarantees.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>

#include "check/testing/small_registers.h"

namespace coterie::check {
namespace {

using Outcome = Operation::Outcome;

bool Keeps(const std::vector<std::string>& lines, std::uint8_t guarantees) {
  const Verdict verdict = CheckGuarantees(HistoryOf(lines), guarantees);
  EXPECT_NE(verdict.answer, Answer::kUnknown);
  return verdict.ok();
}

// Each guarantee is broken by its own anomaly, and by none of the others'.
TEST(SessionGuarantees, EachHasItsAnomaly) {
  const std::vector<std::pair<std::uint8_t, std::vector<std::string>>> anomalies = {
      {kReadYourWrites, {"1 put x 1", "1 get x -"}},
      {kMonotonicReads, {"1 put x 1", "2 get x 1", "2 get x -"}},
      // The reader keeps what it sees: one read is of the second write, the next misses the first.
      {kMonotonicWrites | kMonotonicReads, {"1 put x 1", "1 put y 2", "2 get y 2", "2 get x -"}},
      {kWritesFollowReads | kMonotonicReads,
       {"1 put x 1", "2 get x 1", "2 put y 2", "3 get y 2", "3 get x -"}}};
  for (const auto& [broken, lines] : anomalies) {
    EXPECT_FALSE(Keeps(lines, broken)) << int{broken};
    EXPECT_FALSE(Keeps(lines, kCausal)) << int{broken};
    for (std::uint8_t others = 0; others <= kCausal; ++others) {
      if ((others & broken) == broken) continue;
      EXPECT_TRUE(Keeps(lines, others)) << int{others};
    }
  }
}

TEST(SessionGuarantees, AWriteReplacesWhatItsSessionHasSeen) {
  constexpr std::uint8_t kOwn = kReadYourWrites | kMonotonicReads;
  for (const std::vector<std::string>& lines : std::vector<std::vector<std::string>>{
           {"1 put x 1", "1 put x 2", "1 get x 1"},
           {"1 put x 1", "1 put x 2", "2 get x 2", "2 get x 1"},
           {"1 put x 1", "2 get x 1", "2 put x 2", "2 get x 1"}}) {
    EXPECT_TRUE(Keeps(lines, kOwn));
    EXPECT_FALSE(Keeps(lines, kOwn | kOrderedWrites));
    EXPECT_FALSE(Keeps(lines, kCausal));
  }
  EXPECT_TRUE(Keeps({"1 put x 1", "2 put x 2", "2 get x 1"}, kOwn | kOrderedWrites));
  EXPECT_TRUE(Keeps({"1 put x 1", "1 put y 2", "2 get y 2", "2 get x -"}, kOwn | kOrderedWrites));
}

// Writers that know nothing of each other are seen in one order in the end, whichever that is.
TEST(SessionGuarantees, CausalIsLessThanSequential) {
  EXPECT_TRUE(Keeps({"1 put x 1", "1 get y -", "2 put y 1", "2 get x -"}, kCausal));
  EXPECT_FALSE(Keeps({"1 put x 1", "2 put x 2", "3 get x 1", "3 get x 2", "4 get x 2", "4 get x 1"},
                     kCausal));
}

/// The definitions, word for word, for one order of the writes and one set of writes for each read.
class Literal {
 public:
  explicit Literal(const History& history) : history_(history) {
    for (std::size_t i = 0; i < history.operations.size(); ++i) {
      const Operation& operation = history.operations[i];
      (operation.success[0].kind == Step::Kind::kPut ? writes : reads).push_back(i);
    }
    rank_.resize(history.operations.size());
  }

  bool Holds(std::uint8_t guarantees) {
    std::vector<std::size_t> order(writes.size());
    std::iota(order.begin(), order.end(), 0);
    do {
      for (std::size_t i = 0; i < order.size(); ++i) rank_[writes[order[i]]] = i;
      const std::uint64_t all = std::uint64_t{1} << writes.size() * reads.size();
      for (std::uint64_t sets = 0; sets < all; ++sets) {
        if (Fits(sets, guarantees)) return true;
      }
    } while (std::next_permutation(order.begin(), order.end()));
    return false;
  }

 private:
  bool Sees(std::uint64_t sets, std::size_t read, std::size_t write) const {
    return (sets >> (read * writes.size() + write) & 1) != 0;
  }
  bool Before(std::size_t a, std::size_t b) const {
    return a < b && history_.operations[a].process == history_.operations[b].process;
  }
  bool Sure(std::size_t operation) const {
    return history_.operations[operation].outcome == Outcome::kOk;
  }
  bool SubsetOf(std::uint64_t sets, std::size_t a, std::size_t b) const {
    for (std::size_t w = 0; w < writes.size(); ++w) {
      if (Sees(sets, a, w) && !Sees(sets, b, w)) return false;
    }
    return true;
  }

  bool ShowsTheLast(std::uint64_t sets, std::size_t r) const {
    const Step& step = history_.operations[reads[r]].success[0];
    std::string last = "-";
    std::size_t rank = 0;
    for (std::size_t w = 0; w < writes.size(); ++w) {
      const Step& put = history_.operations[writes[w]].success[0];
      if (put.key != step.key || !Sees(sets, r, w)) continue;
      if (last != "-" && rank_[writes[w]] < rank) continue;
      last = put.value;
      rank = rank_[writes[w]];
    }
    return last == (step.seen.empty() ? "-" : step.seen[0].value);
  }

  /// What whoever sees write `w` must see, and what must come before it.
  bool FitsWrite(std::uint64_t sets, std::size_t w, std::uint8_t guarantees) const {
    for (std::size_t other = 0; other < writes.size(); ++other) {
      const bool mine = Before(writes[other], writes[w]) && Sure(writes[other]);
      if ((guarantees & kMonotonicWrites) == 0 || !mine) continue;
      if (rank_[writes[other]] > rank_[writes[w]]) return false;
      for (std::size_t r = 0; r < reads.size(); ++r) {
        if (Sees(sets, r, w) && !Sees(sets, r, other)) return false;
      }
    }
    for (std::size_t r = 0; r < reads.size(); ++r) {
      if ((guarantees & kWritesFollowReads) == 0 || !Before(reads[r], writes[w])) continue;
      for (std::size_t seen = 0; seen < writes.size(); ++seen) {
        if (Sees(sets, r, seen) && rank_[writes[seen]] >= rank_[writes[w]]) return false;
      }
      for (std::size_t who = 0; who < reads.size(); ++who) {
        if (Sees(sets, who, w) && !SubsetOf(sets, r, who)) return false;
      }
    }
    return true;
  }

  /// Whether write `w` ranks above each value of its key that its session had before.
  bool ReplacesEarlierValues(std::size_t w) const {
    const Step& put = history_.operations[writes[w]].success[0];
    for (std::size_t i = 0; i < writes[w]; ++i) {
      const Step& earlier = history_.operations[i].success[0];
      if (!Before(i, writes[w]) || !Sure(i) || earlier.key != put.key) continue;
      const std::string value = earlier.seen.empty() ? earlier.value : earlier.seen[0].value;
      for (const std::size_t other : writes) {
        if (history_.operations[other].success[0].value == value &&
            rank_[other] >= rank_[writes[w]])
          return false;
      }
    }
    return true;
  }

  bool Fits(std::uint64_t sets, std::uint8_t guarantees) const {
    for (std::size_t r = 0; r < reads.size(); ++r) {
      if (!ShowsTheLast(sets, r)) return false;
      for (std::size_t w = 0; w < writes.size(); ++w) {
        const bool mine = Before(writes[w], reads[r]) && Sure(writes[w]);
        if ((guarantees & kReadYourWrites) != 0 && mine && !Sees(sets, r, w)) return false;
      }
      for (std::size_t earlier = 0; earlier < reads.size(); ++earlier) {
        const bool asks = (guarantees & kMonotonicReads) != 0 && Before(reads[earlier], reads[r]);
        if (asks && !SubsetOf(sets, earlier, r)) return false;
      }
    }
    for (std::size_t w = 0; w < writes.size(); ++w) {
      if (!FitsWrite(sets, w, guarantees)) return false;
      if ((guarantees & kOrderedWrites) != 0 && !ReplacesEarlierValues(w)) return false;
    }
    return true;
  }

  const History& history_;
  std::vector<std::size_t> writes, reads;
  std::vector<std::size_t> rank_;
};

// The judge says what the definitions say, tried with all orders and all sets, for each guarantee
// and all of them.
TEST(SessionGuarantees, AgreeWithBruteForce) {
  Random random(5);
  for (const std::uint8_t guarantees :
       {std::uint8_t{kReadYourWrites}, std::uint8_t{kMonotonicReads},
        std::uint8_t{kMonotonicWrites}, std::uint8_t{kWritesFollowReads}, std::uint8_t{3},
        std::uint8_t{6}, std::uint8_t{12}, std::uint8_t{kCausal},
        std::uint8_t{3 | kOrderedWrites}}) {
    int kept = 0, broken = 0;
    for (int i = 0; i < 700; ++i) {
      const History history = RandomRegisters(random, 3, 3);
      const bool expected = Literal(history).Holds(guarantees);
      const Verdict verdict = CheckGuarantees(history, guarantees);
      ASSERT_EQ(verdict.answer, expected ? Answer::kOk : Answer::kViolation)
          << int{guarantees} << '\n'
          << ToJsonLines(history) << verdict.explanation;
      ++(expected ? kept : broken);
    }
    EXPECT_GT(kept, 100) << int{guarantees};
    // By itself this one forbids only what a session sees of its own future.
    EXPECT_GT(broken, guarantees == kMonotonicWrites ? -1 : 5) << int{guarantees};
  }
}

}  // namespace
}  // namespace coterie::check
