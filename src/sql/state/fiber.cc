#include "sql/state/fiber.h"

#include <algorithm>

#include "base/knob.h"
#include "runtime/stack.h"
#include "sql/guard.h"

namespace coterie::sql {

namespace {

constexpr Knob kFiberStepsOfTurn("sql.binder_steps", 2000, 8);
constexpr std::size_t kFiberStackBytesMax = 64U << 20;

}  // namespace

runtime::Task<SqlStatus> Fiber::Run() {
  const auto body = [this] {
    SqlStatus result;
    SqlStatus sound = Contain([&] { result = body_(); });
    status_ = sound ? std::move(result) : std::move(sound);
  };
  // No more than the reactor has left, which must be able to destroy what the body builds.
  const std::size_t stack_bytes = std::min(runtime::StackLeft(), kFiberStackBytesMax) / 4096 * 4096;
  running_ = &stack_.emplace(body, stack_bytes);
  while (!running_->Resume()) {
    const Wait wait = std::exchange(wait_, nullptr);
    if (wait) {
      status_ = co_await wait();
    } else {
      co_await runtime::Yield(world_.executor());
    }
  }
  co_return std::move(status_);
}

SqlStatus Fiber::Step() {
  if (!abandoned_ && ++steps_ % kFiberStepsOfTurn.value() != 0) return {};
  return Await(nullptr);
}

SqlStatus Fiber::Await(Wait wait) {
  wait_ = std::move(wait);
  abandoned_ = !running_->Suspend();
  if (abandoned_) return Refuse("57014", "canceling statement because its session has ended");
  return std::exchange(status_, {});
}

}  // namespace coterie::sql
