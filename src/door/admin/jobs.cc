// The background jobs of all reactors of this node.

#include "runtime/jobs.h"

#include <chrono>
#include <iterator>
#include <vector>

#include "door/admin/call.h"
#include "node/kind/lanes.h"
#include "runtime/lane.h"

namespace coterie::door::admin {
namespace {

/// The route must respond while a reactor is stuck, since its jobs then stand still too.
constexpr Duration kReactorJobsTimeout = 2s;

using JobList = std::vector<runtime::JobStatus>;

void AddJobsJson(const JobList& jobs, std::size_t reactor, const Call& call, json::Array& out) {
  const bool all = call.Query("all").has_value();
  const bool redact = call.Query("redact") == "1";
  for (const runtime::JobStatus& job : jobs) {
    if (!all && job.state == runtime::JobState::kIdle && job.backlog == 0) continue;
    out.Add({{"job", NameOf(job.kind)},
             {"subject", job.subject},
             {"reactor", reactor},
             {"state", NameOf(job.state)},
             {"unit", UnitOf(job.kind)},
             {"done", job.done},
             {"backlog", job.backlog},
             {"position", job.position},
             {"since_progress_ms", job.since_progress / 1ms},
             // An error begins with its code, and the rest may quote a value.
             {"error", redact ? job.error.substr(0, job.error.find(' ')) : job.error}});
  }
}

}  // namespace

AsyncResponse ListJobs(Call* call) {
  runtime::World& world = call->node.world();
  json::Array jobs;
  json::Array silent;
  AddJobsJson(world.jobs().List(), 0, *call, jobs);
  const node::Lanes* const lanes = call->parts.lanes;
  for (std::size_t i = 1; lanes != nullptr && i < lanes->reactors().size(); ++i) {
    runtime::Lane* const lane = lanes->reactors()[i].lane;
    if (&lane->world() == &world) continue;
    const Result<JobList> listed = co_await runtime::Ask<JobList>(
        lanes->reactors().front().lane, lane, world.Now() + kReactorJobsTimeout,
        [lane] { return runtime::Ready<JobList>(lane->world().jobs().List()); });
    if (listed) {
      AddJobsJson(*listed, i, *call, jobs);
    } else {
      silent.Add(i);
    }
  }
  co_return JsonReply({{"jobs", jobs}, {"unresponsive_reactors", silent}});
}

}  // namespace coterie::door::admin
