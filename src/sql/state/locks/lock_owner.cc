#include "sql/state/locks/lock_owner.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "sql/scoped_assign.h"
#include "sql/state/lock_wait.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kStrongLocksMax = 500'000;
constexpr Knob kStrongLocksAtOnce("sql.table_locks_at_once", 1000);
constexpr Duration kStrongLockRenewal = 1s;
constexpr Duration kStrongLockPollMin = 1ms, kStrongLockPollMax = 40ms;
constexpr Duration kFirstTimeInQueue = 250ms;

// A position is a Lamport timestamp, whose low bits order simultaneous requests.
constexpr std::int64_t kHeadOfQueue = 1;
constexpr std::int64_t kPositionTieBits = 0xffff;

void EncodeTableLock(const LockRequest& lock, std::int64_t position, table_locks::Lock* out) {
  out->set_kind(static_cast<std::uint32_t>(lock.tag.kind));
  out->set_id(lock.tag.id);
  out->set_mode(static_cast<std::uint32_t>(lock.mode));
  out->set_position(position);
}

Wait WaitFromNow(const SessionState& session, const LockRequest& lock) {
  Wait wait = DescribeLock(lock);
  wait.since = session.database.world().Now();
  return wait;
}

}  // namespace

Wait DescribeLock(const LockRequest& lock) {
  if (lock.tag.kind == LockTag::Kind::kRelation)
    return {.event = WaitEvent::kTableLock, .mode = lock.mode, .table = lock.oid()};
  Wait wait{.event = WaitEvent::kCatalogLock, .mode = lock.mode};
  wait.advisory += static_cast<char>(lock.tag.kind);
  PutBigEndian64(wait.advisory, lock.tag.id);
  return wait;
}

LockOwner::LockOwner(LockManager& manager)
    : manager_(manager),
      world_(manager.database_.world()),
      serial_(++manager.serials_),
      revised_(world_.executor()),
      answered_(world_.executor()) {
  manager_.local_.emplace(serial_, this);
}

LockOwner::~LockOwner() { manager_.local_.erase(serial_); }

LockModes LockOwner::ModesOn(const LockTag& tag) const {
  const auto found = modes_.find(tag);
  return found == modes_.end() ? 0 : found->second;
}

void LockOwner::Push(const LockRequest& lock) {
  if (held_.empty()) transaction_ = ++manager_.serials_;
  held_.push_back(lock);
  modes_[lock.tag] |= BitOfMode(lock.mode);
  if (lock.is_strong()) strong_.push_back(lock);
}

void LockOwner::Truncate(std::size_t keep) {
  const std::size_t strong = strong_.size();
  for (; held_.size() > keep; held_.pop_back()) {
    const LockRequest& lock = held_.back();
    const auto modes = modes_.find(lock.tag);
    modes->second &= ~BitOfMode(lock.mode);
    if (modes->second == 0) modes_.erase(modes);
    if (lock.is_strong()) strong_.pop_back();
  }
  if (strong == strong_.size() && request_.wanted.empty()) return;
  request_ = {};
  published_ = std::min(published_, strong_.size());
  Renew();
}

std::int64_t LockOwner::PositionFor(const LockRequest& lock, std::int64_t usual) const {
  const LockModes own = ModesOn(lock.tag);
  // Weak requests on other reactors may be waiting for a strong lock, and they are not known here.
  if (own >= BitOfMode(TableLockMode::kShareUpdateExclusive)) return kHeadOfQueue;
  for (const auto& [owner, waiter] : manager_.queue_) {
    if (owner != id_ && waiter.lock.tag == lock.tag &&
        (ModesInConflictWith(waiter.lock.mode) & own) != 0) {
      usual = std::min(usual, waiter.position - 1);
    }
  }
  return std::max(usual, kHeadOfQueue);
}

