// A Pipeline that may write is one job, also when a follower forwards it. It runs only in place.
// Whatever needs guards, a large job or a reservation is left without a reply, and the caller
// submits those commands as a job each.
#include <memory>
#include <utility>

#include "service/redis/cache/cache.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/pipeline.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {

using runtime::Task;
using runtime::Waits;

std::size_t Job::reply_count() const { return pipeline ? pipeline->size() - first_command : 1; }

Task<kv::Revision> RaftJobs::SubmitPipeline(std::shared_ptr<Pipeline> pipeline) {
  if (!HasRedisModel() || pipeline->done()) co_return 0;
  const Context& context = pipeline->context;
  Job job{.protocol = context.protocol,
          .deadline = context.deadline,
          .client = context.client,
          .memory = context.memory,
          .accesses = {.no_touch = context.no_touch},
          .pipeline = pipeline,
          .first_command = pipeline->answered()};
  if (LeadingTerm() != Term()) {
    co_await RunPipeline(&job);
    co_return 0;
  }
  const Submitted done = co_await ForwardIfFollowing(std::string_view(), std::span(&job, 1));
  for (const std::string& reply : done.replies) pipeline->AddReply(reply);
  co_return done.revision;
}

// What does not fit in one batch queues again after the commit, behind other connections.
Task<void> RaftJobs::RunPipeline(const Job* job) {
  Pipeline& pipeline = *job->pipeline;
  Waits* const waits = co_await runtime::CurrentWaits();
  while (!pipeline.done() && pipeline.out().size() <= kUnrefusedBytes && LogsEffects() &&
         holds_.empty() && !reservations_.MayAffect(pipeline)) {
    const auto waiting = std::make_shared<Waiting>(world_.executor(), *job);
    waiting->job.first_command = pipeline.answered();
    runtime::NoteWait(waits, Waits::For::kQueue, world_.Now());
    waiting->waits.set_trace(runtime::TraceContextOf(waits));
    Enqueue(std::string(), std::span(&waiting, 1));
    const std::string outcome = co_await waiting->reply.Wait();
    waiting->Account(waits);
    if (outcome == kPipelineRan) continue;
    pipeline.TruncateReplies(waiting->job.first_command);
    if (outcome == kJobNotRun) break;
    while (!pipeline.done()) pipeline.AddReply(outcome);
  }
  if (pipeline.done() && cache().IsBehind()) co_await cache().AwaitRoom();
}

void RaftJobs::ReturnPipelines(Group& group) {
  std::erase_if(group, [](const auto& waiting) {
    if (waiting->job.pipeline) waiting->reply.Set(std::string(kJobNotRun));
    return waiting->job.pipeline != nullptr;
  });
}

}  // namespace coterie::redis::ordered
