#include "sql/run/fiber.h"

#include <sys/mman.h>

#include <algorithm>

#include "sql/guard.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kFiberStepsOfTurn = 2000;
constexpr std::size_t kFiberStackBytesMax = 64U << 20;
constexpr std::size_t kFiberGuardBytes = 64U << 10;

}  // namespace

Fiber::~Fiber() {
  abandoned_ = true;
  if (running_) Resume();
  if (stack_ != nullptr) munmap(stack_, kFiberGuardBytes + stack_bytes_);
}

runtime::Task<SqlStatus> Fiber::Run() {
  // No more than the reactor has left, which must be able to destroy what the body builds.
  stack_bytes_ = std::min(runtime::StackLeft(), kFiberStackBytesMax) / 4096 * 4096;
  void* const mapped = mmap(nullptr, kFiberGuardBytes + stack_bytes_, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  if (mapped == MAP_FAILED) co_return Refuse("53200", "out of memory while planning the statement");
  stack_ = mapped;
  mprotect(stack_, kFiberGuardBytes, PROT_NONE);
  running_ = true;
  for (Resume(); running_; Resume()) {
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
  if (!abandoned_ && ++steps_ % kFiberStepsOfTurn != 0) return {};
  return Await(nullptr);
}

SqlStatus Fiber::Await(Wait wait) {
  if (!abandoned_) {
    wait_ = std::move(wait);
    swapcontext(&own_, &caller_);
  }
  if (abandoned_) return Refuse("57014", "canceling statement because its session has ended");
  return std::exchange(status_, {});
}

void Fiber::Enter(std::uint32_t high, std::uint32_t low) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): makecontext passes only ints
  auto* const self = reinterpret_cast<Fiber*>(std::uintptr_t{high} << 32 | low);
  SqlStatus result;
  SqlStatus sound = Contain([&] { result = self->body_(); });
  self->status_ = sound ? std::move(result) : std::move(sound);
  self->running_ = false;
}

void Fiber::Resume() {
  char* const end = static_cast<char*>(stack_) + kFiberGuardBytes;
  if (own_.uc_link == nullptr) {
    getcontext(&own_);
    own_.uc_stack = {.ss_sp = end, .ss_flags = 0, .ss_size = stack_bytes_};
    own_.uc_link = &caller_;
    const auto address = reinterpret_cast<std::uintptr_t>(this);
    makecontext(&own_, reinterpret_cast<void (*)()>(&Enter), 2,
                static_cast<std::uint32_t>(address >> 32), static_cast<std::uint32_t>(address));
  }
  // The thread's checks of depth and its recovery from bugs must refer to the stack in use.
  const std::uintptr_t outer_end =
      std::exchange(runtime::internal::stack_end, reinterpret_cast<std::uintptr_t>(end));
  std::swap(runtime::recovery_point, recovery_point_);
  swapcontext(&caller_, &own_);
  std::swap(runtime::recovery_point, recovery_point_);
  runtime::internal::stack_end = outer_end;
}

}  // namespace coterie::sql
