// A transaction locks keys, waits for others, and finds out if those wait for it.

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "txn/mutants.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {
constexpr std::size_t kSearchMax = 100;  // others that are asked whom they wait for
}  // namespace

Status Transaction::Lock(std::vector<std::string> keys, LockMode mode, IfLocked if_locked) {
  COT_ASSERT(stage_ == Stage::kOpen && options_.coordinator != 0);
  if (options_.as_of.value != 0) return Fail(ErrorCode::kInvalidArgument, "it reads the past");
  if (!std::ranges::is_sorted(keys)) std::ranges::sort(keys);
  const auto same = std::ranges::unique(keys);
  keys.erase(same.begin(), same.end());
  if (!keys.empty() && keys.front().empty()) return Fail(ErrorCode::kEmptyKey);
  const std::size_t locks = locked_.size() + keys.size();
  // A range has the strength of kKeyShare, so it replaces kShared only where that would be refused.
  const std::size_t exact_max =
      mode == LockMode::kKeyShare ? options_.sizes.exact_locks : kLocksMax;
  const bool as_ranges =
      next_policy_.may_escalate && mode <= LockMode::kShared && locks > exact_max;
  // What was locked before the escalation must leave room for the locks that cannot escalate.
  const std::size_t locks_max = kLocksMax + (range_locks_.empty() ? 0 : kLocksMax / 2);
  if (keys.size() > kLocksAtOnceMax || (locks > locks_max && !as_ranges)) {
    return Fail(ErrorCode::kTooManyOperations,
                fmt::format("A transaction may lock at most {} keys, and {} in one request.",
                            kLocksMax, kLocksAtOnceMax));
  }
  locking_ = {.keys = std::move(keys), .mode = mode, .if_locked = if_locked, .taken = {}};
  locking_.as_ranges = as_ranges;
  locking_.policy = std::exchange(next_policy_, {});
  LockOn();
  return Ok();
}

std::optional<std::vector<LockedKey>> Transaction::TakeLocked() {
  if (locking_.refused) return std::nullopt;
  return std::move(locking_.taken);
}

/// Shard by shard, in the order of keys: so most of those who want the same do not get in each
/// other's way.
void Transaction::LockOn() {
  for (const std::string& key : std::exchange(locking_.unlocked, {})) RememberUnlocked(key);
  if (locking_.next == locking_.keys.size()) {
    // Those of a shard that was split meanwhile came in no order.
    if (!std::ranges::is_sorted(locking_.taken, {}, &LockedKey::key)) {
      std::ranges::sort(locking_.taken, {}, &LockedKey::key);
    }
    stage_ = Stage::kOpen;
    return;
  }
  stage_ = Stage::kLocking;
  const std::string& first = locking_.keys[locking_.next];
  const std::string end = routes_.EndOf(first);
  Job job{.shard = routes_.ShardOf(first)};
  txn::Lock& lock = *job.request.mutable_lock();
  *lock.mutable_owner() = owner_;
  lock.set_shared(locking_.mode <= LockMode::kShared);
  lock.set_lenient(locking_.mode == LockMode::kKeyShare || locking_.mode == LockMode::kNoKeyUpdate);
  lock.set_if_locked(locking_.if_locked == IfLocked::kWait   ? txn::Lock::WAIT
                     : locking_.if_locked == IfLocked::kFail ? txn::Lock::FAIL
                                                             : txn::Lock::SKIP);
  lock.set_at(at_);
  lock.set_as_ranges(locking_.as_ranges);
  ApplyPolicy(lock);
  while (locking_.next < locking_.keys.size() &&
         (end.empty() || locking_.keys[locking_.next] < end)) {
    lock.add_keys(locking_.keys[locking_.next++]);
  }
  AddOrigins(lock);
  if (MayDeferConfirmation(lock)) {
    lock.set_unconfirmed(true);
    unconfirmed_.insert(unconfirmed_.end(), lock.keys().begin(), lock.keys().end());
  }
  lock_shards_.insert(job.shard);
  Need(std::move(job));
}

