#include "verify/workloads/log.h"

#include <gtest/gtest.h>
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>
#include "check/log.h"
#include "runtime/scope.h"
#include "verify/testing/simulated_run.h"

namespace coterie::verify {
namespace {

constexpr LogFeatures kLogOfBatches{.reads = true};
constexpr LogFeatures kLogOfTransactions{.transactions = true, .aborts = true, .reads = true};
constexpr LogFeatures kLogOfEvents{
    .transactions = true, .conditions = true, .reads = true, .global_log = true};

/// Logs in memory, with latency, failures and writes that take effect after they have timed out.
/// It plants one anomaly of the kind `plant`, at a random time.
class MemoryLogs final : public Driver {
 public:
  MemoryLogs(runtime::World& world, bool markers, std::string_view plant)
      : world_(world),
        random_(world.random()),
        markers_(markers),
        plant_(plant),
        plant_at_(world.Now() + (1ms * random_.Between(1000, 27000))) {}

  Task<Status> SetUp() override { co_return Ok(); }
  Task<Status> TearDown() override { co_return Ok(); }
  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t /*endpoint*/,
                                                    std::size_t /*client*/) override {
    co_return std::make_unique<Session>(*this);
  }

 private:
  using Log = std::vector<std::optional<std::int64_t>>;  // nullopt: a marker or an aborted record
  static constexpr std::int64_t kPageSize = 100;

  struct Session final : Connection {
    explicit Session(MemoryLogs& owner) : logs(owner) {}
    Task<Status> Execute(check::Call* call) override { return logs.Execute(call); }
    MemoryLogs& logs;
  };

  bool Plants(std::string_view kind) {
    if (plant_ != kind || world_.Now() < plant_at_) return false;
    plant_ = "";
    return true;
  }

  Task<Status> Execute(check::Call* call) {
    co_await runtime::Sleep(world_.executor(), 100us * random_.Between(1, 30));
    if (random_.Chance(0.03)) co_return Fail(ErrorCode::kNoLeader);
    if (random_.Chance(0.03)) {
      if (call->writes && random_.Chance(0.7)) late_.Spawn(SendLate(*call));
      co_return FailUnknown(ErrorCode::kTimedOut);
    }
    Status done = call->writes ? Send(*call, /*acknowledged=*/true) : Poll(call->actions.front());
    co_await runtime::Sleep(world_.executor(), 100us * random_.Between(1, 30));
    co_return done;
  }

  Task<void> SendLate(check::Call call) {
    co_await runtime::Sleep(world_.executor(), 1ms * random_.Between(0, 500));
    std::ignore = Send(call, /*acknowledged=*/false);
  }

  Status Send(check::Call& call, bool acknowledged) {
    const auto plants = [&](std::string_view kind) { return acknowledged && Plants(kind); };
    const auto conflicts = [this](const check::Action& action) {
      return !action.positions.empty() && action.positions.front() != std::ssize(logs_[action.key]);
    };
    if (std::ranges::any_of(call.actions, conflicts) && !plants("condition")) {
      call.rejected = true;
      return Fail(ErrorCode::kWrongRevision);
    }
    call.rejected = call.actions.back().f == check::kLogAbort;
    const bool commits = !call.rejected || plants("aborted");
    auto before =
        plant_ == "lost" && commits && plants("lost") ? std::optional(logs_) : std::nullopt;
    for (check::Action& action : call.actions) {
      if (action.f != check::kLogSend) continue;
      Log& log = logs_[action.key];
      action.position = std::ssize(log);
      const bool torn = commits && &action != &call.actions.front() && plants("partial");
      log.push_back(commits && !torn ? action.value : std::nullopt);
      if (commits && plants("duplicate")) log.push_back(action.value);
      if (plants("phantom")) log.emplace_back(check::kForeignValue);
    }
    Log& log = logs_[call.actions.front().key];
    if (commits && log.size() > 1 && log[log.size() - 2] && plants("reordered"))
      std::swap(log.back(), log[log.size() - 2]);
    if (markers_ || plants("gap")) log.emplace_back();
    if (before) logs_ = std::move(*before);
    if (call.rejected) return Fail(ErrorCode::kContended);
    return Ok();
  }

