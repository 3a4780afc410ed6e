// What a transaction checks before it commits, and what the session does when it has ended.
#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "sql/catalog/publications.h"
#include "sql/effects/committing.h"
#include "sql/mutants.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/serve/cursors.h"
#include "sql/serve/roles.h"
#include "sql/serve/sql_session.h"
#include "sql/state/activity/transaction_ids.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/log_trimming.h"
#include "sql/state/statistics/statistics_cache.h"
#include "sql/state/vector_indexes.h"

namespace coterie::sql {

using runtime::Task;

namespace {

// The records of the change log are read with the types that the table has at the commit.
bool HasRetypedLoggedRows(const Catalog& catalog, const Work& work, const TablePtr& table) {
  if (table == nullptr || LoggedActionsOf(catalog, table) == 0) return false;
  const auto first = work.written().find(table->oid());
  const TablePtr was = first == work.written().end() ? nullptr : first->second->Find(table->oid());
  return was != nullptr && std::ranges::mismatch(was->types, table->types).in1 != was->types.end();
}

// A rewrite is not replicated, and its rows cannot be told from the transaction's other changes.
SqlStatus CheckRewritesOfPublishedTables(const SessionState& session, const Work& work) {
  for (const Oid oid : session.statistics.modified) {
    const TablePtr table = session.catalog->Find(oid);
    const std::uint32_t first = table == nullptr ? 0 : table->stored.first_storage();
    const bool rewritten =
        first != 0 && !work.HasBegun(first) && work.HasBegun(table->stored.storage());
    if (!rewritten && !HasRetypedLoggedRows(*session.catalog, work, table)) continue;
    return std::unexpected(
        SqlError{.state = "0A000",
                 .message = fmt::format("cannot both rewrite published table \"{}\" and change its "
                                        "rows in one transaction",
                                        table->name()),
                 .hint = "Run ALTER TABLE in a transaction of its own."});
  }
  return {};
}

}  // namespace

Task<SqlStatus> SqlSession::CheckTables(Work* work, bool may_lease) {
  if (!work->has_written() && !work->trusts()) co_return SqlStatus();
  if (work->relies_on_table_locks || state_.catalog_changed ||
      work->isolation() != txn::Isolation::kSerializable) {
    co_return co_await schema_locks_.PrepareCommit(work, may_lease);
  }
  co_return co_await work->KeepCatalogUntilCommit();
}

void SqlSession::NoteDefinitions(const Catalog& before) {
  StatisticsCache& cache = state_.database.statistics();
  for (const auto& [was, table] : state_.catalog->TablesChangedSince(before)) {
    if (table == nullptr || !table->is_table() || table->is_system()) continue;
    const std::uint32_t storage = table->stored.storage();
    cache.NoteDefinition(
        table, was != nullptr ? was->stored.storage() != storage : cache.Find(storage) == nullptr);
  }
}

void SqlSession::CloseCursors() {
  std::erase_if(state_.cursors,
                [](const auto& cursor) { return !OutlivesTransaction(cursor.second); });
}

void SqlSession::Close(bool committed) {
  std::erase_if(state_.cursors, [&](const auto& cursor) {
    return !committed && !cursor.second.pinned && cursor.second.generation == generation_;
  });
  SessionActivity& activity = state_.activity;
  activity.EndTransaction(committed);
  if (state_.catalog_changed && !committed) state_.database.usage().ForgetUncommitted();
  if (const std::uint64_t id = std::exchange(activity.transaction_id, 0); id != 0)
    ends_id_ = state_.database.transaction_ids().End(id, committed);
  ++generation_;
  EndPortals(0);
  turn_.reset();
  fences_.Release(0);
  savepoints_.clear();
  saved_settings_.reset();
  state_.deferred = {};
  state_.settings.EndTransaction(committed);
  if (committed) {
    state_.database.channels().Obey(&state_);
  } else {
    state_.listening = {};
  }
  const bool own = state_.temporary_changed;
  if (own && !committed) {
    state_.ChangeTemporary(std::exchange(temporary_before_, {}));
    state_.ChangeTemporaryFunctions(std::exchange(temporary_functions_before_, {}));
  }
  if (own && committed) KeepStorages();
  const bool defined = state_.catalog_changed || own;
  const CatalogPtr before = defined ? state_.database.catalog() : nullptr;
  if (state_.catalog_changed && committed) {
    const bool mixed = own || !state_.temporary.empty() || !state_.temporary_functions.empty();
    state_.database.NoteCatalog(mixed ? state_.catalog->With({}) : state_.catalog);
  }
  if (defined) state_.catalog = state_.WithTemporary(state_.database.catalog());
  if (defined && committed) NoteDefinitions(*before);
  if (committed) {
    state_.statistics.Commit(defined ? state_.catalog.get() : nullptr);
  } else {
    state_.statistics.RollBack();
  }
  state_.catalog_changed = state_.temporary_changed = untouched_ = planned_ = false;
  schema_locks_.EndTransaction();
  if (defined) schema_locks_.Adopt(nullptr, state_.database.catalog());
}

// Triggers are nested statements, so the transaction is still the session's meanwhile.
Task<SqlStatus> SqlSession::RunBeforeCommit() {
  // A deferred trigger may declare a cursor, and a cursor's function may defer a check.
  for (bool more = true; more;) {
    if (work_->is_unsettled()) COT_CO_TRY(co_await work_->Settle());
    // Deferred checks may report what they find in locked rows.
    if (state_.deferred.log != nullptr && work_->has_unconfirmed_locks())
      COT_CO_TRY(co_await work_->ConfirmLocks());
    COT_CO_TRY(co_await CheckDeferredKeys(&state_, work_.get(), /*all=*/true));
    if (state_.cursors.empty()) break;
    COT_CO_ASSIGN(more, co_await HoldDeclaredCursors(&state_));
  }
  if (state_.catalog_changed) COT_CO_TRY(CheckRewritesOfPublishedTables(state_, *work_));
  if (state_.temporary.empty()) co_return SqlStatus();
  co_return co_await SettleTemporary(work_.get());
}

Task<SqlStatus> SqlSession::Commit() {
  SqlStatus done;
  if (work_ != nullptr) done = co_await RunBeforeCommit();
  CloseCursors();
  std::shared_ptr<const relay::EffectBuffer> awaited;
  std::set<std::uint32_t> vector_storages;
  const bool defines = state_.catalog_changed;
  if (const std::unique_ptr<Work> work = std::move(work_)) {
    if (work->effects() != nullptr && state_.settings.IsOn("coterie.await_delivery"))
      awaited = work->effects();
    TransactionIds& ids = state_.database.transaction_ids();
    const std::uint64_t id = work->has_written() ? state_.activity.transaction_id : 0;
    if (done && work->has_written()) done = co_await fences_.Confirm();
    if (done) done = co_await CheckTables(work.get(), /*may_lease=*/true);
    if (done) done = state_.database.locks().Check(state_);
    if (done && id != 0) done = ids.MarkCommit(id, work.get());
    if (done) done = co_await work->Commit();
    if (done) TrimChangeLogs(state_.database, *work, *state_.catalog);
    if (done) vector_storages = std::move(work->vector_storages);
    if (!done && id != 0 && !done.error().Is("40003")) ids.Unmark(id);
    if (done && work->has_written()) state_.wrote_at = std::max(state_.wrote_at, work->at());
  }
  // Notifications that other reactors have committed before come first.
  if (done && !state_.listening.empty() && state_.database.host.await_siblings)
    co_await state_.database.host.await_siblings();
  std::vector<RoleChange> roles = std::exchange(state_.roles.changes, {});
  Close(done.has_value());
  if (schema_locks_.is_releasing()) co_await schema_locks_.AwaitRelease();
  if (!state_.advisory.empty() || ends_id_) co_await LetGoOfLocks();
  if (done && awaited != nullptr) co_await AwaitEffects(&state_, std::move(awaited));
  for (const std::uint32_t storage : vector_storages) {
    state_.database.vector_indexes().Wake(storage);
    // A new index is expected to be fast once its statement has returned.
    if (defines) co_await state_.database.vector_indexes().CatchUp(&state_, storage);
  }
  if (done && !roles.empty()) {
    done = co_await MakeRoleChanges(&state_, std::move(roles));
    if (!done) done.error().detail = "The transaction is committed, but not its changes of roles.";
  }
  if (done || !done.error().Is(Work::kOldCatalog)) co_return done;
  // Its first question came with the commit, so nothing has happened.
  COT_CO_TRY(co_await ReadCatalog());
  co_return TableHasChanged();
}

Task<void> SqlSession::LetGoOfLocks() {
  if (!state_.advisory.empty() && !COT_SQL_MUTANT(kKeepsLocks))
    co_await state_.database.locks().GiveAll(&state_, true);
  if (std::exchange(ends_id_, false)) co_await state_.database.transaction_ids().AwaitEnded();
}

void SqlSession::Abandon() {
  CloseCursors();
  work_.reset();
  state_.roles.changes.clear();
  Close(false);
}

}  // namespace coterie::sql
