#include "sim/verify_scenario.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "service/relay/mutants.h"
#include "sql/mutants.h"
#include "txn/mutants.h"

namespace coterie::sim {
namespace {

const verify::WorkloadType& SimulatedWorkload(const std::string& name) {
  return *FindSimulatedWorkloads({name}).value().front();
}

TEST(VerifySim, EveryWorkloadIsValidUnderFaults) {
  const verify::WorkloadTypes types = FindSimulatedWorkloads({}).value();
  ASSERT_GE(types.size(), 20U);
  std::uint64_t seed = 0;
  std::uint64_t faults = 0;
  for (const verify::WorkloadType* const type : types) {
    const VerifyResult result = RunVerifyWorkload(++seed, *type);
    EXPECT_EQ(result.problem(), "") << type->name << ", seed " << seed;
    faults += result.faults;
  }
  EXPECT_GT(faults, 2 * types.size());
}

TEST(VerifySim, TheSeedDeterminesTheRun) {
  for (const char* const name :
       {"sql-migration", "kafka-transactions", "pipeline", "cql-batch", "s3-register"}) {
    const VerifyResult first = RunVerifyWorkload(3, SimulatedWorkload(name));
    const VerifyResult second = RunVerifyWorkload(3, SimulatedWorkload(name));
    EXPECT_FALSE(first.trace.empty()) << name;
    EXPECT_TRUE(first.trace == second.trace) << name;
    EXPECT_EQ(first.events, second.events) << name;
  }
}

TEST(VerifySim, APipelineIsExactlyOnce) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed)
    EXPECT_EQ(RunVerifyWorkload(seed, SimulatedWorkload("pipeline")).problem(), "") << seed;
}

// A leader moves to another reactor while its node has no memory left for applied log entries.
TEST(VerifySim, LocksAreHandedOverWhenLogMemoryIsFull) {
  EXPECT_EQ(RunVerifyWorkload(305, SimulatedWorkload("sql-migration")).problem(), "");
}

TEST(VerifySim, RefusesWorkloadsThatItCannotRun) {
  for (const char* const name : {"consul", "cql-each-quorum", "nothing"})
    EXPECT_EQ(FindSimulatedWorkloads({"sql", name}).error().code, ErrorCode::kInvalidArgument);
}

/// Some seed has an anomaly with the mutant, and none without it.
template <class Mutant>
void ExpectWorkloadKills(const std::string& name, Mutant& selector, Mutant mutant) {
  constexpr std::uint64_t kSeedsMax = 40;
  for (std::uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
    selector = mutant;
    const VerifyResult result = RunVerifyWorkload(seed, SimulatedWorkload(name));
    selector = Mutant::kNone;
    if (result.findings.anomalies.empty()) continue;
    fmt::print("seed {}: {}\n", seed, result.problem());
    EXPECT_EQ(RunVerifyWorkload(seed, SimulatedWorkload(name)).problem(), "");
    return;
  }
  ADD_FAILURE() << "The mutant survived " << kSeedsMax << " seeds of " << name;
}

TEST(VerifySimMutants, SnapshotMoves) {
  ExpectWorkloadKills("sql-snapshot", txn::active_mutant, txn::Mutant::kSnapshotMoves);
}

TEST(VerifySimMutants, NoTableLocks) {
  ExpectWorkloadKills("sql-migration", sql::active_mutant, sql::Mutant::kNoTableLocks);
}

TEST(VerifySimMutants, LosesMovedRows) {
  ExpectWorkloadKills("sql-foreign-keys", sql::active_mutant, sql::Mutant::kLosesMovedRows);
}

TEST(VerifySimMutants, ParentIsNotLocked) {
  ExpectWorkloadKills("sql-foreign-keys", sql::active_mutant, sql::Mutant::kOrphans);
}

TEST(VerifySimMutants, RelayRebuildsBatch) {
  ExpectWorkloadKills("pipeline", relay::active_mutant, relay::Mutant::kRebuildsBatch);
}

TEST(VerifySimMutants, RelayOrdersByCall) {
  ExpectWorkloadKills("pipeline", relay::active_mutant, relay::Mutant::kOrdersByCall);
}

}  // namespace
}  // namespace coterie::sim
