// Claim: runs of whole clusters notice each of these classic mistakes, of the driver and of the
// core, within a bounded number of seeds; and they stay quiet without a mistake.

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "consensus/paxos/mutants.h"
#include "consensus/raft/mutants.h"
#include "model/redis/commands/mutants.h"
#include "node/host/mutants.h"
#include "node/leaderless/mutants.h"
#include "node/paxos/mutants.h"
#include "node/route/mutants.h"
#include "sim/etcd_cluster.h"
#include "sim/expiry_scenario.h"
#include "sim/full_disk_scenario.h"
#include "sim/queue_scenario.h"
#include "sim/runner.h"
#include "sim/session_scenario.h"

namespace coterie::sim {
namespace {

constexpr int kSurvived = 0;
constexpr int kKilled = 3;

/// One mistake: of the driver, the raft core, registers and their core, convergent replicas, or
/// ordered Redis commands.
struct Planted {
  node::Mutant driver = node::Mutant::kNone;
  raft::Mutant core = raft::Mutant::kNone;
  node::registers::Mutant registers = node::registers::Mutant::kNone;
  paxos::Mutant ballots = paxos::Mutant::kNone;
  node::LeaderlessMutant cells = node::LeaderlessMutant::kNone;
  redis::ordered::Mutant ordered = redis::ordered::Mutant::kNone;
  friend bool operator==(const Planted&, const Planted&) = default;
};

struct Case {
  const char* name;
  Planted planted;
  std::uint64_t seeds_max;
  bool (*may_show)(const Plan&) = nullptr;  // other plans are left out
  void (*add_faults)(Plan&) = nullptr;
};

bool HasRegisters(const Plan& plan) { return plan.redis_clients > 0 && plan.lock; }
bool HasLedgers(const Plan& plan) { return plan.redis_clients > 0 && plan.ledgers > 0; }
bool HasCart(const Plan& plan) { return plan.redis_clients > 0 && plan.cart; }
bool Moves(const Plan& plan) { return plan.spares > 0; }
bool MovesRegisters(const Plan& plan) { return Moves(plan) && HasRegisters(plan); }
bool Rots(const Plan& plan) {
  return std::ranges::any_of(plan.faults, [](const auto& f) { return RotsDisk(f.kind); });
}
/// Slow disks, and what loses that which they have not made durable.
bool LosesUnsynced(const Plan& plan) {
  const auto any = [&](auto... kinds) {
    return std::ranges::any_of(plan.faults,
                               [&](const auto& f) { return ((f.kind == kinds) || ...); });
  };
  return (plan.sync_max_us > 4'000 || any(FaultKind::kSlowDisk)) &&
         any(FaultKind::kSyncFailure, FaultKind::kCrashMachine, FaultKind::kPowerOff);
}
bool LosesLog(const Plan& plan) {
  return HasRegisters(plan) && std::ranges::any_of(plan.faults, [](const auto& f) {
           return f.kind == FaultKind::kLoseLog;
         });
}

/// One of three replicas misses the writes before another loses its log. The third, which alone has
/// them, is then cut off.
void IsolateAroundLogLoss(Plan& plan) {
  const FaultEvent loss = *std::ranges::find(plan.faults, FaultKind::kLoseLog, &FaultEvent::kind);
  const Duration at = loss.at + loss.length;
  const auto isolate = [&](std::uint32_t next, Duration from, Duration until) {
    return FaultEvent{.kind = FaultKind::kIsolate,
                      .at = from,
                      .length = std::min(until, plan.safety) - from,
                      .replicas = {(loss.replicas.front() + next) % plan.replicas}};
  };
  if (plan.replicas != 3 || at >= plan.safety) return;
  plan.faults.push_back(isolate(1, at / 2, at));
  plan.faults.push_back(isolate(2, at, at + 5s));
  std::ranges::sort(plan.faults, {}, &FaultEvent::at);
}

/// Ends this process: kKilled at the first seed that fails.
[[noreturn]] void Hunt(const Case& mutant) {
  node::active_mutant = mutant.planted.driver;
  raft::active_mutant = mutant.planted.core;
  node::registers::active_mutant = mutant.planted.registers;
  paxos::active_mutant = mutant.planted.ballots;
  node::active_leaderless_mutant = mutant.planted.cells;
  redis::ordered::active_mutant = mutant.planted.ordered;
  const ClusterFactory factory = EtcdClusterFactory();
  for (std::uint64_t seed = 1; seed <= mutant.seeds_max; ++seed) {
    Plan plan = DrawPlan(seed);
    if (mutant.may_show != nullptr && !mutant.may_show(plan)) continue;
    if (mutant.add_faults != nullptr) mutant.add_faults(plan);
    const RunReport report = RunPlan(plan, factory);
    if (report.ok()) continue;
    std::printf("killed by seed %lu: %s\n", seed, report.explanation.substr(0, 160).c_str());
    std::fflush(stdout);
    std::_Exit(kKilled);
  }
  std::_Exit(kSurvived);
}

/// In a process of its own: an assertion that a mistake trips kills it too.
void CheckKilled(const Case& mutant) {
  std::fflush(stdout);
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) Hunt(mutant);
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  const bool asserted = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
  const bool none = mutant.planted == Planted{};
  const bool killed = asserted || (WIFEXITED(status) && WEXITSTATUS(status) == kKilled);
  EXPECT_EQ(killed, !none) << mutant.name << " after " << mutant.seeds_max << " seeds";
}

class ClusterMutant : public testing::TestWithParam<Case> {};
TEST_P(ClusterMutant, IsKilled) { CheckKilled(GetParam()); }

using node::Mutant;
using Registers = node::registers::Mutant;
using Ballots = paxos::Mutant;
using Cells = node::LeaderlessMutant;
using Ordered = redis::ordered::Mutant;

constexpr auto kNameOf = [](const testing::TestParamInfo<Case>& info) { return info.param.name; };

INSTANTIATE_TEST_SUITE_P(
    Often, ClusterMutant,
    testing::Values(
        Case{"None", {}, 100},
        Case{"AckBeforeDurable", {.driver = Mutant::kAckBeforeDurable}, 5000, LosesUnsynced},
        Case{"ApplyBeforeCommit", {.driver = Mutant::kApplyBeforeCommit}, 1000},
        Case{"ReadBeforeApplied", {.driver = Mutant::kReadBeforeApplied}, 1000},
        Case{"ReadAsDeposedLeader", {.driver = Mutant::kReadAsDeposedLeader}, 2000},
        Case{"ReadIndexOfFollower", {.driver = Mutant::kReadIndexOfFollower}, 1000},
        Case{"ForgetVoteOnCompaction", {.driver = Mutant::kForgetVoteOnCompaction}, 1000},
        Case{"CompactBeforeFlush", {.driver = Mutant::kCompactBeforeFlush}, 1000},
        Case{"InstallWithoutLogReset", {.driver = Mutant::kInstallWithoutLogReset}, 1000},
        Case{"RetryUnknown", {.driver = Mutant::kRetryUnknown}, 2000},
        Case{"RenewAsDeposedLeader", {.driver = Mutant::kRenewAsDeposedLeader}, 2000},
        Case{"R9", {.core = raft::Mutant::R9}, 2000}),
    kNameOf);

// Of what only some plans have. Whole clusters are too quiet for some mistakes, which the tests of
// their rooms find: R12, R13, R23, AckBeforeJournal, AnyEpoch, HalfIsMajority, ReadOfMinority,
// RecallWithoutFloor and VoteAfterLogCut survived about a hundred of such plans, or more.
INSTANTIATE_TEST_SUITE_P(
    Some, ClusterMutant,
    testing::Values(
        Case{"ServeAfterRemoval", {.driver = Mutant::kServeAfterRemoval}, 1000, Moves},
        Case{"R10", {.core = raft::Mutant::R10}, 1000},
        Case{"R22", {.core = raft::Mutant::R22}, 1000, Rots},
        Case{"AcceptNotPersisted", {.ballots = Ballots::kAcceptNotPersisted}, 300, HasRegisters},
        Case{"PromiseForgetsValue", {.ballots = Ballots::kPromiseForgetsValue}, 300, HasRegisters},
        Case{"SkipGap", {.cells = Cells::kSkipGap}, 300, HasCart},
        Case{"GuardNothing", {.ordered = Ordered::kGuardNothing}, 700, HasLedgers},
        Case{"NoBarrier", {.ordered = Ordered::kNoBarrier}, 700, HasLedgers}),
    kNameOf);

// Each node by its own clock: what was set where the clock is behind is gone at once elsewhere.
TEST(ScenarioMutant, OwnClockIsKilled) {
  for (const bool planted : {false, true}) {
    node::active_mutant = planted ? Mutant::kOwnClock : Mutant::kNone;
    EXPECT_EQ(RunExpiry({.wrong = 1, .by = -30s}).empty(), !planted);
  }
  node::active_mutant = Mutant::kNone;
}

// A full disk refuses what adds data and nothing else, tells the truth about it, and is not full
// for good.
TEST(ScenarioMutant, FullDisksAreKilled) {
  for (const Mutant planted : {Mutant::kNone, Mutant::kFullStopsRemovals, Mutant::kDiskStaysFull,
                               Mutant::kRefuseWhatIsPlaced}) {
    node::active_mutant = planted;
    EXPECT_EQ(RunFullDisks(1, 2 << 20).empty(), planted == Mutant::kNone)
        << static_cast<int>(planted);
  }
  node::active_mutant = Mutant::kNone;
}

// Whoever is asked answers with what it has, whatever the connection has seen elsewhere.
TEST(ScenarioMutant, NoSessionIsKilled) {
  using node::RouteMutant;
  for (const bool planted : {false, true}) {
    node::active_route_mutant = planted ? RouteMutant::kNoSession : RouteMutant::kNone;
    std::size_t problems = 0;
    for (std::uint64_t seed = 1; seed <= 10; ++seed) problems += RunSession(seed).size();
    problems += RunReadAtLaggingReplica(1).size();
    EXPECT_EQ(problems > 0, planted);
  }
  node::active_route_mutant = RouteMutant::kNone;
}

TEST(ScenarioMutant, WaitForSilentIsKilled) {
  using node::RouteMutant;
  for (const bool planted : {false, true}) {
    node::active_route_mutant = planted ? RouteMutant::kWaitForSilent : RouteMutant::kNone;
    std::size_t problems = 0;
    for (std::uint64_t seed = 1; seed <= 5; ++seed) problems += RunSilentNode(seed).size();
    EXPECT_EQ(problems > 0, planted);
  }
  node::active_route_mutant = RouteMutant::kNone;
}

TEST(ScenarioMutant, MakeWhatIsLateIsKilled) {
  using node::RouteMutant;
  for (const bool planted : {false, true}) {
    node::active_route_mutant = planted ? RouteMutant::kMakeWhatIsLate : RouteMutant::kNone;
    std::size_t problems = 0;
    for (std::uint64_t seed = 1; seed <= 10; ++seed) problems += RunLateWrites(seed).size();
    EXPECT_EQ(problems > 0, planted);
  }
  node::active_route_mutant = RouteMutant::kNone;
}

// Two who wait take the same element.
TEST(ScenarioMutant, GuardNothingIsKilled) {
  for (const bool planted : {false, true}) {
    redis::ordered::active_mutant = planted ? Ordered::kGuardNothing : Ordered::kNone;
    EXPECT_EQ(RunQueue(1).empty(), !planted);
  }
  redis::ordered::active_mutant = Ordered::kNone;
}

// These need a pause or a crash within a few milliseconds: minutes of search, in make test-long.
class RareClusterMutant : public ClusterMutant {};
TEST_P(RareClusterMutant, IsKilled) { CheckKilled(GetParam()); }
INSTANTIATE_TEST_SUITE_P(
    Rare, RareClusterMutant,
    testing::Values(
        Case{"NoneAfterLogCut", {}, 3000, LosesLog, IsolateAroundLogLoss},
        Case{"AnswerAfterLogCut",
             {.registers = Registers::kAnswerAfterLogCut},
             50000,
             LosesLog,
             IsolateAroundLogLoss},
        // A leader notices a member that lost what it had
        // acknowledged and sends it again: now the leader must
        // die, too, before it has. raft_mutants_test finds it.
        Case{"R6", {.core = raft::Mutant::R6}, 5000}, Case{"R1", {.core = raft::Mutant::R1}, 5000},
        Case{"SendBeforePersist", {.driver = Mutant::kSendBeforePersist}, 5000, LosesUnsynced},
        // The room's own histories find these at once.
        Case{"NoSweep", {.registers = Registers::kNoSweep}, 8000, MovesRegisters},
        Case{"ReplyBeforeDurable",
             {.registers = Registers::kReplyBeforeDurable},
             5000,
             HasRegisters}),
    kNameOf);

}  // namespace
}  // namespace coterie::sim