bool LockOwner::MustWaitFor(const LockRequest& weak) const {
  if (!manager_.has_strong_requests()) return false;
  manager_.DropExpired();
  return manager_.IsBlockedByStrong(id_, {.lock = weak, .position = PositionFor(weak, INT64_MAX)});
}

bool LockOwner::TryTakeWeak(const LockRequest& lock) {
  if (MustWaitFor(lock)) return false;
  Push(lock);
  return true;
}

Task<SqlStatus> LockOwner::AwaitWeak(SessionState* session, LockRequest lock) {
  ++waits_;
  const std::int64_t usual = manager_.last_position_ | kPositionTieBits;
  const ScopedAssign queued(weak_request_, LockManager::Waiter{.lock = lock, .position = usual});
  LockWait wait(*session, WaitFromNow(*session, lock));
  for (;;) {
    weak_request_->position = wait.may_pass_queue() ? kHeadOfQueue : PositionFor(lock, usual);
    session->activity.wait.queued_at = weak_request_->position;
    manager_.DropExpired();
    if (!manager_.IsBlockedByStrong(id_, *weak_request_)) break;
    COT_CO_TRY(wait.Check());
    std::ignore = co_await manager_.released_.WaitUntil(wait.NextCheck());
  }
  Push(lock);
  co_return SqlStatus();
}

Task<SqlResult<bool>> LockOwner::TakeStrong(SessionState* session, LockList locks,
                                            Waiting waiting) {
  if (locks.empty()) co_return true;
  if (strong_.size() + locks.size() > kStrongLocksMax)
    co_return Refuse("53200", "the transaction holds too many locks on tables and other objects");
  if (id_ == 0) id_ = world_.random().Next() | 1;
  if (strong_.empty()) in_doubt_ = false;
  manager_.last_position_ = (manager_.last_position_ | kPositionTieBits) + 1 +
                            (static_cast<std::int64_t>(id_) & (kPositionTieBits >> 1));
  request_ = {.wanted = {locks.begin(), locks.end()},
              .position = manager_.last_position_,
              .since = world_.Now(),
              .queues = waiting == Waiting::kInQueue};
  Renew();
  SqlStatus done;
  while (done && !request_.wanted.empty()) {
    if (!request_.blocked) {
      std::ignore = co_await answered_.Wait();
      continue;
    }
    const LockRequest& first = request_.wanted.front();
    const bool is_oid = first.tag.kind == LockTag::Kind::kOid && first.tag.id >= kFirstUserOid;
    if (waiting == Waiting::kNever || is_oid) break;
    done = co_await AwaitFirstWanted(session, waiting == Waiting::kYielding);
  }
  if (request_.wanted.empty()) co_return true;
  Truncate(held_.size());  // which withdraws the request
  COT_CO_TRY(std::move(done));
  co_return false;
}

Task<SqlStatus> LockOwner::AwaitFirstWanted(SessionState* session, bool yields) {
  ++waits_;
  const LockRequest lock = request_.wanted.front();
  LockWait wait(*session, WaitFromNow(*session, lock));
  std::set<std::uint64_t> awaited = request_.blockers;
  Duration time_in_queue = kFirstTimeInQueue;
  Instant leaves_queue{};
  request_.queues = !yields || !lock.excludes_writers();
  yields = !request_.queues;
  while (!Holds(lock)) {
    std::erase_if(awaited, [this](std::uint64_t one) { return !request_.blockers.contains(one); });
    if (yields && !request_.queues && awaited.empty()) {
      request_.queues = true;
      leaves_queue = world_.Now() + std::exchange(time_in_queue, 2 * time_in_queue);
    } else if (yields && request_.queues && world_.Now() >= leaves_queue) {
      request_.queues = false;
      awaited = request_.blockers;
    }
    request_.passes = wait.may_pass_queue();
    const std::int64_t position =
        PositionFor(lock, request_.passes ? kHeadOfQueue : request_.position);
    session->activity.wait.queued_at = request_.queues ? position : 0;
    COT_CO_TRY(wait.Check());
    std::ignore = co_await answered_.WaitUntil(wait.NextCheck());
  }
  co_return SqlStatus();
}

