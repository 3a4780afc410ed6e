#include "sql/serve/commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/define/definer.h"
#include "sql/define/materialized_views.h"
#include "sql/run/deferred_keys.h"
#include "sql/serve/analyze.h"
#include "sql/serve/cursors.h"
#include "sql/serve/databases.h"
#include "sql/serve/do_block.h"
#include "sql/serve/explain.h"
#include "sql/serve/lock_table.h"
#include "sql/serve/online_index.h"
#include "sql/serve/owners.h"
#include "sql/serve/portal.h"
#include "sql/serve/roles.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/node_memory.h"
#include "sql/state/rights.h"
#include "sql/types/reals.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;
using Answer = Task<SqlResult<CommandAnswer>>;

namespace {

Column TextColumn(std::string name) { return {.name = std::move(name), .type = type_oid::kText}; }

/// What stands behind SET, as one text: lists have commas.
SqlResult<std::string> ValueOf(std::string_view name, Nodes arguments) {
  const bool of_names = IsWord(name, "search_path");
  if (arguments.size() > 1 && !of_names && !IsWord(name, "datestyle")) {
    return Refuse("22023", fmt::format("SET {} takes only one argument", name));
  }
  std::string out;
  for (const Node* node : arguments) {
    // The grammar allows a cast only in SET TIME ZONE INTERVAL '...'.
    if (node->node_case == COT_NODE(TYPE_CAST)) {
      COT_ASSIGN(const std::string text, ValueOf(name, Nodes(&node->type_cast->arg, 1)));
      const bool hours = node->type_cast->type_name->n_typmods > 0 && RealFromText(text, false);
      return hours ? text : fmt::format("INTERVAL '{}'", text);
    }
    if (node->node_case != COT_NODE(A_CONST))
      return Refuse("0A000", "only constants are supported as values of settings");
    const PgQuery__AConst& value = *node->a_const;
    if (!out.empty()) out += ", ";
    if (value.val_case == PG_QUERY__A__CONST__VAL_IVAL) out += std::to_string(value.ival->ival);
    if (value.val_case == PG_QUERY__A__CONST__VAL_FVAL) out += value.fval->fval;
    if (value.val_case == PG_QUERY__A__CONST__VAL_BOOLVAL)
      out += value.boolval->boolval ? "on" : "off";
    if (value.val_case == PG_QUERY__A__CONST__VAL_SVAL) {
      out += of_names ? Quoted(value.sval->sval) : std::string(value.sval->sval);
    }
  }
  return out;
}

/// What is said of the transaction that is open.
SqlStatus SetOfTransaction(SqlSession& session, const std::string& name, std::string value) {
  if (session.is_alone()) {
    session.state().Notice(
        "WARNING",
        {.state = "25P01", .message = "SET TRANSACTION can only be used in transaction blocks"});
    return {};
  }
  return session.SetMode(name, std::move(value));
}

SqlStatus RunSet(SqlSession& session, const PgQuery__VariableSetStmt& s) {
  Settings& settings = session.state().settings;
  // An error in a later statement of the same query or pipeline takes it back.
  if (!session.is_alone()) settings.BeginTransaction();
  if (std::string_view(s.name) == "session_authorization") {
    // It can only be set to the user who logged in, and that ends SET ROLE.
    COT_ASSIGN(std::string user, ValueOf(s.name, COT_NODES(&s, args)));
    if (s.n_args > 0) COT_TRY(settings.Set(s.name, std::move(user), s.is_local));
    return settings.Set("role", "none", s.is_local);
  }
  switch (s.kind) {
    case PG_QUERY__VARIABLE_SET_KIND__VAR_SET_VALUE: {
      COT_ASSIGN(std::string value, ValueOf(s.name, COT_NODES(&s, args)));
      if (std::string_view(s.name).starts_with("transaction_"))
        return SetOfTransaction(session, s.name, std::move(value));
      return settings.Set(s.name, std::move(value), s.is_local);
    }
    case PG_QUERY__VARIABLE_SET_KIND__VAR_SET_DEFAULT:
    case PG_QUERY__VARIABLE_SET_KIND__VAR_RESET:
      return settings.Reset(s.name, s.is_local);
    case PG_QUERY__VARIABLE_SET_KIND__VAR_RESET_ALL:
      settings.ResetAll();
      return {};
    case PG_QUERY__VARIABLE_SET_KIND__VAR_SET_MULTI: {
      if (std::string_view(s.name) == "TRANSACTION SNAPSHOT")
        return Refuse("0A000", "SET TRANSACTION SNAPSHOT is not supported");
      const bool all = std::string_view(s.name) == "SESSION CHARACTERISTICS";
      for (const Node* node : COT_NODES(&s, args)) {
        const PgQuery__DefElem& option = *node->def_elem;
        Node* const value = option.arg;
        COT_ASSIGN(const std::string text, ValueOf(option.defname, Nodes(&value, 1)));
        COT_TRY(all ? settings.Set(fmt::format("default_{}", option.defname), text)
                    : SetOfTransaction(session, option.defname, text));
      }
      return {};
    }
    default:
      return Refuse("0A000", "SET ... FROM CURRENT is not supported");
  }
}

CommandAnswer RunShow(SqlSession& session, std::string_view name) {
  CommandAnswer out{.tag = "SHOW"};
  const Settings& settings = session.state().settings;
  if (name == "coterie.token") {
    out.rows.push_back({Datum::Text(std::to_string(session.state().wrote_at.value))});
    return out;
  }
  if (name != "all") {
    out.rows.push_back({Datum::Text(settings.Get(name))});
    return out;
  }
  for (const SettingInfo& info : AllSettings()) {
    out.rows.push_back(
        {Datum::Text(info.name), Datum::Text(settings.Get(info.name)), Datum::Text("")});
  }
  return out;
}

Answer RunPrepare(SqlSession* session, StatementPtr statement) {
  const PgQuery__PrepareStmt& s = *statement->node()->prepare_stmt;
  if (session->prepared.contains(std::string_view(s.name))) {
    co_return Refuse("42P05", fmt::format("prepared statement \"{}\" already exists", s.name));
  }
  COT_CO_TRY(co_await session->Enter());
  auto inner = std::make_shared<Statement>();
  inner->text = statement->text;
  inner->parsed = {.tree = statement->parsed.tree, .statement = s.query};
  std::vector<Oid> types;
  Binder binder(session->state(), statement->text, {});
  for (const Node* node : COT_NODES(&s, argtypes)) {
    COT_CO_ASSIGN(const Binder::TypeRef type, binder.FindTypeOf(*node->type_name));
    types.push_back(type.type);
  }
  COT_CO_TRY(session->Plan(inner.get(), std::move(types)));
  COT_CO_TRY(ChargePrepared(session->state().database.world(), *inner, session->prepared.size()));
  session->prepared[s.name] = std::move(inner);
  co_return CommandAnswer{.tag = "PREPARE"};
}

Answer RunExecute(SqlSession* session, StatementPtr statement) {
  const PgQuery__ExecuteStmt& s = *statement->node()->execute_stmt;
  COT_CO_ASSIGN(const StatementPtr inner, FindPrepared(*session, s.name));
  COT_CO_TRY(CheckResultTypes(*statement, inner->columns));
  COT_CO_ASSIGN(Row parameters, co_await ArgumentsOfExecute(session, statement, &s, inner));
  StatementPortal portal(*session, inner, std::move(parameters));
  co_return co_await RunWhole(&session->state(), &portal, inner.get(), ~std::size_t{0});
}

SqlResult<CommandAnswer> RunDeallocate(SqlSession& session, std::string_view name) {
  if (name.empty()) {
    session.prepared.clear();
    return CommandAnswer{.tag = "DEALLOCATE ALL"};
  }
  COT_TRY(FindPrepared(session, name));
  session.prepared.erase(std::string(name));
  return CommandAnswer{.tag = "DEALLOCATE"};
}

Answer RunDiscard(SqlSession* session, PgQuery__DiscardMode what) {
  SessionState& state = session->state();
  const bool all = what == PG_QUERY__DISCARD_MODE__DISCARD_ALL;
  if (all) {
    if (session->transaction() != Session::Transaction::kIdle) {
      co_return Refuse("25001", "DISCARD ALL cannot run inside a transaction block");
    }
    state.cursors.clear();
    session->prepared.clear();
    state.settings.ResetAll();
    COT_CO_TRY(state.settings.Reset("role"));
    state.listening.changes.emplace_back("", false);
    co_await state.database.locks().GiveAll(&state, false);
  }
  const bool temporary = all || what == PG_QUERY__DISCARD_MODE__DISCARD_TEMP;
  if (temporary && !state.temporary.empty()) {
    COT_CO_TRY(co_await session->Enter());  // which gives them back if it fails
    state.ChangeTemporary({});
  }
  if (all || what == PG_QUERY__DISCARD_MODE__DISCARD_SEQUENCES) {
    state.drawn.clear();
    state.sequence_values.clear();
  }
  co_return CommandAnswer{.tag = all         ? "DISCARD ALL"
                                 : temporary ? "DISCARD TEMP"
                                 : what == PG_QUERY__DISCARD_MODE__DISCARD_PLANS
                                     ? "DISCARD PLANS"
                                     : "DISCARD SEQUENCES"};
}

std::unexpected<SqlError> NotThere(PgQuery__Node__NodeCase kind) {
  switch (kind) {
    case COT_NODE(ALTER_ROLE_SET_STMT):
      return Refuse("0A000", "settings of roles are not supported");
    case COT_NODE(ALTER_DEFAULT_PRIVILEGES_STMT):
      return Refuse("0A000", "default privileges are not supported: GRANT ... ON ALL TABLES");
    case COT_NODE(CALL_STMT):
    case COT_NODE(CREATE_TRIG_STMT):
      return Refuse("0A000", "procedures and triggers are not supported");
    case COT_NODE(CREATE_DOMAIN_STMT):
    case COT_NODE(COMPOSITE_TYPE_STMT):
      return Refuse("0A000", "domains and composite types are not supported: there are enums");
    default:
      return Refuse("0A000", "this statement is not supported");
  }
}

Answer RunSetConstraints(SqlSession* session, const PgQuery__ConstraintsSetStmt* s) {
  SessionState& state = session->state();
  if (session->is_alone()) {
    state.Notice("WARNING", {.state = "25P01",
                             .message = "SET CONSTRAINTS can only be used in transaction blocks"});
  }
  COT_CO_ASSIGN(Work* const work, co_await session->Enter());
  COT_CO_TRY(SetConstraints(*s, &state));
  if (!s->deferred) {
    COT_CO_TRY(co_await CheckDeferredKeys(&state, work, /*all=*/false));
    // What makes them hold may yet be taken back.
    if (!session->has_savepoints() && s->n_constraints == 0) state.deferred.clear();
  }
  co_return CommandAnswer{.tag = "SET CONSTRAINTS"};
}

/// Error: 55006, a foreign key of `before` has gone from its table while its check is deferred.
SqlStatus CheckPendingKeys(const SessionState& session, const Catalog& before) {
  const auto has_key = [](const TablePtr& table, Oid key) {
    return std::ranges::count(table->stored.foreign_keys(), key, &catalog::ForeignKey::oid) > 0;
  };
  for (const SessionState::Deferred& check : session.deferred) {
    const TablePtr was = before.Find(check.table);
    const TablePtr is = session.catalog->Find(check.table);
    if (was == nullptr || is == nullptr || !has_key(was, check.key) || has_key(is, check.key))
      continue;
    return Refuse("55006", fmt::format("cannot ALTER TABLE \"{}\" because it has pending foreign "
                                       "key checks",
                                       is->name()));
  }
  return {};
}

Answer RunDefinition(SqlSession* session, StatementPtr statement) {
  const Node* const node = statement->node();
  if (node->node_case == COT_NODE(DROP_STMT) && node->drop_stmt->concurrent &&
      session->transaction() != Session::Transaction::kIdle) {
    co_return Refuse("25001", "DROP INDEX CONCURRENTLY cannot run inside a transaction block");
  }
  COT_CO_TRY(co_await LockAlteredTable(session, node));
  const auto manner =
      Definer::MakesTemporary(node) ? SqlSession::Manner::kAsTold : SqlSession::Manner::kDefines;
  COT_CO_ASSIGN(Work* const work, co_await session->Enter(manner));
  Definer definer(session->state(), *work, statement->text);
  const CatalogPtr before = session->state().catalog;
  COT_CO_ASSIGN(std::string tag, co_await definer.Run(node));
  COT_CO_TRY(ApplyOwners(session, node));
  COT_CO_TRY(CheckCursorTables(session->state(), *before));
  if (node->node_case == COT_NODE(ALTER_TABLE_STMT)) {
    COT_CO_TRY(CheckPendingKeys(session->state(), *before));
    session->state().statistics.InheritAcrossRewrite(*before, *session->state().catalog);
  }
  co_return CommandAnswer{.tag = std::move(tag)};
}

/// Statements about roles and databases, which belong to the whole cluster.
Answer RunClusterCommand(SqlSession* session, StatementPtr statement) {
  const Node* const node = statement->node();
  switch (node->node_case) {
    case COT_NODE(CREATEDB_STMT):
      COT_CO_TRY(co_await CreateDatabase(session, node->createdb_stmt));
      co_return CommandAnswer{.tag = "CREATE DATABASE"};
    case COT_NODE(DROPDB_STMT):
      COT_CO_TRY(co_await DropDatabase(session, node->dropdb_stmt));
      co_return CommandAnswer{.tag = "DROP DATABASE"};
    case COT_NODE(GRANT_STMT):
    case COT_NODE(GRANT_ROLE_STMT):
    case COT_NODE(CREATE_ROLE_STMT):
    case COT_NODE(ALTER_ROLE_STMT):
    case COT_NODE(DROP_ROLE_STMT): {
      COT_CO_ASSIGN(std::string tag, co_await ChangeRoles(session, statement));
      co_return CommandAnswer{.tag = std::move(tag)};
    }
    default:
      co_return NotThere(node->node_case);
  }
}

}  // namespace