void Transaction::OnLocked(const Reply& reply) {
  --needed_;
  if (reply.result() == Reply::LOCKED) {
    locking_.refused = true;
    stage_ = Stage::kOpen;
    return;
  }
  // A lock on the key's existence does not conflict with a change of its value.
  const auto is_changed = [this](const Item& item) {
    return !item.own() && !item.unlocked() && item.since() > at_ &&
           (item.absent() || locking_.mode != LockMode::kKeyShare);
  };
  if (KeepsSnapshot() && !view_.is_private && std::ranges::any_of(reply.items(), is_changed)) {
    // A session may go on from a savepoint. With kFail, a refusal would mean that the key is
    // locked.
    if (!in_session_ || locking_.if_locked == IfLocked::kFail) return End(Fate::kRestart);
    KeptLocks kept;
    for (const Item& item : reply.items()) {
      const auto held = locked_.find(item.key());
      kept[routes_.ShardOf(item.key())][item.key()] =
          held == locked_.end() ? std::nullopt : std::optional(held->second.mode);
    }
    locking_.refused = true;
    stage_ = Stage::kOpen;
    return SendUnlocks(kept);
  }
  NoteDepartures(reply);
  for (int n = 0; n < reply.items_size(); ++n) {
    const Item& item = reply.items(n);
    std::string grant = n < reply.keys_size() ? reply.keys(n) : "";
    if (item.unlocked()) {
      locking_.unlocked.push_back(item.key());
    } else if (locking_.as_ranges) {
      if (!item.own()) NoteRangeLock(item.key(), grant);
    } else if (!item.own() && !Note(item, std::move(grant), reply.at())) {
      return End(Fate::kRestart);
    }
    LockedKey& taken = locking_.taken.emplace_back();
    taken.key = item.key();
    taken.since = item.own() ? UINT64_MAX : item.since();
    taken.unlocked = item.unlocked();
    const auto own = writes_.all().find(item.key());
    if (own != writes_.all().end()) {
      if (!own->second.removed) taken.value = own->second.bytes;
    } else if (!item.absent()) {
      taken.value = item.value();
    }
  }
  floor_ = std::max(floor_, reply.at());
  if (options_.isolation == Isolation::kReadCommitted || KeepsSnapshot()) return LockOn();
  MoveTo(reply.at(), Stage::kLocking);
}

/// False: it had the lock before and lost it, so others may have held it in between.
bool Transaction::Note(const Item& item, std::string grant, std::uint64_t at) {
  const Found found{.since = item.since(),
                    .held = !item.absent(),
                    .mode = locking_.mode,
                    .at = at,
                    .grant = std::move(grant)};
  const auto [place, fresh] = locked_.try_emplace(item.key(), found);
  Found& known = place->second;
  if (known.grant != found.grant && !COT_TXN_MUTANT(kForgiveLostLocks)) return false;
  if (!known.IsAs(found) && (known.mode != LockMode::kKeyShare || !found.held)) return false;
  if (!fresh && known.mode >= found.mode) {
    known.at = at;
    return true;
  }
  if (!lock_marks_.empty())
    lock_undo_.push_back({item.key(), fresh ? std::nullopt : std::optional(known)});
  known = found;
  known.upgraded = !fresh;
  return true;
}

void Transaction::NoteRangeLock(const std::string& key, std::string_view grant) {
  Span& span = range_locks_[{routes_.ShardOf(key), GetBigEndian64(grant).value_or(UINT64_MAX)}];
  if (span.begin().empty() || key < span.begin()) span.set_begin(key);
  if (key >= span.end()) span.mutable_end()->assign(key).push_back('\0');
}

bool Transaction::Keeps(std::string_view key) const {
  const auto found = locked_.find(key);
  return found != locked_.end() && found->second.mode != LockMode::kKeyShare;
}

std::uint64_t Transaction::Mark() {
  lock_marks_.push_back(lock_undo_.size());
  return writes_.Mark();
}

void Transaction::Release(std::uint64_t savepoint) {
  writes_.Release(savepoint);
  lock_marks_.resize(savepoint);
  if (!lock_marks_.empty()) return;
  lock_undo_.clear();
  undoable_.clear();
}

