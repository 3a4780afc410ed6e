#include "sql/define/tables/span_lock.h"

#include <algorithm>
#include <set>
#include <utility>

#include "resilience/backoff.h"
#include "runtime/executor.h"
#include "sql/catalog/inheritance.h"
#include "sql/state/locks/catalog_change.h"
#include "sql/state/locks/schema_locks.h"

namespace coterie::sql {

namespace {

// One client may have both connections, so ALTER TABLE does not wait for ever.
constexpr Duration kWritersPatience = 5s;

/// Whether a new column has a value of its own in each row.
bool FillsColumn(const TableChange& change) {
  for (int i = change.old.columns_size(); i < change.now.columns_size(); ++i) {
    const catalog::Column& column = change.now.columns(i);
    if (column.sequence() != 0 || (!column.default_text().empty() && column.missing().empty()))
      return true;
  }
  return false;
}

std::set<std::uint32_t> StoragesReadBy(const TableChange& change, const Catalog& catalog) {
  if (!change.rebuilds && !change.verifies && !FillsColumn(change)) return {};
  std::set<std::uint32_t> storages = {change.old.storage()};
  if (!change.verifies) return storages;
  for (const catalog::ForeignKey& key : change.now.foreign_keys()) {
    const bool was_valid = std::ranges::any_of(change.old.foreign_keys(), [&](const auto& old) {
      return old.oid() == key.oid() && !old.not_valid();
    });
    const TablePtr parent = catalog.Find(key.table());
    if (parent == nullptr || key.not_valid() || (was_valid && !change.rebuilds)) continue;
    for (const TablePtr& one : TableAndDescendants(catalog, parent))
      storages.insert(one->stored.storage());
  }
  if (!change.rebuilds) return storages;
  for (const TablePtr& table : catalog.ReferencingTables(change.now.oid()))
    storages.insert(table->stored.storage());
  return storages;
}

runtime::Task<SqlStatus> LockTablesReadBy(SessionState* session, Work* work, TableChange change) {
  const std::set<std::uint32_t> storages = StoragesReadBy(change, *session->catalog);
  if (storages.empty()) co_return SqlStatus();
  const TableLockMode own = change.rebuilds ? TableLockMode::kAccessExclusive
                                            : ModeOfRelationChange(change.old, change.now);
  // Writers already obey a constraint that is being validated.
  const bool validates = own == TableLockMode::kShareUpdateExclusive;
  LockList locks(
      1, RelationLock(change.old.oid(), validates ? own : std::max(own, TableLockMode::kShare)));
  for (const std::uint32_t storage : storages) {
    work->WatchStorage(storage);
    const TablePtr table = session->catalog->TableOfStorage(storage);
    if (table == nullptr || table->oid() == change.old.oid()) continue;
    locks.push_back(RelationLock(
        table->oid(), validates ? TableLockMode::kRowShare : TableLockMode::kShareRowExclusive));
  }
  co_return co_await session->schema_locks->UseUnchanged(work, std::move(locks));
}

}  // namespace

runtime::Task<SqlStatus> KeepWritersOut(SessionState* session, Work* work, TableChange change) {
  if (change.old.schema() == kTemporary) co_return SqlStatus();
  if (session->schema_locks != nullptr && session->schema_locks->enabled())
    co_return co_await LockTablesReadBy(session, work, change);
  runtime::World& world = session->database.world();
  const Instant until = world.Now() + kWritersPatience;
  for (const std::uint32_t storage : StoragesReadBy(change, *session->catalog)) {
    if (storage == 0 || work->HasBegun(storage)) continue;
    work->WatchStorage(storage);
    // A lock would move the snapshot.
    if (work->isolation() == txn::Isolation::kSnapshot) continue;
    const TablePtr table = session->catalog->TableOfStorage(storage);
    const WaitScope shown(session->activity, {.event = WaitEvent::kTableLock,
                                              .since = world.Now(),
                                              .mode = TableLockMode::kShare,
                                              .table = table == nullptr ? 0 : table->oid()});
    for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
      COT_CO_ASSIGN(const bool alone, co_await work->LockStorage(storage, world.Now() >= until));
      if (alone) break;
      co_await runtime::Sleep(world.executor(), backoff.Next());
      COT_CO_TRY(session->CheckRunning());
    }
  }
  // At read committed it must see what the earlier writers have committed.
  co_return work->BeginStatement();
}

}  // namespace coterie::sql
