#include "sql/serve/lock_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/catalog/inheritance.h"
#include "sql/serve/schema_change.h"
#include "sql/state/lock_wait.h"
#include "sql/state/object_rights.h"
#include "sql/state/prepared.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Any user can create a view of any table, so the privilege on the view alone must not lock that.
SqlStatus CheckMayLockBelowView(const SessionState& session, const Table& table,
                                const TableUse& use, Privileges sufficient) {
  if (use.own.privileges != 0) COT_TRY(CheckAnyPrivilege(session, table, sufficient));
  for (const RelationNeeds& needs : use.of_owners) {
    const HeldPrivileges held = HeldOn(session, *ActorOf(session, needs.role), table);
    if ((held.privileges & sufficient) == 0) COT_TRY(CheckAnyPrivilege(session, table, sufficient));
  }
  return {};
}

/// The tables that the statement names, and those that its views read.
SqlResult<std::vector<TablePtr>> TablesToLock(SessionState& session, const Statement& statement) {
  const PgQuery__LockStmt& s = *statement.node()->lock_stmt;
  const auto mode = static_cast<TableLockMode>(s.mode);
  Privileges sufficient = privilege::kUpdate | privilege::kDelete | privilege::kTruncate;
  if (mode == TableLockMode::kAccessShare) sufficient = privilege::kSelect;
  if (mode == TableLockMode::kRowExclusive) sufficient |= privilege::kInsert;
  std::vector<TablePtr> out;
  for (const Node* node : COT_NODES(&s, relations)) {
    Binder binder(session, statement.text, {});
    COT_ASSIGN(const TablePtr named, binder.FindTable(*node->range_var));
    if (named->kind() != 'r' && named->kind() != 'v')
      return Refuse("42809", fmt::format("cannot lock relation \"{}\"", named->name()));
    if (named->oid() < kFirstUserOid) return DenyPrivilege("table", named->name());
    COT_TRY(CheckAnyPrivilege(session, *named, sufficient));
    if (named->kind() == 'v') COT_TRY(binder.BindView(*named));
    for (const auto& [oid, use] : binder.uses()) {
      const TablePtr table = session.catalog->Find(oid);
      if (oid != named->oid()) COT_TRY(CheckMayLockBelowView(session, *table, use, sufficient));
      if (table->is_temporary()) continue;
      if (table == named && !node->range_var->inh) {
        out.push_back(table);
      } else {
        std::ranges::move(TableAndDescendants(*session.catalog, table), std::back_inserter(out));
      }
    }
  }
  return out;
}

/// A prepared transaction has no session that could hold its ROW EXCLUSIVE locks.
Task<SqlStatus> AwaitPreparedWriters(SessionState* session, const std::vector<TablePtr>* tables,
                                     TableLockMode mode, bool waits) {
  runtime::World& world = session->database.world();
  for (std::optional<LockWait> wait;;) {
    Work reader(session->database, txn::Isolation::kReadCommitted);
    COT_CO_ASSIGN(const auto prepared, co_await ListPrepared(&reader, nullptr));
    const auto written = std::ranges::find_if(
        *tables, [&](const TablePtr& table) { return !CheckNotPrepared(*table, prepared); });
    if (written == tables->end()) co_return SqlStatus();
    if (!waits) {
      co_return Refuse("55P03",
                       fmt::format("could not obtain lock on relation \"{}\"", (*written)->name()));
    }
    if (!wait) {
      wait.emplace(*session, Wait{.event = WaitEvent::kTableLock,
                                  .since = world.Now(),
                                  .mode = mode,
                                  .table = (*written)->oid()});
    }
    COT_CO_TRY(wait->Check());
    co_await runtime::SleepUntil(world.executor(), wait->NextCheck());
  }
}

}  // namespace

Task<SqlStatus> LockTable(SqlSession* session, StatementPtr statement) {
  if (session->is_alone())
    co_return Refuse("25P01", "LOCK TABLE can only be used in transaction blocks");
  const PgQuery__LockStmt& s = *statement->node()->lock_stmt;
  const auto mode = static_cast<TableLockMode>(s.mode);
  SessionState& state = session->state();
  SchemaLocks& locks = session->schema_locks();
  // The transaction's snapshot must not be taken before the lock is granted.
  const bool is_first = session->is_untouched() && state.depth == 0;
  if (is_first) {
    COT_CO_TRY(co_await state.database.LatestCatalog(&state));
    COT_CO_TRY(co_await session->CatchUp(/*between_statements=*/true));
  } else {
    COT_CO_TRY(co_await session->Enter());
  }
  std::vector<TablePtr> tables;
  const auto list = [&]() -> SqlResult<LockList> {
    COT_ASSIGN(tables, TablesToLock(state, *statement));
    LockList wanted;
    for (const TablePtr& table : tables) wanted.push_back(RelationLock(table->oid(), mode));
    return wanted;
  };
  COT_CO_TRY(co_await LockByName(session, list, s.nowait == 0));
  if (mode > TableLockMode::kRowExclusive && !tables.empty()) locks.NoteExplicit();
  std::set<Oid> fenced;
  for (const TablePtr& table : tables) {
    fenced.insert(table->oid());
    const bool is_covered = table->is_partition() && fenced.contains(table->stored.parents(0));
    if (mode >= TableLockMode::kShareRowExclusive && !is_covered)
      COT_CO_TRY(co_await session->fences().Take(table->oid(), locks.held().size()));
  }
  if (mode >= TableLockMode::kShare)
    COT_CO_TRY(co_await AwaitPreparedWriters(&state, &tables, mode, s.nowait == 0));
  locks.Use(is_first ? nullptr : session->work());
  co_return SqlStatus();
}

}  // namespace coterie::sql
