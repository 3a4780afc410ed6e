#include "sql/run/reached_tables.h"

#include <utility>

#include "sql/state/locks/catalog_change.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

bool HasTableLock(const Execution& x, Oid table, TableLockMode mode) {
  SchemaLocks* const locks = x.session.schema_locks;
  return locks == nullptr || !locks->IsNeeded(RelationLock(table, mode));
}

Task<SqlStatus> LockReachedTable(Execution* x, Oid root, Oid table, RowAccess access) {
  SchemaLocks* const locks = x->session.schema_locks;
  // Another Work, such as one that looks at the present for a foreign key, has no catalog.
  if (locks == nullptr || !x->work.linked()) co_return SqlStatus();
  for (bool changed = true; changed;) {
    LockList wanted = LocksOfDescendant(*x->session.catalog, root, table, access);
    COT_CO_ASSIGN(changed, co_await locks->TakeAndUse(&x->work, std::move(wanted)));
  }
  co_return SqlStatus();
}

// A statement within this one may have adopted the new definition, so the two are compared.
Task<SqlStatus> LockUnchangedTable(Execution* x, Oid root, const Table* table, RowAccess access) {
  const LockRequest lock = RelationLock(table->oid(), access.mode());
  if (HasTableLock(*x, table->oid(), lock.mode)) co_return SqlStatus();
  COT_CO_TRY(co_await LockReachedTable(x, root, table->oid(), std::move(access)));
  const TablePtr now = x->session.catalog->Find(table->oid());
  if (now.get() == table || x->session.schema_locks->defining) co_return SqlStatus();
  if (now == nullptr ||
      LocksConflict(lock, {lock.tag, ModeOfRelationChange(table->stored, now->stored)})) {
    co_return TableHasChanged();
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
