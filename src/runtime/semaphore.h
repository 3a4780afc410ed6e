#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <memory>

#include "runtime/sync.h"

namespace coterie::runtime {

/// Hands out a bounded number of units in the order of the requests. Single reactor; it outlives
/// its permits and waiters.
class Semaphore {
  struct Release {
    std::size_t units;
    void operator()(Semaphore* owner) const {
      owner->free_ += units;
      owner->WakeFirst();
    }
  };

 public:
  /// Returns its units when it is destroyed.
  using Permit = std::unique_ptr<Semaphore, Release>;

  Semaphore(Executor& executor, std::size_t units)
      : executor_(executor), total_(units), free_(units) {}

  /// Null: the deadline came first. A request for more than the total takes the total.
  Task<Permit> Acquire(std::size_t units, Instant deadline = Instant::max()) {
    units = std::min(units, total_);
    if (!waiters_.empty() || free_ < units) {
      struct Waiting {
        Semaphore& owner;
        std::list<Notification>::iterator place;
        ~Waiting() {
          owner.waiters_.erase(place);
          owner.WakeFirst();
        }
      } const waiting{*this, waiters_.emplace(waiters_.end(), executor_)};
      while (waiting.place != waiters_.begin() || free_ < units) {
        const bool woken = co_await waiting.place->WaitUntil(deadline);
        if (!woken) co_return Permit(nullptr, {0});
      }
    }
    free_ -= units;
    co_return Permit(this, {units});
  }

 private:
  void WakeFirst() {
    if (!waiters_.empty()) waiters_.front().NotifyAll();
  }

  Executor& executor_;
  const std::size_t total_;
  std::size_t free_;
  std::list<Notification> waiters_;
};

}  // namespace coterie::runtime
