// Whose turn it is to change a key of a keyspace of ranges, among the clients of this node.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/redis/words/command_keys.h"
#include "service/redis/range_jobs.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;
using runtime::Waits;

constexpr std::size_t kLineMax = 10'000;                     // jobs
constexpr Knob kTogetherMax{"redis.range_batch_jobs", 256};  // of them in one transaction

/// The first key that it may change; "": it is in nobody's way.
std::string ChangedKeyOf(const Job& job) {
  for (const QueuedCommand& queued : job.commands) {
    if (!MayChange(*queued.command)) continue;
    const std::vector<std::string_view> words(queued.words.begin(), queued.words.end());
    if (!queued.command->AcceptsWords(words.size())) continue;
    const auto places = KeyPositions(*queued.command, words);
    if (places && !places->empty()) return queued.words[places->front()];
  }
  return "";
}

}  // namespace

Task<std::string> RangeJobs::Run(Job job) {
  std::string key = ChangedKeyOf(job);
  std::vector<Job> jobs;
  jobs.push_back(std::move(job));
  std::vector<std::string> replies;
  if (key.empty()) {
    replies = co_await RunAll(std::move(jobs));
  } else {
    replies = co_await RunInLine(std::move(key), std::move(jobs));
  }
  co_return std::move(replies.front());
}

Task<std::vector<std::string>> RangeJobs::RunTogether(std::vector<Request> requests) {
  std::vector<Job> jobs;
  for (Request& request : requests) {
    const Context& context = request.context;
    Job& job = jobs.emplace_back();
    job.protocol = context.protocol;
    job.memory = context.memory;
    job.deadline = context.deadline;
    job.commands.push_back({context.command, std::move(request.words)});
  }
  std::string key = ChangedKeyOf(jobs.front());
  const bool one = std::ranges::all_of(jobs, [&](const Job& j) { return ChangedKeyOf(j) == key; });
  std::vector<std::string> replies;
  if (one && !key.empty()) {
    replies = co_await RunInLine(std::move(key), std::move(jobs));
  } else {
    replies = co_await RunAll(std::move(jobs));
  }
  co_return replies;
}

Task<std::vector<std::string>> RangeJobs::RunInLine(std::string key, std::vector<Job> jobs) {
  Waits* const request = co_await runtime::CurrentWaits();
  runtime::NoteWait(request, Waits::For::kQueue, world_.Now());
  const bool idle = !lines_.contains(key);
  Line& line = lines_[key];
  Line own;
  for (Job& job : jobs) {
    own.push_back(std::make_shared<Waiting>(world_.executor(), std::move(job)));
    if (line.size() < kLineMax) {
      line.push_back(own.back());
    } else {
      const Error full{ErrorCode::kOverloaded, Outcome::kNotApplied, "commands that change a key"};
      own.back()->reply.Set(Encoded(full, own.back()->job.protocol));
    }
  }
  own.front()->waits.set_trace(runtime::TraceContextOf(request));
  if (idle) scope_.Spawn(Drive(std::move(key)));
  std::vector<std::string> replies;
  for (const auto& waiting : own) {
    std::string reply = co_await waiting->reply.Wait();
    replies.push_back(std::move(reply));
  }
  own.back()->Account(request);
  co_return replies;
}

/// What one of them watches must not be changed by those before it: it goes alone.
RangeJobs::Line RangeJobs::TakeNext(Line& line) {
  Line next;
  while (!line.empty() && next.size() < kTogetherMax.value()) {
    Waiting& first = *line.front();
    if (first.job.deadline <= world_.Now()) {
      const Error late{ErrorCode::kTimedOut, Outcome::kNotApplied, "others came first"};
      first.reply.Set(Encoded(late, first.job.protocol));
      line.pop_front();
      continue;
    }
    const bool alone = !first.job.watched.empty();
    if (alone && !next.empty()) break;
    next.push_back(std::move(line.front()));
    line.pop_front();
    if (alone) break;
  }
  return next;
}

Task<void> RangeJobs::Drive(std::string key) {
  for (;;) {
    const Line group = TakeNext(lines_[key]);
    if (group.empty()) break;
    std::vector<Job> jobs;
    for (const auto& waiting : group) {
      waiting->begun = world_.Now();
      jobs.push_back(std::move(waiting->job));
    }
    Waits waits;
    waits.set_trace(FirstTraceOf(group));
    auto run = RunAll(std::move(jobs));
    run.WorkFor(&waits);
    std::vector<std::string> replies = co_await std::move(run);
    waits.Begin(Waits::For::kNothing, world_.Now());
    for (std::size_t i = 0; i < group.size(); ++i) {
      group[i]->waits = waits;
      group[i]->reply.Set(std::move(replies[i]));
    }
  }
  lines_.erase(key);
}

}  // namespace coterie::redis::ordered
