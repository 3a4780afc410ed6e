#pragma once

#include <algorithm>
#include <cstddef>

#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/trace_context.h"

namespace coterie::runtime {

/// What ForEachAtOnce has done so far.
struct AtOnce {
  explicit AtOnce(Executor& executor) : all(executor) {}
  std::size_t next = 0;
  std::size_t working = 0;
  Notification all;
};

template <class Work>
Task<void> DoNext(Executor* executor, AtOnce* done, std::size_t count, const Work* work) {
  constexpr std::size_t kOfTurn = 64;
  while (done->next < count) {
    const std::size_t i = done->next++;
    co_await (*work)(i);
    if (i % kOfTurn == kOfTurn - 1) co_await Yield(*executor);
  }
  if (--done->working == 0) done->all.NotifyAll();
}

/// Runs the task `(*work)(i)` for each `i` below `count`, up to `most` of them at a time, begun in
/// their order; answers when all have ended. Others have their turn in between. `*work` outlives
/// the answer; who awaits it and goes takes the tasks along.
template <class Work>
Task<void> ForEachAtOnce(Executor* executor, std::size_t count, std::size_t most,
                         const Work* work) {
  AtOnce done(*executor);
  Scope scope;
  const Waits* const waits = co_await CurrentWaits();
  done.working = std::min(count, most);
  for (std::size_t left = done.working; left > 0; --left)
    scope.Spawn(Traced(TraceContextOf(waits), DoNext(executor, &done, count, work)));
  while (done.working > 0) co_await done.all.Wait();
}

}  // namespace coterie::runtime
