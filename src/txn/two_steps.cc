// A transaction is prepared, and committed later by whoever is told to; others meet it meanwhile.

#include "txn/two_steps.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "txn/departures.h"
#include "txn/mutants.h"
#include "txn/transaction.h"

namespace coterie::txn {

// -- the first step ----------------------------------------------------------------------

void Transaction::Announce(clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen && !placed_ && !writes_.empty());
  owner_.set_anchor(writes_.all().begin()->first);
  PlaceToStay(now);
}

void Transaction::Prepare(std::string anchor, clock::HybridTime after) {
  COT_ASSERT(stage_ == Stage::kOpen && !placed_ && options_.isolation != Isolation::kSerializable);
  owner_.set_anchor(std::move(anchor));
  owner_.clear_coordinator();  // nobody can say more than the anchor does
  // Whoever meets it looks for the anchor, which is on its way to be written since then.
  floor_ = std::max(floor_, after.value + 1);
  if (!writes_.empty()) PlaceToStay(clock::HybridTime(kPrepared));
}

void Transaction::PlaceToStay(clock::HybridTime alive) {
  owner_.set_alive(alive.value);
  owner_.set_settled(true);
  stays_ = true;
  commit_at_ = std::max(at_, floor_);
  PlaceAll();
}

void Transaction::Leave() {
  COT_ASSERT(stage_ == Stage::kOpen);
  End(Fate::kPrepared);
}

std::vector<std::string> Transaction::LockedAlone() const {
  std::vector<std::string> keys;
  for (const auto& [key, found] : locked_) {
    if (found.held && found.mode >= LockMode::kNoKeyUpdate && !writes_.all().contains(key))
      keys.push_back(key);
  }
  return keys;
}

// -- the second step ---------------------------------------------------------------------

void Transaction::CommitPrepared(const std::string& anchor, const std::vector<std::string>& keys,
                                 clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen && Keeps(anchor) && writes_.empty());
  owner_.set_anchor(anchor);
  owner_.set_alive(kPrepared);
  owner_.set_settled(true);
  owner_.clear_coordinator();
  (void)writes_.Set(anchor, {.bytes = {}, .removed = true});
  for (const std::string& key : keys) (void)writes_.Set(key, {});  // where intents are
  commit_at_ = std::max(at_, now.value);
  stage_ = Stage::kFinding;
  place_from_.clear();
  FindPrepared();
}

/// Asks for the next ones behind place_from_. They are missing if the anchor is from a backup.
void Transaction::FindPrepared() {
  const Writes::Map& all = writes_.all();
  for (auto at = all.upper_bound(place_from_);
       at != all.end() && needed_ < options_.sizes.pieces;) {
    if (at->first == owner_.anchor()) {
      ++at;
      continue;
    }
    const std::string end = routes_.EndOf(at->first);
    Job job{.shard = routes_.ShardOf(at->first)};
    Prove& prove = *job.request.mutable_prove();
    *prove.mutable_id() = id_;
    prove.set_at(commit_at_);
    for (; at != all.end() && (end.empty() || at->first < end); ++at) {
      if (at->first == owner_.anchor()) break;
      if (prove.keys_size() == static_cast<int>(options_.sizes.piece_keys)) break;
      prove.add_keys(at->first);
    }
    place_from_ = std::prev(at)->first;
    Need(std::move(job));
  }
  if (needed_ == 0) Decide();
}

void Transaction::OnFound(const Reply& reply) {
  --needed_;
  if (reply.result() != Reply::CHANGED) return FindPrepared();
  incomplete_ = true;  // unless somebody has committed it meanwhile
  jobs_.clear();
  calls_.clear();
  AskWhatBecame();
}

void Transaction::AskWhatBecame() {
  stage_ = Stage::kDeciding;
  Job ask{.shard = routes_.ShardOf(owner_.anchor())};
  *ask.request.mutable_push()->mutable_owner() = owner_;
  Send(std::move(ask));
}

