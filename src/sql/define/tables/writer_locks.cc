#include "sql/define/tables/writer_locks.h"

#include <algorithm>
#include <set>
#include <utility>

#include "sql/catalog/inheritance.h"
#include "sql/state/locks/catalog_change.h"
#include "sql/state/locks/schema_locks.h"

namespace coterie::sql {

namespace {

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

}  // namespace

runtime::Task<SqlStatus> KeepWritersOut(SessionState* session, Work* work, TableChange change) {
  if (change.old.schema() == kTemporary) co_return SqlStatus();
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

}  // namespace coterie::sql
