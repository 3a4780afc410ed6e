#include "sql/state/advisory_locks.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "base/feature.h"
#include "resilience/backoff.h"
#include "runtime/waits.h"
#include "sql/catalog/layout.h"
#include "sql/state/lock_wait.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

constexpr Duration kPatience = 10s;
constexpr int kRecordedWaitersMax = 64;
constexpr std::int64_t kTenureUs =
    std::chrono::duration_cast<std::chrono::microseconds>(AdvisoryLocks::kTenure).count();

struct Change {
  std::string lock;
  std::uint64_t tenure;
  std::uint64_t session;
  bool holds;
  bool shared;
  std::int64_t now;  // as timestamptz
  std::int64_t queued_at;
  bool waits;
  bool made = false;
};

template <class Message>
Result<Message> Read(const std::optional<std::string>& value) {
  Message out;
  if (!out.ParseFromString(value.value_or(""))) return Fail(ErrorCode::kMalformed, "a lock");
  return out;
}

Task<Result<bool>> Lives(RangeTransaction* transaction, std::uint64_t tenure, std::int64_t now) {
  COT_CO_ASSIGN(const auto found, co_await transaction->Get(TenureKey(tenure)));
  COT_CO_ASSIGN(const catalog::Tenure read, Read<catalog::Tenure>(found));
  co_return found&& read.until() > now;
}

Status RecordWaiter(RangeTransaction* transaction, const Change& change,
                    catalog::AdvisoryLock lock) {
  const auto is_own = [&](const auto& one) {
    return one.tenure() == change.tenure && one.session() == change.session;
  };
  if (lock.waiters_size() >= kRecordedWaitersMax || std::ranges::any_of(lock.waiters(), is_own))
    return Ok();
  auto& own = *lock.add_waiters();
  own.set_tenure(change.tenure);
  own.set_session(change.session);
  own.set_queued_at(change.queued_at);
  return transaction->Put(AdvisoryKey(change.lock), lock.SerializeAsString());
}

Task<Status> Make(RangeTransaction* transaction, Change* change) {
  change->made = false;
  const std::string key = AdvisoryKey(change->lock);
  COT_CO_ASSIGN(const auto found, co_await transaction->Get(key));
  COT_CO_ASSIGN(const catalog::AdvisoryLock before, Read<catalog::AdvisoryLock>(found));
  catalog::AdvisoryLock after;
  for (const auto& holder : before.holders()) {
    if (holder.tenure() == change->tenure && holder.session() == change->session) continue;
    const bool clashes = change->holds && !(change->shared && holder.shared());
    if (clashes) {
      bool lives = holder.tenure() == change->tenure;
      if (!lives) {
        COT_CO_ASSIGN(lives, co_await Lives(transaction, holder.tenure(), change->now));
      }
      if (lives && change->waits && holder.shared())
        co_return RecordWaiter(transaction, *change, before);
      if (lives) co_return Ok();
      continue;
    }
    *after.add_holders() = holder;
  }
  for (const auto& waiter : before.waiters()) {
    if (waiter.tenure() == change->tenure && waiter.session() == change->session) continue;
    if (!change->shared || waiter.queued_at() >= change->queued_at) {
      *after.add_waiters() = waiter;
      continue;
    }
    COT_CO_ASSIGN(const bool lives, co_await Lives(transaction, waiter.tenure(), change->now));
    if (lives) co_return Ok();
  }
  if (change->holds) {
    auto& own = *after.add_holders();
    own.set_tenure(change->tenure);
    own.set_session(change->session);
    own.set_shared(change->shared);
  }
  change->made = true;
  if (after.holders_size() + after.waiters_size() > 0)
    co_return transaction->Put(key, after.SerializeAsString());
  co_return found ? transaction->Remove(key) : Ok();
}

Task<Status> PutTenure(RangeTransaction* transaction, std::uint64_t tenure, std::int64_t until) {
  catalog::Tenure record;
  record.set_until(until);
  co_return until == 0 ? transaction->Remove(TenureKey(tenure))
                       : transaction->Put(TenureKey(tenure), record.SerializeAsString());
}

