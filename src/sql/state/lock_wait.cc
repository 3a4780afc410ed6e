#include "sql/state/lock_wait.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/feature.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/activity/session_report.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

Duration TimeoutSetting(const SessionState& session, std::string_view name) {
  const std::int64_t ms = Milliseconds(session.settings.Get(name)).value_or(0);
  return std::chrono::milliseconds(std::clamp<std::int64_t>(ms, 0, INT32_MAX));
}

std::unexpected<SqlError> LockTimedOut() {
  return Refuse("55P03", "canceling statement due to lock timeout");
}

SqlError ReportDeadlock(SessionState& session, std::string detail) {
  session.database.usage().Add(DatabaseCounter::kDeadlocks);
  return {.state = "40P01", .message = "deadlock detected", .detail = std::move(detail)};
}

bool IsRetryableConflict(const SqlError& error) {
  return error.Is("40001") || (error.Is("40P01") && !error.detail.contains(kAdvisoryLockInDetail));
}

SqlResult<bool> CheckForDeadlock(SessionState& session) {
  const Wait wait = CurrentWait(session);
  if (!IsLockWait(wait.event)) return false;
  std::optional<DeadlockVerdict> verdict = std::exchange(session.activity.deadlock, std::nullopt);
  if (!verdict || verdict->since != wait.since) {
    session.database.monitor().deadlocks().NoteWait(wait.since,
                                                    TimeoutSetting(session, "deadlock_timeout"));
    return false;
  }
  if (verdict->passes_queue) return true;
  return std::unexpected(ReportDeadlock(session, std::move(verdict->detail)));
}

LockWait::LockWait(SessionState& session, const Wait& wait)
    : session_(session), shown_(session.activity, wait) {
  const Duration timeout = TimeoutSetting(session, "lock_timeout");
  if (timeout > Duration::zero()) until_ = wait.since + timeout;
}

SqlStatus LockWait::Check() {
  COT_TRY(session_.CheckRunning());
  if (session_.database.world().Now() >= until_) return LockTimedOut();
  COT_ASSIGN(const bool passes, CheckForDeadlock(session_));
  if (!passes) return {};
  may_pass_queue_ = true;
  session_.activity.wait.queued_at = 1;  // the front
  return {};
}

Instant LockWait::NextCheck() const {
  const Instant soon = session_.database.world().Now() + 100ms;
  return std::min({soon, until_, session_.deadline.value_or(soon)});
}

}  // namespace coterie::sql
