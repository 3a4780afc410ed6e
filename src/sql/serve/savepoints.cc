// Savepoints, a routine's subtransactions, and its COMMIT and ROLLBACK.
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "sql/mutants.h"
#include "sql/serve/sql_session.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/lock_wait.h"

namespace coterie::sql {

using runtime::Task;

Task<SqlStatus> SqlSession::PushSavepoint(std::string name) {
  COT_CO_ASSIGN(const Work::Savepoint mark, co_await work_->Mark());
  if (saved_settings_ == nullptr || saved_settings_->revision() != state_.settings.revision())
    saved_settings_ = std::make_shared<const Settings>(state_.settings);
  schema_locks_.Use(nullptr);  // so that those below the savepoint stay
  savepoints_.push_back({.name = std::move(name),
                         .mark = mark,
                         .locks = schema_locks_.Mark(),
                         .catalog = state_.catalog,
                         .catalog_changed = state_.catalog_changed,
                         .temporary = state_.temporary,
                         .temporary_functions = state_.temporary_functions,
                         .changes = state_.listening.changes.size(),
                         .notifications = state_.listening.notifications.size(),
                         .role_changes = state_.roles.changes.size(),
                         .advisory_serial = state_.database.locks().serial(),
                         .deferred = state_.deferred,
                         .settings = saved_settings_,
                         .cursors = {},
                         .portals = portals_});
  for (const auto& [cursor, unused] : state_.cursors) savepoints_.back().cursors.insert(cursor);
  co_return SqlStatus();
}

SqlStatus SqlSession::ReleaseSavepoint(std::size_t at) {
  const std::shared_ptr<const Settings> before = savepoints_[at].settings;
  work_->Release(savepoints_[at].mark);
  savepoints_.resize(at);
  if (before->revision() == state_.settings.revision()) return {};
  // READ ONLY ends with the subtransaction that set it.
  const std::string& read_only = before->Get("transaction_read_only");
  if (read_only == state_.settings.Get("transaction_read_only")) return {};
  return state_.settings.Set("transaction_read_only", read_only, true);
}

Task<SqlStatus> SqlSession::RollBackToSavepoint(std::size_t at) {
  COT_CO_TRY(co_await work_->RollBackTo(savepoints_[at].mark));
  savepoints_.resize(at + 1);
  const Savepoint& to = savepoints_[at];
  if (portals_ > to.portals) EndPortals(to.portals);
  std::erase_if(state_.cursors, [&to](const auto& cursor) {
    return !cursor.second.pinned && !to.cursors.contains(cursor.first);
  });
  // Each change of these has the session's catalog built again.
  const auto is_same = [](const auto& one, const auto& other) {
    return one.second.table == other.second.table;
  };
  if (!std::ranges::equal(state_.temporary, to.temporary, is_same))
    state_.ChangeTemporary(to.temporary);
  if (state_.temporary_functions != to.temporary_functions)
    state_.ChangeTemporaryFunctions(to.temporary_functions);
  Unsay(&state_, to.changes, to.notifications);
  state_.roles.changes.resize(to.role_changes);
  state_.deferred = to.deferred;
  if (to.settings->revision() != state_.settings.revision()) state_.settings.GoBackTo(*to.settings);
  schema_locks_.RollBackTo(to.locks);
  fences_.Release(schema_locks_.held().size());
  state_.catalog = to.catalog;
  state_.catalog_changed = to.catalog_changed;
  if (!state_.advisory.empty())
    co_await state_.database.locks().GiveAll(&state_, /*transaction=*/true, to.advisory_serial);
  co_return SqlStatus();
}

Task<void> SqlSession::ReleaseAfterError() {
  if (COT_SQL_MUTANT(kFailureKeepsLocks)) co_return;
  if (savepoints_.empty()) co_return co_await LetGoOfLocks();
  // Undoing flushed writes takes long and frees no row. ROLLBACK TO reports any error.
  if (work_ != nullptr && !work_->streams())
    std::ignore = co_await RollBackToSavepoint(savepoints_.size() - 1);
}

Task<SqlResult<std::string>> SqlSession::MoveSavepoint(const PgQuery__TransactionStmt* s) {
  const std::string name = s->savepoint_name;
  const bool creates = s->kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_SAVEPOINT;
  const bool releases = s->kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_RELEASE;
  if (transaction_ == Transaction::kIdle) {
    co_return Refuse("25P01", fmt::format("{} can only be used in transaction blocks",
                                          creates    ? "SAVEPOINT"
                                          : releases ? "RELEASE SAVEPOINT"
                                                     : "ROLLBACK TO SAVEPOINT"));
  }
  if (creates) {
    if (work_ == nullptr) {
      COT_CO_TRY(co_await Begin(IsolationOf(state_.settings.Get("transaction_isolation"))));
      untouched_ = true;
      // The first query takes the snapshot.
      has_old_snapshot_ = work_->isolation() != txn::Isolation::kReadCommitted;
    }
    COT_CO_TRY(co_await PushSavepoint(name));
    co_return "SAVEPOINT";
  }
  const auto last =
      std::ranges::find(savepoints_.rbegin(), savepoints_.rend(), name, &Savepoint::name);
  if (last == savepoints_.rend())
    co_return Refuse("3B001", fmt::format("savepoint \"{}\" does not exist", name));
  const auto at = static_cast<std::size_t>(savepoints_.rend() - last) - 1;
  if (releases) {
    COT_CO_TRY(ReleaseSavepoint(at));
    co_return "RELEASE";
  }
  COT_CO_TRY(co_await RollBackToSavepoint(at));
  transaction_ = Transaction::kOpen;
  co_return "ROLLBACK";
}

Task<SqlStatus> SqlSession::BeginSubtransaction() {
  if (is_untouched() || work_->assumes()) COT_CO_TRY(co_await EnterNested(/*read_only=*/true));
  co_return co_await PushSavepoint("");
}

SqlStatus SqlSession::ReleaseSubtransaction() {
  COT_ASSERT(has_subtransaction());
  return ReleaseSavepoint(savepoints_.size() - 1);
}

Task<SqlStatus> SqlSession::RollBackSubtransaction() {
  COT_ASSERT(has_subtransaction());
  const std::size_t at = savepoints_.size() - 1;
  const SqlStatus done = co_await RollBackToSavepoint(at);
  // The writes are still there, so a handler further out must not go on with them.
  if (!done) work_->Abandon();
  const SqlStatus released = ReleaseSavepoint(at);
  co_return done ? released : done;
}

Task<SqlStatus> SqlSession::EndNestedTransaction(bool commits, bool chains) {
  if (transaction_ != Transaction::kIdle || !savepoints_.empty())
    co_return Refuse("2D000", "invalid transaction termination");
  const TransactionModes modes = ModesNow();
  SqlStatus done;
  if (commits) {
    done = co_await Commit();
    has_committed_ = has_committed_ || done || !IsRetryableConflict(done.error());
  } else {
    Abandon();
    co_await LetGoOfLocks();
  }
  NoteBegin();
  // Its next statement chooses the level, and the time at which it reads.
  work_ = NewWork(txn::Isolation::kReadCommitted, AsOf().value_or(clock::HybridTime()));
  untouched_ = true;
  if (done && chains) done = RestoreModes(modes);
  co_return done;
}

}  // namespace coterie::sql
