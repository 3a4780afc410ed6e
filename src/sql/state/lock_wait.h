#pragma once

#include <string>
#include <string_view>

#include "base/time.h"
#include "sql/error.h"
#include "sql/state/activity/session_activity.h"

namespace coterie::sql {

struct SessionState;

/// A session's wait for a lock that no shard keeps. While it lives, the wait is in pg_locks and in
/// the wait-for graph. A Work does the same for its keys (work_watcher.h).
class LockWait {
 public:
  /// The session outlives it.
  LockWait(SessionState& session, const Wait& wait);

  /// Whether to wait on. Errors: 55P03 after lock_timeout, 40P01, 40001, 57014, 57P01.
  SqlStatus Check();
  /// When to call Check again at the latest.
  Instant NextCheck() const;
  /// Whether Check has found that it must no longer wait behind other waiters.
  bool may_pass_queue() const { return may_pass_queue_; }

 private:
  SessionState& session_;
  const WaitScope shown_;
  Instant until_ = Instant::max();
  bool may_pass_queue_ = false;
};

/// The value of lock_timeout or its like.
Duration TimeoutSetting(const SessionState& session, std::string_view name);
/// 55P03.
std::unexpected<SqlError> LockTimedOut();
/// How the detail of a deadlock names such a wait.
inline constexpr std::string_view kAdvisoryLockInDetail = "an advisory lock";
/// Counts a deadlock, and returns its error, 40P01.
SqlError ReportDeadlock(SessionState& session, std::string detail);
/// Whether a new transaction may succeed instead. An advisory lock of the session would cause the
/// same deadlock again.
bool IsRetryableConflict(const SqlError& error);
/// To be called regularly while the session waits for a lock. True: it is to pass the earlier
/// waiters. Error: that of ReportDeadlock.
SqlResult<bool> CheckForDeadlock(SessionState& session);

}  // namespace coterie::sql
