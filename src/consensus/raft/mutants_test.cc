// Claim: the randomized test is strong enough to notice each of these classic mistakes within a
// bounded number of seeds; and it stays quiet about the core without a mistake.

#include <gtest/gtest.h>

#include <cstdio>
#include <fstream>
#include <sstream>
#include <string>

#include "consensus/raft/log.h"
#include "consensus/raft/mutants.h"
#include "consensus/raft/scenario.h"
#include "consensus/raft/simulated_group.h"

namespace coterie::raft {
namespace {

struct Case {
  Mutant mutant;
  const char* name;
  std::uint64_t seeds_max;
  std::optional<double> lease_clock_rate{};
};

class RaftMutant : public testing::TestWithParam<Case> {
 protected:
  void TearDown() override { active_mutant = Mutant::kNone; }
};

TEST_P(RaftMutant, IsKilled) {
  active_mutant = GetParam().mutant;
  for (std::uint64_t seed = 1; seed <= GetParam().seeds_max; ++seed) {
    SimulatedGroup group(seed, GetParam().lease_clock_rate);
    const std::string failure = group.Run(2500);
    if (failure.empty()) continue;
    std::printf("killed by seed %lu: %s\n", seed, failure.c_str());
    return;
  }
  FAIL() << GetParam().name << " survives " << GetParam().seeds_max << " seeds";
}

INSTANTIATE_TEST_SUITE_P(
    All, RaftMutant,
    testing::Values(Case{Mutant::R1, "R1", 5000}, Case{Mutant::R3, "R3", 20000},
                    Case{Mutant::R4, "R4", 5000}, Case{Mutant::R5, "R5", 5000},
                    Case{Mutant::R6, "R6", 5000}, Case{Mutant::R7, "R7", 5000},
                    Case{Mutant::R8, "R8", 5000}, Case{Mutant::R9, "R9", 5000},
                    Case{Mutant::R10, "R10", 5000}, Case{Mutant::R12, "R12", 5000},
                    Case{Mutant::R13, "R13", 5000}, Case{Mutant::R14, "R14", 5000},
                    Case{Mutant::R15, "R15", 20000}, Case{Mutant::R16, "R16", 5000},
                    Case{Mutant::R21, "R21", 5000},
                    Case{Mutant::kLeadAtOnce, "LeadAtOnce", 5000, 1}),
    [](const testing::TestParamInfo<Case>& info) { return info.param.name; });

// Figure 8 needs a rare order of elections; the scenario plays exactly that one.
TEST(RaftMutant, R3IsKilledByFigure8) {
  active_mutant = Mutant::R3;
  std::ifstream in("src/consensus/raft/testdata/figure_8.scn");
  std::ostringstream script;
  script << in.rdbuf();
  Scenario scenario;
  scenario.Play(script.str());
  active_mutant = Mutant::kNone;
  EXPECT_NE(scenario.broken(), "");
}

// The randomized test keeps its disks: the scenario loses one.
TEST(RaftMutant, R22IsKilledByAHollowLearner) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::R22}) {
    active_mutant = mutant;
    std::ifstream in("src/consensus/raft/testdata/hollow_learner.scn");
    std::ostringstream script;
    script << in.rdbuf();
    Scenario scenario;
    const bool noticed =
        scenario.Play(script.str()).find("3 has lost its log") != std::string::npos;
    active_mutant = Mutant::kNone;
    EXPECT_EQ(noticed, mutant == Mutant::kNone);
  }
}

// The randomized test starts every replica again, and such a one campaigns: the scenario does not.
TEST(RaftMutant, R23IsKilledByALeaderThatIsGone) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::R23}) {
    active_mutant = mutant;
    std::ifstream in("src/consensus/raft/testdata/quiescence.scn");
    std::ostringstream script;
    script << in.rdbuf();
    Scenario scenario;
    const bool noticed =
        scenario.Play(script.str()).find("pass 800\n  3 is pre-candidate") != std::string::npos;
    active_mutant = Mutant::kNone;
    EXPECT_EQ(noticed, mutant == Mutant::kNone);
  }
}

// Leaders rarely change within a lease that began while leases were being turned on.
TEST(RaftMutant, AnUncommittedLeaseIsKilledByItsScenario) {
  for (const Mutant mutant : {Mutant::kNone, Mutant::kLeaseUncommitted}) {
    active_mutant = mutant;
    const bool refused = Scenario()
                             .Play("group 1 2 3\ntimeout 1\nrun\nchange 1 1 2 3 leases\nlease 1\n")
                             .contains("1 may not use a lease");
    active_mutant = Mutant::kNone;
    EXPECT_EQ(refused, mutant == Mutant::kNone);
  }
}

// The ABA race needs three terms within one disk write; see log_test.cc for the same without the
// mistake.
TEST(RaftMutant, AbaIsKilledByThreeWrites) {
  active_mutant = Mutant::kAba;
  RaftLog log(LogIndex(0), Term(0), {}, {}, LogIndex(0), LogIndex(0));
  std::uint64_t persist_id = 0;
  for (std::uint64_t term : {1, 2, 1}) {
    if (persist_id > 0) log.Truncate(LogIndex(1));
    log.Append(
        std::make_shared<const Entry>(Entry{Term(term), LogIndex(1), EntryKind::kCommand, {}}));
    log.TakeUnwritten(++persist_id);
  }
  log.OnPersisted(1);
  active_mutant = Mutant::kNone;
  EXPECT_EQ(log.durable(), LogIndex(1)) << "the mistake is no longer planted";
}

TEST(RaftMutant, NoneIsQuiet) {
  active_mutant = Mutant::kNone;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    ASSERT_EQ(SimulatedGroup(seed).Run(2500), "") << "seed " << seed;
  }
}

}  // namespace
}  // namespace coterie::raft
