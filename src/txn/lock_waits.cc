// A transaction shows whom it waits for, gives up a wait, and releases single locks (README.md,
// "Ending a wait").

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "txn/mutants.h"
#include "txn/transaction.h"
#include "txn/two_steps.h"

namespace coterie::txn {

void Transaction::ApplyPolicy(txn::Lock& lock) const {
  lock.set_epoch(lock_epoch_);
  lock.set_queue(locking_.policy.queue);
  lock.set_report_ms(locking_.policy.report_ms);
  if (locking_.policy.only_absent) lock.mutable_only_absent();
}

void Transaction::NoteBlocked(Job& job, const Reply& reply) {
  // A wait for a commit in progress is no wait for a lock, unless it takes half a second.
  constexpr std::uint64_t kReportsOfLongWait = 10;
  job.reported = {.key = reply.keys().empty() ? "" : reply.keys(0),
                  .holders = {reply.holders().begin(), reply.holders().end()},
                  .queued = {reply.queued().begin(), reply.queued().end()},
                  .reports = job.reported.reports + 1};
  if (reply.holders().empty() && reply.queued().empty())
    job.reported.holders.push_back(reply.blocker().id().number());
  job.probes = reply.has_value();
  if (job.request.has_lock()) {
    txn::Lock& lock = *job.request.mutable_lock();
    if (job.probes && lock.only_absent().began() == 0)
      lock.mutable_only_absent()->set_began(reply.at());
    else
      lock.clear_report_ms();
  }
  if (reply.locked() || reply.blocker().streams()) return;  // OnBlockerLives decides
  const bool writes = job.request.has_lock() || job.request.has_write();
  job.shown.reset();
  if ((writes && IsPrepared(reply.blocker())) || job.reported.reports >= kReportsOfLongWait)
    job.shown = job.reported;
}

bool Transaction::OnBlockerLives(Job& blocked, const Reply& reply) const {
  if (blocked.probes && std::ranges::count(reply.keys(), blocked.reported.key) > 0) {
    for (const std::string& key : reply.keys()) {
      auto& unwritten = *blocked.request.mutable_lock()->mutable_only_absent()->add_unwritten();
      unwritten.set_holder(blocked.blocker->id().number());
      unwritten.set_key(key);
    }
    blocked.blocker.reset();
    blocked.shown.reset();
    return false;
  }
  blocked.reported.in_session = reply.in_session();
  blocked.shown = blocked.reported;
  // Those that wait for the intents of a commit do not search, so that commit has to.
  return !in_session_ || (placed_ && !streams());
}

void Transaction::PassQueue() {
  if (stage_ != Stage::kLocking) return;
  for (auto& [number, job] : jobs_) {
    for (Job* one = &job; one != nullptr; one = one->then.get()) {
      if (one->request.has_lock()) one->request.mutable_lock()->set_queue(txn::Lock::BEHIND_NONE);
    }
  }
}

// The refresh that follows a grant is not cancelled, since the lock's value is of a later time.
bool Transaction::Cancel() {
  const bool reads = stage_ == Stage::kMeeting || stage_ == Stage::kReading ||
                     stage_ == Stage::kFindingWriter || stage_ == Stage::kConfirming ||
                     (stage_ == Stage::kRefreshing && next_ == Stage::kReading);
  const bool locks = stage_ == Stage::kLocking && !options_.is_second_step;
  if (!reads && !locks) return false;
  KeptLocks kept;
  for (const auto& [number, job] : jobs_) {
    const Job* first = &job;
    while (first->then != nullptr) first = first->then.get();
    for (const std::string& key : first->request.lock().keys()) {
      const auto held = locked_.find(key);
      kept[first->shard][key] =
          held == locked_.end() ? std::nullopt : std::optional(held->second.mode);
    }
    if (stage_ != Stage::kConfirming) continue;
    for (const Item& item : first->request.check().keys()) unconfirmed_.push_back(item.key());
  }
  std::erase_if(jobs_, [](const auto& one) {
    return !one.second.request.has_beat() && one.second.request.unlock().epoch() == 0;
  });
  std::erase_if(calls_, [this](const Call& call) { return !jobs_.contains(call.number); });
  needed_ = 0;
  later_ = 0;
  locking_ = {};
  stage_ = Stage::kOpen;
  SendUnlocks(kept);
  return true;
}

bool Transaction::Interrupt() {
  if (Cancel()) return true;
  if (stage_ != Stage::kLocking && Blockers().empty()) return false;
  doomed_ = true;
  Abandon();
  return true;
}

void Transaction::RememberUnlocked(const std::string& key) {
  if (options_.isolation == Isolation::kReadCommitted || COT_TXN_MUTANT(kForgetsUnlockedReads))
    return;
  Span span;
  span.set_begin(key);
  span.set_end(key + '\0');
  Remember(span);
}

// An upgraded lock stays, because a rollback to a savepoint would return to its weaker mode.
void Transaction::UnlockAbsent(const std::vector<std::string>& keys) {
  COT_ASSERT(stage_ == Stage::kOpen);
  KeptLocks kept;
  for (const std::string& key : keys) {
    const auto found = locked_.find(key);
    if (found == locked_.end() || found->second.held || found->second.upgraded ||
        writes_.all().contains(key)) {
      continue;
    }
    locked_.erase(key);
    RememberUnlocked(key);
    kept[routes_.ShardOf(key)][key] = std::nullopt;
  }
  SendUnlocks(kept);
}

void Transaction::SendUnlocks(const KeptLocks& kept) {
  constexpr auto kNoMode = static_cast<std::uint32_t>(LockMode::kExclusive) + 1;
  if (kept.empty()) return;
  COT_ASSERT(!options_.is_second_step);
  ++lock_epoch_;
  for (const auto& [shard, keys] : kept) {
    Job job{.shard = shard};
    Unlock& unlock = *job.request.mutable_unlock();
    *unlock.mutable_id() = id_;
    unlock.set_epoch(lock_epoch_);
    for (const auto& [key, mode] : keys) {
      Unlock::Kept& one = *unlock.add_kept();
      one.set_key(key);
      one.set_mode(mode ? static_cast<std::uint32_t>(*mode) : kNoMode);
    }
    Send(std::move(job));
  }
}

bool Transaction::is_unlocking() const {
  return std::ranges::any_of(
      jobs_, [](const auto& one) { return !one.second.request.unlock().kept().empty(); });
}

}  // namespace coterie::txn
