#include "sql/state/activity/deadlock_detector.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "sql/state/activity/monitor.h"
#include "sql/state/activity/wait_graph.h"
#include "sql/state/lock_wait.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

// A session with a longer deadlock_timeout may have to pass a queue for one with a shorter.
constexpr Duration kFirstDeadlockSearchMax = 1s;
constexpr Duration kDeadlockSearchPauseMin = 250ms, kDeadlockSearchPauseMax = 5s;
// A shard names a request's blockers every 200 ms, plus the time of the messages.
constexpr Duration kDeadlockConfirmPause = 250ms;
constexpr int kDeadlockConfirmAttempts = 20;

Task<activity::Report> SurveyLockWaiters(Monitor* monitor) {
  activity::Request request;
  request.set_sessions(true);
  request.set_only_waiting(true);
  activity::Report report = co_await monitor->AskCluster(std::move(request));
  auto& all = *report.mutable_sessions();
  std::sort(all.pointer_begin(), all.pointer_end(),
            [](const auto* a, const auto* b) { return a->process() < b->process(); });
  co_return report;
}

/// Null: that wait began after the report.
const activity::Session* FindSameWait(const activity::Report& report,
                                      const activity::Session& waiter) {
  const auto found =
      std::partition_point(report.sessions().begin(), report.sessions().end(),
                           [&](const auto& one) { return one.process() < waiter.process(); });
  const bool is_same = found != report.sessions().end() && found->process() == waiter.process() &&
                       found->wait_id() == waiter.wait_id();
  return is_same ? &*found : nullptr;
}

std::string DescribeWaitCycle(const activity::Report& report, const std::vector<int>& cycle) {
  std::string text;
  for (std::size_t i = 0; i < cycle.size(); ++i) {
    const activity::Session& waiter = report.sessions(cycle[i]);
    const activity::Lock& lock = *AwaitedLockOf(waiter);
    std::string what(kAdvisoryLockInDetail);
    if (lock.kind() == activity::Lock::CATALOG) what = "a lock on the catalog";
    if (lock.kind() == activity::Lock::RELATION) what = fmt::format("relation {}", lock.relation());
    if (lock.kind() == activity::Lock::ROW)
      what = fmt::format("a row of relation {}", lock.relation());
    text += fmt::format("{}Process {} waits for {}; blocked by process {}.", i == 0 ? "" : "\n",
                        waiter.process(), what,
                        report.sessions(cycle[(i + 1) % cycle.size()]).process());
  }
  return text;
}

}  // namespace

// The session that breaks a cycle has usually not waited for long, so old waiters search rarely.
void DeadlockDetector::NoteWait(Instant since, Duration deadlock_timeout) {
  const Duration waited = world_.Now() - since;
  const Duration pause =
      std::clamp<Duration>(waited / 4, kDeadlockSearchPauseMin, kDeadlockSearchPauseMax);
  if (waited < std::min(deadlock_timeout, kFirstDeadlockSearchMax) || !scope_.empty() ||
      world_.Now() < searched_ + pause) {
    return;
  }
  searched_ = world_.Now();
  scope_.Spawn(Search());
}

// A survey is no snapshot. A cycle is real if its sessions were in the same waits during an earlier
// survey, since a waiter releases nothing, and if the shards have named their blockers again.
Task<void> DeadlockDetector::Search() {
  const auto own_deadlocks = [this](const activity::Report& report) {
    std::vector<WaitGraph::Deadlock> found = WaitGraph(report).FindDeadlocks();
    std::erase_if(found, [&](const WaitGraph::Deadlock& one) {
      return !monitor_.HasProcess(report.sessions(one.cycle.front()).process()) ||
             one.due >
                 TimestampNow(world_) + (kDeadlockConfirmPause / std::chrono::microseconds(1));
    });
    return found;
  };
  const activity::Report first = co_await SurveyLockWaiters(&monitor_);
  bool in_doubt = !own_deadlocks(first).empty();
  for (int attempt = 0; in_doubt && attempt < kDeadlockConfirmAttempts; ++attempt) {
    co_await runtime::Sleep(world_.executor(), kDeadlockConfirmPause);
    const activity::Report report = co_await SurveyLockWaiters(&monitor_);
    const auto before = [&](int one) { return FindSameWait(first, report.sessions(one)); };
    const auto is_stale = [&](int one) {
      const std::uint64_t reports = report.sessions(one).blocker_reports();
      return reports != 0 && reports == before(one)->blocker_reports();
    };
    in_doubt = false;
    for (const WaitGraph::Deadlock& deadlock : own_deadlocks(report)) {
      if (std::ranges::count(deadlock.cycle, nullptr, before) > 0) continue;
      if (std::ranges::any_of(deadlock.cycle, is_stale)) {
        in_doubt = true;
        continue;
      }
      const activity::Session& chosen = report.sessions(deadlock.cycle.front());
      monitor_.FindProcess(chosen.process())->activity.deadlock =
          DeadlockVerdict{.since = Instant(Duration(chosen.wait_id())),
                          .passes_queue = deadlock.passes_queue,
                          .detail = DescribeWaitCycle(report, deadlock.cycle)};
    }
  }
}

}  // namespace coterie::sql
