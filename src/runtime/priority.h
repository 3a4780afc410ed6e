#pragma once

#include <coroutine>
#include <utility>

#include "runtime/executor.h"
#include "runtime/network.h"

namespace coterie::runtime {

/// Work with priority takes its place in the ready queue like any other, so that it batches as
/// usual. If the queue does not reach it within this time, it runs ahead of the queue.
inline constexpr Duration kPriorityWaitMax = 2ms;

/// Limits how long a posted item waits. It is a member of the item's awaiter, whose end disarms it.
class PriorityTimer final : public Timer {
 public:
  void Watch(Executor& executor, Runnable& posted) {
    item_ = &posted;
    executor.Arm(*this, executor.Now() + kPriorityWaitMax);
  }
  void Fire() override {
    if (!item_->linked()) return;  // the queue has reached it
    item_->Unlink();
    item_->Run();
  }

 private:
  Runnable* item_ = nullptr;
};

/// Wakes a single task with priority.
class PriorityNotification {
 public:
  explicit PriorityNotification(Executor& executor) : executor_(executor) {}
  PriorityNotification(const PriorityNotification&) = delete;
  PriorityNotification& operator=(const PriorityNotification&) = delete;

  /// Has no effect if no task waits.
  void Notify() {
    Awaiter* const waiter = std::exchange(waiter_, nullptr);
    if (waiter == nullptr) return;
    executor_.Post(waiter->resumer_);
    waiter->timer_.Watch(executor_, waiter->resumer_);
  }
  /// `co_await n.Wait()` resumes after a later Notify.
  auto Wait() { return Awaiter(*this, false); }
  /// `co_await n.Yield()` resumes as if it were notified at once.
  auto Yield() { return Awaiter(*this, true); }

 private:
  class [[nodiscard]] Awaiter {
   public:
    Awaiter(PriorityNotification& owner, bool notified) : owner_(owner), notified_(notified) {}
    ~Awaiter() {
      if (owner_.waiter_ == this) owner_.waiter_ = nullptr;
    }
    bool await_ready() const noexcept { return false; }
    void await_suspend(std::coroutine_handle<> awaiting) {
      COT_ASSERT(owner_.waiter_ == nullptr);
      resumer_.handle = awaiting;
      owner_.waiter_ = this;
      if (notified_) owner_.Notify();
    }
    void await_resume() const noexcept {}

   private:
    friend class PriorityNotification;
    PriorityNotification& owner_;
    const bool notified_;
    Resumer resumer_;
    PriorityTimer timer_;
  };

  Executor& executor_;
  Awaiter* waiter_ = nullptr;
};

/// A Stream whose reads and writes can have priority. One that wraps another passes it on.
class Prioritizable {
 public:
  virtual void Prioritize() = 0;

 protected:
  ~Prioritizable() = default;
};

/// Gives `stream` priority until it moves to another reactor. A simulated stream needs none,
/// because simulated work takes no time.
inline void Prioritize(Stream& stream) {
  if (auto* const prioritizable = dynamic_cast<Prioritizable*>(&stream))
    prioritizable->Prioritize();
}

}  // namespace coterie::runtime
