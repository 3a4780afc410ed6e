#include "service/relay/relay.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "keyspace/redis_database.h"
#include "node/route/directory.h"
#include "resilience/backoff.h"
#include "service/relay/ack_expiry.h"
#include "service/relay/delivery.h"
#include "service/relay/layout.h"
#include "service/relay/mutants.h"

namespace coterie::relay {

using runtime::Task;

namespace {

constexpr Duration kRelayStepTimeout = 10s;
/// Under load, the commits of this time share a step and their batches.
constexpr Duration kRelayStepInterval = 20ms;
/// Each batch costs its destination a replicated write, however small it is. So the interval grows
/// with the number of batches in the last step, unless a client is waiting for a delivery.
constexpr Duration kRelayIntervalOfBatch = 15ms;
constexpr Duration kRelayStepIntervalMax = 100ms;
/// How long finished batches wait for a step that is due anyway.
constexpr Duration kRelayCleanupDelay = 100ms;
/// These two cover a lost Wake: for a keyspace that has had effects, and for any other.
constexpr Duration kActiveRelayPoll = 2s;
constexpr Duration kIdleRelayPoll = std::chrono::minutes(5);
constexpr Duration kRelayStartDelay = 1s;
constexpr Duration kBacklogAlertAfter = std::chrono::minutes(1);
constexpr std::size_t kRemovedBatchesMax = 256;

/// The first of them, as far as their refused effects fit into one step.
std::vector<FinishedBatch> FinishedForStep(const std::vector<FinishedBatch>& finished) {
  std::vector<FinishedBatch> some;
  for (const FinishedBatch& batch : finished) {
    some.push_back(batch);
    if (some.size() == kRemovedBatchesMax || !batch.refused.empty()) break;
  }
  return some;
}

/// The default keyspace is created by its first client.
void ForgetDroppedCaches(const placement::ClusterMap& map, effects::RelayState& state) {
  auto& caches = *state.mutable_caches();
  const auto is_dropped = [&map](const std::string& name) {
    return name != keyspace::kRedisKeyspace && map.Find(name) == nullptr;
  };
  caches.erase(std::remove_if(caches.begin(), caches.end(), is_dropped), caches.end());
}

}  // namespace

Relay::Relay(const Host& host, std::string keyspace, ShardId first_shard)
    : host_(host),
      world_(*host.world),
      keyspace_(std::move(keyspace)),
      first_shard_(first_shard),
      changed_(world_.executor()) {}

Relay::~Relay() { scope_.Cancel(); }

void Relay::Stop() {
  stopped_ = true;
  scope_.Cancel();
  outgoing_.reset();
  job_.reset();
  world_.Clear(ConditionKind::kDeliveryBacklog, keyspace_);
  world_.Clear(ConditionKind::kUndelivered, keyspace_);
  changed_.NotifyAll();
}

void Relay::Collect(MetricSamples& samples) const {
  if (!job_) return;
  samples.Add(Metric::kRelayBacklogBytes, static_cast<double>(state_.backlog_bytes()), {keyspace_});
  samples.Add(Metric::kRelayUndelivered, static_cast<double>(state_.undelivered()), {keyspace_});
}

Task<Status> Relay::AwaitChange(Instant deadline) {
  const bool notified = co_await changed_.WaitUntil(deadline);
  if (stopped_) co_return Fail(ErrorCode::kNotLeader, "The relay has moved to another node.");
  if (!notified) co_return Fail(ErrorCode::kTimedOut, "The relay has not finished in time.");
  co_return Ok();
}

Task<Result<effects::WakeReply>> Relay::Wake(effects::Wake wake, Instant deadline) {
  woken_ = true;
  woken_at_ = world_.Now();
  if (!wake.await_commit().empty()) awaited_ = true;
  changed_.NotifyAll();
  const std::uint64_t earlier = steps_begun_;
  while (steps_done_ <= earlier) COT_CO_TRY(co_await AwaitChange(deadline));
  effects::WakeReply reply;
  if (!wake.await_commit().empty()) {
    while (!next_commit_.empty() && next_commit_ <= wake.await_commit())
      COT_CO_TRY(co_await AwaitChange(deadline));
    const std::vector<std::string> destinations(wake.destinations().begin(),
                                                wake.destinations().end());
    const std::uint64_t sealed = state_.last_number();
    while (outgoing_ != nullptr && !outgoing_->HasFinished(destinations, sealed))
      COT_CO_TRY(co_await AwaitChange(deadline));
    const std::uint64_t commit_ms = clock::PhysicalMs(TimeOfCommit(wake.await_commit()));
    reply.set_refused(outgoing_ != nullptr && outgoing_->HasRefusedSince(destinations, commit_ms));
  }
  reply.set_backlog_bytes(state_.backlog_bytes());
  co_return reply;
}

Task<void> Relay::Run() {
  (void)co_await changed_.WaitUntil(world_.Now() + (woken_ ? 0s : kRelayStartDelay));
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    woken_ = awaited_ = false;
    step_began_ = world_.Now();
    const std::uint64_t step = ++steps_begun_;
    const Status done = co_await Step();
    if (done) {
      steps_done_ = step;
      failing_since_ = Instant::max();
      backoff.Reset();
      Report();
      changed_.NotifyAll();
      co_await AwaitWork();
      continue;
    }
    const ErrorCode code = done.error().code;
    // It is not stalled while its keyspace is being restored.
    if (job_ && code == ErrorCode::kBeingRestored) job_->Idle({.backlog = reported_backlog_});
    if (!job_ || code == ErrorCode::kContended || code == ErrorCode::kBeingRestored) {
      co_await runtime::Sleep(world_.executor(), backoff.Next(world_.random()));
      continue;
    }
    failing_since_ = std::min(failing_since_, world_.Now());
    if (failing_since_ + kBacklogAlertAfter < world_.Now())
      world_.Raise(ConditionKind::kDeliveryBacklog, keyspace_, DescribeCode(done.error().code));
    co_await job_->Retry(done.error());
  }
}