void LockOwner::Renew() {
  ++revision_;
  revised_.NotifyAll();
  if (!std::exchange(publishing_, true)) manager_.publishing_.Spawn(Publish(shared_from_this()));
}

Task<void> LockOwner::AwaitPublished() {
  while (!is_published()) std::ignore = co_await answered_.Wait();
}

table_locks::Update LockOwner::NextUpdate() {
  table_locks::Update update;
  update.set_owner(id_);
  update.set_sequence(++sequence_);
  update.set_catalog_version(manager_.catalog_version());
  update.set_keep(static_cast<std::uint32_t>(published_));
  for (; published_ < strong_.size(); ++published_)
    EncodeTableLock(strong_[published_], 0, update.add_held());
  update.set_claims(request_.claims);
  update.set_queues(request_.queues);
  const std::size_t most = request_.claims ? kStrongLocksAtOnce.value() : 1;
  for (std::size_t i = 0; i < std::min(most, request_.wanted.size()); ++i) {
    const LockRequest& lock = request_.wanted[i];
    const std::int64_t usual = i == 0 && request_.passes ? kHeadOfQueue : request_.position;
    EncodeTableLock(lock, PositionFor(lock, usual), update.add_wanted());
  }
  return update;
}

// A lock that only some reactors have granted is given back with the next update. The session then
// only waits in the queues, and claims it again when no reactor reports a conflict.
void LockOwner::OnResponse(std::size_t asked, const table_locks::Response& response) {
  const std::size_t free = asked - std::min<std::size_t>(response.refused(), asked);
  if (!request_.claims && free == 0) {
    request_.blocked = true;
    request_.blockers = {response.blockers().begin(), response.blockers().end()};
    return;
  }
  for (std::size_t i = 0; request_.claims && i < free; ++i) {
    Push(request_.wanted.front());
    request_.wanted.pop_front();
    request_.blocked = request_.passes = false;
    ++published_;
  }
  request_.claims = free == asked;
  if (!request_.wanted.empty()) ++revision_;
}

Task<void> LockOwner::Publish(std::shared_ptr<LockOwner> self) {
  LockManager& manager = self->manager_;
  runtime::World& world = self->world_;
  for (;;) {
    const std::uint64_t revision = self->revision_;
    table_locks::Update update = self->NextUpdate();
    const bool claims = update.claims();
    const auto asked = static_cast<std::size_t>(update.wanted_size());
    table_locks::Response response;
    if (manager.broadcast) {
      response = co_await manager.broadcast(std::move(update));
    } else {
      response = manager.Apply(update);
    }
    manager.catalog_version_ = std::max(manager.catalog_version_, response.catalog_version());
    self->in_doubt_ = self->in_doubt_ || response.incomplete() || response.missed_update();
    if (response.missed_update()) {
      self->published_ = 0;
      continue;
    }
    if (revision == self->revision_ && asked > 0) self->OnResponse(asked, response);
    self->published_revision_ = revision;
    self->answered_.NotifyAll();
    // Two sessions without an order in the queue could otherwise claim and give back in step.
    if (!claims && self->request_.claims && !self->request_.wanted.empty())
      co_await runtime::Sleep(world.executor(),
                              std::chrono::microseconds(world.random().Below(500)));
    if (!self->is_published()) continue;
    if (self->strong_.empty() && self->request_.wanted.empty()) break;
    const Duration pause = self->request_.wanted.empty()
                               ? kStrongLockRenewal
                               : std::clamp<Duration>((world.Now() - self->request_.since) / 4,
                                                      kStrongLockPollMin, kStrongLockPollMax);
    std::ignore = co_await self->revised_.WaitUntil(world.Now() + pause);
  }
  self->publishing_ = false;
}

}  // namespace coterie::sql
