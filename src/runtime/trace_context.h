#pragma once

#include <cstdint>
#include <utility>

#include "base/time.h"
#include "runtime/task.h"

namespace coterie::runtime {

class Tracer;

/// The span of a sampled request under which new spans are recorded (span.h). It is a plain value,
/// valid on every reactor of the process.
struct TraceContext {
  Tracer* tracer = nullptr;  ///< null: the request is not traced
  std::uint64_t trace_high = 0;
  std::uint64_t trace_low = 0;
  std::uint64_t span = 0;
  Instant expires{};  ///< no child starts later, so that an endless stream is not traced for ever

  explicit operator bool() const { return tracer != nullptr; }
};

/// That of the request that `waits` belongs to. `waits` may be null.
TraceContext TraceContextOf(const Waits* waits);

namespace internal {
Task<void> RunTraced(TraceContext trace, Task<void> task);
}  // namespace internal

/// For a task that a request spawns, which inherits nothing: its spans become children of `trace`.
/// The task may outlive the request. Without a trace, this returns `task` itself.
inline Task<void> Traced(const TraceContext& trace, Task<void> task) {
  if (!trace) return task;
  return internal::RunTraced(trace, std::move(task));
}

}  // namespace coterie::runtime
