// What other coordinators have left behind, and this node's own earlier start.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "clock/wall_interval.h"
#include "keyspace/traits.h"
#include "resilience/backoff.h"
#include "service/commit/commits.h"

namespace coterie::node {

using commit::Record;
using runtime::Task;

namespace {
// A dead machine is known by gossip; only what that misses waits for the next look.
constexpr Duration kTurn = 500ms;
constexpr Duration kLookAgain = 60s;
constexpr Duration kPurgeInterval = std::chrono::minutes(10);
constexpr Duration kReadWithin = 5s;

/// Whether this node keeps no records in the keyspace: it cannot, or the owner of a pbft keyspace
/// has not allowed it to.
bool KeepsNoRecords(const Error& error) {
  return error.code == ErrorCode::kUnimplemented || error.code == ErrorCode::kPermissionDenied;
}
}  // namespace

std::set<NodeId> Commits::Away() const {
  std::set<NodeId> away;
  for (const NodeHealth& node : host_.detector.Unhealthy()) away.insert(node.node);
  return away;
}

/// Those whose first shard this node has, where records are; at first all, since it may have left
/// some anywhere when it stopped.
std::vector<std::string> Commits::KeyspacesToWatch(bool all) const {
  std::vector<std::string> names;
  for (const auto& [name, keyspace] : host_.directory.map()->keyspaces) {
    const keyspace::Model model = keyspace::TraitsOf(keyspace.promise).model;
    if (model != keyspace::Model::kRanges && model != keyspace::Model::kRegisters) continue;
    if (host_.directory.control().IsBeingRestored(name)) continue;
    if (all || host_.directory.IsOpen(keyspace, keyspace.shards.front())) names.push_back(name);
  }
  return names;
}

void Commits::Start() {
  scope_.Spawn(Watch());
  scope_.Spawn(runtime::RunJob(
      &host_.world, {.kind = runtime::JobKind::kPurge, .subject = "distributed transactions"},
      [this] { return ForgetOld(); }, kPurgeInterval));
}

Task<void> Commits::Watch() {
  // Participants hold locks until a transaction is taken over, so any backlog is urgent.
  runtime::Job job(host_.world, {.kind = runtime::JobKind::kIntentResolution,
                                 .subject = "distributed transactions",
                                 .urgent_backlog = 1});
  job.Idle({});
  std::set<NodeId> known;  // to be away
  bool first = true;
  bool failed = false;
  Instant look_at{};
  for (resilience::Backoff backoff(resilience::kBackgroundRetry);;) {
    const std::set<NodeId> away = Away();
    const bool more = !std::ranges::includes(known, away);
    known = away;
    if (more || std::exchange(look_soon_, false) || host_.world.Now() >= look_at) {
      // Not all nodes at once.
      co_await runtime::Sleep(host_.world.executor(),
                              std::chrono::milliseconds(host_.world.random().Below(200)));
      if (!failed) co_await job.Pace({});  // after a failure, Retry has waited for the turn
      bool all = true;
      Status swept = co_await Sweep(first, &job, &all);
      first = first && !all;
      failed = !swept;
      if (failed) {
        look_soon_ = true;
        co_await job.Retry(std::move(swept.error()));
        continue;
      }
      job.Idle({});
      if (all) backoff.Reset();
      look_at = host_.world.Now() + (all ? kLookAgain : backoff.Next());
    }
    co_await runtime::Sleep(host_.world.executor(), kTurn);
  }
}

Task<Status> Commits::Sweep(bool first, runtime::Job* job, bool* all) {
  Status status = Ok();
  for (const std::string& name : KeyspacesToWatch(first)) {
    Status taken = co_await TakeUpAll(name, job);
    if (taken) continue;
    *all = false;
    // A keyspace that this node keeps no records in, or need not watch, is no reason for an alarm.
    const bool watched =
        !KeepsNoRecords(taken.error()) && RangeContains(KeyspacesToWatch(false), name);
    if (watched) status = std::move(taken);
  }
  co_return status;
}

Task<Status> Commits::TakeUpAll(std::string keyspace, runtime::Job* job) {
  COT_CO_ASSIGN(const auto records, RecordsOf(keyspace));
  std::string after;
  for (;;) {
    COT_CO_ASSIGN(const auto page, co_await records->List(false, after, CommitLimits::kListedMax,
                                                          host_.world.Now() + kReadWithin));
    for (const Record& record : page) {
      COT_CO_TRY(co_await TakeUp(keyspace, records, record));
    }
    if (page.size() < CommitLimits::kListedMax) {
      if (!page.empty()) job->Report({.done = page.size()});
      co_return Ok();
    }
    after = page.back().id();
    co_await job->Pace({.done = page.size(), .backlog = page.size()});
  }
}

Task<Status> Commits::TakeUp(std::string keyspace, std::shared_ptr<CommitRecords> records,
                             Record record) {
  const Name name(keyspace, record.id());
  if (running_.contains(name) || beginning_.contains(name)) co_return Ok();
  const NodeId self = host_.directory.self();
  const NodeId coordinator(record.coordinator());
  const bool there = host_.directory.map()->nodes.contains(coordinator);
  if (coordinator != self && there && !Away().contains(coordinator)) co_return Ok();
  if (running_.size() >= CommitLimits::kRunningMax) {
    co_return Fail(ErrorCode::kOverloaded, "too many transactions to take over");
  }
  const std::uint64_t ballot = record.ballot();
  const auto take = [self, ballot](Record& now) {
    if (now.ballot() != ballot) return false;
    now.set_ballot(ballot + 1);
    now.set_coordinator(self.value);
    return true;
  };
  COT_CO_ASSIGN(Record taken,
                co_await records->Change(record.id(), take, host_.world.Now() + kReadWithin));
  const bool mine = taken.ballot() == ballot + 1 && taken.coordinator() == self.value;
  if (!mine || taken.ended_ms() != 0) co_return Ok();
  if (running_.contains(name)) co_return Ok();
  host_.world.log().Info("commit", "transaction {}/{} is coordinated here now", keyspace,
                         record.id());
  Run(keyspace, std::move(records), std::move(taken));
  co_return Ok();
}

Task<Result<runtime::JobStep>> Commits::ForgetOld() {
  if (unpurged_.empty()) unpurged_ = KeyspacesToWatch(false);
  if (unpurged_.empty()) co_return runtime::JobStep::IdleFor(kPurgeInterval);
  // A keyspace that fails is left for the next pass, so that it does not hold up the others.
  const std::string keyspace = std::move(unpurged_.back());
  unpurged_.pop_back();
  const std::string after = std::exchange(purged_through_, {});
  runtime::JobProgress progress{.position = fmt::format("keyspace {}", keyspace)};
  if (RangeContains(KeyspacesToWatch(false), keyspace)) {
    const Result<std::vector<Record>> page = co_await ForgetPage(keyspace, after);
    if (!page && !KeepsNoRecords(page.error())) {
      host_.world.log().Info("commit", "keyspace {}: ended transactions stay for now: {}", keyspace,
                             Describe(page.error()));
    }
    progress.done = page ? page->size() : 0;
    if (progress.done == CommitLimits::kListedMax) {
      unpurged_.push_back(keyspace);
      purged_through_ = page->back().id();
    }
  }
  if (unpurged_.empty())
    co_return runtime::JobStep::IdleFor(kPurgeInterval, {.done = progress.done});
  // One page stands for each keyspace that is left.
  progress.backlog = unpurged_.size() * CommitLimits::kListedMax;
  co_return runtime::JobStep::Continue(std::move(progress));
}

Task<Result<std::vector<Record>>> Commits::ForgetPage(std::string keyspace, std::string after) {
  COT_CO_ASSIGN(const auto records, RecordsOf(keyspace));
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.DateNow());
  const std::uint64_t kept_ms =
      std::chrono::duration_cast<std::chrono::milliseconds>(CommitLimits::kKeptFor).count();
  const Instant deadline = host_.world.Now() + kReadWithin;
  COT_CO_ASSIGN(auto page,
                co_await records->List(true, std::move(after), CommitLimits::kListedMax, deadline));
  std::vector<std::string> old;
  for (const Record& record : page) {
    if (record.ended_ms() + kept_ms < now_ms) old.push_back(record.id());
  }
  if (!old.empty()) COT_CO_TRY(co_await records->Forget(std::move(old), deadline));
  co_return page;
}

}  // namespace coterie::node
