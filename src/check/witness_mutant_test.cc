#include <gtest/gtest.h>

#include "check/linearizable.h"
#include "check/simulated_store.h"
#include "check/witness.h"
#include "check/witness_mutant.h"

// Claim: the properties that hold for the witness fail for each of its mistakes.

namespace coterie::check {
namespace {

std::vector<const Operation*> JudgedOf(const History& history) {
  std::vector<const Operation*> ops;
  for (const Operation& op : history.operations) {
    if (op.outcome == Operation::Outcome::kFailed || op.serializable) continue;
    if (op.outcome == Operation::Outcome::kUnknown && !op.may_write()) continue;
    ops.push_back(&op);
  }
  return ops;
}

/// Histories that the witness explains and the definition refuses.
int FalseProofs() {
  Random random(41);
  int wrong = 0;
  for (int i = 0; i < 40'000; ++i) {
    const HistoryShape shape{.operations = static_cast<int>(random.Between(3, 7)),
                             .keys = static_cast<int>(random.Between(1, 2)),
                             .values = random.Chance(0.5) ? 0 : 2,
                             .unknown = 0.5};
    History history = ValidHistory(random, shape);
    for (std::uint64_t m = random.Below(3); m > 0; --m) Mutate(random, history);
    if (!Validate(history) || !RevisionsAreAWitness(JudgedOf(history))) continue;
    if (!BruteForce(history, false).Linearizable()) ++wrong;
  }
  return wrong;
}

Operation At(Operation op, std::int64_t invoke, std::int64_t back, std::int64_t revision) {
  op.invoke_ns = invoke;
  op.return_ns = back;
  op.revision = revision;
  op.outcome = Operation::Outcome::kOk;
  return op;
}

/// A deletion has removed what only an unknown write can have put. The first that was tried has
/// changed another key, too, and an answer further on says that this is not so: seed 0x790.
History AnotherWillDo() {
  Operation both = Put(1, "k2", "v13");
  both.success.push_back({.kind = Step::Kind::kPut, .key = "k0", .value = "v13"});
  both.invoke_ns = 1;
  Operation other = Put(2, "k0", "v14");
  other.success.push_back({.kind = Step::Kind::kPut, .key = "k3", .value = "v14"});
  other.invoke_ns = 2;
  Operation removed = Delete(3, "k0");
  removed.success[0].count = 1;
  Operation read = Get(3, "k2");
  read.success[0].seen.push_back({"k2", "v10", 2, 2, 1});
  History history;
  history.operations = {both, other, At(Put(3, "k2", "v10"), 3, 4, 2), At(removed, 5, 6, 4),
                        At(read, 7, 8, 4)};
  return history;
}

class WitnessMutantTest : public testing::TestWithParam<WitnessMutant> {
  void SetUp() override { active_witness_mutant = GetParam(); }
  void TearDown() override { active_witness_mutant = WitnessMutant::kNone; }
};
INSTANTIATE_TEST_SUITE_P(All, WitnessMutantTest,
                         testing::Values(WitnessMutant::kNone, WitnessMutant::kUsesTwice,
                                         WitnessMutant::kTakesNothingBack,
                                         WitnessMutant::kComesEarly, WitnessMutant::kChoosesOnce));

TEST_P(WitnessMutantTest, TheProperties) {
  const int wrong = FalseProofs();
  const bool explains = RevisionsAreAWitness(JudgedOf(AnotherWillDo()));
  EXPECT_TRUE(BruteForce(AnotherWillDo(), false).Linearizable());
  EXPECT_EQ(wrong == 0 && explains, GetParam() == WitnessMutant::kNone)
      << wrong << " false proofs; the one that is true was " << (explains ? "" : "not ") << "seen";
}

// Of long histories of transactions, a third of which are of unknown outcome, the revisions explain
// two in three; the search is left with the rest (most of which compare versions).
TEST(Witness, FindsNearlyAll) {
  Random random(42);
  int found = 0;
  for (int i = 0; i < 300; ++i) {
    const History history = ValidHistory(
        random, {.operations = 120, .processes = 5, .keys = 4, .values = 0, .unknown = 0.35});
    if (RevisionsAreAWitness(JudgedOf(history))) ++found;
  }
  EXPECT_GT(found, 200);
}

}  // namespace
}  // namespace coterie::check
