#include "sql/state/locks/lock_manager.h"

#include <algorithm>
#include <iterator>
#include <ranges>

#include "runtime/memory_budget.h"
#include "sql/mutants.h"
#include "sql/state/database.h"
#include "sql/state/locks/lock_owner.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kStrongLockBytes = 128;
constexpr int kListedBlockersMax = 64;

LockRequest DecodeTableLock(const table_locks::Lock& lock) {
  constexpr auto kStrongest = static_cast<std::uint32_t>(TableLockMode::kAccessExclusive);
  return {.tag = {.kind = static_cast<LockTag::Kind>(lock.kind()), .id = lock.id()},
          .mode = static_cast<TableLockMode>(std::clamp(lock.mode(), 1U, kStrongest))};
}

}  // namespace

void CombineLockResponses(const table_locks::Response& part, table_locks::Response* all) {
  all->set_refused(std::max(all->refused(), part.refused()));
  all->set_missed_update(all->missed_update() || part.missed_update());
  all->set_incomplete(all->incomplete() || part.incomplete());
  all->set_catalog_version(std::max(all->catalog_version(), part.catalog_version()));
  all->mutable_blockers()->MergeFrom(part.blockers());
}

LockManager::LockManager(Database& database)
    : database_(database), released_(database.world().executor()) {}

std::uint64_t LockManager::catalog_version() const {
  return std::max(catalog_version_, database_.catalog()->version());
}

table_locks::Response LockManager::Apply(const table_locks::Update& update) {
  DropExpired();
  catalog_version_ = std::max(catalog_version_, update.catalog_version());
  table_locks::Response response;
  response.set_catalog_version(catalog_version());
  const std::uint64_t owner = update.owner();
  Holder& holder = holders_[owner];
  if (update.sequence() <= holder.sequence) return response;
  if (update.keep() > 0 &&
      (update.sequence() != holder.sequence + 1 || update.keep() > holder.locks.size())) {
    response.set_missed_update(true);
    return response;
  }
  holder.sequence = update.sequence();
  holder.expiry = database_.world().Now() + kTerm;
  // Waiters need not sleep until their next poll. A claim that is given back does not wake them,
  // or two of them would wake each other for ever.
  if (update.wanted().empty() && update.keep() < holder.locks.size() && !queue_.empty()) {
    for (const auto& [serial, waiter] : local_) {
      if (waiter->request_.blocked) waiter->revised_.NotifyAll();
    }
  }
  Truncate(owner, holder, update.keep());
  for (const table_locks::Lock& lock : update.held()) Add(owner, holder, DecodeTableLock(lock));
  const bool was_queued = queue_.erase(owner) > 0;
  auto left = static_cast<std::uint32_t>(update.wanted_size());
  for (const table_locks::Lock& lock : update.wanted()) {
    const Waiter request{.lock = DecodeTableLock(lock), .position = lock.position()};
    last_position_ = std::max(last_position_, request.position);
    if (IsBlockedByWeak(owner, request, &response) || IsBlockedByStrong(owner, request))
      response.set_refused(left);
    if (response.refused() > 0 || !update.claims()) {
      if (update.queues()) queue_[owner] = request;
      break;
    }
    Add(owner, holder, request.lock);
    --left;
  }
  if (was_queued && !queue_.contains(owner)) released_.NotifyAll();
  charge_ = database_.world().memory().Charge(runtime::MemoryConsumer::kCatalogs,
                                              granted_.size() * kStrongLockBytes);
  return response;
}

bool LockManager::IsBlockedByStrong(std::uint64_t owner, const Waiter& request) const {
  const auto [begin, end] = granted_.equal_range(request.lock.tag);
  for (const auto& [tag, grant] : std::ranges::subrange(begin, end)) {
    if (grant.owner != owner && LocksConflict(request.lock, {tag, grant.mode})) return true;
  }
  return std::ranges::any_of(queue_, [&](const auto& other) {
    return other.first != owner && other.second.position < request.position &&
           LocksConflict(request.lock, other.second.lock);
  });
}

bool LockManager::IsBlockedByWeak(std::uint64_t owner, const Waiter& request,
                                  table_locks::Response* response) const {
  if (request.lock.tag.kind > LockTag::Kind::kObject || COT_SQL_MUTANT(kIgnoresWeakLocks))
    return false;
  bool blocked = false;
  for (const auto& [serial, other] : local_) {
    if (other->id_ == owner) continue;
    if ((other->ModesOn(request.lock.tag) & ModesInConflictWith(request.lock.mode)) != 0) {
      blocked = true;
      if (response->blockers_size() < kListedBlockersMax)
        response->add_blockers(other->transaction_);
    }
    const auto& waiter = other->weak_request_;
    blocked = blocked || (waiter && waiter->position < request.position &&
                          LocksConflict(request.lock, waiter->lock));
  }
  return blocked;
}

void LockManager::Add(std::uint64_t owner, Holder& holder, const LockRequest& lock) {
  holder.locks.push_back(lock);
  granted_.emplace(lock.tag, Grant{.owner = owner, .mode = lock.mode});
}

void LockManager::Truncate(std::uint64_t owner, Holder& holder, std::size_t keep) {
  if (holder.locks.size() > keep) released_.NotifyAll();
  for (; holder.locks.size() > keep; holder.locks.pop_back()) {
    const LockRequest& lock = holder.locks.back();
    const auto [begin, end] = granted_.equal_range(lock.tag);
    granted_.erase(std::find_if(begin, end, [&](const auto& one) {
      return one.second.owner == owner && one.second.mode == lock.mode;
    }));
    if (lock.excludes_writers()) ++releases_;
  }
  if (keep == 0) holder.locks.shrink_to_fit();
}

void LockManager::DropExpired() {
  const Instant now = database_.world().Now();
  for (auto one = holders_.begin(); one != holders_.end();) {
    if (one->second.expiry > now) {
      ++one;
      continue;
    }
    Truncate(one->first, one->second, 0);
    queue_.erase(one->first);
    one = holders_.erase(one);
  }
}

bool LockManager::IsAwaited(const LockTag& tag) const {
  return std::ranges::any_of(queue_,
                             [&tag](const auto& one) { return one.second.lock.tag == tag; });
}

Oid LockManager::LastReservedOid() const {
  const auto after = granted_.upper_bound({.kind = LockTag::Kind::kOid, .id = kLastRowType});
  if (after == granted_.begin()) return 0;
  const LockTag& last = std::prev(after)->first;
  return last.kind == LockTag::Kind::kOid ? static_cast<Oid>(last.id) : 0;
}

std::shared_ptr<const CatalogChange> LockManager::ChangeBetween(const Catalog& before,
                                                                const Catalog& after) {
  if (last_change_ == nullptr || last_change_->from_version != before.version() ||
      last_change_->to_version != after.version()) {
    last_change_ = std::make_shared<const CatalogChange>(CompareCatalogs(before, after));
  }
  return last_change_;
}

}  // namespace coterie::sql
