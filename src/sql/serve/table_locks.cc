#include "sql/serve/table_locks.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/layout.h"
#include "sql/run/locking.h"
#include "sql/state/locks/schema_locks.h"

namespace coterie::sql {

using runtime::Task;

namespace {

// ACCESS SHARE shares the readers' key, and ACCESS EXCLUSIVE takes it alone. All modes but the
// first lock the writers' key, with a strength that gives PostgreSQL's conflicts. SHARE UPDATE
// EXCLUSIVE also takes a third key, to conflict with itself. No strength conflicts with ROW
// EXCLUSIVE and not with itself, so SHARE is taken as SHARE ROW EXCLUSIVE.
constexpr char kReadersKey = 'a', kWritersKey = 'b', kMaintenanceKey = 'c';

std::string TableLockKey(Oid table, char which) { return TurnKey() + EntryKey(table) + which; }

txn::LockMode StrengthOf(TableLockMode mode) {
  if (mode <= TableLockMode::kRowShare) return txn::LockMode::kKeyShare;
  if (mode <= TableLockMode::kShareUpdateExclusive) return txn::LockMode::kShared;
  if (mode <= TableLockMode::kShareRowExclusive) return txn::LockMode::kNoKeyUpdate;
  return txn::LockMode::kExclusive;
}

bool IsLockable(const Catalog& catalog, Oid oid) {
  const TablePtr table = catalog.Find(oid);
  return table != nullptr && table->stored.lockable();
}

/// The keys of ACCESS EXCLUSIVE on each table of `before` that is altered or gone in `after`.
std::vector<std::string> KeysOfAltered(const Catalog& before, const Catalog& after) {
  std::vector<std::string> keys;
  for (const TableChanged& change : after.TablesChangedSince(before)) {
    if (!IsAltered(change) || !change.was->is_table()) continue;
    const Oid oid = change.was->oid();
    keys.push_back(TableLockKey(oid, kReadersKey));
    keys.push_back(TableLockKey(oid, kWritersKey));
  }
  return keys;
}

/// Locking a key again fails if the leader has lost the first grant.
Task<SqlStatus> ConfirmTableKey(Work* work, std::string key, txn::LockMode mode) {
  COT_CO_ASSIGN(node::RangeTransaction* const holder, co_await work->Lend());
  std::vector<std::string> keys(1, key);
  const auto locked = co_await holder->Lock(std::move(keys), mode, txn::IfLocked::kFail);
  if (!locked) co_return Refuse("40001", "could not serialize access: a table lock was lost");
  co_return SqlStatus();
}

}  // namespace

bool NeedsTableLocks(const SessionState& session, const Statement& statement) {
  if (session.schema_locks->enabled()) return false;
  const auto is_lockable = [&](const auto& use) { return IsLockable(*session.catalog, use.first); };
  if (std::ranges::none_of(statement.uses, is_lockable)) return false;
  // Historical and stale reads need no leader.
  const Settings& settings = session.settings;
  return settings.Get("coterie.as_of").empty() &&
         (settings.Get("coterie.max_staleness") == "0" || !settings.IsOn("transaction_read_only"));
}

Task<SqlStatus> TableLocks::TakeKeys(std::vector<std::string> keys, txn::LockMode mode,
                                     txn::IfLocked if_locked) {
  std::erase_if(keys, [&](const std::string& key) {
    const auto held = held_.find(key);
    return held != held_.end() && held->second >= mode;
  });
  if (keys.empty()) co_return SqlStatus();
  Database& database = session_.database;
  if (held_.empty()) {
    holder_ = std::make_unique<Work>(database, txn::Isolation::kReadCommitted);
    session_.activity.works.PushBack(*holder_);
  }
  const Row none;
  Execution x({.world = database.world(), .work = *holder_, .session = session_}, none,
              session_.MakeContext());
  COT_CO_TRY(co_await LockKeys(&x, keys, mode, if_locked));
  for (std::string& key : keys) held_[std::move(key)] = mode;
  co_return SqlStatus();
}

Task<SqlStatus> TableLocks::Take(Oid table, TableLockMode mode, txn::IfLocked if_locked) {
  const bool reads = mode == TableLockMode::kAccessShare;
  // The writers' key keeps ACCESS EXCLUSIVE away, too.
  if (reads && held_.contains(TableLockKey(table, kWritersKey))) co_return SqlStatus();
  const WaitScope wait(session_.activity, {.event = WaitEvent::kTableLock,
                                           .since = session_.database.world().Now(),
                                           .mode = mode,
                                           .table = table});
  std::vector<std::string> keys;
  if (reads || mode == TableLockMode::kAccessExclusive)
    keys.push_back(TableLockKey(table, kReadersKey));
  if (!reads) keys.push_back(TableLockKey(table, kWritersKey));
  COT_CO_TRY(co_await TakeKeys(std::move(keys), StrengthOf(mode), if_locked));
  if (mode == TableLockMode::kShareUpdateExclusive) {
    std::vector<std::string> own(1, TableLockKey(table, kMaintenanceKey));
    COT_CO_TRY(co_await TakeKeys(std::move(own), txn::LockMode::kExclusive, if_locked));
  }
  session_.activity.table_locks.emplace(table, mode);
  co_return SqlStatus();
}

Task<SqlStatus> TableLocks::TakeFor(const Statement* statement) {
  for (const auto& [oid, needed] : statement->uses) {
    if (!IsLockable(*session_.catalog, oid)) continue;
    const TableLockMode mode = (needed & privilege::kChanges) != 0 ? TableLockMode::kRowExclusive
                               : statement->locks                  ? TableLockMode::kRowShare
                                                                   : TableLockMode::kAccessShare;
    COT_CO_TRY(co_await Take(oid, mode));
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableLocks::PrepareCommit(const Work* work) {
  COT_CO_TRY(co_await Confirm());
  if (session_.schema_locks->enabled()) co_return SqlStatus();
  // Foreign key actions write to tables that no statement has named.
  for (const auto& [oid, catalog] : work->written()) {
    if (IsLockable(*catalog, oid)) COT_CO_TRY(co_await Take(oid, TableLockMode::kRowExclusive));
  }
  if (!session_.catalog_changed) co_return SqlStatus();
  co_return co_await TakeKeys(KeysOfAltered(*session_.database.catalog(), *session_.catalog),
                              txn::LockMode::kExclusive, txn::IfLocked::kWait);
}

Task<SqlStatus> TableLocks::Fence(Oid table, std::size_t depth) {
  if (fences_.contains(table)) co_return SqlStatus();
  auto holder = std::make_unique<Work>(session_.database, txn::Isolation::kReadCommitted);
  session_.activity.works.PushBack(*holder);
  const Row none;
  Execution x({.world = session_.database.world(), .work = *holder, .session = session_}, none,
              session_.MakeContext());
  std::vector<std::string> key(1, TableLockKey(table, kWritersKey));
  COT_CO_TRY(co_await LockKeys(&x, std::move(key), txn::LockMode::kNoKeyUpdate));
  fences_.emplace(table, FenceKey{.depth = depth, .holder = std::move(holder)});
  co_return SqlStatus();
}

void TableLocks::ReleaseFences(std::size_t depth) {
  std::erase_if(fences_, [depth](const auto& one) { return one.second.depth > depth; });
}

Task<SqlStatus> TableLocks::Confirm() {
  for (const auto& [table, fence] : fences_) {
    COT_CO_TRY(co_await ConfirmTableKey(fence.holder.get(), TableLockKey(table, kWritersKey),
                                        txn::LockMode::kNoKeyUpdate));
  }
  for (const auto& [key, mode] : held_) {
    if (mode < txn::LockMode::kNoKeyUpdate) continue;
    // Transactions that began after the upgrade have not asked for this key.
    if (session_.database.host.has_feature(Feature::kSqlLocks))
      co_return Refuse("40001", "could not serialize access: a table lock was lost in the upgrade");
    COT_CO_TRY(co_await ConfirmTableKey(holder_.get(), key, mode));
  }
  co_return SqlStatus();
}

void TableLocks::Release() {
  holder_.reset();
  fences_.clear();
  held_.clear();
  session_.activity.table_locks.clear();
}

}  // namespace coterie::sql
