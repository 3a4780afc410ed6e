#include "sql/guard.h"

#include <csetjmp>
#include <exception>
#include <string>
#include <utility>

#include "base/assert.h"

// Replaces libstdc++'s handler for _GLIBCXX_ASSERTIONS. The check fails before the bad access, so
// memory is intact. Outside of Contain it aborts, as the original does.
// NOLINTNEXTLINE(bugprone-reserved-identifier, bugprone-std-namespace-*, readability-identifier-*)
void std::__glibcxx_assert_fail(const char* file, int line, const char* function,
                                const char* condition) noexcept {
  const char* const what = condition != nullptr ? condition : function;
  coterie::runtime::RecoveryPoint* const point = coterie::runtime::recovery_point;
  if (point == nullptr) coterie::AssertFailed(what, file, line);
  point->reason = what != nullptr ? what : "unreachable code";
  std::longjmp(point->target, 1);
}

namespace coterie::sql {

namespace {

/// Installs a recovery point until it is destroyed, by a return or by an exception.
class RecoveryScope {
 public:
  explicit RecoveryScope(runtime::RecoveryPoint* point)
      : outer_(std::exchange(runtime::recovery_point, point)) {}
  RecoveryScope(const RecoveryScope&) = delete;
  RecoveryScope& operator=(const RecoveryScope&) = delete;
  ~RecoveryScope() { runtime::recovery_point = outer_; }

 private:
  runtime::RecoveryPoint* const outer_;
};

}  // namespace

const char* RunRecoverably(void (*run)(void*), void* argument) {
  runtime::RecoveryPoint point;
  const RecoveryScope scope(&point);
  if (setjmp(point.target) != 0) return runtime::recovery_point->reason;
  run(argument);
  return nullptr;
}

SqlError InternalError(std::string_view what) {
  return {.state = "XX000",
          .message = "internal error: " + std::string(what),
          .hint = "This is a bug in Coterie. Please report it with the statement."};
}

SqlError CaughtError() {
  try {
    throw;
  } catch (const std::exception& error) {
    return InternalError(error.what());
  } catch (...) {
    return InternalError("unknown exception");
  }
}

SqlError TooDeep() {
  return {.state = "54001",
          .message = "stack depth limit exceeded",
          .hint = "Reduce the nesting of the statement."};
}

}  // namespace coterie::sql
