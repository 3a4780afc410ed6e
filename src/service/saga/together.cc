// Changes of different sagas that come at one time are one transaction: one read and one write for
// all. It is tried once. If anything is in its way, each goes alone, and gets an answer of its own.
#include <algorithm>
#include <utility>

#include "service/saga/read_ahead.h"
#include "service/saga/rows.h"
#include "service/saga/saga_store.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr std::size_t kTogetherMax = 64;
/// More than that, and the rest goes alone: up to 1,000 keys are one entry of the log.
constexpr std::size_t kWrittenMax = 800;
constexpr std::size_t kBytesMax = 512u << 10;
/// The next ones wait for those before them, but no longer than that.
constexpr Duration kGather = 10ms;
/// Who waits for somebody else's keys does not keep the others for longer.
constexpr Duration kReadWithin = 250ms;
}  // namespace

struct SagaStore::Job {
  Job(SagaChange wanted, Instant until, runtime::Executor& executor)
      : change(std::move(wanted)), deadline(until), done(executor) {}

  SagaChange change;
  const Instant deadline;
  SagaChanged changed{};
  /// None: nothing has happened, and it is to go alone.
  runtime::Slot<std::optional<Status>> done;
};

Task<Result<SagaChanged>> SagaStore::Change(SagaChange change, Instant deadline) {
  const auto job = std::make_shared<Job>(std::move(change), deadline, host_.world.executor());
  // What `edit` refers to goes with who asked. `also` could be under way by then: it is not shared.
  struct Asking {
    ~Asking() {
      job.change.edit = [](saga::Fold&) { return Status(Fail(ErrorCode::kCancelled)); };
    }
    Job& job;
  } const asking{*job};
  std::optional<Status> done;
  if (!job->change.also) {
    waiting_.push_back(job);
    if (!std::exchange(gathering_, true)) scope_.Spawn(Gather());
    done = co_await job->done.Wait();
  }
  if (!done) {
    const auto body = [&](RangeTransaction& t) {
      return DoChange(&t, &job->change, &job->changed);
    };
    done = co_await Run(body, deadline);
  }
  COT_CO_TRY(std::move(*done));
  co_return std::move(job->changed);
}

Task<void> SagaStore::Gather() {
  co_await runtime::Yield(host_.world.executor());
  while (!waiting_.empty()) {
    const auto end =
        waiting_.begin() + std::min<std::ptrdiff_t>(std::ssize(waiting_), kTogetherMax);
    Jobs jobs(waiting_.begin(), end);
    waiting_.erase(waiting_.begin(), end);
    scope_.Spawn(Write(std::move(jobs)));
    const Instant until = host_.world.Now() + kGather;
    if (waiting_.size() < kTogetherMax) (void)co_await written_.WaitUntil(until);
    co_await runtime::Yield(host_.world.executor());
  }
  gathering_ = false;
}

Task<void> SagaStore::Write(Jobs jobs) {
  const Status written = co_await WriteTogether(&jobs);
  const bool alone = !written && written.error().outcome == Outcome::kNotApplied;
  for (const auto& job : jobs) job->done.Set(alone ? std::nullopt : std::optional(written));
  written_.NotifyAll();
}

Task<Status> SagaStore::WriteTogether(Jobs* jobs) {
  Instant deadline = Instant::max();
  std::set<std::string> keys;
  for (const auto& job : *jobs) {
    deadline = std::min(deadline, job->deadline);
    keys.insert(saga_rows::Instance(job->change.id));
    if (job->change.fresh) keys.insert(saga_rows::Newest(job->change.fresh->definition));
  }
  const Instant soon = std::min(deadline, host_.world.Now() + kReadWithin);
  COT_CO_ASSIGN(const auto open, host_.ranges.Begin(keyspace_, {}, soon));
  ReadAhead transaction(*open);
  Status read = co_await transaction.Fetch(std::move(keys));
  std::size_t done = 0;
  for (; read && done < jobs->size(); ++done) {
    if (transaction.written() > kWrittenMax || transaction.bytes() > kBytesMax) break;
    Job& job = *(*jobs)[done];
    read = co_await DoChange(&transaction, &job.change, &job.changed);
  }
  if (!read) co_return Fail(read.error().code);
  for (; jobs->size() > done; jobs->pop_back()) jobs->back()->done.Set(std::nullopt);
  open->SetDeadline(deadline);
  Status committed = co_await open->Commit();
  co_return committed;
}

}  // namespace coterie::node
