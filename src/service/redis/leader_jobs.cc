// Runs the jobs that may write at the keyspace's leader, where they queue instead of conflicting.
//
// The origin needs no answer from a leader that fails. A job takes effect only in the term that its
// request names, and its log entry carries a receipt. So once the origin has applied an entry of a
// later term, it either has the receipt or knows that the job never happened.
#include <algorithm>
#include <cstddef>
#include <iterator>
#include <memory>
#include <optional>
#include <ranges>
#include <utility>

#include "model/redis/commands/mutants.h"
#include "model/redis/reply/text.h"
#include "service/redis/cache/cache.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/key_reservations.h"
#include "service/redis/long_exec.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

/// A larger request would hold up the heartbeats on its connection.
constexpr std::size_t kForwardedBytesMax = 32U << 20;
/// Each cut costs a commit within the pipeline's deadline.
constexpr int kPipelineCutsMax = 4;
constexpr std::size_t kSentScriptsMax = 1000;
// The origin asks whether its leader still leads once a request has taken this long.
constexpr Duration kProbeAfter = 200ms;
constexpr Duration kProbeTimeout = 2s;

/// SCAN and its like stay on the node that has their cursors.
bool MayForward(std::span<const Job> jobs) {
  if (COT_ORDERED_MUTANT(kGuardNothing)) return false;  // one leader's queue would hide it
  const auto stays = [](const Command& command) {
    return command.name.ends_with("scan") || HandlerOf(command.id) == nullptr;
  };
  std::size_t bytes = 0;
  for (const Job& job : jobs) {
    for (std::size_t i = job.first_command; job.pipeline && i < job.pipeline->size(); ++i) {
      if (stays(job.pipeline->command(i))) return false;
    }
    for (const QueuedCommand& queued : job.commands) {
      if (stays(*queued.command)) return false;
      for (const std::string& word : queued.words) bytes += word.size() + 1;
    }
  }
  return bytes <= kForwardedBytesMax;
}

/// Each job, once for each of its replies.
std::vector<const Job*> JobsByReply(std::span<const Job> jobs) {
  std::vector<const Job*> by_reply;
  for (const Job& job : jobs) by_reply.insert(by_reply.end(), job.reply_count(), &job);
  return by_reply;
}

Task<std::optional<ForwardedJobs>> DecodeOffReactor(runtime::World* world, std::string encoded) {
  const auto decoded = std::make_shared<std::optional<ForwardedJobs>>();
  const Instant began = world->Now();
  std::function<void()> decode = [decoded, bytes = std::move(encoded), began] {
    *decoded = DecodeForwardedJobs(bytes, began);
  };
  co_await world->Offload(std::move(decode));
  if (decoded->has_value()) {
    for (Job& job : (*decoded)->jobs) job.deadline += world->Now() - began;
  }
  co_return std::move(*decoded);
}

}  // namespace

/// One request to the leader.
struct RaftJobs::Forwarding {
  Forwarding(RaftJobs& the_owner, std::span<const Job> the_jobs)
      : owner(the_owner),
        jobs(JobsByReply(the_jobs)),
        request(owner.world_.random().Next()),
        receipts(jobs.size()),
        changed(owner.world_.executor()) {
    owner.forwardings_[request] = this;
  }
  Forwarding(const Forwarding&) = delete;
  Forwarding& operator=(const Forwarding&) = delete;
  ~Forwarding() { owner.forwardings_.erase(request); }

  Task<void> CallLeader(NodeId leader, std::string encoded) {
    const Instant deadline = jobs.back()->deadline + 2 * kLargeTimeout;
    Result<std::string> answer = co_await owner.call_node(leader, std::move(encoded), deadline);
    if (answer) {
      TakeAnswer(*answer);
    } else {
      final = answer.error().outcome == Outcome::kNotApplied;
      failure = std::move(answer.error());
    }
    answered = true;
    changed.NotifyAll();
  }

  void TakeAnswer(std::string_view answer) {
    final = true;
    auto replies = DecodeForwardedReplies(answer);
    if (!replies) return;  // an error reply: it was refused as a whole
    done.revision = std::max(done.revision, replies->revision);
    done.replies.reserve(jobs.size());
    for (std::size_t i = 0; i < std::min(jobs.size(), replies->items.size()); ++i) {
      ForwardedReplies::Item& item = replies->items[i];
      final = !item.reply.starts_with(kJobInDoubt);
      if (!final || item.reply == kJobNotRun) return;
      if (jobs[i]->script_read) *jobs[i]->script_read = item.script_read;
      done.replies.push_back(std::move(item.reply));
    }
  }

