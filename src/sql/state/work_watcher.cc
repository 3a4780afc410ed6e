#include "sql/state/work_watcher.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>
#include <vector>

#include "sql/state/lock_wait.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

namespace {

// A slow shard is no conflict, so lock_timeout gives it this much more time.
constexpr Duration kSilentShardAllowance = 2s;

/// Carries the reason through the transaction, which knows no SQLSTATE.
Error AsInterruption(const SqlError& why) {
  return {ErrorCode::kCancelled, Outcome::kNotApplied,
          fmt::format("{}{}\n{}", why.state, why.message, why.detail)};
}

}  // namespace

std::optional<SqlError> InterruptionOf(const Error& error) {
  if (error.code != ErrorCode::kCancelled) return std::nullopt;
  for (const std::string_view state : {"40001", "40P01", "53200", "55P03", "57014", "57P01"}) {
    if (!error.message.starts_with(state)) continue;
    const std::size_t end = error.message.find('\n');
    return SqlError{.state = state,
                    .message = error.message.substr(state.size(), end - state.size()),
                    .detail = error.message.substr(end + 1)};
  }
  return std::nullopt;
}

SqlResult<bool> WorkWatcher::Check(Instant began) {
  const Instant now = session->database.world().Now();
  const std::vector<txn::Blocker> blockers = work_.transaction()->Blockers();
  if (blockers.empty() && now < began + kRequestGrace) return false;
  COT_TRY(session->CheckRunning());
  if (std::exchange(began_, began) != began) {
    key_since_ = began;
    key_.clear();
  }
  if (!blockers.empty() && blockers.front().key > key_) {
    if (!key_.empty()) key_since_ = now;
    key_ = blockers.front().key;
  }
  const Duration timeout = TimeoutSetting(*session, "lock_timeout");
  const Instant until = timeout > Duration::zero()    ? key_since_ + timeout
                        : wait_max > Duration::zero() ? began + wait_max
                                                      : Instant::max();
  if (blockers.empty()) {
    if (work_.wait() == WaitEvent::kShardLock && now - kSilentShardAllowance >= until)
      return LockTimedOut();
    return false;
  }
  if (now >= until) return LockTimedOut();
  return CheckForDeadlock(*session);
}

WorkWatcher::Verdict WorkWatcher::Poll(Instant began) {
  if (session == nullptr || work_.transaction() == nullptr) return {};
  const SqlResult<bool> passes = Check(began);
  if (!passes) return {.stop = AsInterruption(passes.error())};
  return {.passes_queue = *passes};
}

Error WorkWatcher::OnDeadlock() {
  if (session == nullptr) return {ErrorCode::kContended, Outcome::kNotApplied, ""};
  return AsInterruption(ReportDeadlock(*session, {}));
}

}  // namespace coterie::sql
