// How commands that change a raft keyspace go together: those that come while a transaction of this
// node is under way are the next one. A commit costs the same for one and for hundreds.
#include <algorithm>
#include <iterator>

#include "model/redis/commands/mutants.h"
#include "model/redis/commands/stream_group.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/command_keys.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {

using runtime::Task;
using runtime::Waits;

void Waiting::Account(Waits* request) const {
  if (request == nullptr || begun == Instant()) return;
  request->Begin(Waits::For::kNothing, begun);
  request->Add(waits);
}

bool RaftJobs::Queue::Holds(std::size_t replies) const {
  std::size_t due = 0;
  return std::ranges::any_of(waiting, [&](const auto& one) {
    due += one->job.reply_count();
    return due >= replies;
  });
}

Task<std::string> RaftJobs::Change(std::string key, Job job) {
  if (queues_.empty() && holds_.empty() && blind_.use_count() == 1) {
    auto blind = BlindSet(job);
    if (blind) {
      auto done = co_await SetBlindly(std::move(blind->first), std::move(blind->second), &job);
      if (done) co_return std::move(*done);
    }
  }
  job.key = key;
  const auto waiting = std::make_shared<Waiting>(world_.executor(), std::move(job));
  Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteWait(waits, Waits::For::kQueue, world_.Now());
  waiting->waits.set_trace(runtime::TraceContextOf(waits));
  Enqueue(key, std::span(&waiting, 1));
  std::string reply = co_await waiting->reply.Wait();
  waiting->Account(waits);
  co_return reply;
}

Task<std::vector<std::string>> RaftJobs::ChangeInOrder(std::string key, std::vector<Job> jobs) {
  Group group;
  auto pipeline_bytes = jobs.front().pipeline_bytes;  // set if the pipeline runs in parts
  if (!pipeline_bytes) pipeline_bytes = std::make_shared<std::size_t>(0);
  for (Job& job : jobs) {
    job.key = key;
    job.pipeline_bytes = pipeline_bytes;
    group.push_back(std::make_shared<Waiting>(world_.executor(), std::move(job)));
  }
  Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteWait(waits, Waits::For::kQueue, world_.Now());
  group.front()->waits.set_trace(runtime::TraceContextOf(waits));
  Group queued = group;
  if (COT_ORDERED_MUTANT(kPipelineApart)) std::ranges::reverse(queued);
  Enqueue(key, queued);
  std::vector<std::string> replies;
  WorkingMemory memory(world_, group.front()->job.memory);
  std::size_t bytes = 0;
  for (const auto& waiting : group) {
    std::string reply = co_await waiting->reply.Wait();
    memory.Count(bytes += reply.size());
    replies.push_back(std::move(reply));
  }
  group.back()->Account(waits);
  co_return replies;
}

Task<Status> RaftJobs::Transact(std::function<void(Objects&)> work, Instant deadline) {
  Job job{.deadline = deadline};
  job.work = std::move(work);
  const std::string reply = co_await Change(std::string(), std::move(job));
  if (!reply.starts_with('-')) co_return Ok();
  co_return FailUnknown(ErrorCode::kContended, reply.substr(1, reply.find('\r') - 1));
}

std::optional<Instant> RaftJobs::HeldUntil(const std::vector<Job>& jobs) {
  std::erase_if(holds_, [now = world_.Now()](const auto& hold) { return hold.second <= now; });
  const auto is_replace = [](const std::string& word) { return IsWord(word, "replace"); };
  for (const Job& job : jobs) {
    for (const auto& [command, words] : job.commands) {
      if (!command->AcceptsWords(words.size())) continue;
      // This changes no existing key. If it waited, MOVEs in opposite directions would deadlock.
      if (command->id == CommandId::kRestore &&
          std::none_of(words.begin() + 2, words.end(), is_replace)) {
        continue;
      }
      const std::vector<std::string_view> views(words.begin(), words.end());
      const auto places = KeyPositions(*command, views);
      if (!places) continue;
      for (const auto place : *places) {
        if (const auto held = holds_.find(words[place]); held != holds_.end()) return held->second;
      }
    }
  }
  return std::nullopt;
}