  /// Adds the replies of the jobs before `end` from their receipts, or else `failure`.
  Submitted FromReceipts(std::size_t end) {
    for (std::size_t i = done.replies.size(); i < end; ++i) {
      const bool known = receipts[i] && !receipts[i]->empty();
      done.replies.push_back(known ? *receipts[i] : Encoded(failure, jobs[i]->protocol));
    }
    return std::move(done);
  }

  RaftJobs& owner;
  const Jobs jobs;  ///< by reply
  const std::uint64_t request;
  Submitted done;
  bool answered = false;  ///< the call has ended
  bool final = false;     ///< `done` has all jobs that have happened or ever will
  Error failure{ErrorCode::kLeaderChanged, Outcome::kUnknown, "the leader's reply was lost"};
  std::vector<std::optional<std::string>> receipts;  ///< by job
  std::size_t receipts_end = 0;                      ///< behind the last job that has one
  Instant leads_until{};                             ///< by the last probe
  runtime::Notification changed;
  runtime::Scope scope;  // last: its tasks use everything above
};

Term RaftJobs::LeadingTerm() const {
  node::KvKeyspace* const keyspace = keyspace_();
  if (keyspace == nullptr) return {};
  const node::ReplicaStatus status = keyspace->replica().status();
  return status.leading ? status.term : Term();
}

std::string RaftJobs::FailureReply(const Job& job, const Error& error) const {
  if (!job.origin) return Encoded(error, job.protocol);
  const bool deposed = job.origin->term != LeadingTerm();
  if (deposed && error.outcome == Outcome::kNotApplied) return std::string(kJobNotRun);
  return deposed ? kJobInDoubt + Encoded(error, job.protocol) : Encoded(error, job.protocol);
}

void RaftJobs::OnReceipt(std::string_view bytes, kv::Revision revision) {
  if (forwardings_.empty() && world_.Now() >= followed_until_) return;
  const auto receipt = DecodeReceipt(bytes);
  if (!receipt) return;
  for (const Receipt::Item& item : receipt->items) {
    if (item.origin.node != self_) continue;
    if (receipt->one_client) NoteWriter(revision, item.origin.client);
    const auto found = forwardings_.find(item.origin.request);
    if (found == forwardings_.end() || item.origin.index >= found->second->jobs.size()) continue;
    Forwarding& forwarding = *found->second;
    forwarding.receipts[item.origin.index] = item.reply;
    forwarding.receipts_end = item.origin.index + 1;
    forwarding.done.revision = std::max(forwarding.done.revision, revision);
  }
}

// Clients expect EVALSHA to find a script that they sent with EVAL on this connection, even after
// a change of leader.
std::vector<std::string> RaftJobs::ScriptsForLeader(std::span<const Job> jobs, Term term) {
  if (std::exchange(sent_scripts_term_, term) != term || sent_scripts_.size() > kSentScriptsMax) {
    sent_scripts_.clear();
  }
  scripts::Interpreter& interpreter = scripting_.interpreter;
  std::vector<std::string> texts;
  for (const Job& job : jobs) {
    for (const auto& [command, words] : job.commands) {
      if (words.size() < 2) continue;
      std::string ignored;
      Reply reply(ignored);
      if (command->id == CommandId::kEval) interpreter.Keep(words[1], reply);
      if (command->id == CommandId::kScript && IsWord(words[1], "flush")) interpreter.Forget();
      if (command->id != CommandId::kEvalsha) continue;
      std::string sha1 = ToLower(words[1]);
      const auto text = interpreter.TextOf(sha1);
      if (text && sent_scripts_.insert(std::move(sha1)).second) texts.emplace_back(*text);
    }
  }
  return texts;
}

// A read barrier also wakes a quiesced group, and returns once a new leader's entry is applied.
Task<void> RaftJobs::ProbeLeader(Forwarding* forwarding) {
  while (node::KvKeyspace* keyspace = keyspace_()) {
    const LogIndex applied = keyspace->replica().status().applied;
    const Status passed = co_await keyspace->replica().ReadBarrier(world_.Now() + kProbeTimeout);
    // The barrier also waits for this replica, which may be applying the job's own large entries.
    keyspace = keyspace_();
    const node::ReplicaStatus status =
        keyspace == nullptr ? node::ReplicaStatus() : keyspace->replica().status();
    const bool progressed = applied < status.applied || status.applied < status.commit;
    if (passed || progressed) forwarding->leads_until = world_.Now() + kProbeTimeout + kProbeAfter;
    forwarding->changed.NotifyAll();
    co_await runtime::Sleep(world_.executor(), kProbeAfter / 2);
  }
}

