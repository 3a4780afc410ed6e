#pragma once

#include <optional>
#include <string>

#include "base/time.h"
#include "node/kind/ranges.h"
#include "sql/error.h"

namespace coterie::sql {

class Work;
struct SessionState;

/// A request that no other transaction blocks is not cancelled sooner, so that a statement can
/// still clean up after its timeout.
inline constexpr Duration kRequestGrace = 500ms;

/// Ends the requests of a Work for its session's timeouts, cancel requests and deadlocks.
class WorkWatcher final : public node::WaitWatcher {
 public:
  explicit WorkWatcher(const Work& work) : work_(work) {}

  Verdict Poll(Instant began) override;
  Error OnDeadlock() override;

  SessionState* session = nullptr;  ///< null: nothing ends them
  Duration wait_max{};              ///< stands for a lock_timeout of 0; zero: there is no limit

 private:
  /// As CheckForDeadlock, with the errors of LockWait::Check.
  SqlResult<bool> Check(Instant began);

  const Work& work_;
  // The lock_timeout of one request begins again with each key that it has to wait for.
  Instant began_{};
  Instant key_since_{};
  std::string key_;
};

/// The reason for which a WorkWatcher has ended a request; nullopt: the error is not of one.
std::optional<SqlError> InterruptionOf(const Error& error);

}  // namespace coterie::sql