Task<bool> RaftJobs::AwaitHolds(std::string key, const std::vector<Job>* jobs) {
  const Instant deadline = jobs->back().deadline;
  while (const auto until = HeldUntil(*jobs)) {
    if (world_.Now() >= deadline) co_return false;  // the queue refuses late jobs
    co_await hold_released_.WaitUntil(std::min(*until, deadline));
  }
  if (jobs->front().hold != KeyHold::kAcquire) co_return false;
  holds_[std::move(key)] = deadline;
  // The queue puts this job behind earlier writes, but a blind SET is in no queue.
  while (blind_.use_count() > 1 && world_.Now() < deadline) {
    co_await runtime::Sleep(world_.executor(), 1ms);
  }
  co_return true;
}

bool RaftJobs::HasElements(std::string_view key, const WantedElements& wanted) {
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace == nullptr) return false;
  Objects objects(keyspace->store(), surroundings());
  if (objects.Find(key).type != wanted.type) return false;
  if (wanted.type != ObjectType::kStream) return true;
  const auto group = StreamGroup(objects, key, wanted.group).state();
  return group && group->last < objects.Find(key).stream.last;
}

/// As long as its queue has anybody, others must stand behind them.
bool RaftJobs::IsApart(const std::string& key) {
  if (key.empty()) return false;
  if (queues_.contains(key)) return true;
  const auto found = apart_.find(key);
  if (found == apart_.end()) return false;
  if (world_.Now() < found->second) return true;
  apart_.erase(found);
  return false;
}

void RaftJobs::Enqueue(const std::string& key, std::span<const std::shared_ptr<Waiting>> group) {
  const std::string name = IsApart(key) ? key : std::string();
  const bool idle = !queues_.contains(name);
  Queue& queue = queues_[name];
  if (queue.waiting.size() + group.size() > kQueueMax) {
    const Error full{ErrorCode::kOverloaded, Outcome::kNotApplied, "commands that change keys"};
    for (const auto& waiting : group) waiting->reply.Set(Encoded(full, waiting->job.protocol));
    return;
  }
  queue.waiting.insert(queue.waiting.end(), group.begin(), group.end());
  if (idle) scope_.Spawn(Drive(name));
  queue_changed_.NotifyAll();
}

/// Those who have just been answered come again, mostly. What the sockets have by the time their
/// replies are out belongs to the next transaction, and so does what comes while that is read: as
/// long as each look brings more. A lone client is held up by none of it.
Task<void> RaftJobs::AwaitReturning(const Queue* queue) {
  constexpr int kLooksMax = 4;
  for (int looks = 0; looks < kLooksMax; ++looks) {
    const std::size_t before = queue->waiting.size();
    co_await runtime::SleepUntil(world_.executor(), world_.Now());  // the next look at the sockets
    co_await runtime::Yield(world_.executor());                     // what they have is read
    if (queue->waiting.size() == before || queue->Holds(kTogetherMax.value())) co_return;
  }
}

// One guarded transaction of a queue at a time: what comes meanwhile waits, and goes together in
// the next.
Task<void> RaftJobs::Drive(std::string name) {
  co_await runtime::Yield(world_.executor());  // other clients' bytes are here already
  for (;;) {
    Queue& queue = queues_[name];
    if (queue.waiting.empty()) break;
    Group group;
    if (name.empty() && LogsEffects()) {
      group = co_await RunEffects(&queue);
      DropStale(group);
    } else {
      group = TakeGroup(queue);
    }
    ReturnPipelines(group);
    if (group.empty()) continue;
    co_await Answer(std::move(group), name);
    co_await AwaitReturning(&queue);
  }
  queues_.erase(name);
}

