#include "model/ranges/gate.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/knob.h"
#include "model/ranges/applier.h"
#include "model/ranges/old_intents.h"
#include "txn/mutants.h"
#include "txn/parts.h"
#include "txn/range_removal.h"
#include "txn/two_steps.h"

namespace coterie::ranges {

using Do = Gate::Decision::Do;

void Gate::Lead(HybridTime now) {
  const bool forgets = COT_TXN_MUTANT(kSplitForgetsReads) && store_.applied() == kSplitIndex;
  read_.Reset(forgets ? HybridTime() : now);
  locks_.Clear();
  pending_ = {};
  finals_.clear();
  absorbing_ = 0;
  closing_ = 0;
}

namespace {

Gate::Decision WaitFor(const std::string& key, const txn::Owner& holder) {
  Gate::Decision decision{.what = Do::kWait};
  decision.reply.set_result(txn::Reply::BLOCKED);
  decision.reply.set_locked(true);
  *decision.reply.mutable_blocker() = holder;
  decision.reply.add_keys(key);
  return decision;
}

txn::Span SpanOf(const std::string& key) {
  txn::Span span;
  span.set_begin(key);
  span.set_end(key + '\0');
  return span;
}

/// The write at `at`, without the reads, locks and conditions that only the leader checks.
txn::Write ForTheLog(const txn::Write& write, std::uint64_t at) {
  txn::Write logged;
  *logged.mutable_owner() = write.owner();
  *logged.mutable_mutations() = write.mutations();
  for (txn::Mutation& mutation : *logged.mutable_mutations()) mutation.clear_if_absent();
  *logged.mutable_resolves() = write.resolves();
  logged.set_at(at);
  logged.set_may_move(write.may_move());
  logged.set_final(write.final());
  logged.set_sequence(write.sequence());
  logged.set_reclaims(write.reclaims());
  *logged.mutable_pins() = write.pins();
  logged.set_pinned_upto(write.pinned_upto());
  if (at <= write.staged_at()) {  // else its record would promise what is not so
    logged.set_staged_at(write.staged_at());
    *logged.mutable_promised() = write.promised();
  }
  return logged;
}

/// Names one grant of a lock to its holder.
std::string GrantOf(HybridTime granted) {
  std::string grant;
  PutBigEndian64(grant, granted.value);
  return grant;
}

Gate::Decision Refused(txn::Reply::Result result) {
  Gate::Decision decision;
  decision.reply.set_result(result);
  return decision;
}

/// Names the holder of a lock in the reply to a request that does not wait for it. The requester
/// then checks that the holder still exists. Recent locks are left out: most are released soon.
void ReportHolder(const txn::Owner& holder, std::optional<HybridTime> granted, HybridTime now,
                  txn::Reply& reply) {
  constexpr std::uint64_t kRecentMs = 1000;
  const bool recent = granted && clock::PhysicalMs(now) < clock::PhysicalMs(*granted) + kRecentMs;
  const auto is_holder = [&](const txn::Owner& one) { return txn::IsSame(one.id(), holder.id()); };
  if (!recent && std::ranges::none_of(reply.waits(), is_holder)) *reply.add_waits() = holder;
}

/// A reader does not wait for a transaction that streams, unless it has failed to push it.
Result<Gate::Decision> OfReader(Result<Gate::Decision> decision, const txn::Request& request) {
  if (decision && decision->reply.blocker().streams() && !request.patient()) {
    decision->what = Do::kAnswer;
  }
  return decision;
}

}  // namespace

Gate::Decision Gate::Close(txn::Request command, HybridTime now) {
  COT_ASSERT(!closed() && (command.has_split() || command.has_freeze() || command.has_lead()));
  Decision decision{.what = Do::kPropose, .command = std::move(command), .write = next_write_++};
  decision.command.set_clock(now.value);
  closing_ = decision.write;
  closed_from_ = decision.command.has_split() ? decision.command.split().at() : store_.begin();
  return decision;
}

std::optional<txn::Request> Gate::HandOver(const txn::Request& closing) const {
  // Their final writes release their locks, and only here.
  std::set<std::uint64_t> ending;
  for (const auto& [write, number] : finals_) ending.insert(number);
  txn::Request handover;
  *handover.mutable_many() = locks_.Export(closed_from_, ending);
  if (handover.many().requests().empty()) return std::nullopt;
  handover.set_clock(closing.clock());
  handover.set_passed(closing.has_lead());
  return handover;
}

Result<Gate::Decision> Gate::Decide(const txn::Request& request, HybridTime now) {
  if (store_.frozen() || !txn::IsWithin(request, store_.begin(), store_.end())) {
    return Decision{.what = Do::kAnswer, .reply = MovedSince(store_.map())};
  }
  const bool stays = !closed() || (closed_from_ > store_.begin() && !request.has_unlock() &&
                                   txn::IsWithin(request, store_.begin(), closed_from_));
  if (!stays && !COT_TXN_MUTANT(kReadWhileSplit)) return Decision{.what = Do::kWait};
  switch (request.ask_case()) {
    case txn::Request::kRead:
      if (!request.read().list().empty()) return DecideList(request.read(), now);
      return OfReader(Decide(request.read(), now), request);
    case txn::Request::kRefresh:
      return OfReader(Decide(request.refresh()), request);
    case txn::Request::kWrite: {
      if (request.write().has_block_span()) return DecideBlock(request.write(), now);
      const Lookups::Batched batched = store_.Batched(request);
      return Decide(request.write(), now);
    }
    case txn::Request::kLock: {
      const Lookups::Batched batched = store_.Batched(request);
      return DecideKeyLocks(request.lock(), now);
    }
    case txn::Request::kCheck:
      return Decide(request.check());
    case txn::Request::kProve:
      return Decide(request.prove());
    case txn::Request::kClose:
      return Decide(request.close());
    case txn::Request::kAbsorb:
      return Decide(request.absorb(), now);
    case txn::Request::kUnlock: {
      Decision decision{.what = Do::kAnswer, .released = Unlock(request.unlock())};
      decision.reply.set_next(store_.end());
      return decision;
    }
    case txn::Request::kIngest:
      return DecideIngest(request, now);
    case txn::Request::kDeleteSpan:
      return DecideSpanDeletion(request, now);
    case txn::Request::kBatch:
      return DecideBatch(request, now);
    case txn::Request::kWaits:
    case txn::Request::kMany:
    case txn::Request::ASK_NOT_SET:
      return Fail(ErrorCode::kMalformed, "a request to a range shard");
    default: {
      Decision decision{.what = Do::kPropose, .command = request};
      decision.command.set_clock(now.value);
      return decision;
    }
  }
}

bool Gate::IsUnsettled(const txn::Span& span, std::uint64_t at) const {
  return !COT_TXN_MUTANT(kReadPastWrites) && pending_.Overlaps(span.begin(), span.end(), at);
}

bool Gate::IsUnsettled(std::string_view key, std::uint64_t at) const {
  return !COT_TXN_MUTANT(kReadPastWrites) && pending_.Contains(key, at);
}

// From here on nobody writes there at that time or before.
Gate::Decision Gate::Answered(txn::Reply reply, const txn::Span& span, std::uint64_t at,
                              const txn::Id& reader, bool reverse) {
  if (reply.blocker().streams()) reply.set_at(at);  // which it is to be pushed past
  if (reply.result() == txn::Reply::BLOCKED) return {.what = Do::kWait, .reply = std::move(reply)};
  if (reply.result() == txn::Reply::DONE && reply.next().empty()) {
    read_.Add(span, HybridTime(at), reader);
  } else if (reply.result() == txn::Reply::DONE) {
    txn::Span read = span;
    reverse ? read.set_begin(reply.next()) : read.set_end(reply.next());
    read_.Add(read, HybridTime(at), reader);
  }
  return {.what = Do::kAnswer, .reply = std::move(reply)};
}

Result<Gate::Decision> Gate::Decide(const txn::Read& read, HybridTime now) {
  const std::uint64_t at = read.at() == 0 ? now.value : read.at();
  // All that was acknowledged here before the reader asked has an earlier time than this clock,
  // however wrong it is.
  const std::uint64_t seen = read.seen() == 0 ? now.value : read.seen();
  if (IsUnsettled(read.span(), at)) return Decision{.what = Do::kWait};
  Result<Decision> point;
  COT_ASSIGN(bool found, store_.ReadOne(read.span(), at, point->reply));
  if (!found) {
    COT_ASSIGN(found, ReadCommittedIntent(read, at, point->reply));
  }
  if (found) {
    point->reply.set_seen(seen);
    read_.Add(read.span(), HybridTime(at), read.id());
    return point;
  }
  txn::Read timed = read;
  timed.set_at(at);
  timed.set_seen(seen);
  COT_ASSIGN(txn::Reply reply, store_.Read(timed));
  if (reply.result() == txn::Reply::BLOCKED && !read.past() && txn::IsOneKey(read.span())) {
    // The version that the intent becomes would move this reader too, so waiting gains nothing.
    COT_ASSIGN(const auto intent, store_.IntentOn(read.span().begin()));
    const std::uint64_t committed_at = intent ? commits_.CommitTimeOf(*intent) : 0;
    if (committed_at > at && intent->at() <= seen) {
      reply = Refused(txn::Reply::LATER).reply;
      reply.set_at(std::max(seen, committed_at));
    }
  }
  reply.set_seen(seen);
  if (read.has_lock() && reply.result() == txn::Reply::DONE) COT_TRY(LockPage(read, now, reply));
  return Answered(std::move(reply), read.span(), at, read.id(), read.reverse());
}

Result<Gate::Decision> Gate::Decide(const txn::Refresh& refresh) {
  if (refresh.purpose() == txn::Refresh::ADVANCE) return Decision();  // the request's clock does it
  if (refresh.purpose() == txn::Refresh::RANGE_LOCKS) return CheckRangeLocks(refresh);
  if (refresh.purpose() == txn::Refresh::OWNERS) {
    COT_ASSIGN(txn::Reply owners, ListIntentOwners(store_, refresh.span()));
    return Decision{.reply = std::move(owners)};
  }
  if (refresh.purpose() == txn::Refresh::LIST) {
    COT_ASSIGN(txn::Reply listed,
               store_.ListIntents(refresh.id(), refresh.span(), refresh.written_from()));
    return Decision{.reply = std::move(listed)};
  }
  if (IsUnsettled(refresh.span(), refresh.upto())) return Decision{.what = Do::kWait};
  COT_ASSIGN(txn::Reply reply, store_.Refresh(refresh));
  return Answered(std::move(reply), refresh.span(), refresh.upto(), refresh.id());
}

Result<Gate::Decision> Gate::Decide(const txn::Write& write, HybridTime now) {
  if (const auto span = txn::RemovedBy(write)) return DecideRemoval(write, *span, now);
  COT_ASSIGN(std::optional<Decision> unmet, CheckConditions(write));
  if (unmet) return std::move(*unmet);
  const std::uint64_t wanted = write.at() == 0 ? now.value : write.at();
  for (const txn::Mutation& mutation : write.mutations()) {
    const bool takes_row = mutation.removed() || !mutation.departures().empty();
    const txn::LockMode mode = takes_row ? txn::LockMode::kExclusive : txn::LockMode::kNoKeyUpdate;
    const txn::Owner* const range =
        takes_row ? locks_.RangeInTheWay(mutation.key(), write.owner().id()) : nullptr;
    if (range != nullptr) return WaitFor(mutation.key(), *range);
    const txn::Owner* const holder = locks_.HolderBut(mutation.key(), write.owner().id(), mode);
    if (holder == nullptr) continue;
    COT_ASSIGN(const bool lost, HasLost(write));
    if (lost) return Refused(txn::Reply::CHANGED);
    Decision decision = WaitFor(mutation.key(), *holder);
    locks_.ListBlockers(mutation.key(), write.owner().id(), mode, now, txn::Lock::BEHIND_NONE,
                        decision.reply);
    locks_.StandInLine(mutation.key(), write.owner(), mode, now);
    return decision;
  }
  COT_ASSIGN(txn::Reply refusal, store_.Judge(write, wanted));
  if (refusal.result() == txn::Reply::BLOCKED) {
    COT_ASSIGN(const auto carrying, WithResolves(write));
    if (carrying && write.resolves().empty()) return Decide(*carrying, now);
    return Decision{.what = Do::kWait, .reply = std::move(refusal)};
  }
  if (refusal.result() == txn::Reply::CHANGED) return Decision{.reply = std::move(refusal)};
  std::uint64_t at = std::max(wanted, refusal.at());
  for (const txn::Mutation& mutation : write.mutations()) {
    at = std::max(at, read_.LastRead(mutation.key(), write.owner().id()).value + 1);
  }
  const bool too_late = write.latest() != 0 && at > write.latest();
  const bool moves = at > wanted && !write.may_move() && write.read_at() != 0 && !too_late;
  COT_ASSIGN(std::optional<Decision> other, LookAgain(write, at, moves));
  if (other) return std::move(*other);
  if (too_late || (at > wanted && !write.may_move() && !moves)) {
    txn::Reply later;
    later.set_result(txn::Reply::LATER);
    later.set_at(at);
    return Decision{.what = Do::kAnswer, .reply = std::move(later)};
  }
  Decision decision{.what = Do::kPropose, .write = next_write_++};
  decision.command.set_clock(now.value);
  *decision.command.mutable_write() = ForTheLog(write, at);
  pending_.Add(decision.write, decision.command.write());
  if (write.final()) finals_[decision.write] = write.owner().id().number();
  return decision;
}

Result<bool> Gate::HasLost(const txn::Write& write) const {
  for (const txn::Mutation& mutation : write.mutations()) {
    const bool read = std::ranges::any_of(write.read(), [&](const txn::Span& span) {
      return mutation.key() >= span.begin() && (span.end().empty() || mutation.key() < span.end());
    });
    std::uint64_t known = mutation.since() == 0 ? UINT64_MAX : mutation.since();
    if (read) known = std::min<std::uint64_t>(known, write.read_at());
    if (known == UINT64_MAX) continue;
    COT_ASSIGN(const std::uint64_t since, store_.LastWritten(mutation.key()));
    if (since > known) return true;
  }
  return false;
}

Result<std::optional<Gate::Decision>> Gate::LookAgain(const txn::Write& write, std::uint64_t at,
                                                      bool moves) {
  const txn::Id& id = write.owner().id();
  for (const txn::Item& item : write.locked()) {
    if (IsUnsettled(item.key(), at)) return Decision{.what = Do::kWait};
    COT_ASSIGN(const bool holds, Holds(item, id));
    if (!holds) return Refused(txn::Reply::CHANGED);
  }
  for (int n = 0; moves && n < write.read_size(); ++n) {
    const txn::Span& span = write.read(n);
    txn::Refresh refresh;
    *refresh.mutable_id() = id;
    *refresh.mutable_span() = span;
    refresh.set_after(write.read_at());
    refresh.set_upto(at);
    if (IsUnsettled(span, at)) return Decision{.what = Do::kWait};
    COT_ASSIGN(txn::Reply reply, store_.Refresh(refresh));
    if (reply.result() == txn::Reply::BLOCKED) {
      return Decision{.what = Do::kWait, .reply = std::move(reply)};
    }
    if (reply.result() != txn::Reply::DONE) return Decision{.reply = std::move(reply)};
    if (reply.next().empty()) continue;
    Decision later = Refused(txn::Reply::LATER);  // too much for one turn
    later.reply.set_at(at);
    return later;
  }
  auto next = write.mutations().begin();  // locks on written keys come in the same order
  for (const txn::Item& item : write.locked()) {
    const auto end = write.mutations().end();
    if (next == end || next->key() != item.key()) {
      next = std::ranges::lower_bound(write.mutations(), item.key(), {}, &txn::Mutation::key);
    }
    const bool written = next != end && next++->key() == item.key();
    if (!written) read_.Add(SpanOf(item.key()), HybridTime(at), id);
  }
  if (!moves) return std::nullopt;
  for (const txn::Span& span : write.read()) read_.Add(span, HybridTime(at), id);
  return std::nullopt;
}

// It takes what it can, in the order of the keys, and waits for the next. What they hold is read
// once it has them all.
Result<Gate::Decision> Gate::Decide(const txn::Lock& lock, HybridTime now) {
  const txn::Id& id = lock.owner().id();
  std::vector<const std::string*> free;
  txn::Reply reply;
  COT_ASSIGN(std::optional<Decision> blocked, FindFreeKeys(lock, now, free, reply));
  if (lock.as_ranges()) {
    locks_.ranges().Take(lock.owner(), free, now);
    for (const std::string* key : free) locks_.LeaveLine(*key, id);
  }
  if (blocked) return std::move(*blocked);
  reply.set_at(lock.at() == 0 ? now.value : lock.at());
  for (const std::string* key : free) COT_TRY(Grant(lock, *key, now, reply));
  MarkLocked(free, HybridTime(reply.at()), id);
  return Decision{.reply = std::move(reply)};
}

Result<std::optional<Gate::Decision>> Gate::FindFreeKeys(const txn::Lock& lock, HybridTime now,
                                                         std::vector<const std::string*>& free,
                                                         txn::Reply& reply) {
  const txn::Id& id = lock.owner().id();
  const bool waits = lock.if_locked() == txn::Lock::WAIT;
  const txn::LockMode mode = ModeOf(lock);
  for (const std::string& key : lock.keys()) {
    if (IsUnsettled(key, UINT64_MAX)) return Decision{.what = Do::kWait};
    const txn::Owner* in_the_way = locks_.InTheWay(key, id, mode, now, lock.queue());
    std::optional<txn::Intent> intent;
    if (in_the_way == nullptr || lock.owner().streams()) {
      COT_ASSIGN(intent, store_.IntentOn(key));
      if (intent && commits_.CommitTimeOf(*intent) != 0) intent.reset();
    }
    // Its own intent keeps out all but those who held the key before.
    const bool own = lock.owner().streams() && intent && txn::IsSame(intent->owner().id(), id);
    if (own) in_the_way = locks_.HolderBut(key, id, mode);
    if (intent && !txn::IsSame(intent->owner().id(), id)) {
      const bool pending = std::ranges::any_of(lock.pending(), [&](const txn::Id& one) {
        return txn::IsSame(one, intent->owner().id());
      });
      if (!pending) {
        Decision decision = WaitFor(key, intent->owner());
        decision.reply.set_locked(false);
        if (!waits) decision.what = Do::kAnswer;
        return decision;
      }
      in_the_way = &intent->owner();
    }
    if (in_the_way == nullptr && mode == txn::LockMode::kExclusive && !lock.has_only_absent()) {
      in_the_way = locks_.RangeInTheWay(key, id);
      if (in_the_way != nullptr && waits) {
        locks_.LeaveLine(key, id);  // or shared locks would queue behind it
        return WaitFor(key, *in_the_way);
      }
    }
    if (in_the_way == nullptr) {
      free.push_back(&key);
      if (waits && !own && !lock.as_ranges()) locks_.Take(key, lock.owner(), mode, now);
      continue;
    }
    if (!waits && (!intent || own)) {
      ReportHolder(*in_the_way, locks_.GrantedAt(key, in_the_way->id()), now, reply);
    }
    if (lock.if_locked() == txn::Lock::FAIL) {
      reply.set_result(txn::Reply::LOCKED);
      return Decision{.reply = std::move(reply)};
    }
    if (lock.if_locked() == txn::Lock::SKIP) continue;
    Decision decision = WaitFor(key, *in_the_way);
    decision.in_line = !own;  // its own intent takes it past the line
    locks_.StandInLine(key, lock.owner(), mode, now);
    return decision;
  }
  return std::nullopt;
}

// Many keys get one mark. That only moves writers of the keys in between to a later time.
void Gate::MarkLocked(const std::vector<const std::string*>& keys, HybridTime at,
                      const txn::Id& id) {
  static constexpr Knob kSingleMarksMax("ranges.single_marks", 128);
  if (keys.size() <= kSingleMarksMax.value()) {
    for (const std::string* key : keys) read_.Add(SpanOf(*key), at, id);
    return;
  }
  const auto [first, last] =
      std::ranges::minmax(keys, {}, [](const std::string* key) { return std::string_view(*key); });
  txn::Span span = SpanOf(*last);
  span.set_begin(*first);
  read_.Add(span, at, id);
}

Status Gate::Grant(const txn::Lock& lock, const std::string& key, HybridTime now,
                   txn::Reply& reply) {
  txn::Item& item = *reply.add_items();
  std::optional<txn::Intent> own;
  if (lock.owner().streams()) {
    COT_ASSIGN(own, store_.IntentOn(key));
    if (own && !txn::IsSame(own->owner().id(), lock.owner().id())) own.reset();
  }
  if (own && !own->undone()) {
    reply.add_keys();
    item.set_key(key);
    item.set_own(true);
    item.set_absent(own->removed());
    item.set_value(own->value());
    return Ok();
  }
  if (lock.as_ranges()) {
    reply.add_keys(GrantOf(locks_.ranges().GrantedAt(lock.owner().id())));
  } else {
    reply.add_keys(own ? "" : GrantOf(locks_.Take(key, lock.owner(), ModeOf(lock), now)));
  }
  COT_ASSIGN(item, NewestCommitted(key));
  item.set_own(own.has_value());
  reply.set_at(std::max(reply.at(), item.since() + 1));
  return Ok();
}

Result<bool> Gate::Holds(const txn::Item& item, const txn::Id& id) const {
  if (COT_TXN_MUTANT(kTrustLocks)) return true;
  COT_ASSIGN(const auto intent, store_.IntentOn(item.key()));
  const bool others = intent && !txn::IsSame(intent->owner().id(), id);
  const bool is_newest = others && IsVersionOfLock(*intent, item);
  if (others && !is_newest && (!item.stays() || intent->removed())) return false;
  // An unchanged key is not enough: another holder may have committed without writing it. The
  // transaction's own intent has kept the others out since its lock was checked.
  if ((!intent || others) && !COT_TXN_MUTANT(kForgiveLostLocks)) {
    const std::optional<HybridTime> granted = locks_.GrantedAt(item.key(), id);
    const bool named = !item.value().empty();  // older coordinators name no grant
    if (!granted || (named && item.value() != GrantOf(*granted))) return false;
  }
  if (is_newest || (item.stays() && item.absent())) return true;
  if (item.stays()) return store_.HasStayed(item.key(), HybridTime(item.since()));
  COT_ASSIGN(const std::uint64_t since, store_.LastWritten(item.key()));
  return item.absent() ? since <= item.since() : since == item.since();
}

Result<Gate::Decision> Gate::Decide(const txn::Check& check) {
  if (check.flushed()) return CheckFlushed(check);
  for (const txn::Item& item : check.keys()) {
    if (IsUnsettled(item.key(), check.at())) return Decision{.what = Do::kWait};
    COT_ASSIGN(const bool holds, Holds(item, check.id()));
    if (!holds) return Refused(txn::Reply::CHANGED);
  }
  for (const txn::Item& item : check.keys()) {
    read_.Add(SpanOf(item.key()), HybridTime(check.at()), check.id());
  }
  return Decision();
}

Result<Gate::Decision> Gate::Decide(const txn::Prove& prove) {
  for (const std::string& key : prove.keys()) {
    if (IsUnsettled(key, prove.at())) return Decision{.what = Do::kWait};
  }
  for (const std::string& key : prove.keys()) {
    COT_ASSIGN(const auto intent, store_.IntentOn(key));
    const bool there =
        intent && txn::IsSame(intent->owner().id(), prove.id()) && intent->at() <= prove.at();
    if (there) continue;
    COT_ASSIGN(const bool resolved, HasCommitMarker(key, prove.id()));
    if (resolved) continue;
    // Who would write it now comes after a reader.
    if (prove.bars() && !COT_TXN_MUTANT(kRefuteLoosely)) {
      read_.Add(SpanOf(key), HybridTime(prove.at()), {});
    }
    return Refused(txn::Reply::CHANGED);
  }
  return Decision();
}

Gate::Decision Gate::Decide(const txn::Close& close) {
  const txn::Span all;
  if (IsUnsettled(all, close.at())) return {.what = Do::kWait};
  read_.Add(all, HybridTime(close.at()), {});
  Decision decision;
  decision.reply.set_at(close.at());
  return decision;
}

// A merge is retried after a timeout or a change of leaders, though it may have ended. Its pages
// would then overwrite live intents and records, or take back keys that were split off again.
Gate::Decision Gate::Decide(const txn::Absorb& page, HybridTime now) {
  if (closed() || absorbing_ != 0) return {.what = Do::kWait};
  const auto is_beyond_end = [this](const txn::Item& record) {
    return layout::IsBehind(record.key(), store_.end());
  };
  const bool is_outdated =
      page.has_last() && (page.last().begin() != store_.end() || page.last().map() < store_.map());
  if (is_outdated || !std::ranges::all_of(page.records(), is_beyond_end))
    return Refused(txn::Reply::CHANGED);
  absorbing_ = next_write_++;
  Decision decision{.what = Do::kPropose, .write = absorbing_};
  decision.command.set_clock(now.value);
  *decision.command.mutable_absorb() = page;
  return decision;
}

std::vector<std::string> Gate::Unlock(const txn::Unlock& unlock) {
  if (unlock.committed_at() != 0) commits_.Add(unlock.id(), unlock.committed_at());
  if (unlock.epoch() != 0) locks_.CancelBefore(unlock.id(), unlock.epoch());
  std::vector<std::string> released;
  if (unlock.kept().empty()) released = Unlock(unlock.id());
  released.insert(released.end(), unlock.written().begin(), unlock.written().end());
  for (const txn::Unlock::Kept& kept : unlock.kept()) {
    const bool held = kept.mode() <= static_cast<std::uint32_t>(txn::LockMode::kExclusive);
    locks_.GiveBack(kept.key(), unlock.id(),
                    held ? std::optional(static_cast<txn::LockMode>(kept.mode())) : std::nullopt,
                    unlock.epoch());
    released.push_back(kept.key());
  }
  return released;
}

// Locks are not in its way: who has locked one of the keys finds it written when it commits.
Result<Gate::Decision> Gate::DecideRemoval(txn::Write write, const txn::Span& span,
                                           HybridTime now) {
  if (IsUnsettled(span, UINT64_MAX)) return Decision{.what = Do::kWait};
  // Nobody has read here later.
  COT_ASSIGN(txn::Reply refusal, store_.Judge(write, now.value));
  if (refusal.result() == txn::Reply::BLOCKED) {
    return Decision{.what = Do::kWait, .reply = std::move(refusal)};
  }
  write.set_at(refusal.at());
  Decision decision{.what = Do::kPropose, .write = next_write_++};
  pending_.Add(decision.write, write);
  decision.command.set_clock(now.value);
  *decision.command.mutable_write() = std::move(write);
  return decision;
}

void Gate::Settle(std::uint64_t write) {
  pending_.Remove(write);
  finals_.erase(write);
  if (write == closing_) closing_ = 0;
  if (write == absorbing_) absorbing_ = 0;
}

}  // namespace coterie::ranges