SqlResult<StatementPtr> FindPrepared(const SqlSession& session, std::string_view name) {
  const auto found = session.prepared.find(name);
  if (found != session.prepared.end()) return found->second;
  return Refuse("26000", fmt::format("prepared statement \"{}\" does not exist", name));
}

Task<SqlResult<Row>> ArgumentsOfExecute(SqlSession* session, StatementPtr statement,
                                        const PgQuery__ExecuteStmt* execute, StatementPtr inner) {
  const PgQuery__ExecuteStmt& s = *execute;
  if (s.n_params != inner->parameters.size()) {
    co_return Refuse(
        "42601", fmt::format("wrong number of parameters for prepared statement \"{}\"", s.name));
  }
  COT_CO_ASSIGN(Work* const work, co_await session->Enter());
  SessionState& state = session->state();
  const Row none;
  Execution x({.world = state.database.world(), .work = *work, .session = state}, none,
              state.MakeContext());
  Binder binder(state, statement->text, {});
  std::vector<ExprPtr> values;
  for (std::size_t i = 0; i < s.n_params; ++i) {
    COT_CO_ASSIGN(ExprPtr value, binder.BindAlone(s.params[i], inner->parameters[i]));
    values.push_back(std::move(value));
  }
  COT_CO_TRY(CheckRights(state, binder.uses(), binder.locks()));
  Row parameters;
  COT_CO_TRY(co_await x.Compute(&values, Frame{.row = &none}, &parameters));
  co_return parameters;
}