SqlError Lost() {
  return {.state = "57P01",
          .message = "terminating connection: its advisory locks may be others' by now",
          .hint = "This node has reached no majority of the others for some seconds."};
}

}  // namespace

Task<Result<bool>> IsAdvisoryLockHeld(RangeTransaction* transaction, std::string lock,
                                      std::int64_t now) {
  COT_CO_ASSIGN(const auto found, co_await transaction->Get(AdvisoryKey(lock)));
  COT_CO_ASSIGN(const catalog::AdvisoryLock record, Read<catalog::AdvisoryLock>(found));
  for (const auto& holder : record.holders()) {
    COT_CO_ASSIGN(const bool lives, co_await Lives(transaction, holder.tenure(), now));
    if (lives) co_return true;
  }
  co_return false;
}

/// A place in this reactor's queue for one lock. Only the first waiter tries to take it: when a
/// session here gives it back, and from time to time, since one elsewhere may have.
class AdvisoryLocks::Waiter {
 public:
  /// The queue is ordered by `queued_at`, as the waiters in the lock's record are.
  Waiter(AdvisoryLocks& locks, const std::string& lock, std::int64_t queued_at)
      : locks_(locks),
        queued_at_(queued_at),
        queue_(locks.waiters_.try_emplace(lock).first),
        place_(queue_->second.insert(FindPlace(), this)),
        wake_(locks.database_.world().executor()) {}
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;
  ~Waiter() {
    const bool was_first = is_first();
    queue_->second.erase(place_);
    if (queue_->second.empty()) {
      locks_.waiters_.erase(queue_);
    } else if (was_first && !excludes_others) {
      queue_->second.front()->Wake();
    }
  }

  bool is_first() const { return place_ == queue_->second.begin(); }
  void Wake() {
    woken_ = true;
    wake_.NotifyAll();
  }
  /// False: it was not woken.
  Task<bool> WaitUntil(Instant deadline) {
    if (!woken_) std::ignore = co_await wake_.WaitUntil(deadline);
    if (woken_) locks_.database_.world().metrics().counter(Metric::kWakeups, {"postgres"}).Add();
    co_return std::exchange(woken_, false);
  }

  bool excludes_others = false;  ///< it has taken the lock exclusively

 private:
  std::list<Waiter*>::iterator FindPlace() const {
    const auto is_earlier = [this](const Waiter* other) { return other->queued_at_ <= queued_at_; };
    return std::find_if(queue_->second.rbegin(), queue_->second.rend(), is_earlier).base();
  }

  AdvisoryLocks& locks_;
  const std::int64_t queued_at_;
  const decltype(waiters_)::iterator queue_;
  const std::list<Waiter*>::iterator place_;
  runtime::Notification wake_;
  bool woken_ = false;
};

AdvisoryLocks::AdvisoryLocks(Database& database) : database_(database) {}

void AdvisoryLocks::WakeFirst(const std::string& lock) {
  if (const auto found = waiters_.find(lock); found != waiters_.end())
    found->second.front()->Wake();
}

AdvisoryLocks::Mode AdvisoryLocks::ModeOf(const SessionState& session, const std::string& lock) {
  const auto found = session.advisory.find(lock);
  if (found == session.advisory.end()) return Mode::kNone;
  const SessionState::Advisory& held = found->second;
  if (held.session[0] + held.transaction[0] > 0) return Mode::kExclusive;
  return held.session[1] + held.transaction[1] > 0 ? Mode::kShared : Mode::kNone;
}

/// Whatever becomes of the attempt to take it, it is given back when the session ends.
void AdvisoryLocks::Note(SessionState* session, const std::string& lock) {
  if (session->number == 0) session->number = ++last_session_;
  session->advisory.try_emplace(lock);
  sessions_.insert(session);
}

