#pragma once

#include <cstddef>
#include <variant>

#include "runtime/executor.h"
#include "runtime/sync.h"
#include "runtime/task.h"

namespace coterie::runtime {

/// Limits how many receivers prepare their copies of a message at once. A copy is shared only when
/// it reaches its connection (shared_message.h), so receivers that suspend before that would all
/// hold one. The window starts narrow, and small copies widen it. It outlives its turns.
class FanOutWindow {
 public:
  explicit FanOutWindow(Executor& executor) : executor_(executor) {}

  /// One receiver's place in the queue, and then in the window, until it is destroyed.
  class Turn final : ListNode {
   public:
    explicit Turn(FanOutWindow& window);
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;
    Turn(Turn&&) = delete;
    Turn& operator=(Turn&&) = delete;
    ~Turn();

    auto Wait() { return admitted_.Wait(); }
    /// Notes the size of the copy. After a large one it yields, so that earlier copies reach their
    /// connections and other requests run.
    Task<void> Prepared(std::size_t bytes);

   private:
    friend class FanOutWindow;
    FanOutWindow& window_;
    Slot<std::monostate> admitted_;
  };

 private:
  void AdmitWaiting();

  Executor& executor_;
  ListNode waiting_;
  std::size_t running_ = 0;
  std::size_t expected_bytes_ = 0;  // of one copy
};

}  // namespace coterie::runtime
