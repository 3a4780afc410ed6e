// Small traces for the checkers of locks, leases and watches, and a large one for each.
#include <gtest/gtest.h>
#include <algorithm>
#include <string>
#include <utility>
#include <vector>
#include "check/leases.h"
#include "check/locks.h"
#include "check/watches.h"

namespace coterie::check {
namespace {

using enum WatchDelivery;

/// Builds a trace whose calls each take one millisecond.
class CoordinationTrace {
 public:
  Call& Add(std::int64_t ms, Action action) {
    return trace.emplace_back(Call{.actions = {std::move(action)},
                                   .invoke_ns = ms * 1'000'000,
                                   .return_ns = (ms + 1) * 1'000'000,
                                   .outcome = Call::Outcome::kOk});
  }
  void Grant(std::int64_t ms, std::int64_t lease) { Add(ms, {"grant", "", lease, 2000}); }
  Call& Finds(std::int64_t ms, const char* f, std::int64_t lease) {
    return Add(ms, {f, "k", lease, {}, {lease}});
  }
  Call& Misses(std::int64_t ms, const char* f, std::int64_t lease) {
    return Add(ms, {f, "k", lease});
  }
  Call& Acquire(std::int64_t ms, std::int64_t lease, std::int64_t token) {
    return Add(ms, {"acquire", "k", lease, token});
  }
  /// Each value has itself as its revision.
  Call& Put(std::int64_t ms, std::int64_t value) { return Add(ms, {"put", "k", value, value}); }
  Call& Watch(std::int64_t ms, std::int64_t after, std::int64_t upto,
              const std::vector<std::int64_t>& values) {
    Call& call = Add(ms, {"watch", "k", after, upto, values, values});
    call.final = true;
    return call;
  }

  std::string Locks() const { return Summary(CheckLocks(trace, Never)); }
  std::string Leases() const { return Summary(CheckLeases(trace, Never)); }
  std::string Watches(WatchDelivery delivery) const {
    return Summary(CheckWatches(trace, delivery, Never));
  }

  Trace trace;

