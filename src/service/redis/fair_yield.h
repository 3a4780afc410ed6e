#pragma once

#include "runtime/sync.h"
#include "runtime/task.h"

namespace coterie::redis {

/// Resumes after the reactor has polled its sockets and run the requests that have arrived. A plain
/// Yield lets only the tasks run that were ready before.
inline runtime::Task<void> YieldToOtherClients(runtime::Executor* executor) {
  co_await runtime::SleepUntil(*executor, executor->Now());
  co_await runtime::Yield(*executor);
}

}  // namespace coterie::redis
