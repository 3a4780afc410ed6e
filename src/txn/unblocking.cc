// Intents of others are in the way: their transaction's record says what becomes of them, or what
// must be there if it is committed.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "txn/departures.h"
#include "txn/mutants.h"
#include "txn/transaction.h"
#include "txn/two_steps.h"

namespace coterie::txn {

/// Whose intents are in the way says its record; then they are what that says. Locks have no
/// record: who holds them says whether it lives, and whom it waits for.
void Transaction::Unblock(Job job, const Reply& reply) {
  // Others do not end who said that it waits for nobody; and who was to end has not committed.
  if (IsSame(reply.blocker().id(), id_) && job.request.has_refresh()) {  // it looked as another
    *job.request.mutable_refresh()->mutable_id() = id_;
    return Send(std::move(job));
  }
  if (doomed_ || (placed_ && owner_.settled())) return End(Fate::kRestart);
  const bool streamed = reply.blocker().streams();
  // Intents that come while it waits are not to hold it up as well.
  if (job.request.has_read() && job.request.read().seen() == 0)
    job.request.mutable_read()->set_seen(reply.seen());
  job.blocker = reply.blocker();
  NoteBlocked(job, reply);
  AdvanceOrigin(reply, !job.request.lock().unconfirmed(), job.request);
  if (reply.locked()) {
    lock_shards_.insert(job.shard);  // it has a place in line there
    auto search = std::make_unique<Search>();
    search->found.push_back(reply.blocker());
    search->by.push_back(0);
    return AskOn(std::move(job), std::move(search));
  }
  Job push{.shard = routes_.ShardOf(reply.blocker().anchor())};
  *push.request.mutable_push()->mutable_owner() = reply.blocker();
  // Who leaves intents waits only for older ones: so no circle of waiting lasts. A circle with
  // one that streams is found as those of locks are.
  push.request.mutable_push()->set_abort(placed_ && IsOlder(id_, reply.blocker().id()) &&
                                         !reply.blocker().settled() && !streamed && !streams());
  if (streamed && (job.request.has_read() || job.request.has_refresh())) {
    if (job.request.has_read()) job.request.mutable_read()->set_at(reply.at());  // it may be "now"
    push.request.mutable_push()->set_after(reply.at());
  }
  push.keys.assign(reply.keys().begin(), reply.keys().end());
  push.then = std::make_unique<Job>(std::move(job));
  Send(std::move(push));
}

void Transaction::Inquire(Owner owner) {
  COT_ASSERT(stage_ == Stage::kOpen && !placed_);
  stage_ = Stage::kInquiring;
  Job push{.shard = routes_.ShardOf(owner.anchor()), .then = std::make_unique<Job>()};
  *push.request.mutable_push()->mutable_owner() = std::move(owner);
  Send(std::move(push));
}

void Transaction::EndInquiry(Verdict verdict) {
  verdict_ = verdict;
  if (COT_TXN_MUTANT(kPresumeDead) && verdict.state == PENDING) verdict_.state = ABORTED;
  stage_ = Stage::kOpen;
}

void Transaction::OnPushed(Job job, const Reply& reply) {
  const Request& asked = job.request;
  const Owner owner = asked.has_push() ? asked.push().owner() : asked.commit().owner();
  if (reply.state() == STAGED) {
    job.doubt =
        std::make_unique<Doubt>(Doubt{.owner = owner,
                                      .at = reply.at(),
                                      .promised = {reply.keys().begin(), reply.keys().end()},
                                      .refutes = reply.refutable()});
    return ProveOn(std::move(job));
  }
  if (reply.state() == PENDING && owner.streams() && !IsInquiry(*job.then)) {
    NoteUncommitted(owner.id(), job.then->request);
    return PassOrSearch(std::move(job.then), owner, reply.at());
  }
  if (reply.state() == PENDING && !job.over) {
    return IsPrepared(owner) ? LookForAnchor(owner, std::move(job))
                             : WaitOn(std::move(job.then), owner.id());
  }
  if (IsInquiry(*job.then)) {
    return EndInquiry(reply.state() == COMMITTED ? Verdict{.state = COMMITTED, .at = reply.at()}
                                                 : Verdict{.state = ABORTED});
  }
  Job resolve{.shard = job.then->shard};
  Resolve& what = *resolve.request.mutable_resolve();
  *what.mutable_id() = owner.id();
  what.set_committed(reply.state() == COMMITTED && !COT_TXN_MUTANT(kLoseIntents));
  what.set_at(reply.at());
  for (const std::string& key : job.keys) what.add_keys(key);
  resolve.then = std::move(job.then);
  Send(std::move(resolve));
}

/// Asks once more, for one that may take its time.
void Transaction::WaitOn(std::unique_ptr<Job> blocked, const Id& pending) {
  if (IsInquiry(*blocked)) return EndInquiry({});
  Request& request = blocked->request;
  if (request.has_lock() && request.lock().if_locked() != txn::Lock::WAIT) {
    *request.mutable_lock()->add_pending() = pending;
  }
  Send(std::move(*blocked));
}

/// Looks for what is promised, shard by shard. All of it is there: the record may say so.
void Transaction::ProveOn(Job job) {
  Doubt& doubt = *job.doubt;
  const std::vector<std::string>& promised = doubt.promised;
  if (COT_TXN_MUTANT(kTrustPromises)) doubt.next = promised.size();
  Job next{.then = std::move(job.then), .keys = std::move(job.keys)};
  if (doubt.next == promised.size()) {
    next.shard = routes_.ShardOf(doubt.owner.anchor());
    txn::Commit& commit = *next.request.mutable_commit();
    *commit.mutable_owner() = doubt.owner;
    commit.set_at(doubt.at);
    commit.set_proven(true);
    return Send(std::move(next));
  }
  const std::string& first = promised[doubt.next];
  const std::string end = routes_.EndOf(first);
  next.shard = routes_.ShardOf(first);
  txn::Prove& prove = *next.request.mutable_prove();
  *prove.mutable_id() = doubt.owner.id();
  prove.set_at(doubt.at);
  prove.set_bars(doubt.refutes);
  while (doubt.next < promised.size() && (end.empty() || promised[doubt.next] < end)) {
    prove.add_keys(promised[doubt.next++]);
  }
  next.doubt = std::move(job.doubt);
  Send(std::move(next));
}

void Transaction::OnProved(Job job, const Reply& reply) {
  if (reply.result() != Reply::CHANGED) return ProveOn(std::move(job));
  const Doubt& doubt = *job.doubt;
  if (!doubt.refutes) return WaitOn(std::move(job.then), doubt.owner.id());
  Job push{.shard = routes_.ShardOf(doubt.owner.anchor()),
           .then = std::move(job.then),
           .keys = std::move(job.keys)};
  *push.request.mutable_push()->mutable_owner() = doubt.owner;
  push.request.mutable_push()->set_refuted(doubt.at);
  Send(std::move(push));
}

}  // namespace coterie::txn