Task<void> Relay::AwaitWork() {
  if (!next_commit_.empty()) {
    co_await runtime::Yield(world_.executor());
    co_return;
  }
  const bool is_active = job_ || woken_at_ + kIdleRelayPoll > world_.Now();
  Instant due = world_.Now() + (is_active ? kActiveRelayPoll : kIdleRelayPoll);
  for (;;) {
    if (woken_) due = std::min(due, step_began_ + (awaited_ ? kRelayStepInterval : interval_));
    if (outgoing_ != nullptr && !outgoing_->finished().empty()) {
      const std::vector<FinishedBatch>& finished = outgoing_->finished();
      const bool is_urgent =
          finished.size() >= kRemovedBatchesMax || !finished.back().refused.empty();
      due = std::min(due, world_.Now() + (is_urgent ? 0ms : kRelayCleanupDelay));
    }
    if (world_.Now() >= due) co_return;
    (void)co_await changed_.WaitUntil(due);
  }
}

void Relay::Activate() {
  if (job_) return;
  job_.emplace(world_, runtime::JobSpec{.kind = runtime::JobKind::kDelivery,
                                        .subject = "relay of " + keyspace_,
                                        .urgent_backlog = 1});
  outgoing_ = std::make_unique<Outgoing>(host_, keyspace_, *job_, changed_);
  scope_.Spawn(ExpireAcks(&host_, keyspace_));
}

Task<Status> Relay::Recover(node::RangeTransaction* transaction, effects::RelayState state) {
  COT_CO_ASSIGN(const auto destinations, co_await ListDestinations(transaction));
  Activate();
  COT_ASSERT(job_.has_value());
  outgoing_ = std::make_unique<Outgoing>(host_, keyspace_, *job_, changed_);
  for (const std::string& one : destinations) outgoing_->Recover(one, state.last_number());
  state_ = std::move(state);
  co_return Ok();
}