 private:
  static bool Never() { return false; }
  static std::string Summary(const Findings& findings) {
    if (!findings.anomalies.empty()) return findings.anomalies[0].kind;
    return findings.undecided.empty() ? "valid" : "undecided";
  }
};

CoordinationTrace LockHeldFrom10() {
  CoordinationTrace t;
  t.Grant(0, 1);
  t.Grant(5, 2);
  t.Acquire(10, 1, 7);
  return t;
}

TEST(LockChecker, AHandoverIsValidOnlyWithContentionAndAFinalAcquisition) {
  CoordinationTrace t = LockHeldFrom10();
  t.Acquire(20, 2, 8).return_ns = 60'000'000;
  t.Finds(50, "release", 1).outcome = Call::Outcome::kUnknown;
  EXPECT_EQ(t.Locks(), "undecided");
  t.trace[3].final = true;
  EXPECT_EQ(t.Locks(), "valid");
  t.trace[3].invoke_ns = 55'000'000;
  EXPECT_EQ(t.Locks(), "undecided");
  t.trace[3].actions[0].position = 7;
  EXPECT_EQ(t.Locks(), "fencing-token");
}

TEST(LockChecker, ALockIsExclusiveUntilItsTtlHasPassed) {
  for (const auto& [ms, verdict] : {std::pair(1500, "two-holders"), std::pair(2000, "undecided")}) {
    CoordinationTrace taken = LockHeldFrom10();
    taken.Grant(1400, 3);
    taken.Acquire(ms, 3, 8);
    EXPECT_EQ(taken.Locks(), verdict);
    CoordinationTrace lost = LockHeldFrom10();
    lost.Misses(ms, "release", 1);
    EXPECT_EQ(lost.Locks(), ms < 2000 ? "lost" : "undecided");
  }
}

CoordinationTrace LeaseAliveAt1500() {
  CoordinationTrace t;
  t.Grant(0, 1);
  t.Finds(10, "attach", 1);
  t.Finds(1500, "read", 1);
  return t;
}

TEST(LeaseChecker, OnlyAnAcknowledgedRenewalExtendsTheGuarantee) {
  CoordinationTrace t = LeaseAliveAt1500();
  EXPECT_EQ(t.Leases(), "undecided");
  t.Finds(1600, "renew", 1);
  t.Misses(2100, "read", 1);
  EXPECT_EQ(t.Leases(), "early-expiry");
  t.trace[3].outcome = Call::Outcome::kUnknown;
  EXPECT_EQ(t.Leases(), "valid");
  t.Finds(2200, "read", 1);
  EXPECT_EQ(t.Leases(), "stale");
}

TEST(LeaseChecker, ARevocationOfUnknownOutcomeAllowsBothResults) {
  CoordinationTrace t = LeaseAliveAt1500();
  t.Misses(1510, "revoke", 1).outcome = Call::Outcome::kUnknown;
  t.Finds(1520, "read", 1);
  t.Misses(1530, "read", 1);
  EXPECT_EQ(t.Leases(), "undecided");
  t.trace[3].outcome = Call::Outcome::kFailed;
  EXPECT_EQ(t.Leases(), "early-expiry");
  t.trace[3].outcome = Call::Outcome::kOk;
  EXPECT_EQ(t.Leases(), "stale");
}

TEST(LeaseChecker, OnlyServiceAfterTheFaultsMakesAnExpiryLate) {
  CoordinationTrace t = LeaseAliveAt1500();
  for (int second = 2; second < 30; ++second) t.Finds(second * 1000L, "read", 1);
  t.Finds(30'000, "read", 1).final = true;
  t.Finds(90'000, "read", 1).final = true;
  EXPECT_EQ(t.Leases(), "undecided");
  for (int second = 91; second < 105; ++second) t.Finds(second * 1000L, "read", 1).final = true;
  EXPECT_EQ(t.Leases(), "late-expiry");
}

CoordinationTrace ThreePutsToWatch() {
  CoordinationTrace t;
  for (std::int64_t value = 1; value <= 3; ++value) t.Put(10 * value, value);
  return t;
}

TEST(WatchChecker, EventsArriveOnceAndInOrder) {
  const std::vector<std::pair<std::vector<std::int64_t>, std::string>> cases{
      {{2, 3}, "valid"},        {{3}, "lost"},          {{3, 2}, "reordered"},
      {{1, 2, 3}, "duplicate"}, {{2, 3, 4}, "phantom"}, {{2}, "undecided"}};
  for (const auto& [values, verdict] : cases) {
    for (const std::uint64_t process : {0U, 1U}) {
      CoordinationTrace t = ThreePutsToWatch();
      t.Watch(40, 0, 1, {1});
      t.Watch(50, 1, std::ranges::max(values), values).process = process;
      EXPECT_EQ(t.Watches(kEvents), verdict);
    }
  }
}

TEST(WatchChecker, AStateIsCompleteAndCurrent) {
  CoordinationTrace t = ThreePutsToWatch();
  t.Watch(40, 3, 3, {1, 2, 3});
  EXPECT_EQ(t.Watches(kStates), "valid");
  const auto with = [t](std::int64_t after, std::int64_t upto,
                        const std::vector<std::int64_t>& values) {
    CoordinationTrace longer = t;
    longer.Watch(50, after, upto, values);
    return longer.Watches(kStates);
  };
  EXPECT_EQ(with(0, 3, {2, 3}), "lost");
  EXPECT_EQ(with(0, 2, {1, 2}), "stale");
  EXPECT_EQ(with(3, 2, {1, 2, 3}), "reordered");
}

TEST(WatchChecker, APutOfUnknownOutcomeCountsOnceItIsSeen) {
  CoordinationTrace t = ThreePutsToWatch();
  t.trace[1].outcome = Call::Outcome::kUnknown;
  t.Watch(40, 0, 3, {1, 3});
  EXPECT_EQ(t.Watches(kEvents), "valid");
  t.Watch(50, 0, 3, {1, 2, 3}).process = 1;
  EXPECT_EQ(t.Watches(kEvents), "lost");
  t.trace[1].outcome = Call::Outcome::kFailed;
  EXPECT_EQ(t.Watches(kEvents), "phantom");
}

TEST(WatchChecker, RevisionsFollowRealTime) {
  CoordinationTrace t;
  t.Put(10, 2);
  t.Put(20, 1);
  t.Watch(30, 0, 2, {1, 2});
  EXPECT_EQ(t.Watches(kEvents), "reordered");
}

TEST(CoordinationCheckers, MalformedTracesAreNeverValid) {
  const std::vector<Action> actions{{},
                                    {"put", "k"},
                                    {"watch", "k", INT64_MAX, INT64_MAX, {1}},
                                    {"grant", "", INT64_MIN, INT64_MAX},
                                    {"release", "k", 1}};
  for (const Action& action : actions) {
    CoordinationTrace t;
    t.Add(0, action).invoke_ns = INT64_MAX;
    for (int round = 0; round < 2; ++round) {
      EXPECT_EQ(t.Locks(), "undecided");
      EXPECT_EQ(t.Leases(), "undecided");
      EXPECT_EQ(t.Watches(kEvents), "undecided");
      t.trace.emplace_back();
    }
  }
}

TEST(CoordinationCheckersLong, AMillionCallsOfLocks) {
  CoordinationTrace t;
  for (std::int64_t lease = 1; lease <= 250'000; ++lease) {
    t.Grant((lease * 20) - 15, lease);
    Call& acquire = t.Acquire((lease * 20) - 13, lease, lease);
    acquire.return_ns = lease * 20'000'000;
    acquire.final = true;
    t.Finds((lease * 20) + 10, "release", lease);
    t.Misses((lease * 20) + 12, "revoke", lease);
  }
  EXPECT_EQ(t.Locks(), "valid");
}

TEST(CoordinationCheckersLong, AMillionCallsOfLeases) {
  CoordinationTrace t;
  for (std::int64_t lease = 1; lease <= 250'000; ++lease) {
    t.Grant(lease * 3000, lease);
    t.Finds((lease * 3000) + 10, "attach", lease);
    t.Finds((lease * 3000) + 1500, "read", lease);
    t.Misses((lease * 3000) + 2100, "read", lease);
  }
  EXPECT_EQ(t.Leases(), "valid");
}

TEST(CoordinationCheckersLong, AMillionCallsOfWatches) {
  CoordinationTrace t;
  for (std::int64_t value = 1; value <= 250'000; ++value) {
    t.Put(value * 10, value);
    for (std::uint64_t process = 1; process <= 3; ++process)
      t.Watch((value * 10) + 2, value - 1, value, {value}).process = process;
  }
  EXPECT_EQ(t.Watches(kEvents), "valid");
}

}  // namespace
}  // namespace coterie::check
