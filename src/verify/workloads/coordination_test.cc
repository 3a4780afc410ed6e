// The lock, lease and watch workloads against a server in memory, with and without an anomaly.
#include <gtest/gtest.h>
#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>
#include "runtime/sync.h"
#include "verify/testing/simulated_run.h"
#include "verify/workloads/leases.h"
#include "verify/workloads/locks.h"
#include "verify/workloads/watches.h"

namespace coterie::verify {
namespace {

using check::WatchDelivery;

enum class CoordinationBug : std::uint8_t {
  kNone,
  kGrantsHeldLock,
  kRepeatsToken,
  kForgetsLock,
  kFreesAbandonedLockEarly,
  kExpiresEarly,
  kDropsRenewal,
  kNeverExpires,
  kDropsRevocation,
  kShowsDeletedKey,
  kDropsPut,
  kDropsEvent,
  kRepeatsEvent,
  kSwapsEvents,
  kResumesTooEarly,
  kInventsEvent,
  kShowsOldState,
  kLowersIndex,
};

/// Its bug shows once. Without a bug, requests fail, take effect late and outlast their leases.
class CoordinationServer final : public Driver {
 public:
  CoordinationServer(runtime::World& world, CoordinationBug bug, WatchDelivery delivery)
      : world_(world),
        bug_(bug),
        delivery_(delivery),
        bug_at_(world.Now() + (1ms * world.random().Between(2000, 25'000))),
        changed_(world.executor()) {}

  Task<Status> SetUp() override { co_return Ok(); }
  Task<Status> TearDown() override { co_return Ok(); }
  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t /*endpoint*/,
                                                    std::size_t /*client*/) override {
    co_return std::make_unique<Session>(*this);
  }

 private:
  using enum CoordinationBug;
  using Change = std::pair<std::int64_t, std::int64_t>;  // a revision and a value

  struct Session final : Connection {
    explicit Session(CoordinationServer& owner) : server(owner) {}
    Task<Status> Execute(check::Call* call) override { return server.Serve(call, this); }
    CoordinationServer& server;
    std::optional<std::int64_t> streamed;  // the revision that its stream has reached
  };
  struct Lease {
    Instant end{};
    bool attached = false;
  };

  bool Strikes(CoordinationBug bug) {
    if (bug != bug_ || world_.Now() < bug_at_) return false;
    bug_at_ = Instant::max();
    return true;
  }
  bool Faults() { return bug_ == kNone && world_.random().Chance(0.01); }
  Task<void> Delay() {
    const std::int64_t us_max = Faults() ? 3'000'000 : 4000;
    co_await runtime::Sleep(world_.executor(), 1us * world_.random().Between(100, us_max));
  }
  bool Alive(std::int64_t lease) { return leases_[lease].end > world_.Now(); }

  Task<Status> Serve(check::Call* call, Session* session) {
    if (Faults()) co_return Fail(ErrorCode::kNoLeader, "refused");
    if (call->writes && Faults()) {
      late_.Spawn(ApplyLate(*call));
      co_return FailUnknown(ErrorCode::kTimedOut, "timed out");
    }
    co_await Delay();
    const Status done = co_await Apply(call, session);
    co_await Delay();
    co_return done;
  }

  Task<void> ApplyLate(check::Call call) {
    co_await runtime::Sleep(world_.executor(), 1ms * world_.random().Between(0, 4000));
    if (world_.random().Chance(0.7)) std::ignore = co_await Apply(&call, nullptr);
  }

  Task<Status> Apply(check::Call* call, Session* session) {
    check::Action& action = call->actions[0];
    const std::int64_t value = action.value.value_or(0);
    if (action.f == "acquire") co_return co_await Acquire(call);
    if (action.f == "watch") {
      co_await Watch(&action, session);
    } else if (action.f == "put") {
      action.position = ++revision_;
      if (!Strikes(kDropsPut)) changes_[action.key].emplace_back(revision_, value);
      changed_.NotifyAll();
    } else if (ApplyToLease(action)) {
      action.values = {value};
    }
    co_return Ok();
  }

  /// Returns whether the lease, its key or its lock was there.
  bool ApplyToLease(check::Action& action) {
    const std::int64_t number = action.value.value_or(0);
    Lease& lease = leases_[number];
    const Instant end = world_.Now() + kVerifyLeaseTtl;
    if (action.f == "grant") {
      lease.end = Strikes(kExpiresEarly) ? end - (kVerifyLeaseTtl * 3 / 5) : end;
      action.position = kVerifyLeaseTtl / 1ms;
      return false;
    }
    if (action.f == "revoke") {
      if (!Alive(number) || !Strikes(kDropsRevocation)) lease = {world_.Now(), false};
      return false;
    }
    if (action.f == "read" && !Alive(number)) {
      if (lease.attached && Strikes(kNeverExpires)) lease.end = Instant::max();
      return Alive(number) || (!std::exchange(lease.attached, false) && Strikes(kShowsDeletedKey));
    }
    if (!Alive(number)) return false;
    if (action.f == "attach") lease.attached = true;
    if (action.f == "renew" && !Strikes(kDropsRenewal)) lease.end = end;
    if (action.f != "release") return lease.attached;
    if (holders_[action.key] != number) return false;
    holders_[action.key] = 0;
    changed_.NotifyAll();
    return true;
  }

  Task<Status> Acquire(check::Call* call) {
    check::Action& action = call->actions[0];
    const std::int64_t lease = action.value.value_or(0);
    const bool abandoned = action.key == "abandoned";
    for (const Instant deadline = world_.Now() + kVerifyLockWait; Alive(holders_[action.key]);) {
      // The holder must not have sent its release yet, or the history would be legal.
      if (world_.Now() - acquired_[action.key] < 30ms && Strikes(kGrantsHeldLock)) break;
      if (abandoned && world_.Now() - acquired_[action.key] < 500ms &&
          Strikes(kFreesAbandonedLockEarly))
        break;
      call->rejected = world_.Now() >= deadline;
      if (call->rejected) co_return Fail(ErrorCode::kLocked, "held");
      co_await changed_.WaitUntil(std::min(deadline, leases_[holders_[action.key]].end));
    }
    if (!Alive(lease)) co_return Fail(ErrorCode::kLeaseNotFound, "expired");
    holders_[action.key] = !abandoned && Strikes(kForgetsLock) ? 0 : lease;
    acquired_[action.key] = world_.Now();
    action.position = Strikes(kRepeatsToken) ? tokens_[action.key] : ++tokens_[action.key];
    co_return Ok();
  }

  Task<void> Watch(check::Action* action, Session* session) {
    const std::vector<Change>& changes = changes_[action->key];
    const bool events = delivery_ == WatchDelivery::kEvents;
    const std::int64_t cursor = action->value.value_or(0);
    std::int64_t after = events ? session->streamed.value_or(cursor) : cursor;
    if (!session->streamed && cursor > 0 && Strikes(kResumesTooEarly)) --after;
    const Instant deadline = world_.Now() + kVerifyWatchWait;
    while ((changes.empty() || changes.back().first <= after) && world_.Now() < deadline)
      co_await changed_.WaitUntil(deadline);
    const auto first = std::ranges::upper_bound(changes, events ? after : 0, {}, &Change::first);
    std::vector<Change> sent(first, changes.end());
    session->streamed = sent.empty() ? after : sent.back().first;
    action->position = events ? cursor : revision_;
    Damage(sent, *action);
    for (const auto& [revision, value] : sent) {
      action->values.push_back(value);
      action->positions.push_back(revision);
      if (events) action->position = std::max(action->position.value_or(0), revision);
    }
  }

  void Damage(std::vector<Change>& sent, check::Action& watch) {
    if (sent.empty()) return;
    if (sent.size() > 1 && Strikes(kSwapsEvents)) std::swap(sent[0], sent[1]);
    if (Strikes(kRepeatsEvent)) sent.push_back(sent.back());
    if (Strikes(kInventsEvent)) sent.back().second = check::kForeignValue;
    if (watch.value > 1 && Strikes(kLowersIndex)) watch.position = watch.value.value_or(0) - 1;
    if (sent.size() > 8 && watch.value == 0 && Strikes(kShowsOldState)) {
      sent.resize(1);
      watch.position = sent[0].first;
    }
    if (Strikes(kDropsEvent)) sent.pop_back();
  }

  runtime::World& world_;
  const CoordinationBug bug_;
  const WatchDelivery delivery_;
  Instant bug_at_;
  runtime::Notification changed_;
  std::map<std::int64_t, Lease> leases_;
  std::map<std::string, std::int64_t> holders_;
  std::map<std::string, std::int64_t> tokens_;
  std::map<std::string, Instant> acquired_;
  std::map<std::string, std::vector<Change>> changes_;
  std::int64_t revision_ = 0;
  runtime::Scope late_;
};

using enum CoordinationBug;

testing::WorkloadFactory SimulatedLeases(Workload (*create)(std::unique_ptr<Driver>),
                                         CoordinationBug bug) {
  return [=](runtime::World& world) {
    return create(std::make_unique<CoordinationServer>(world, bug, WatchDelivery::kEvents));
  };
}

testing::WorkloadFactory SimulatedWatches(WatchDelivery delivery, CoordinationBug bug) {
  return [=](runtime::World& world) {
    return WatchWorkload(std::make_unique<CoordinationServer>(world, bug, delivery), delivery);
  };
}

std::vector<testing::WorkloadFactory> CorrectCoordination() {
  return {SimulatedLeases(LockWorkload, kNone), SimulatedLeases(LeaseWorkload, kNone),
          SimulatedWatches(WatchDelivery::kEvents, kNone),
          SimulatedWatches(WatchDelivery::kStates, kNone)};
}

std::vector<std::pair<std::string_view, testing::WorkloadFactory>> BrokenCoordination() {
  using enum WatchDelivery;
  return {{"two-holders", SimulatedLeases(LockWorkload, kGrantsHeldLock)},
          {"two-holders", SimulatedLeases(LockWorkload, kFreesAbandonedLockEarly)},
          {"fencing-token", SimulatedLeases(LockWorkload, kRepeatsToken)},
          {"lost", SimulatedLeases(LockWorkload, kForgetsLock)},
          {"early-expiry", SimulatedLeases(LeaseWorkload, kExpiresEarly)},
          {"early-expiry", SimulatedLeases(LeaseWorkload, kDropsRenewal)},
          {"late-expiry", SimulatedLeases(LeaseWorkload, kNeverExpires)},
          {"stale", SimulatedLeases(LeaseWorkload, kDropsRevocation)},
          {"stale", SimulatedLeases(LeaseWorkload, kShowsDeletedKey)},
          {"lost", SimulatedWatches(kEvents, kDropsPut)},
          {"lost", SimulatedWatches(kEvents, kDropsEvent)},
          {"duplicate", SimulatedWatches(kEvents, kRepeatsEvent)},
          {"duplicate", SimulatedWatches(kEvents, kResumesTooEarly)},
          {"reordered", SimulatedWatches(kEvents, kSwapsEvents)},
          {"phantom", SimulatedWatches(kEvents, kInventsEvent)},
          {"lost", SimulatedWatches(kStates, kDropsPut)},
          {"lost", SimulatedWatches(kStates, kDropsEvent)},
          {"duplicate", SimulatedWatches(kStates, kRepeatsEvent)},
          {"stale", SimulatedWatches(kStates, kShowsOldState)},
          {"reordered", SimulatedWatches(kStates, kLowersIndex)}};
}

TEST(Coordination, ACorrectServerIsValid) {
  for (const auto& create : CorrectCoordination()) {
    const check::Findings findings = testing::SimulateRun(1, create);
    EXPECT_EQ(findings.answer(), check::Answer::kOk) << findings.undecided;
  }
}

TEST(Coordination, EachBugIsFound) {
  for (const auto& [kind, create] : BrokenCoordination()) {
    const check::Findings findings = testing::SimulateRun(1, create);
    EXPECT_GT(std::ranges::count(findings.anomalies, kind, &check::Anomaly::kind), 0) << kind;
  }
}

TEST(CoordinationLong, NoFalseAlarm) {
  for (const auto& create : CorrectCoordination()) testing::ExpectNoFalseAlarm(create);
}

TEST(CoordinationLong, EachBugIsFoundIn19Of20Runs) {
  std::size_t number = 0;
  for (const auto& [kind, create] : BrokenCoordination()) {
    SCOPED_TRACE(number++);
    testing::ExpectFound(kind, create);
  }
}

}  // namespace
}  // namespace coterie::verify
