#pragma once

#include <coroutine>

#include "runtime/executor.h"

namespace coterie::runtime {

/// For a long step that many tasks may want to take at once. `co_await line.Turn()` resumes them in
/// order, each behind everything that was queued when the one before it went on: other work waits
/// for one such step, not for all. A waiter's frame may go while it waits; this outlives them.
class OneByOne final : Runnable {
 public:
  explicit OneByOne(Executor& executor) : executor_(executor) {}

  class [[nodiscard]] Awaiter {
   public:
    explicit Awaiter(OneByOne& line) : line_(line) {}
    bool await_ready() const noexcept { return false; }
    void await_suspend(std::coroutine_handle<> awaiting) {
      resumer_.handle = awaiting;
      line_.waiting_.PushBack(resumer_);
      if (!line_.linked()) line_.executor_.Post(line_);
    }
    void await_resume() const noexcept {}

   private:
    OneByOne& line_;
    Resumer resumer_;
  };
  Awaiter Turn() { return Awaiter(*this); }

 private:
  void Run() override {
    auto* const next = static_cast<Runnable*>(waiting_.front());
    if (next == nullptr) return;
    next->Unlink();
    if (waiting_.front() != nullptr) executor_.Post(*this);
    next->Run();
  }

  Executor& executor_;
  runtime::ListNode waiting_;
};

}  // namespace coterie::runtime
