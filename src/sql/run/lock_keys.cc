#include "sql/run/lock_keys.h"

#include <algorithm>
#include <utility>

#include "sql/mutants.h"
#include "sql/scoped_assign.h"
#include "sql/state/lock_wait.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// How soon a shard must report a conflict, for the session's timeouts to be on time; 0: as usual.
std::uint32_t ConflictReportMs(const Execution& x, Duration lock_timeout) {
  Duration soonest = lock_timeout > Duration::zero() ? lock_timeout : Duration::max();
  if (x.session.deadline) soonest = std::min(soonest, *x.session.deadline - x.world.Now());
  return soonest > 1s ? 0
                      : static_cast<std::uint32_t>(std::max<std::int64_t>(soonest / 1ms, 0) + 1);
}

}  // namespace

Task<SqlResult<Work::Held>> LockKeys(Execution* execution, std::vector<std::string> keys,
                                     txn::LockMode mode, txn::IfLocked if_locked,
                                     Duration wait_max) {
  Execution& x = *execution;
  const Duration timeout = TimeoutSetting(x.session, "lock_timeout");
  const ScopedAssign watched(x.work.watcher().session, &x.session);
  const ScopedAssign limited(x.work.watcher().wait_max, wait_max);
  const ScopedAssign reported(x.work.lock_policy().report_ms, ConflictReportMs(x, timeout));
  // This deadline would end the transaction, so the watcher's comes first.
  const Instant deadline = x.world.Now() + timeout + wait_max + 30s;
  co_return co_await x.work.Lock(std::move(keys), mode, if_locked, deadline);
}

Task<SqlResult<Work::Held>> LockAbsentKeys(Execution* execution, std::vector<std::string> keys) {
  const ScopedAssign only_absent(execution->work.lock_policy().only_absent,
                                 !COT_SQL_MUTANT(kLocksExistingRows));
  co_return co_await LockKeys(execution, std::move(keys));
}

}  // namespace coterie::sql
