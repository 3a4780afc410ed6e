// BEGIN and its like: where transactions begin and end, and how far they go back.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/run/locking.h"
#include "sql/serve/sql_session.h"

namespace coterie::sql {

using runtime::Task;

namespace {
constexpr std::array<std::string_view, 3> kChainedModes = {
    "transaction_isolation", "transaction_read_only", "transaction_deferrable"};
}  // namespace

Task<SqlStatus> SqlSession::AwaitTurn() {
  constexpr Duration kTurnPatience = 5s;
  turn_ = NewWork(txn::Isolation::kReadCommitted);
  const Row none;
  Execution x({.world = state_.database.world(), .work = *turn_, .session = state_}, none,
              state_.MakeContext());
  std::vector<std::string> key(1, TurnKey());
  const auto locked = co_await LockKeys(&x, std::move(key), txn::LockMode::kShared,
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

SqlSession::TransactionModes SqlSession::ModesNow() const {
  TransactionModes modes;
  for (std::size_t i = 0; i < modes.size(); ++i) modes[i] = state_.settings.Get(kChainedModes[i]);
  return modes;
}

SqlStatus SqlSession::RestoreModes(const TransactionModes& modes) {
  for (std::size_t i = 0; i < modes.size(); ++i)
    COT_TRY(state_.settings.Set(kChainedModes[i], modes[i], true));
  return {};
}

/// COMMIT AND CHAIN: another begins at once, and is as this one was.
Task<SqlResult<std::string>> SqlSession::Chain(PgQuery__TransactionStmt statement) {
  const bool commits = statement.kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT;
  if (transaction_ == Transaction::kIdle) {
    co_return Refuse("25P01", fmt::format("{} AND CHAIN can only be used in transaction blocks",
                                          commits ? "COMMIT" : "ROLLBACK"));
  }
  const TransactionModes modes = ModesNow();
  statement.chain = false;
  COT_CO_ASSIGN(std::string tag, co_await Transact(&statement));
  NoteBegin();
  transaction_ = Transaction::kOpen;
  COT_CO_TRY(RestoreModes(modes));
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
