#include "service/files/pass_job.h"

#include <fmt/format.h>

#include <algorithm>

#include "runtime/world.h"

namespace coterie::files {

runtime::Task<void> PassJob::Step(std::uint64_t done) {
  runtime::JobProgress progress{.done = done, .backlog = backlog_};
  if (++steps_ > failed_at_) progress.position = fmt::format("step {} of this pass", steps_);
  return job_.Pace(std::move(progress));
}

runtime::Task<void> PassJob::Throttle(std::uint64_t bytes, std::uint64_t bytes_per_second) {
  const Duration pause = std::chrono::microseconds(bytes * 1'000'000 / bytes_per_second);
  if (pause >= 1s) Idle();  // a low rate is no stall
  co_await runtime::Sleep(world_.executor(), pause);
  if (backlog_ > 0) --backlog_;
  co_await Step(1);
}

runtime::Task<void> PassJob::EndPass(FileStatus status) {
  const std::uint64_t steps = std::exchange(steps_, 0);
  failed_at_ = status ? 0 : std::max(failed_at_, steps);
  if (status) co_return Idle();
  const FileError& error = status.error();
  co_await job_.Retry(
      error.cause.value_or(Error{ErrorCode::kTooFewReplicas, Outcome::kNotApplied, error.message}));
}

}  // namespace coterie::files
