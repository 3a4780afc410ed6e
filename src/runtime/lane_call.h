#pragma once

#include <memory>
#include <utility>

#include "runtime/lane.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/waits.h"

namespace coterie::runtime {

namespace internal {

template <class T>
struct LaneCall {
  Slot<T>* result = nullptr;  ///< used on the caller's lane; null once the caller has gone
  Waits waits;                ///< passes between the lanes with the request and the result
  // Used on the other lane; null while the work is not running.
  Scope* running = nullptr;
  Notification* ended = nullptr;
};

template <class T, class Make>
Task<void> RunLaneCall(Lane* caller, std::shared_ptr<LaneCall<T>> call, Make make) {
  Task<T> work = make();
  work.WorkFor(&call->waits);
  T result = co_await std::move(work);
  caller->Post([call, result = std::move(result)]() mutable {
    if (call->result != nullptr) call->result->Set(std::move(result));
  });
  call->ended->NotifyAll();
}

/// Gives the work a scope of its own, so that it can be cancelled alone.
template <class T, class Make>
Task<void> OwnLaneCall(Lane* caller, Lane* lane, std::shared_ptr<LaneCall<T>> call, Make make) {
  Notification ended(lane->world().executor());
  Scope running;
  call->running = &running;
  call->ended = &ended;
  running.Spawn(RunLaneCall<T>(caller, call, std::move(make)));
  if (!running.empty()) co_await ended.Wait();
  call->running = nullptr;
  call->ended = nullptr;
}

}  // namespace internal

/// Runs on `there` the Task<T> that `make` returns there, as if it were awaited here. Unlike with
/// Ask, destroying this task cancels the work, and what the work waits for is added to the caller's
/// Waits. `make` owns what it needs, and outlives its task. The caller bounds the number of calls.
template <class T, class Make>
Task<T> CallOnLane(Lane* here, Lane* there, Make make) {
  Slot<T> result(here->world().executor());
  const auto call = std::make_shared<internal::LaneCall<T>>();
  call->result = &result;
  Waits* const waits = co_await CurrentWaits();
  if (waits != nullptr) call->waits = *waits;
  struct CancelUnlessDone {
    Lane* there;
    const std::shared_ptr<internal::LaneCall<T>>& call;
    ~CancelUnlessDone() {
      if (std::exchange(call->result, nullptr)->set()) return;
      there->Post([cancelled = call] {
        if (cancelled->running == nullptr) return;
        cancelled->running->Cancel();
        cancelled->ended->NotifyAll();
      });
    }
  } const cancel{there, call};
  there->Post([here, there, call, make = std::move(make)]() mutable {
    there->scope().Spawn(internal::OwnLaneCall<T>(here, there, call, std::move(make)));
  });
  T value = co_await result.Wait();
  if (waits != nullptr) *waits = call->waits;
  co_return value;
}

}  // namespace coterie::runtime
