// The job that gives the keys of a converted keyspace their key records. Its position is a record
// of the store, so a new leader goes on where the last one stopped.
#include "service/redis/key_conversion_job.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/knob.h"
#include "model/kv/redis_model.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {
namespace {

using runtime::JobStep;
using runtime::Task;
using ConversionStep = std::function<Task<Result<JobStep>>()>;

bool LeadsConversion(node::KvKeyspace* keyspace) {
  if (keyspace == nullptr || !keyspace->replica().status().leading ||
      !kv::HasRedisModel(keyspace->store())) {
    return false;
  }
  bool complete = false;
  const Status read = keyspace->store().VisitRange(
      LayoutRecord(), "", [&complete](auto, std::string_view value, auto) {
        complete = DecodeKeyLayout(value).value_or(KeyLayout()).complete;
        return false;
      });
  return !read || !complete;  // the job reports an error
}

/// A step knows only the number of all keys. Those that an earlier leader has converted stay in
/// the estimate.
Task<Result<JobStep>> StepWithBacklog(const ConversionStep* step, std::uint64_t* converted) {
  COT_CO_ASSIGN(JobStep next, co_await (*step)());
  *converted += next.progress.done;
  std::uint64_t& backlog = next.progress.backlog;
  if (backlog != 0) backlog -= std::min(*converted, backlog - 1);
  co_return next;
}

}  // namespace

Task<void> ConvertKeysWhenNeeded(runtime::World* world, std::string subject,
                                 std::function<node::KvKeyspace*()> replica, ConversionStep step) {
  do {
    co_await runtime::Sleep(world->executor(), kIdleCheckInterval);
  } while (!LeadsConversion(replica()));
  std::uint64_t converted = 0;
  runtime::JobSpec spec{.kind = runtime::JobKind::kBackfill, .subject = std::move(subject)};
  ConversionStep counted = [&step, &converted] { return StepWithBacklog(&step, &converted); };
  co_await runtime::RunJob(world, std::move(spec), std::move(counted));
}

Task<Result<JobStep>> RaftJobs::ConvertKeysSome() {
  constexpr Knob kKeysPerStep{"redis.conversion_keys", 200};
  node::KvKeyspace* const keyspace = keyspace_();
  if (!LeadsConversion(keyspace)) co_return JobStep::IdleFor(kIdleCheckInterval);
  const kv::RecordTotals* const totals = kv::TotalsOf(keyspace->store());
  const std::int64_t keys = totals == nullptr ? 0 : totals->keys();
  runtime::JobProgress progress{.backlog = static_cast<std::uint64_t>(keys) + 1};
  if (lock_holder_ != nullptr) {  // the large job has read the layout
    co_return JobStep::IdleUntil(large_ended_, {}, std::move(progress), kIdleCheckInterval);
  }
  const auto converted = std::make_shared<std::size_t>();
  std::function<void(Objects&)> work = [converted, max = kKeysPerStep.value()](Objects& objects) {
    *converted = objects.ConvertKeys(max);
  };
  COT_CO_TRY(co_await Transact(std::move(work), world_.Now() + kJobWriteTimeout));
  progress.done = *converted;
  co_return JobStep::Continue(std::move(progress));
}

}  // namespace coterie::redis::ordered
