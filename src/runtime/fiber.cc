#include "runtime/fiber.h"

#include <sys/mman.h>
#include <ucontext.h>

#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/assert.h"
#include "runtime/stack.h"

// Sanitizers must be told of every switch of stacks. The symbols are null without them.
// NOLINTBEGIN(bugprone-reserved-identifier)
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void** save, const void* bottom,
                                                  std::size_t size);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* save, const void** bottom,
                                                   std::size_t* size);
[[gnu::weak]] void* __tsan_get_current_fiber();
[[gnu::weak]] void* __tsan_create_fiber(unsigned flags);
[[gnu::weak]] void __tsan_destroy_fiber(void* fiber);
[[gnu::weak]] void __tsan_switch_to_fiber(void* fiber, unsigned flags);
}
// NOLINTEND(bugprone-reserved-identifier)

namespace coterie::runtime {
namespace {

constexpr std::size_t kFiberGuardBytes = 64U << 10;

struct FiberContext {
  ucontext_t registers{};
  const void* stack = nullptr;
  std::size_t stack_bytes = 0;
  void* tsan = nullptr;
};

/// Called on the new stack after a switch from `from`.
void FinishSwitch(void* fake_stack, FiberContext& from) {
  if (__sanitizer_finish_switch_fiber == nullptr) return;
  __sanitizer_finish_switch_fiber(fake_stack, &from.stack, &from.stack_bytes);
}

/// `last`: `from` never runs again.
void SwitchContext(FiberContext& from, FiberContext& to, bool last) {
  void* fake_stack = nullptr;
  if (__sanitizer_start_switch_fiber != nullptr) {
    __sanitizer_start_switch_fiber(last ? nullptr : &fake_stack, to.stack, to.stack_bytes);
  }
  if (__tsan_switch_to_fiber != nullptr) {
    from.tsan = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to.tsan, 0);
  }
  const int failed = swapcontext(&from.registers, &to.registers);
  COT_ASSERT(failed == 0);
  FinishSwitch(fake_stack, to);
}

}  // namespace

struct Fiber::State {
  /// makecontext passes only 32-bit arguments.
  static void Main(unsigned high, unsigned low) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr)
    State& state = *reinterpret_cast<State*>(std::uintptr_t{high} << 32 | low);
    FinishSwitch(nullptr, state.caller);
    state.body();
    state.done = true;
    SwitchContext(state.own, state.caller, /*last=*/true);
  }

  std::function<void()> body;
  void* mapping = nullptr;
  std::size_t mapped_bytes = 0;
  RecoveryPoint* recovery = nullptr;  // of the side that is not running
  FiberContext own;
  FiberContext caller;
  bool started = false;
  bool done = false;
  bool cancelled = false;
};

Fiber::Fiber(std::function<void()> body, std::size_t stack_bytes)
    : state_(std::make_unique<State>()) {
  State& state = *state_;
  state.body = std::move(body);
  state.mapped_bytes = kFiberGuardBytes + stack_bytes;
  state.mapping = mmap(nullptr, state.mapped_bytes, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
  COT_ASSERT(state.mapping != MAP_FAILED);
  const bool ready = mprotect(state.mapping, kFiberGuardBytes, PROT_NONE) == 0 &&
                     getcontext(&state.own.registers) == 0;
  COT_ASSERT(ready);
  char* const stack = static_cast<char*>(state.mapping) + kFiberGuardBytes;
  state.own.stack = state.own.registers.uc_stack.ss_sp = stack;
  state.own.stack_bytes = state.own.registers.uc_stack.ss_size = stack_bytes;
  if (__tsan_create_fiber != nullptr) state.own.tsan = __tsan_create_fiber(0);
  const auto address = reinterpret_cast<std::uintptr_t>(&state);
  makecontext(&state.own.registers, reinterpret_cast<void (*)()>(&State::Main), 2,
              static_cast<unsigned>(address >> 32), static_cast<unsigned>(address));
}

Fiber::~Fiber() {
  state_->cancelled = true;
  if (state_->started && !state_->done) Resume();
  if (__tsan_destroy_fiber != nullptr) __tsan_destroy_fiber(state_->own.tsan);
  munmap(state_->mapping, state_->mapped_bytes);
}

bool Fiber::Resume() {
  State& state = *state_;
  COT_ASSERT(!state.done);
  state.started = true;
  // The thread's checks of depth and its recovery from bugs must refer to the stack in use.
  const std::uintptr_t stack_end = std::exchange(
      internal::stack_end, reinterpret_cast<std::uintptr_t>(state.mapping) + kFiberGuardBytes);
  std::swap(recovery_point, state.recovery);
  SwitchContext(state.caller, state.own, /*last=*/false);
  std::swap(recovery_point, state.recovery);
  internal::stack_end = stack_end;
  return state.done;
}

bool Fiber::Suspend() {
  if (!state_->cancelled) SwitchContext(state_->own, state_->caller, /*last=*/false);
  return !state_->cancelled;
}

}  // namespace coterie::runtime