Task<RaftJobs::Submitted> RaftJobs::Forward(std::string_view key, std::span<const Job> jobs,
                                            node::KvKeyspace* keyspace) {
  const node::ReplicaStatus status = keyspace->replica().status();
  self_ = status.self;
  if (receipts_ == nullptr || !receipts_->HasHeardAll(keyspace->store())) {
    receipts_ = std::make_shared<kv::ReceiptListener>(
        keyspace->store(),
        [this](std::string_view receipt, kv::Revision revision) { OnReceipt(receipt, revision); });
  }
  const std::shared_ptr<const kv::ReceiptListener> listener = receipts_;
  Forwarding call(*this, jobs);
  const JobOrigin origin{
      .node = self_, .client = jobs.front().client, .request = call.request, .term = status.term};
  std::vector<std::string> scripts = ScriptsForLeader(jobs, status.term);
  std::string request;
  if (IsLongExec(jobs)) {
    request = co_await EncodeForwardedLongExec(&world_, origin, std::string(key),
                                               std::move(scripts), &jobs.front());
    call.leads_until = world_.Now() + kProbeTimeout + kProbeAfter;  // nothing has probed it yet
  } else {
    request = EncodeForwardedJobs(origin, key, scripts, jobs, world_.Now());
  }
  const runtime::TraceContext trace = runtime::TraceContextOf(co_await runtime::CurrentWaits());
  call.scope.Spawn(runtime::Traced(trace, call.CallLeader(status.leader, std::move(request))));
  if (!call.answered) co_await call.changed.WaitUntil(world_.Now() + kProbeAfter);
  if (!call.final) call.scope.Spawn(ProbeLeader(&call));
  while (!call.final) {
    keyspace = keyspace_();
    const bool heard_all = keyspace != nullptr && listener->HasHeardAll(keyspace->store());
    const bool term_over =
        heard_all && kv::RangeReader::AppliedTerm(keyspace->store()) > status.term;
    const bool only_leader_knows = std::ranges::any_of(
        call.receipts, [](const auto& receipt) { return receipt && receipt->empty(); });
    const bool settled = term_over || call.receipts_end == call.jobs.size();
    if (settled && (call.answered || (term_over && !only_leader_knows))) {
      co_return call.FromReceipts(call.receipts_end);
    }
    // A leader that still leads keeps the deadline itself, and extends it for large jobs.
    const bool waits = !call.answered && !term_over && world_.Now() < call.leads_until;
    if ((call.answered && !heard_all) || (world_.Now() >= jobs.back().deadline && !waits)) {
      if (!call.answered) call.failure = {ErrorCode::kTimedOut, Outcome::kUnknown, "at the leader"};
      co_return call.FromReceipts(call.jobs.size());
    }
    co_await call.changed.WaitUntil(world_.Now() + kProbeAfter);
  }
  if (call.done.replies.empty()) sent_scripts_.clear();
  co_return std::move(call.done);
}

Task<RaftJobs::Submitted> RaftJobs::ForwardIfFollowing(std::string_view key, std::span<Job> jobs) {
  node::KvKeyspace* const keyspace = call_node ? keyspace_() : nullptr;
  if (keyspace == nullptr || jobs.front().origin) co_return Submitted();
  const node::ReplicaStatus status = keyspace->replica().status();
  const bool follows = status.leader != NodeId() && status.leader != status.self;
  if (!follows || !MayForward(jobs)) co_return Submitted();
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteWait(waits, runtime::Waits::For::kNode, world_.Now());
  Submitted done = co_await Forward(key, jobs, keyspace);
  runtime::NoteWait(waits, runtime::Waits::For::kNothing, world_.Now());
  co_return done;
}

Task<RaftJobs::Submitted> RaftJobs::Submit(std::string key, std::vector<Job> jobs) {
  Submitted done = co_await ForwardIfFollowing(key, jobs);
  // Without a leader to ask, the guards of a transaction keep it correct wherever it is decided.
  jobs.erase(jobs.begin(), jobs.begin() + std::ssize(done.replies));
  if (std::ranges::any_of(jobs, [this](const Job& job) { return cache().AsksForAccesses(job); })) {
    co_await cache().reports().Collect();
  }
  // Redis serves blocked clients between the commands of a pipeline.
  for (int cuts = 0; cuts < kPipelineCutsMax && jobs.size() > 1; ++cuts) {
    const auto end = jobs.begin() + static_cast<std::ptrdiff_t>(reservations_.FirstPartOf(jobs));
    if (end == jobs.end()) break;
    if (cuts == 0) {
      const auto pipeline_bytes = std::make_shared<std::size_t>(0);
      for (Job& job : jobs) job.pipeline_bytes = pipeline_bytes;
    }
    std::vector<Job> part(std::make_move_iterator(jobs.begin()), std::make_move_iterator(end));
    jobs.erase(jobs.begin(), end);
    co_await RunSubmitted(key, std::move(part), &done.replies);
  }
  if (!jobs.empty()) co_await RunSubmitted(std::move(key), std::move(jobs), &done.replies);
  if (cache().IsBehind()) co_await cache().AwaitRoom();
  co_return done;
}