Task<Status> Relay::Step() {
  const node::Directory& directory = *host_.directory;
  const node::View view = directory.Find(keyspace_);
  if (view.keyspace == nullptr || view.keyspace->shards.front().id != first_shard_ ||
      directory.control().IsBeingRestored(keyspace_)) {
    co_return Fail(ErrorCode::kBeingRestored, keyspace_);
  }
  COT_CO_ASSIGN(const auto transaction,
                directory.ranges()->Begin(keyspace_, {.isolation = txn::Isolation::kSnapshot},
                                          world_.Now() + kRelayStepTimeout));
  transaction->AllowLargeValues();
  // A step replaces rows by smaller ones, and only delivery can shrink the backlog.
  transaction->AllowWhenFull(kKeyPrefix);
  COT_CO_ASSIGN(const auto stored, co_await transaction->Get(StateKey()));
  COT_CO_ASSIGN(effects::RelayState state, ParseRow<effects::RelayState>(stored.value_or("")));
  if (state.step() != state_.step() && !(COT_RELAY_MUTANT(kKeepsQueues) && job_))
    COT_CO_TRY(co_await Recover(transaction.get(), state));
  const std::vector<FinishedBatch> finished =
      outgoing_ == nullptr ? std::vector<FinishedBatch>() : FinishedForStep(outgoing_->finished());
  COT_CO_TRY(RemoveFinished(*transaction, finished, state));
  Sealer sealer([this](const std::string& topic) { return BatchLimitOf(*host_.streams, topic); });
  COT_CO_ASSIGN(TakenCommits taken, co_await TakeCommits(transaction.get(), &sealer, &state));
  std::size_t shared_batches = 0;
  if (taken.rows > 0 || !finished.empty() || state.unfinished() != state_.unfinished()) {
    std::uint64_t last_number = state.last_number();
    std::vector<SealedBatch> batches =
        sealer.Finish(ProducerOfKeyspace(host_.cluster_id, first_shard_),
                      clock::PhysicalMs(transaction->at()), &last_number);
    state.set_last_number(last_number);
    shared_batches = std::min(batches.size(), taken.rows);
    state.set_step(world_.random().Next() | 1U);
    ForgetDroppedCaches(*directory.map(), state);
    COT_CO_TRY(StoreBatches(*transaction, batches, state));
    COT_CO_TRY(transaction->Put(StateKey(), state.SerializeAsString()));
    COT_CO_TRY(co_await transaction->Commit());
    Activate();
    state_ = std::move(state);
    for (const FinishedBatch& batch : finished) removed_effects_ += batch.effects;
    outgoing_->ForgetFinished(finished.size());
    for (SealedBatch& batch : batches) outgoing_->Offer(std::move(batch));
  }
  next_commit_ = std::move(taken.next);
  interval_ =
      std::clamp<Duration>(static_cast<std::int64_t>(shared_batches) * kRelayIntervalOfBatch,
                           kRelayStepInterval, kRelayStepIntervalMax);
  co_return Ok();
}

void Relay::Report() {
  if (!job_) return;
  const std::uint64_t done = std::exchange(removed_effects_, 0);
  const Outgoing::Failure failure = outgoing_->OldestFailure();
  const runtime::JobProgress progress{.done = done, .backlog = state_.backlog_effects()};
  if (progress.backlog == 0) {
    job_->Idle(progress);
  } else if (progress.backlog != reported_backlog_ || done > 0) {
    job_->Report(progress);  // it clears the error of a failing destination, until its next attempt
  }
  reported_backlog_ = progress.backlog;
  if (failure.since != Instant::max() && failure.since + kBacklogAlertAfter < world_.Now()) {
    world_.Raise(ConditionKind::kDeliveryBacklog, keyspace_,
                 fmt::format("{} effects wait. {}", state_.backlog_effects(), failure.text));
  } else {
    world_.Clear(ConditionKind::kDeliveryBacklog, keyspace_);
  }
  if (state_.undelivered() > 0) {
    world_.Raise(ConditionKind::kUndelivered, keyspace_,
                 fmt::format("{} effects are undelivered.", state_.undelivered()));
  } else {
    world_.Clear(ConditionKind::kUndelivered, keyspace_);
  }
}

}  // namespace coterie::relay