Task<SqlResult<bool>> AdvisoryLocks::Write(std::uint64_t session, std::string lock, Mode mode,
                                           std::int64_t queued_at, bool waits) {
  runtime::World& world = database_.world();
  if (tenure_ == 0) {
    const std::uint64_t tenure = world.random().Next() | 1;
    const Instant begin = world.Now();
    const std::int64_t until = TimestampNow(world) + kTenureUs;
    const auto done = co_await database_.ranges().Run(
        database_.keyspace(), [=](RangeTransaction& t) { return PutTenure(&t, tenure, until); },
        begin + kPatience);
    if (!done) co_return std::unexpected(ErrorOf(done.error()));
    if (tenure_ == 0) {  // nobody else was faster
      tenure_ = tenure;
      prolonged_ = begin;
      scope_.Spawn(Prolong(tenure));
    }
  }
  Change change{.lock = std::move(lock),
                .tenure = tenure_,
                .session = session,
                .holds = mode != Mode::kNone,
                .shared = mode == Mode::kShared,
                .now = TimestampNow(world),
                .queued_at = queued_at,
                .waits = waits};
  const auto done = co_await database_.ranges().Run(
      database_.keyspace(), [&change](RangeTransaction& t) { return Make(&t, &change); },
      world.Now() + kPatience);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  // Written by a node that has lost its tenure meanwhile, it holds nothing.
  co_return change.made&& change.tenure == tenure_;
}

Task<SqlResult<bool>> AdvisoryLocks::Acquire(SessionState* session, const Wish* wish) {
  runtime::World& world = database_.world();
  const Mode mode = wish->shared ? Mode::kShared : Mode::kExclusive;
  const Instant since = world.Now();
  // A holder goes to the front, because the others may be waiting for it.
  const std::int64_t queued_at =
      ModeOf(*session, wish->lock) != Mode::kNone ? 1 : TimestampNow(world);
  COT_CO_ASSIGN(bool taken,
                co_await Write(session->number, wish->lock, mode, queued_at, wish->waits));
  if (taken || !wish->waits) co_return taken;
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  Waiter waiter(*this, wish->lock, queued_at);
  LockWait wait(*session, {.event = WaitEvent::kAdvisoryLock,
                           .since = since,
                           .mode = wish->shared ? TableLockMode::kShare : TableLockMode::kExclusive,
                           .advisory = wish->lock,
                           .queued_at = queued_at});
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (Instant next = world.Now() + backoff.Next(), noted = since; !taken;) {
    const bool woken = co_await waiter.WaitUntil(std::min(next, wait.NextCheck()));
    runtime::NoteLongPoll(waits, world.Now() - noted);
    noted = world.Now();
    COT_CO_TRY(wait.Check());
    if (!woken && world.Now() < next) continue;
    if (waiter.is_first() || wait.may_pass_queue()) {
      const std::int64_t place = wait.may_pass_queue() ? 1 : queued_at;
      COT_CO_ASSIGN(taken,
                    co_await Write(session->number, wish->lock, mode, place, /*waits=*/true));
    }
    next = world.Now() + backoff.Next();
  }
  waiter.excludes_others = !wish->shared;
  co_return true;
}

Task<SqlResult<bool>> AdvisoryLocks::Take(SessionState* session, Wish wish) {
  Note(session, wish.lock);
  bool taken = ModeOf(*session, wish.lock) >= (wish.shared ? Mode::kShared : Mode::kExclusive);
  if (!taken) {
    // After an error, the rollback that follows corrects the record.
    session->advisory[wish.lock].in_doubt = true;
    COT_CO_ASSIGN(taken, co_await Acquire(session, &wish));
  }
  COT_CO_TRY(session->CheckRunning());
  SessionState::Advisory& held = session->advisory[wish.lock];
  held.in_doubt = false;
  if (!taken) co_return false;
  const std::size_t shared = wish.shared ? 1 : 0;
  if (wish.transaction && held.transaction[shared] == 0) held.serial[shared] = ++serial_;
  ++(wish.transaction ? held.transaction : held.session)[shared];
  co_return true;
}

Task<SqlResult<bool>> AdvisoryLocks::Give(SessionState* session, std::string lock, bool shared) {
  const auto found = session->advisory.find(lock);
  if (found == session->advisory.end() || found->second.session[shared ? 1 : 0] == 0) {
    session->Notice("WARNING", {.state = "01000",
                                .message = std::string("you don't own a lock of type ") +
                                           (shared ? "ShareLock" : "ExclusiveLock")});
    co_return false;
  }
  const Mode before = ModeOf(*session, lock);
  --found->second.session[shared ? 1 : 0];
  const Mode after = ModeOf(*session, lock);
  if (after == before) co_return true;
  COT_CO_TRY(co_await Write(session->number, lock, after));
  if (after == Mode::kNone) session->advisory.erase(lock);
  if (session->advisory.empty()) sessions_.erase(session);
  WakeFirst(lock);
  co_return true;
}