RaftJobs::Group RaftJobs::TakeGroup(Queue& queue) {
  auto end = queue.waiting.begin();
  for (std::size_t due = 0; end != queue.waiting.end() && due < kTogetherMax.value(); ++end) {
    due += (*end)->job.reply_count();
  }
  Group group(std::make_move_iterator(queue.waiting.begin()), std::make_move_iterator(end));
  queue.waiting.erase(queue.waiting.begin(), end);
  DropStale(group);
  return group;
}

void RaftJobs::DropStale(Group& group) {
  std::erase_if(group, [](const auto& waiting) {
    return waiting->job.awaited && waiting.use_count() == 1;  // nobody is there to take it
  });
  std::erase_if(group, [this](const auto& waiting) {
    if (waiting->job.deadline > world_.Now()) return false;
    const Error late{ErrorCode::kTimedOut, Outcome::kNotApplied, "others came first"};
    waiting->reply.Set(Encoded(late, waiting->job.protocol));
    return true;
  });
  for (const auto& waiting : group) waiting->begun = world_.Now();
}

Task<void> RaftJobs::Answer(Group group, std::string queue) {
  Waits waits;
  waits.set_trace(FirstTraceOf(group));
  std::size_t answered = 0;
  while (answered < group.size()) {
    Jobs jobs;
    Instant deadline{};
    for (std::size_t i = answered; i < group.size(); ++i) {
      jobs.push_back(&group[i]->job);
      deadline = std::max(deadline, group[i]->job.deadline);
    }
    // A queue of its own would make the batches in flight fail.
    Obstacle obstacle{.may_part = queue.empty() && !LogsEffects()};
    auto decided = Decide(std::move(jobs), false, deadline, &obstacle);
    decided.WorkFor(&waits);
    auto replies = co_await std::move(decided);
    waits.Begin(Waits::For::kNothing, world_.Now());
    for (std::size_t i = answered; i < group.size(); ++i) group[i]->waits = waits;
    if (!obstacle.overtaken.empty()) {
      PutApart(group, answered, obstacle.overtaken);
      continue;
    }
    if (obstacle.large) {
      Park(group, answered, queue, obstacle.large == Happened::kLarge);
      continue;
    }
    if (replies) {
      for (std::string& reply : *replies) {
        Waiting& waiting = *group[answered++];
        if (waiting.job.pipeline_bytes) *waiting.job.pipeline_bytes += reply.size();
        waiting.reply.Set(std::move(reply));
      }
      continue;
    }
    // What is about one job was reached with that one alone.
    const std::size_t end = IsOfOneJob(replies.error()) ? answered + 1 : group.size();
    while (answered < end) {
      Waiting& waiting = *group[answered++];
      waiting.reply.Set(FailureReply(waiting.job, replies.error()));
    }
  }
}

/// Keys that others change as well are from now on tried by themselves: whoever changes them, here
/// or in the line behind, goes there in the same order.
void RaftJobs::PutApart(Group& group, std::size_t from, const Places& overtaken) {
  std::set<std::string, std::less<>> keys;
  for (const std::size_t place : overtaken) keys.insert(group[from + place]->job.key);
  if (apart_.size() + keys.size() > kApartMax) apart_.clear();
  std::map<std::string, Group> moved;
  const auto take = [&](const std::shared_ptr<Waiting>& waiting) {
    if (!keys.contains(waiting->job.key)) return false;
    moved[waiting->job.key].push_back(waiting);
    return true;
  };
  group.erase(std::remove_if(group.begin() + static_cast<std::ptrdiff_t>(from), group.end(), take),
              group.end());
  std::erase_if(queues_[""].waiting, take);
  for (const auto& [key, jobs] : moved) {
    apart_[key] = world_.Now() + kApartFor;
    Enqueue(key, jobs);
  }
}

}  // namespace coterie::redis::ordered