/// The anchor's intent and the record that promises it alone are one command of one log. Whoever
/// has found the anchor there has read it earlier than that.
void Transaction::Decide() {
  stage_ = Stage::kDeciding;
  Job job{.shard = routes_.ShardOf(owner_.anchor())};
  Write& write = *job.request.mutable_write();
  *write.mutable_owner() = owner_;
  *write.add_mutations() = MutationOf(*writes_.all().find(owner_.anchor()));
  write.set_at(commit_at_);
  write.set_staged_at(commit_at_);
  write.add_promised(owner_.anchor());
  Need(std::move(job));
}

void Transaction::OnDecided(Job job, const Reply& reply) {
  if (reply.result() == Reply::LATER) {
    job.request.mutable_write()->set_at(reply.at());
    job.request.mutable_write()->set_staged_at(reply.at());
    return Send(std::move(job));
  }
  // The anchor is gone. An earlier try of this one may have done that.
  if (reply.result() == Reply::CHANGED) return AskWhatBecame();
  placed_ = true;
  at_ = commit_at_ = reply.at();
  End(Fate::kCommitted);
}

void Transaction::OnBecame(const Reply& reply) {
  recorded_ = reply.state() == COMMITTED;
  if (!recorded_ && reply.state() != STAGED) return End(Fate::kRestart);
  incomplete_ = false;
  placed_ = true;
  at_ = commit_at_ = reply.at();
  End(Fate::kCommitted);
}

void Transaction::DropPrepared(const std::string& anchor, const std::vector<std::string>& keys) {
  COT_ASSERT(stage_ == Stage::kOpen && writes_.empty());
  owner_.set_anchor(anchor);
  for (const std::string& key : keys) (void)writes_.Set(key, {});
  placed_ = true;
  End(Fate::kRestart);
}

// -- others in the way -------------------------------------------------------------------

/// No record says what becomes of one that is prepared: it is open as long as its anchor holds
/// something. That is read as of now, so whoever commits it does so later.
void Transaction::LookForAnchor(Owner owner, Job job) {
  if (COT_TXN_MUTANT(kPassBlindly) && job.then->request.has_read()) {
    *job.then->request.mutable_read()->mutable_id() = owner.id();
    return Send(std::move(*job.then));
  }
  Job look{.shard = routes_.ShardOf(owner.anchor()),
           .then = std::move(job.then),
           .keys = std::move(job.keys)};
  txn::Read& read = *look.request.mutable_read();
  *read.mutable_id() = id_;
  read.mutable_span()->set_begin(owner.anchor());
  read.mutable_span()->set_end(owner.anchor() + '\0');
  read.set_limit(1);
  look.prepared = std::move(owner);
  Send(std::move(look));
}

void Transaction::OnAnchor(Job job, const Reply& reply) {
  if (reply.result() != Reply::DONE) return Send(std::move(job));
  if (!reply.items().empty()) {
    NoteUncommitted(job.prepared->id(), job.then->request);
    return PassOrWait(std::move(job.then), job.prepared->id(), reply.at());
  }
  // It is committed if its record says so by now. Else it never will be.
  Job push{
      .shard = job.shard, .then = std::move(job.then), .keys = std::move(job.keys), .over = true};
  *push.request.mutable_push()->mutable_owner() = *job.prepared;
  Send(std::move(push));
}

/// What it writes takes place later than `now`. A reader of then or before need not see it: it asks
/// once more as if it were that one, whose own intents are not in its way. One that streams has
/// intents of its own, and so keeps its id.
void Transaction::PassOrWait(std::unique_ptr<Job> blocked, const Id& id, std::uint64_t now) {
  Request& request = blocked->request;
  if (passes_ && request.has_read() && request.read().at() <= now) {
    if (request.read().at() == 0) request.mutable_read()->set_at(now);
    txn::Read& read = *request.mutable_read();
    *(streams() ? read.add_passed() : read.mutable_id()) = id;
    return Send(std::move(*blocked));
  }
  if (passes_ && request.has_refresh() && request.refresh().upto() <= now) {
    Refresh& refresh = *request.mutable_refresh();
    *(streams() ? refresh.add_passed() : refresh.mutable_id()) = id;
    return Send(std::move(*blocked));
  }
  if (LocksNothing() && request.has_write()) return End(Fate::kRestart);
  WaitOn(std::move(blocked), id);
}

}  // namespace coterie::txn