bool Transaction::UnlockSome(std::uint64_t savepoint) {
  COT_ASSERT(stage_ == Stage::kOpen && savepoint < lock_marks_.size());
  const std::size_t upto = lock_marks_[savepoint];
  KeptLocks kept;
  for (std::size_t n = 0; n < kLocksAtOnceMax && lock_undo_.size() > upto; ++n) {
    auto& [key, before] = lock_undo_.back();
    kept[routes_.ShardOf(key)][key] = before ? std::optional(before->mode) : std::nullopt;
    before ? void(locked_[key] = *before) : locked_.erase(key);
    RememberUnlocked(key);
    lock_undo_.pop_back();
  }
  SendUnlocks(kept);
  if (lock_undo_.size() > upto) return false;
  lock_marks_.resize(savepoint + 1);
  return true;
}

// -- others in the way -------------------------------------------------------------------

/// Asks the next one whom it waits for. A circle is found by whoever comes to wait last, as all
/// others are known to wait by then.
void Transaction::AskOn(Job blocked, std::unique_ptr<Search> search) {
  while (search->next < search->found.size() && search->found[search->next].coordinator() == 0) {
    ++search->next;  // an older one, which holds no locks
  }
  if (search->next >= std::min(search->found.size(), kSearchMax)) return Send(std::move(blocked));
  const Owner& who = search->found[search->next];
  Job ask{.coordinator = who.coordinator()};
  *ask.request.mutable_waits()->mutable_owner() = who;
  if (blocked.probes && search->next == 0)
    *ask.request.mutable_waits()->mutable_keys() = blocked.request.lock().keys();
  ask.then = std::make_unique<Job>(std::move(blocked));
  ask.search = std::move(search);
  Send(std::move(ask));
}

void Transaction::OnTold(Job job, const Reply& reply) {
  if (job.search == nullptr) return Send(std::move(*job.then));  // the youngest knows that it is
  Search& search = *job.search;
  const std::size_t here = search.next++;
  if (here == 0 && reply.state() == ABORTED) {
    // Nobody coordinates it any more: what it has locked there is free.
    Job unlock{.shard = job.then->shard};
    *unlock.request.mutable_unlock()->mutable_id() = search.found.front().id();
    unlock.then = std::move(job.then);
    unlock.then->shown.reset();
    return Send(std::move(unlock));
  }
  if (LocksNothing() && job.then->request.has_write()) return End(Fate::kRestart);
  if (here == 0 && !OnBlockerLives(*job.then, reply)) return Send(std::move(*job.then));
  // Who holds nothing is waited for by nobody.
  if ((!HoldsLocks() && !locking_.as_ranges && !placed_ && pages_.asked == 0) ||
      COT_TXN_MUTANT(kNoCircles)) {
    return Send(std::move(*job.then));
  }
  for (const Owner& owner : reply.waits()) {
    if (IsSame(owner.id(), id_)) return BreakCircle(std::move(job), here);
    const bool known = std::ranges::any_of(
        search.found, [&](const Owner& other) { return IsSame(other.id(), owner.id()); });
    if (known) continue;
    search.found.push_back(owner);
    search.by.push_back(here);
  }
  AskOn(std::move(*job.then), std::move(job.search));
}

/// The last one that was found waits for this transaction: the youngest on the way there ends.
void Transaction::BreakCircle(Job job, std::size_t last) {
  const Search& search = *job.search;
  const Owner* youngest = &owner_;
  for (std::size_t n = last;; n = search.by[n]) {
    if (IsOlder(youngest->id(), search.found[n].id())) youngest = &search.found[n];
    if (n == 0) break;
  }
  if (youngest == &owner_) {
    deadlocked_ = true;
    return End(Fate::kRestart);
  }
  Job tell{.coordinator = youngest->coordinator()};
  *tell.request.mutable_waits()->mutable_owner() = *youngest;
  tell.request.mutable_waits()->set_end(true);
  tell.then = std::move(job.then);
  if (tell.coordinator == 0) return Send(std::move(*tell.then));
  Send(std::move(tell));
}

std::vector<Owner> Transaction::WaitsFor() const {
  std::vector<Owner> owners;
  for (const auto& [number, job] : jobs_) {
    for (const Job* one = &job; one != nullptr; one = one->then.get()) {
      if (one->blocker) owners.push_back(*one->blocker);
    }
  }
  return owners;
}