bool EndsTransaction(const Node* statement) {
  if (statement->node_case != COT_NODE(TRANSACTION_STMT)) return false;
  const PgQuery__TransactionStmtKind kind = statement->transaction_stmt->kind;
  return kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT ||
         kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_PREPARE ||
         kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK ||
         kind == PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK_TO;
}

SqlStatus PrepareCommand(SqlSession& session, Statement* statement) {
  const Node* const node = statement->node();
  const auto kind = node->node_case;
  statement->writes = Definer::Takes(node) || kind == COT_NODE(GRANT_STMT) ||
                      kind == COT_NODE(GRANT_ROLE_STMT) || kind == COT_NODE(CREATE_ROLE_STMT) ||
                      kind == COT_NODE(ALTER_ROLE_STMT) || kind == COT_NODE(DROP_ROLE_STMT) ||
                      kind == COT_NODE(CREATEDB_STMT) || kind == COT_NODE(DROPDB_STMT) ||
                      kind == COT_NODE(DO_STMT);
  if (kind == COT_NODE(EXECUTE_STMT)) {
    COT_ASSIGN(const StatementPtr inner, FindPrepared(session, node->execute_stmt->name));
    statement->selects = inner->selects;
  }
  if (kind == COT_NODE(EXPLAIN_STMT)) return PrepareExplain(session, statement);
  if (kind != COT_NODE(DECLARE_CURSOR_STMT)) return {};
  Binder binder(session.state(), statement->text, statement->parameters);
  COT_TRY(binder.BindStatement(node->declare_cursor_stmt->query));
  COT_ASSIGN(statement->parameters, binder.Parameters());
  return {};
}

