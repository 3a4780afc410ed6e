// Claim: of every kind of keyspace every level of reading is kept, whatever befalls the machines,
// or it is refused with the reason. Each test is a fault listed in docs/reference/guarantees.md.

#include "sim/guarantees.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <fstream>
#include <sstream>

#include "keyspace/proofs.h"
#include "sim/guarantees_scenario.h"

namespace coterie::sim {
namespace {

void ExpectKept(Trouble trouble) {
  const auto* const test = testing::UnitTest::GetInstance()->current_test_info();
  EXPECT_EQ(std::string(test->test_suite_name()) + "." + test->name(), TestOf(trouble));
  GuaranteesCoverage coverage;
  const std::vector<std::string> problems = RunGuarantees(1, trouble, &coverage);
  for (std::size_t i = 0; i < problems.size() && i < 20; ++i) ADD_FAILURE() << problems[i];
  std::printf("%lu answers in %lu histories, %lu writes lost as listed\n", coverage.answered,
              coverage.histories, coverage.lost);
  EXPECT_GT(coverage.answered, 50 * coverage.histories);
}

TEST(Guarantees, Healthy) { ExpectKept(Trouble::kHealthy); }
TEST(Guarantees, MinorityCut) { ExpectKept(Trouble::kMinorityCut); }
TEST(Guarantees, MajorityCut) { ExpectKept(Trouble::kMajorityCut); }
TEST(Guarantees, OneWayCut) { ExpectKept(Trouble::kOneWayCut); }
TEST(Guarantees, LeaderKilled) { ExpectKept(Trouble::kLeaderKilled); }
TEST(Guarantees, SiteCut) { ExpectKept(Trouble::kSiteCut); }
TEST(Guarantees, ClockSkew) { ExpectKept(Trouble::kClockSkew); }
TEST(Guarantees, SlowDisk) { ExpectKept(Trouble::kSlowDisk); }

// Whatever is not kept is refused by that name, and never served at another level.
TEST(Guarantees, RefusalsNameTheReason) {
  std::size_t refused = 0;
  for (const Way& way : Ways()) {
    for (const auto& offer : keyspace::ReadOffersOf(way.promise)) refused += !offer.kept;
  }
  const std::vector<std::string> refusals = RefusalsOfLevels();
  EXPECT_EQ(refusals.size(), refused);
  for (const std::string& refusal : refusals) EXPECT_TRUE(refusal.contains("COT-1030")) << refusal;
}

// The manual's two tables (tools/doc_guarantees.py) state what the tests above verify.
TEST(Guarantees, PageIsCurrent) {
  std::stringstream file;
  file << std::ifstream("docs/reference/guarantees.md").rdbuf();  // tests run at the source root
  const std::string page = file.str();
  for (const Way& way : Ways()) {
    std::string row = fmt::format("| {} |", way.title);
    for (const auto& offer : keyspace::ReadOffersOf(way.promise)) {
      if (!offer.kept) {
        row += " refused |";
      } else if (keyspace::OwnReadTrial(way.promise) != nullptr) {
        row += " supported |";
      } else {
        const Answered cut_off = AnsweredIn(way.promise, offer.level, Trouble::kMajorityCut);
        row += cut_off == Answered::kEverywhere ? " local |" : " quorum |";
      }
    }
    EXPECT_TRUE(page.contains(row)) << row;
  }
  const keyspace::Promise& raft = Ways().front().promise;
  for (const Trouble trouble : kTroubles) {
    const std::string row =
        fmt::format("| {} | {} | {} |", ToText(trouble),
                    ToText(AnsweredIn(raft, keyspace::ReadLevel::kEventual, trouble)),
                    ToText(AnsweredIn(raft, keyspace::ReadLevel::kLinearizable, trouble)));
    EXPECT_TRUE(page.contains(row)) << row;
  }
}

}  // namespace
}  // namespace coterie::sim
