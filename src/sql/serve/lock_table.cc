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
#include "sql/catalog/layout.h"
#include "sql/serve/schema_change.h"
#include "sql/state/catalog_reader.h"
#include "sql/state/lock_wait.h"
#include "sql/state/object_rights.h"
#include "sql/state/prepared.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr int kMarkAttempts = 10;
constexpr Duration kMarkTimeout = 30s;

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
      if (table->is_temporary() || (!table->is_table() && !session.schema_locks->enabled()))
        continue;
      if (table == named && !node->range_var->inh) {
        out.push_back(table);
      } else {
        std::ranges::move(TableAndDescendants(*session.catalog, table), std::back_inserter(out));
      }
    }
  }
  return out;
}

/// Marks the table as lockable in a transaction of its own, unless it is marked or not committed.
/// Returns whether it did. A transaction that has written to the table without a lock then fails at
/// its commit, as after any change of the table.
Task<SqlResult<bool>> TryMarkLockable(Database* database, Oid oid) {
  Work work(*database);
  COT_CO_ASSIGN(const CatalogPtr before, co_await database->CatalogOf(&work));
  const TablePtr table = before->Find(oid);
  if (table == nullptr || table->stored.lockable()) co_return false;
  catalog::Relation marked = table->stored;
  marked.set_lockable(true);
  const auto after = std::make_shared<Catalog>(*before);
  after->NextVersion();
  COT_CO_TRY(work.Put(EntryKey(oid), after->Put(std::move(marked))));
  after->NoteChange(oid);
  COT_CO_TRY(WriteCatalogVersion(*database, *after, work));
  std::vector<std::string> version(1, VersionKey());
  COT_CO_TRY(co_await work.Lock(std::move(version), txn::LockMode::kExclusive, txn::IfLocked::kWait,
                                database->world().Now() + kMarkTimeout));
  COT_CO_TRY(co_await work.Commit());
  database->NoteCatalog(after);
  co_return true;
}

Task<SqlStatus> MarkLockable(SessionState* session, TablePtr table) {
  if (!session->database.host.knows_bindings())
    co_return Refuse("0A000", "this lock mode is not supported before all nodes are upgraded");
  // Others cannot see a table that this transaction has created, and the oid may be another's.
  if (session->catalog_changed && session->database.catalog()->Find(table->oid()) == nullptr)
    co_return SqlStatus();
  SqlResult<bool> marked = false;
  for (int attempt = 0; attempt < kMarkAttempts; ++attempt) {
    marked = co_await TryMarkLockable(&session->database, table->oid());
    if (marked || marked.error().state != "40001") break;
  }
  COT_CO_TRY(marked);
  if (!*marked || !session->catalog_changed) co_return SqlStatus();
  SqlError error{.state = "40001"};
  error.message =
      fmt::format("could not serialize access: the first lock on \"{}\" followed a schema change",
                  table->name());
  error.hint = "Retry the transaction.";
  co_return std::unexpected(std::move(error));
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

Task<SqlStatus> LockOnReactors(SqlSession* session, const Statement* statement) {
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
      COT_CO_TRY(co_await session->table_locks().Fence(table->oid(), locks.held().size()));
  }
  if (mode >= TableLockMode::kShare)
    COT_CO_TRY(co_await AwaitPreparedWriters(&state, &tables, mode, s.nowait == 0));
  locks.Use(is_first ? nullptr : session->work());
  co_return SqlStatus();
}

}  // namespace

Task<SqlStatus> LockAlteredTable(SqlSession* session, const Node* statement) {
  const PgQuery__RangeVar* name = nullptr;
  if (statement->node_case == COT_NODE(ALTER_TABLE_STMT))
    name = statement->alter_table_stmt->relation;
  if (statement->node_case == COT_NODE(INDEX_STMT)) name = statement->index_stmt->relation;
  if (name == nullptr) co_return SqlStatus();
  SessionState& state = session->state();
  CatalogPtr latest =
      state.catalog_changed ? state.catalog : state.WithTemporary(state.database.catalog());
  std::swap(state.catalog, latest);
  const TablePtr table = state.FindTable(name->schemaname, name->relname);
  std::swap(state.catalog, latest);
  if (table == nullptr || !table->stored.lockable()) co_return SqlStatus();
  COT_CO_TRY(CheckOwner(state, *table));
  co_return co_await session->table_locks().Take(table->oid(), TableLockMode::kAccessExclusive);
}

Task<SqlStatus> LockTable(SqlSession* session, StatementPtr statement) {
  const PgQuery__LockStmt& s = *statement->node()->lock_stmt;
  if (session->is_alone())
    co_return Refuse("25P01", "LOCK TABLE can only be used in transaction blocks");
  if (session->schema_locks().enabled())
    co_return co_await LockOnReactors(session, statement.get());
  SessionState& state = session->state();
  SqlResult<std::vector<TablePtr>> tables;
  if (session->is_untouched()) {
    // The transaction's snapshot must not be taken before the lock is granted.
    COT_CO_ASSIGN(CatalogPtr shared, co_await state.database.LatestCatalog());
    CatalogPtr seen = std::exchange(state.catalog, state.WithTemporary(std::move(shared)));
    tables = TablesToLock(state, *statement);
    state.catalog = std::move(seen);
  } else {
    COT_CO_TRY(co_await session->Enter());
    tables = TablesToLock(state, *statement);
  }
  COT_CO_TRY(tables);
  const auto mode = static_cast<TableLockMode>(s.mode);
  const txn::IfLocked if_locked = s.nowait ? txn::IfLocked::kFail : txn::IfLocked::kWait;
  for (const TablePtr& table : *tables) {
    if (mode >= TableLockMode::kShare && !table->stored.lockable())
      COT_CO_TRY(co_await MarkLockable(&state, table));
    SqlStatus locked = co_await session->table_locks().Take(table->oid(), mode, if_locked);
    if (!locked && s.nowait && locked.error().state == "55P03") {
      locked.error().message =
          fmt::format("could not obtain lock on relation \"{}\"", table->name());
    }
    COT_CO_TRY(locked);
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
