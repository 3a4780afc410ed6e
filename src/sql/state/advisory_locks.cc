#include "sql/state/advisory_locks.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "resilience/backoff.h"
#include "runtime/waits.h"
#include "sql/catalog/layout.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

constexpr Duration kPatience = 10s;
constexpr std::int64_t kTenureUs =
    std::chrono::duration_cast<std::chrono::microseconds>(AdvisoryLocks::kTenure).count();

struct Change {
  std::string lock;
  std::uint64_t tenure;
  std::uint64_t session;
  bool holds;
  bool shared;
  std::int64_t now;  // as timestamptz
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
      if (lives) co_return Ok();
      continue;
    }
    *after.add_holders() = holder;
  }
  if (change->holds) {
    auto& own = *after.add_holders();
    own.set_tenure(change->tenure);
    own.set_session(change->session);
    own.set_shared(change->shared);
  }
  change->made = true;
  if (after.holders_size() > 0) co_return transaction->Put(key, after.SerializeAsString());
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

/// A place in this reactor's queue for one lock. Only the first waiter tries to take it: when a
/// session here gives it back, and from time to time, since one elsewhere may have.
class AdvisoryLocks::Waiter {
 public:
  /// `upgrades`: it holds the lock in shared mode, so those in the queue may be waiting for it.
  Waiter(AdvisoryLocks& locks, const std::string& lock, bool upgrades)
      : locks_(locks),
        queue_(locks.waiters_.try_emplace(lock).first),
        place_(
            queue_->second.insert(upgrades ? queue_->second.begin() : queue_->second.end(), this)),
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
  Task<void> WaitUntil(Instant deadline) {
    if (!woken_) std::ignore = co_await wake_.WaitUntil(deadline);
    if (std::exchange(woken_, false))
      locks_.database_.world().metrics().counter(Metric::kWakeups, {"postgres"}).Add();
  }

  bool excludes_others = false;  ///< it has taken the lock exclusively

 private:
  AdvisoryLocks& locks_;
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

Task<SqlResult<bool>> AdvisoryLocks::Write(std::uint64_t session, std::string lock, Mode mode) {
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
                .now = TimestampNow(world)};
  const auto done = co_await database_.ranges().Run(
      database_.keyspace(), [&change](RangeTransaction& t) { return Make(&t, &change); },
      world.Now() + kPatience);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  // Written by a node that has lost its tenure meanwhile, it holds nothing.
  co_return change.made&& change.tenure == tenure_;
}

Task<SqlResult<bool>> AdvisoryLocks::Take(SessionState* session, Wish wish) {
  runtime::World& world = database_.world();
  const std::int64_t patience_ms = Milliseconds(session->settings.Get("lock_timeout")).value_or(0);
  const Instant until = world.Now() + std::chrono::milliseconds(patience_ms);
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  std::optional<Waiter> waiter;
  std::optional<WaitScope> shown;
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    const Instant began = world.Now();
    Note(session, wish.lock);
    const Mode wanted =
        std::max(ModeOf(*session, wish.lock), wish.shared ? Mode::kShared : Mode::kExclusive);
    bool taken = wanted == ModeOf(*session, wish.lock);
    if (!taken && (!waiter || waiter->is_first())) {
      COT_CO_ASSIGN(taken, co_await Write(session->number, wish.lock, wanted));
    }
    COT_CO_TRY(session->CheckRunning());
    if (taken) {
      SessionState::Advisory& held = session->advisory[wish.lock];
      ++(wish.transaction ? held.transaction : held.session)[wish.shared ? 1 : 0];
      if (waiter) waiter->excludes_others = wanted == Mode::kExclusive;
      co_return true;
    }
    if (!wish.waits) co_return false;
    if (patience_ms > 0 && world.Now() >= until)
      co_return Refuse("55P03", "canceling statement due to lock timeout");
    if (!waiter) waiter.emplace(*this, wish.lock, ModeOf(*session, wish.lock) != Mode::kNone);
    if (!shown) {
      shown.emplace(session->activity,
                    Wait{.event = WaitEvent::kAdvisoryLock,
                         .since = began,
                         .mode = wish.shared ? TableLockMode::kShare : TableLockMode::kExclusive,
                         .advisory = wish.lock});
    }
    const Instant next = world.Now() + backoff.Next();
    co_await waiter->WaitUntil(patience_ms > 0 ? std::min(next, until) : next);
    runtime::NoteLongPoll(waits, world.Now() - began);
  }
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

Task<void> AdvisoryLocks::GiveAll(SessionState* session, bool transaction) {
  std::vector<std::pair<std::string, Mode>> changed;
  for (auto& [lock, held] : session->advisory) {
    const Mode before = ModeOf(*session, lock);
    (transaction ? held.transaction : held.session) = {};
    const Mode after = ModeOf(*session, lock);
    // What was wanted and not had may have been written all the same.
    if (after != before || after == Mode::kNone) changed.emplace_back(lock, after);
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
