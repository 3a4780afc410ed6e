// BEGIN and its like: where transactions begin and end, and how far they go back.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/run/locking.h"
#include "sql/serve/sql_session.h"

namespace coterie::sql {

using runtime::Task;

Task<SqlStatus> SqlSession::AwaitTurn() {
  // PostgreSQL has only those wait who change the same, and one client may have both connections.
  constexpr Duration kTurnPatience = 5s;
  turn_ = std::make_unique<Work>(state_.database, txn::Isolation::kReadCommitted);
  const Row none;
  Execution x({.world = state_.database.world(), .work = *turn_, .session = state_}, none,
              state_.MakeContext());
  std::vector<std::string> key(1, TurnKey());
  const auto locked = co_await LockKeys(&x, std::move(key), txn::LockMode::kExclusive,
                                        txn::IfLocked::kWait, kTurnPatience);
  if (locked) co_return SqlStatus();
  turn_->Abandon();
  if (locked.error().state == "57014") co_return std::unexpected(locked.error());
  co_return SqlStatus();
}

void SqlSession::EndPortals(std::uint64_t last_kept) {
  while (!gone_portals_.empty() && gone_portals_.back().first >= last_kept)
    gone_portals_.pop_back();
  gone_portals_.emplace_back(last_kept, portals_);
}

bool SqlSession::IsGone(std::uint64_t portal) const {
  const auto range = std::ranges::partition_point(
      gone_portals_, [portal](const auto& one) { return one.second < portal; });
  return range != gone_portals_.end() && range->first < portal;
}

SqlStatus SqlSession::SetMode(const std::string& name, std::string value) {
  Settings& settings = state_.settings;
  const std::string before = settings.Get(name);
  COT_TRY(settings.Set(name, std::move(value), true));
  const bool unrestricted = name == "transaction_read_only" && settings.IsOn(name);
  if (settings.Get(name) == before || unrestricted || (is_untouched() && !has_savepoints()))
    return {};
  COT_TRY(settings.Set(name, before, true));
  return Refuse("25001", fmt::format("{} must be set before any query or savepoint", name));
}

SqlStatus SqlSession::SetModes(Nodes options) {
  for (const Node* node : options) {
    const PgQuery__DefElem& option = *node->def_elem;
    const Node* const value = option.arg;
    std::string text = "on";
    if (value->node_case == COT_NODE(A_CONST) &&
        value->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL) {
      text = value->a_const->sval->sval;
    } else if (value->node_case == COT_NODE(A_CONST) &&
               value->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL) {
      text = value->a_const->ival->ival != 0 ? "on" : "off";
    }
    COT_TRY(SetMode(option.defname, text));
  }
  return {};
}

Task<SqlResult<std::string>> SqlSession::MoveSavepoint(const PgQuery__TransactionStmt* s) {
  const std::string name = s->savepoint_name;
  if (transaction_ == Transaction::kIdle) {
    co_return Refuse("25P01", "savepoints can only be used in transaction blocks");
  }
  if (s->kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_SAVEPOINT) {
    if (work_ == nullptr) {
      COT_CO_TRY(co_await Begin(IsolationOf(state_.settings.Get("transaction_isolation"))));
      untouched_ = true;
    }
    COT_CO_ASSIGN(const Work::Savepoint mark, work_->Mark());
    savepoints_.push_back({.name = name,
                           .mark = mark,
                           .catalog = state_.catalog,
                           .catalog_changed = state_.catalog_changed,
                           .temporary = state_.temporary,
                           .changes = state_.listening.changes.size(),
                           .notifications = state_.listening.notifications.size(),
                           .role_changes = role_changes.size(),
                           .deferred = state_.deferred.size(),
                           .constraint_modes = state_.constraint_modes,
                           .settings = state_.settings,
                           .cursors = {},
                           .portals = portals_});
    for (const auto& [cursor, unused] : state_.cursors) savepoints_.back().cursors.insert(cursor);
    co_return "SAVEPOINT";
  }
  const auto last =
      std::ranges::find(savepoints_.rbegin(), savepoints_.rend(), name, &Savepoint::name);
  if (last == savepoints_.rend())
    co_return Refuse("3B001", fmt::format("savepoint \"{}\" does not exist", name));
  const auto at = static_cast<std::size_t>(savepoints_.rend() - last) - 1;
  if (s->kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_RELEASE) {
    // READ ONLY ends with the subtransaction that set it.
    const std::string& read_only = savepoints_[at].settings.Get("transaction_read_only");
    if (read_only != state_.settings.Get("transaction_read_only"))
      COT_CO_TRY(state_.settings.Set("transaction_read_only", read_only, true));
    work_->Release(savepoints_[at].mark);
    savepoints_.resize(at);
    co_return "RELEASE";
  }
  COT_CO_TRY(co_await work_->RollBackTo(savepoints_[at].mark));
  savepoints_.resize(at + 1);
  EndPortals(savepoints_[at].portals);
  std::erase_if(state_.cursors, [&](const auto& cursor) {
    return !savepoints_[at].cursors.contains(cursor.first);
  });
  if (state_.temporary_changed) state_.ChangeTemporary(savepoints_[at].temporary);
  Unsay(&state_, savepoints_[at].changes, savepoints_[at].notifications);
  role_changes.resize(savepoints_[at].role_changes);
  state_.deferred.resize(savepoints_[at].deferred);
  state_.constraint_modes = savepoints_[at].constraint_modes;
  state_.settings.GoBackTo(savepoints_[at].settings);
  state_.catalog = savepoints_[at].catalog;
  state_.catalog_changed = savepoints_[at].catalog_changed;
  transaction_ = Transaction::kOpen;
  co_return "ROLLBACK";
}

Task<SqlStatus> SqlSession::MoveInternalSavepoint(PgQuery__TransactionStmtKind kind) {
  std::string name;  // no client can write an empty one
  PgQuery__TransactionStmt statement{};
  statement.kind = kind;
  statement.savepoint_name = name.data();
  const Transaction was = std::exchange(transaction_, Transaction::kOpen);
  const SqlResult<std::string> moved = co_await MoveSavepoint(&statement);
  transaction_ = was;
  COT_CO_TRY(moved);
  co_return SqlStatus();
}

/// COMMIT AND CHAIN: another begins at once, and is as this one was.
Task<SqlResult<std::string>> SqlSession::Chain(PgQuery__TransactionStmt statement) {
  static constexpr std::string_view kModes[] = {"transaction_isolation", "transaction_read_only",
                                                "transaction_deferrable"};
  const bool commits = statement.kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT;
  if (transaction_ == Transaction::kIdle) {
    co_return Refuse("25P01", fmt::format("{} AND CHAIN can only be used in transaction blocks",
                                          commits ? "COMMIT" : "ROLLBACK"));
  }
  std::vector<std::string> modes;
  for (const std::string_view mode : kModes) modes.push_back(state_.settings.Get(mode));
  statement.chain = false;
  COT_CO_ASSIGN(std::string tag, co_await Transact(&statement));
  NoteBegin();
  transaction_ = Transaction::kOpen;
  for (std::size_t i = 0; i < modes.size(); ++i)
    COT_CO_TRY(state_.settings.Set(kModes[i], modes[i], true));
  co_return tag;
}

Task<SqlResult<std::string>> SqlSession::Transact(const PgQuery__TransactionStmt* s) {
  if (s->chain) co_return co_await Chain(*s);
  const auto warn = [this](std::string_view state, std::string message) {
    state_.Notice("WARNING", {.state = state, .message = std::move(message)});
  };
  switch (s->kind) {
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_BEGIN:
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_START: {
      const bool open = transaction_ != Transaction::kIdle;
      if (open) warn("25001", "there is already a transaction in progress");
      if (work_ == nullptr && !open) NoteBegin();
      // It is begun with its first statement, which sees what is there then.
      transaction_ = Transaction::kOpen;
      COT_CO_TRY(SetModes(COT_NODES(s, options)));
      co_return s->kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_BEGIN ? "BEGIN"
                                                                             : "START TRANSACTION";
    }
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT: {
      const Transaction was = std::exchange(transaction_, Transaction::kIdle);
      if (was == Transaction::kIdle) warn("25P01", "there is no transaction in progress");
      if (was == Transaction::kFailed) {
        Abandon();
        co_await LetGoOfLocks();
        co_return "ROLLBACK";
      }
      COT_CO_TRY(co_await Commit());
      co_return "COMMIT";
    }
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK:
      if (transaction_ == Transaction::kIdle) warn("25P01", "there is no transaction in progress");
      transaction_ = Transaction::kIdle;
      Abandon();
      co_await LetGoOfLocks();
      co_return "ROLLBACK";
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_SAVEPOINT:
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_RELEASE:
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK_TO:
      co_return co_await MoveSavepoint(s);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_PREPARE:
      co_return co_await PrepareTransaction(s->gid);
    case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT_PREPARED:
      co_return co_await FinishPrepared(s->gid, true);
    default:
      co_return co_await FinishPrepared(s->gid, false);
  }
}

}  // namespace coterie::sql