Task<void> AdvisoryLocks::GiveAll(SessionState* session, bool transaction, std::uint64_t after) {
  std::vector<std::pair<std::string, Mode>> changed;
  for (auto& [lock, held] : session->advisory) {
    const Mode before = ModeOf(*session, lock);
    if (!transaction && !lock.starts_with(kSlotLockKind)) held.session = {};
    for (std::size_t shared = 0; transaction && shared < held.serial.size(); ++shared) {
      if (held.serial[shared] > after) held.transaction[shared] = 0;
    }
    const Mode now = ModeOf(*session, lock);
    // What was wanted and not had may have been written all the same.
    if (std::exchange(held.in_doubt, false) || now != before || now == Mode::kNone)
      changed.emplace_back(lock, now);
  }
  for (const auto& [lock, mode] : changed) {
    const auto written = co_await Write(session->number, lock, mode);
    if (!written) co_return session->End(Lost());
    if (mode == Mode::kNone) session->advisory.erase(lock);
    WakeFirst(lock);
  }
  if (session->advisory.empty()) sessions_.erase(session);
}

SqlStatus AdvisoryLocks::Check(const SessionState& session) const {
  // One that has lost its locks holds none any more.
  if (session.told.end) return std::unexpected(*session.told.end);
  const bool holds = std::ranges::any_of(
      session.advisory, [&](const auto& one) { return ModeOf(session, one.first) != Mode::kNone; });
  if (!holds || database_.world().Now() < prolonged_ + kEndsAfter) return {};
  return std::unexpected(Lost());
}

void AdvisoryLocks::Forget(SessionState* session) {
  sessions_.erase(session);
  std::vector<std::string> locks;
  for (const auto& [lock, held] : session->advisory) locks.push_back(lock);
  if (!locks.empty() && tenure_ != 0) scope_.Spawn(Clear(session->number, std::move(locks)));
}

/// Twice: what its last statement asked for may still come to be after the first time.
Task<void> AdvisoryLocks::Clear(std::uint64_t session, std::vector<std::string> locks) {
  runtime::World& world = database_.world();
  const std::uint64_t tenure = tenure_;
  ++clearing_;
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (const Duration pause : {Duration(0), kPatience}) {
    if (pause > Duration(0)) co_await runtime::Sleep(world.executor(), pause);
    for (std::size_t i = 0; i < locks.size() && tenure == tenure_;) {
      const auto written = co_await Write(session, locks[i], Mode::kNone);
      if (written) {
        WakeFirst(locks[i++]);
      } else {
        co_await runtime::Sleep(world.executor(), backoff.Next());
      }
    }
  }
  --clearing_;
}

Task<void> AdvisoryLocks::Prolong(std::uint64_t tenure) {
  runtime::World& world = database_.world();
  for (resilience::Backoff backoff(resilience::kPeerRetry); tenure == tenure_;) {
    const Instant begin = world.Now();
    const bool ends = sessions_.empty() && clearing_ == 0;
    if (ends) tenure_ = 0;
    const std::int64_t until = ends ? 0 : TimestampNow(world) + kTenureUs;
    const auto done = co_await database_.ranges().Run(
        database_.keyspace(), [=](RangeTransaction& t) { return PutTenure(&t, tenure, until); },
        std::min(begin + kProlongEvery, prolonged_ + kEndsAfter));
    if (ends) co_return;
    if (done) {
      prolonged_ = begin;
      backoff.Reset();
    }
    if (world.Now() >= prolonged_ + kEndsAfter) co_return Lose();
    co_await runtime::Sleep(world.executor(), done ? kProlongEvery : backoff.Next());
  }
}

void AdvisoryLocks::Lose() {
  tenure_ = 0;
  for (SessionState* const session : std::exchange(sessions_, {})) {
    session->advisory.clear();
    session->End(Lost());
  }
}

}  // namespace coterie::sql