std::vector<Blocker> Transaction::Blockers() const {
  std::vector<Blocker> blockers;
  for (const auto& [number, job] : jobs_) {
    for (const Job* one = &job; one != nullptr; one = one->then.get()) {
      if (one->blocker && one->shown) blockers.push_back(*one->shown);
    }
  }
  return blockers;
}

Reply Transaction::OnWaits(const Waits& ask) {
  wanted_ = true;
  Reply reply;
  if (fate_ != Fate::kOpen) {
    reply.set_state(ABORTED);
    return reply;
  }
  for (Owner& owner : WaitsFor()) *reply.add_waits() = std::move(owner);
  reply.set_in_session(in_session_);
  // A flush forgets its writes and their locks before they are intents. A Lock that still waits
  // holds the keys before the blocked one, and has not noted them.
  for (const std::string& key : ask.keys()) {
    const bool holds =
        locked_.contains(key) || (stage_ == Stage::kLocking && !reply.waits().empty() &&
                                  std::ranges::binary_search(locking_.keys, key));
    if (holds && !writes_.all().contains(key)) reply.add_keys(key);
  }
  if (!ask.end() || reply.waits().empty()) return reply;
  doomed_ = true;
  deadlocked_ = true;
  Abandon();
  return reply;
}

// -- what was locked ---------------------------------------------------------------------

Item Transaction::ItemOf(const std::string& key, const Found& found) {
  Item item;
  item.set_key(key);
  item.set_value(found.grant);
  item.set_since(found.since);
  item.set_absent(!found.held);
  item.set_stays(found.mode == LockMode::kKeyShare);
  return item;
}

/// Locks can be lost: before it decides, each leader confirms that it still holds them. So
/// they do before it sees anything of a later time (MoveTo): that must go with what it has locked.
void Transaction::Check() {
  stage_ = Stage::kChecking;
  for (const auto& [grant, span] : range_locks_)
    LookAgain(span, grant.second, std::max(commit_at_, at_), Refresh::RANGE_LOCKS);
  check_from_.clear();
  checked_all_ = false;
  CheckSome();
}

/// The next piece, from check_from_ on. What is written a commit need not ask for: the write does.
Transaction::Job Transaction::CheckJob() {
  const bool moves = stage_ == Stage::kRefreshing;
  Job job;
  txn::Check& check = *job.request.mutable_check();
  *check.mutable_id() = id_;
  check.set_at(moves ? refreshed_ : std::max(commit_at_, at_));
  auto at = locked_.lower_bound(check_from_);
  auto write = writes_.all().lower_bound(check_from_);
  std::string end;
  for (; at != locked_.end(); ++at) {
    while (!moves && write != writes_.all().end() && write->first < at->first) ++write;
    const bool written = write != writes_.all().end() && write->first == at->first;
    if (moves ? at->second.at >= refreshed_ : written) continue;
    if (check.keys().empty()) {
      job.shard = routes_.ShardOf(at->first);
      end = routes_.EndOf(at->first);
    }
    const bool outside = !end.empty() && at->first >= end;
    if (outside || check.keys_size() == static_cast<int>(options_.sizes.piece_keys)) break;
    *check.add_keys() = ItemOf(at->first, at->second);
  }
  checked_all_ = at == locked_.end();
  if (!checked_all_) check_from_ = at->first;
  return job;
}

void Transaction::CheckSome() {
  while (needed_ < options_.sizes.pieces && !checked_all_) {
    Job job = CheckJob();
    if (!job.request.check().keys().empty()) Need(std::move(job));
  }
  if (needed_ > 0) return;
  if (stage_ == Stage::kRefreshing) return GoOn();
  if (placed_ && CheckGuards()) return;
  if (streams()) return Record();
  if (writes_.empty()) return End(Fate::kCommitted);
  if (looked_at_ != 0) return SendFinal();
  placed_ ? Record() : PlaceAll();
}

void Transaction::OnChecked(const Reply& reply) {
  --needed_;
  if (reply.result() == Reply::CHANGED) return End(Fate::kRestart);
  if (stage_ != Stage::kConfirming) return CheckSome();
  if (needed_ == 0) stage_ = Stage::kOpen;
}

}  // namespace coterie::txn