Task<void> RaftJobs::RunSubmitted(std::string key, std::vector<Job> jobs,
                                  std::vector<std::string>* replies) {
  const KeyHold hold = jobs.front().hold;
  const std::string held_key = hold == KeyHold::kNone ? "" : key;
  std::optional<KeyReservations::Ticket> ticket;
  if (hold == KeyHold::kNone && reservations_.MayAffect(jobs.front())) {
    ticket.emplace(reservations_, jobs);
    const bool may_run = co_await ticket->AwaitTurn(jobs.front().deadline);
    if (!may_run) {
      replies->resize(replies->size() + jobs.size(), std::string(kPopDeferred));
      co_return;
    }
  }
  bool acquired = false;
  if (hold == KeyHold::kAcquire || (hold == KeyHold::kNone && !holds_.empty())) {
    acquired = co_await AwaitHolds(held_key, &jobs);
  }
  if (jobs.size() == 1 && !jobs.front().pipeline_bytes) {
    std::string reply = co_await Change(std::move(key), std::move(jobs.front()));
    replies->push_back(std::move(reply));
  } else {
    std::vector<std::string> rest = co_await ChangeInOrder(std::move(key), std::move(jobs));
    std::ranges::move(rest, std::back_inserter(*replies));
  }
  if (ticket) ticket->Finish(replies->front());
  ticket.reset();
  if (hold == KeyHold::kRelease || (acquired && !replies->front().starts_with('*'))) {
    holds_.erase(held_key);
    hold_released_.NotifyAll();
  }
}

Task<std::string> RaftJobs::ServeForwarded(std::string encoded, RequestAccount memory) {
  if (AccessReports::IsRequest(encoded)) {
    cache().Refresh();  // the policy decides how accesses count
    co_return co_await cache().reports().Serve(std::move(encoded));
  }
  ForwardedReplies replies;
  std::shared_ptr<Pipeline> pipeline = forwarded_pipelines_.Acquire();
  std::optional<Job> whole;
  if (encoded.size() <= kDecodedInlineBytesMax.value() && LogsEffects()) {
    whole = DecodeForwardedPipeline(encoded, world_.Now(), pipeline);
  }
  if (whole) {
    whole->memory = memory;
    co_await RunPipeline(&*whole);
    replies.items.reserve(pipeline->size());
    for (std::size_t i = 0; i < pipeline->answered(); ++i) {
      replies.items.push_back({.reply = std::string(pipeline->reply(i))});
    }
  }
  const bool done = whole && pipeline->done();
  const std::size_t touched = pipeline->touched;
  whole.reset();
  forwarded_pipelines_.Release(std::move(pipeline));
  if (!done) {
    const Status served =
        co_await ServeForwardedJobs(std::move(encoded), std::move(memory), touched, &replies);
    // An error reply says that nothing has run. Otherwise the origin runs the jobs without an item.
    if (!served && replies.items.empty()) co_return Encoded(served.error(), 2);
  }
  if (node::KvKeyspace* const keyspace = keyspace_())
    replies.revision = keyspace->store().revision();
  co_return EncodeForwardedReplies(replies);
}

Task<Status> RaftJobs::ServeForwardedJobs(std::string encoded, RequestAccount memory,
                                          std::size_t touched, ForwardedReplies* replies) {
  std::optional<ForwardedJobs> request;
  if (encoded.size() <= kDecodedInlineBytesMax.value()) {
    request = DecodeForwardedJobs(std::exchange(encoded, {}), world_.Now());
  } else {
    request = co_await DecodeOffReactor(&world_, std::move(encoded));
  }
  if (!request) co_return Fail(ErrorCode::kMalformed, "jobs");
  if (request->jobs.front().origin->term != LeadingTerm()) co_return Fail(ErrorCode::kNotLeader);
  for (Job& job : request->jobs | std::views::take(touched)) job.accesses.no_touch = true;
  request->jobs.erase(request->jobs.begin(), request->jobs.begin() + std::ssize(replies->items));
  for (const std::string& text : request->scripts) {
    std::string ignored;
    Reply reply(ignored);
    scripting_.interpreter.Keep(text, reply);
  }
  std::vector<std::shared_ptr<bool>> script_read;
  script_read.reserve(request->jobs.size());
  for (Job& job : request->jobs) {
    script_read.push_back(job.script_read);
    job.memory = memory;
  }
  Submitted done = co_await Submit(std::move(request->key), std::move(request->jobs));
  for (std::size_t i = 0; i < done.replies.size(); ++i) {
    replies->items.push_back({std::move(done.replies[i]), !script_read[i] || *script_read[i]});
  }
  co_return Ok();
}

}  // namespace coterie::redis::ordered