SqlResult<std::vector<Column>> ColumnsOfCommand(SqlSession& session, const Node* statement) {
  std::vector<Column> none;
  switch (statement->node_case) {
    case COT_NODE(VARIABLE_SHOW_STMT): {
      const std::string name = statement->variable_show_stmt->name;
      if (name == "all")
        return std::vector<Column>{TextColumn("name"), TextColumn("setting"),
                                   TextColumn("description")};
      for (const SettingInfo& info : AllSettings()) {
        if (IsWord(info.name, name)) return std::vector<Column>{TextColumn(std::string(info.name))};
      }
      if (session.state().settings.Has(name)) return std::vector<Column>{TextColumn(name)};
      return Refuse("42704", fmt::format("unrecognized configuration parameter \"{}\"", name));
    }
    case COT_NODE(EXPLAIN_STMT):
      return ColumnsOfExplain(*statement->explain_stmt);
    case COT_NODE(EXECUTE_STMT): {
      COT_ASSIGN(const StatementPtr inner, FindPrepared(session, statement->execute_stmt->name));
      return inner->columns;
    }
    case COT_NODE(FETCH_STMT): {
      const auto& cursors = session.state().cursors;
      const auto found = cursors.find(std::string_view(statement->fetch_stmt->portalname));
      return found == cursors.end() || statement->fetch_stmt->ismove
                 ? none
                 : found->second.portal->columns();
    }
    default:
      return none;
  }
}

