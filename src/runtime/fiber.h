#pragma once

#include <cstddef>
#include <functional>
#include <memory>

namespace coterie::runtime {

/// Runs a function on a stack of its own, on the calling thread, so that code which cannot be a
/// coroutine, such as an interpreter, can give up the reactor in the middle of its work.
class Fiber {
 public:
  static constexpr std::size_t kStackBytes = 8U << 20;  // pages come when they are used

  /// `body` starts with the first Resume. No exception may leave it.
  explicit Fiber(std::function<void()> body, std::size_t stack_bytes = kStackBytes);
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;
  /// Runs a suspended body to its end; Suspend returns false from then on.
  ~Fiber();

  /// Runs the body until it suspends or returns. True: it has returned.
  bool Resume();
  /// Called by the body, never in a `catch` block. False: the fiber is being destroyed, and the
  /// body should return soon.
  bool Suspend();

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace coterie::runtime
