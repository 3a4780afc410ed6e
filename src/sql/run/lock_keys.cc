#include "sql/run/lock_keys.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kLookEvery = 100ms;  ///< whether who waits is cancelled

using Answer = std::optional<SqlResult<Work::Held>>;

struct Wish {
  std::vector<std::string> keys;
  txn::LockMode mode;
  txn::IfLocked if_locked;
  Instant deadline;
};

Task<void> LockInto(Work* work, Wish wish, Answer* answer, runtime::Notification* ended) {
  *answer = co_await work->Lock(std::move(wish.keys), wish.mode, wish.if_locked, wish.deadline);
  ended->NotifyAll();
}

}  // namespace

Task<SqlResult<Work::Held>> LockKeys(Execution* execution, std::vector<std::string> keys,
                                     txn::LockMode mode, txn::IfLocked if_locked,
                                     Duration patience) {
  Execution& x = *execution;
  const std::int64_t limit_ms = Milliseconds(x.session.settings.Get("lock_timeout")).value_or(0);
  const Instant deadline =
      x.world.Now() + (limit_ms > 0 ? Duration(std::chrono::milliseconds(limit_ms)) : patience);
  // There is nothing to wait for.
  if (std::ranges::all_of(keys, [&](const std::string& key) { return x.work.Knows(key, mode); }))
    co_return co_await x.work.Lock(std::move(keys), mode, if_locked, deadline);
  Answer answer;
  runtime::Notification ended(x.world.executor());
  runtime::Scope scope;
  const runtime::Waits* const waits = co_await runtime::CurrentWaits();
  scope.Spawn(runtime::Traced(
      runtime::TraceContextOf(waits),
      LockInto(&x.work, {std::move(keys), mode, if_locked, deadline}, &answer, &ended)));
  while (!answer) {
    (void)co_await ended.WaitUntil(x.world.Now() + kLookEvery);
    if (answer) break;
    SqlStatus running = x.session.CheckRunning();
    if (running) continue;
    scope.Cancel();
    x.work.Abandon();
    co_return std::unexpected(std::move(running.error()));
  }
  if (!*answer && x.world.Now() >= deadline) {
    co_return Refuse("55P03", "canceling statement due to lock timeout");
  }
  co_return std::move(*answer);
}

}  // namespace coterie::sql