Answer RunCommand(SqlSession* session, StatementPtr statement, Row parameters) {
  const Node* const node = statement->node();
  if (node->node_case == COT_NODE(INDEX_STMT) && node->index_stmt->concurrent)
    co_return co_await CreateIndexOnline(session, statement);
  if (Definer::Takes(node)) co_return co_await RunDefinition(session, statement);
  switch (node->node_case) {
    case COT_NODE(TRANSACTION_STMT): {
      COT_CO_ASSIGN(std::string tag, co_await session->Transact(node->transaction_stmt));
      co_return CommandAnswer{.tag = std::move(tag)};
    }
    case COT_NODE(VARIABLE_SET_STMT):
      COT_CO_TRY(RunSet(*session, *node->variable_set_stmt));
      co_return CommandAnswer{.tag = *node->variable_set_stmt->name == '\0' ||
                                             node->variable_set_stmt->kind ==
                                                 PG_QUERY__VARIABLE_SET_KIND__VAR_RESET
                                         ? "RESET"
                                         : "SET"};
    case COT_NODE(VARIABLE_SHOW_STMT):
      co_return RunShow(*session, node->variable_show_stmt->name);
    case COT_NODE(EXPLAIN_STMT):
      co_return co_await RunExplain(session, statement, std::move(parameters));
    case COT_NODE(PREPARE_STMT):
      co_return co_await RunPrepare(session, statement);
    case COT_NODE(EXECUTE_STMT):
      co_return co_await RunExecute(session, statement);
    case COT_NODE(DEALLOCATE_STMT):
      co_return RunDeallocate(*session, node->deallocate_stmt->name);
    case COT_NODE(DECLARE_CURSOR_STMT):
      co_return co_await RunDeclare(session, statement, std::move(parameters));
    case COT_NODE(FETCH_STMT):
      co_return co_await RunFetch(session, statement);
    case COT_NODE(CLOSE_PORTAL_STMT):
      co_return RunClose(*session, node->close_portal_stmt->portalname);
    case COT_NODE(DISCARD_STMT):
      co_return co_await RunDiscard(session, node->discard_stmt->target);
    case COT_NODE(VACUUM_STMT):
      co_return co_await RunVacuum(session, statement);
    case COT_NODE(CONSTRAINTS_SET_STMT):
      co_return co_await RunSetConstraints(session, node->constraints_set_stmt);
    case COT_NODE(LISTEN_STMT):
      session->state().listening.changes.emplace_back(node->listen_stmt->conditionname, true);
      co_return CommandAnswer{.tag = "LISTEN"};
    case COT_NODE(UNLISTEN_STMT):
      session->state().listening.changes.emplace_back(node->unlisten_stmt->conditionname, false);
      co_return CommandAnswer{.tag = "UNLISTEN"};
    case COT_NODE(NOTIFY_STMT):
      COT_CO_TRY(
          Notify(&session->state(), node->notify_stmt->conditionname, node->notify_stmt->payload));
      co_return CommandAnswer{.tag = "NOTIFY"};
    case COT_NODE(DO_STMT):
      COT_CO_TRY(co_await RunDoBlock(session, node->do_stmt));
      co_return CommandAnswer{.tag = "DO"};
    case COT_NODE(LOCK_STMT):
      COT_CO_TRY(co_await LockTable(session, statement));
      co_return CommandAnswer{.tag = "LOCK TABLE"};
    default:
      co_return co_await RunClusterCommand(session, statement);
  }
}

}  // namespace coterie::sql