  Status Poll(check::Action& poll) {
    const Log& log = logs_[poll.key];
    const std::int64_t from = poll.position.value_or(0);
    std::int64_t end = std::ssize(log);
    if (poll.f == check::kLogPoll) end -= plant_ == "stalled" ? end : random_.Between(0, 5);
    // It must lag by more than the writes that may still be unacknowledged.
    if (poll.f == check::kLogRead && end > from + 20 && Plants("stale")) end = from;
    if (end > from + kPageSize) poll.f = check::kLogPoll;
    end = std::clamp(end, from, from + kPageSize);
    for (std::int64_t offset = from; offset < end; ++offset) {
      const auto& record = log[static_cast<std::size_t>(offset)];
      if (!record || Plants("skipped")) continue;
      poll.positions.push_back(offset);
      poll.values.push_back(*record);
    }
    if (poll.values.size() > 1 && poll.values[0] != poll.values[1] && Plants("divergent"))
      std::swap(poll.values[0], poll.values[1]);
    poll.value = end;
    return Ok();
  }

  runtime::World& world_;
  Random& random_;
  const bool markers_;
  std::string_view plant_;
  const Instant plant_at_;
  std::map<std::string, Log> logs_;
  runtime::Scope late_;
};

testing::WorkloadFactory SimulatedLogs(LogFeatures features, std::string_view plant = "") {
  return [=](runtime::World& world) {
    return Workload{
        .model = {"log", std::string(features.aborts ? check::kLogOrdered : check::kLogGapless)},
        .driver = std::make_unique<MemoryLogs>(world, features.aborts, plant),
        .generator = NewLogGenerator(features)};
  };
}

struct LogClaims {
  LogFeatures features;
  std::vector<std::string_view> kinds;
};

class LogWorkload : public ::testing::TestWithParam<LogClaims> {};

TEST_P(LogWorkload, FindsEachAnomaly) {
  const auto& [features, kinds] = GetParam();
  EXPECT_EQ(testing::SimulateRun(1, SimulatedLogs(features)).answer(), check::Answer::kOk);
  for (const std::string_view kind : kinds) {
    const check::Findings findings = testing::SimulateRun(1, SimulatedLogs(features, kind));
    EXPECT_GT(std::ranges::count(findings.anomalies, kind, &check::Anomaly::kind), 0) << kind;
  }
}

TEST_P(LogWorkload, LongFindsEachAnomalyInNineteenOfTwentyRuns) {
  for (const std::string_view kind : GetParam().kinds)
    testing::ExpectFound(kind, SimulatedLogs(GetParam().features, kind));
}

TEST_P(LogWorkload, LongRaisesNoFalseAlarm) {
  testing::ExpectNoFalseAlarm(SimulatedLogs(GetParam().features));
}

INSTANTIATE_TEST_SUITE_P(Verify, LogWorkload,
                         ::testing::Values(LogClaims{kLogOfBatches,
                                                     {"lost", "duplicate", "reordered", "stale",
                                                      "skipped", "divergent", "gap", "phantom"}},
                                           LogClaims{kLogOfTransactions,
                                                     {"lost", "duplicate", "reordered", "stale",
                                                      "aborted", "partial"}},
                                           LogClaims{kLogOfEvents,
                                                     {"lost", "duplicate", "reordered", "stale",
                                                      "partial", "condition"}}));

TEST(LogSubscriptions, OneThatStallsLeavesTheRunUndecided) {
  constexpr LogFeatures kFeatures{.conditions = true, .reads = true, .subscriptions = true};
  EXPECT_EQ(testing::SimulateRun(1, SimulatedLogs(kFeatures)).answer(), check::Answer::kOk);
  const check::Findings stalled = testing::SimulateRun(1, SimulatedLogs(kFeatures, "stalled"));
  EXPECT_TRUE(stalled.undecided.ends_with("no poll received it.")) << stalled.undecided;
}

}  // namespace
}  // namespace coterie::verify
