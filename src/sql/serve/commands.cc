#include "sql/serve/commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/catalog/secured.h"
#include "sql/define/definer.h"
#include "sql/define/definition_locks.h"
#include "sql/define/materialized_views.h"
#include "sql/define/routines/truncate_triggers.h"
#include "sql/define/tables/table_statements.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/scoped_assign.h"
#include "sql/serve/analyze.h"
#include "sql/serve/create_table_as.h"
#include "sql/serve/cursors.h"
#include "sql/serve/databases.h"
#include "sql/serve/explain.h"
#include "sql/serve/lock_table.h"
#include "sql/serve/online_index.h"
#include "sql/serve/portal.h"
#include "sql/serve/roles.h"
#include "sql/serve/routine_commands.h"
#include "sql/serve/schema_change.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/node_memory.h"
#include "sql/state/rights.h"
#include "sql/state/routine_settings.h"
#include "sql/types/reals.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;
using CommandTask = Task<SqlResult<CommandAnswer>>;

namespace {

Column TextColumn(std::string name) { return {.name = std::move(name), .type = type_oid::kText}; }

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
  switch (s.kind) {
    case PG_QUERY__VARIABLE_SET_KIND__VAR_SET_VALUE: {
      COT_ASSIGN(std::string value, ValueOfSet(s.name, COT_NODES(&s, args)));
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
      const bool all = std::string_view(s.name) == "SESSION CHARACTERISTICS";
      for (const Node* node : COT_NODES(&s, args)) {
        const PgQuery__DefElem& option = *node->def_elem;
        Node* const value = option.arg;
        COT_ASSIGN(const std::string text, ValueOfSet(option.defname, Nodes(&value, 1)));
        COT_TRY(all ? settings.Set(fmt::format("default_{}", option.defname), text)
                    : SetOfTransaction(session, option.defname, text));
      }
      return {};
    }
    default:
      return Refuse("0A000", "SET ... FROM CURRENT is not supported");
  }
}

Task<SqlStatus> RunSetOrImport(SqlSession* session, const PgQuery__VariableSetStmt* s) {
  if (s->kind != PG_QUERY__VARIABLE_SET_KIND__VAR_SET_MULTI ||
      std::string_view(s->name) != "TRANSACTION SNAPSHOT") {
    co_return RunSet(*session, *s);
  }
  if (s->is_local) co_return Refuse("0A000", "SET LOCAL TRANSACTION SNAPSHOT is not implemented");
  COT_CO_ASSIGN(std::string identifier, ValueOfSet(s->name, COT_NODES(s, args)));
  co_return co_await session->ImportSnapshot(std::move(identifier));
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

CommandTask RunPrepare(SqlSession* session, StatementPtr statement) {
  const PgQuery__PrepareStmt& s = *statement->node()->prepare_stmt;
  if (session->prepared.contains(std::string_view(s.name))) {
    co_return Refuse("42P05", fmt::format("prepared statement \"{}\" already exists", s.name));
  }
  COT_CO_TRY(CheckNotRestricted(session->state(), "execute PREPARE"));
  COT_CO_TRY(co_await session->Enter());
  auto inner = std::make_shared<Statement>();
  inner->text = statement->text;
  inner->parsed = {.tree = statement->parsed.tree, .statement = s.query};
  std::vector<Oid> types;
  Binder binder(session->state(), statement->text, {});
  for (const Node* node : COT_NODES(&s, argtypes)) {
    COT_CO_ASSIGN(const Binder::TypeRef type, binder.FindTypeOf(*node->type_name));
    types.push_back(type.type == type_oid::kUnknown ? 0 : type.type);
  }
  COT_CO_TRY(co_await session->PlanAndLock(inner.get(), std::move(types)));
  session->schema_locks().Use(nullptr);
  COT_CO_TRY(ChargePrepared(session->state().database.world(), *inner, session->prepared.size()));
  const SessionActivity& activity = session->state().activity;
  const bool by_client = session->state().depth == 0 && activity.has_whole_query();
  if (by_client) inner->source = activity.query();
  inner->prepared_at = TimestampNow(session->state().database.world());
  session->prepared[s.name] = std::move(inner);
  co_return CommandAnswer{.tag = "PREPARE"};
}

CommandTask RunExecute(SqlSession* session, StatementPtr statement) {
  const PgQuery__ExecuteStmt& s = *statement->node()->execute_stmt;
  COT_CO_ASSIGN(const StatementPtr inner, FindPrepared(*session, s.name));
  COT_CO_TRY(CheckResultTypes(*statement, inner->columns));
  COT_CO_ASSIGN(Row parameters, co_await ArgumentsOfExecute(session, statement, &s, inner));
  ++inner->executions;
  StatementPortal portal(*session, inner, std::move(parameters));
  co_return co_await RunWhole(&session->state(), &portal, inner.get());
}

SqlResult<ExprPtr> BindExecuteArgument(Binder& binder, const PgQuery__ExecuteStmt& execute,
                                       std::size_t index, Oid type) {
  SqlResult<ExprPtr> coerced = binder.BindAlone(execute.params[index], type);
  if (coerced || coerced.error().state != "42846") return coerced;
  // If the argument binds by itself, the missing cast is the one to the parameter's type.
  COT_ASSIGN(const ExprPtr plain, binder.BindAlone(execute.params[index], 0));
  return Refuse("42804",
                fmt::format("parameter ${} of type {} cannot be coerced to the expected type {}",
                            index + 1, FormatType(plain->type, -1), FormatType(type, -1)));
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

CommandTask RunDiscard(SqlSession* session, PgQuery__DiscardMode what) {
  SessionState& state = session->state();
  const bool all = what == PG_QUERY__DISCARD_MODE__DISCARD_ALL;
  if (all) {
    if (session->transaction() != Session::Transaction::kIdle) {
      co_return Refuse("25001", "DISCARD ALL cannot run inside a transaction block");
    }
    state.cursors.clear();
    session->prepared.clear();
    state.settings.ResetAll();
    COT_CO_TRY(state.settings.Reset("session_authorization"));
    COT_CO_TRY(state.settings.Reset("role"));
    state.listening.changes.emplace_back("", false);
    co_await state.database.locks().GiveAll(&state, false);
  }
  const bool temporary = all || what == PG_QUERY__DISCARD_MODE__DISCARD_TEMP;
  if (temporary) COT_CO_TRY(CheckNotRestricted(state, "execute DISCARD"));
  if (temporary && !(state.temporary.empty() && state.temporary_functions.empty())) {
    COT_CO_TRY(co_await session->Enter());  // which gives them back if it fails
    state.ChangeTemporary({});
    state.ChangeTemporaryFunctions({});
  }
  if (all || what == PG_QUERY__DISCARD_MODE__DISCARD_PLANS) state.plpgsql_cache.reset();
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

std::unexpected<SqlError> NotThere(const Statement& statement) {
  switch (statement.node()->node_case) {
    case COT_NODE(RULE_STMT):
      return Refuse("0A000", "rules are not supported");
    case COT_NODE(CREATE_EVENT_TRIG_STMT):
    case COT_NODE(ALTER_EVENT_TRIG_STMT):
      return Refuse("0A000", "event triggers are not supported");
    default:
      return Refuse("0A000", "this statement is not supported");
  }
}

CommandTask RunSetConstraints(SqlSession* session, const PgQuery__ConstraintsSetStmt* s) {
  SessionState& state = session->state();
  if (session->is_alone()) {
    state.Notice("WARNING", {.state = "25P01",
                             .message = "SET CONSTRAINTS can only be used in transaction blocks"});
  }
  // There is nothing to check yet, and it must not take the transaction's snapshot.
  if (session->is_untouched() && session->transaction() == Session::Transaction::kOpen) {
    CatalogPtr latest = state.database.catalog();
    if (s->n_constraints > 0) {
      COT_CO_ASSIGN(latest, co_await state.database.LatestCatalog(&state));
    }
    const ScopedAssign<CatalogPtr> seen(state.catalog, state.WithTemporary(std::move(latest)));
    COT_CO_TRY(SetConstraints(*s, &state));
    co_return CommandAnswer{.tag = "SET CONSTRAINTS"};
  }
  COT_CO_ASSIGN(Work* const work, co_await session->Enter());
  COT_CO_TRY(SetConstraints(*s, &state));
  if (!s->deferred) COT_CO_TRY(co_await CheckDeferredKeys(&state, work, /*all=*/false));
  co_return CommandAnswer{.tag = "SET CONSTRAINTS"};
}

CommandTask RunDefinition(SqlSession* session, StatementPtr statement) {
  const Node* const node = statement->node();
  if (node->node_case == COT_NODE(DROP_STMT) && node->drop_stmt->concurrent &&
      session->transaction() != Session::Transaction::kIdle) {
    co_return Refuse("25001", "DROP INDEX CONCURRENTLY cannot run inside a transaction block");
  }
  if (const std::string_view words = OutsideBlockOnly(*node);
      !words.empty() && !session->is_alone())
    co_return Refuse("25001", fmt::format("{} cannot run inside a transaction block", words));
  const ScopedAssign variables(session->state().command_variables, statement->variables);
  const ScopedAssign yields(session->schema_locks().yields, IsConcurrentDefinition(*node));
  COT_CO_ASSIGN(Work* const work, co_await EnterSchemaChange(session, node));
  std::vector<Oid> truncated;
  if (node->node_case == COT_NODE(TRUNCATE_STMT)) {
    COT_CO_ASSIGN(truncated,
                  co_await FireBeforeTruncate(&session->state(), work, node->truncate_stmt));
  }
  CatalogPtr before;
  COT_CO_ASSIGN(std::string tag, co_await RunSchemaStatement(session, statement.get(), &before));
  COT_CO_TRY(CheckTablesInUse(session->state(), *before, *node));
  COT_CO_TRY(CheckPendingEvents(session->state(), *before));
  if (!truncated.empty())
    COT_CO_TRY(co_await FireAfterTruncate(&session->state(), work, std::move(truncated)));
  if (node->node_case == COT_NODE(ALTER_TABLE_STMT))
    session->state().statistics.InheritAcrossRewrite(*before, *session->state().catalog);
  co_return CommandAnswer{.tag = std::move(tag)};
}

CommandTask RunRoleCommand(SqlSession* session, StatementPtr statement) {
  COT_CO_ASSIGN(std::string tag, co_await ChangeRoles(session, statement));
  co_return CommandAnswer{.tag = std::move(tag)};
}

bool IsDefinition(const Node* node) { return Definer::Takes(node) && !RenamesDatabase(*node); }

/// A commit is in the replicas' logs when it returns, and they trim those themselves.
SqlResult<CommandAnswer> RunCheckpoint(const SessionState& session) {
  const ActorPtr actor = CurrentActor(session);
  if (actor->unrestricted || actor->roles.contains(kCheckpointRole))
    return CommandAnswer{.tag = "CHECKPOINT"};
  return Refuse("42501", "must be superuser or have privileges of pg_checkpoint to do CHECKPOINT");
}

/// Statements about the whole cluster and its databases.
CommandTask RunClusterCommand(SqlSession* session, StatementPtr statement) {
  const Node* const node = statement->node();
  switch (node->node_case) {
    case COT_NODE(CREATEDB_STMT):
      COT_CO_TRY(co_await CreateDatabase(session, node->createdb_stmt));
      co_return CommandAnswer{.tag = "CREATE DATABASE"};
    case COT_NODE(DROPDB_STMT):
      COT_CO_TRY(co_await DropDatabase(session, node->dropdb_stmt));
      co_return CommandAnswer{.tag = "DROP DATABASE"};
    case COT_NODE(RENAME_STMT):
      COT_CO_TRY(co_await RenameDatabase(session, node->rename_stmt));
      co_return CommandAnswer{.tag = "ALTER DATABASE"};
    case COT_NODE(CHECK_POINT_STMT):
      co_return RunCheckpoint(session->state());
    default:
      co_return NotThere(*statement);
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
  if (AreRightsStale(state)) COT_CO_TRY(co_await RefreshRights(&state));
  const Row none;
  Execution x({.world = state.database.world(), .work = *work, .session = state}, none,
              state.MakeContext());
  Binder binder(state, statement->text, {});
  std::vector<ExprPtr> values;
  for (std::size_t i = 0; i < s.n_params; ++i) {
    COT_CO_ASSIGN(ExprPtr value, BindExecuteArgument(binder, s, i, inner->parameters[i]));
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
  statement->writes = Definer::Takes(node) || IsRoleStatement(*node) ||
                      kind == COT_NODE(CREATEDB_STMT) || kind == COT_NODE(DROPDB_STMT);
  statement->may_write = kind == COT_NODE(DO_STMT);
  if (kind == COT_NODE(EXECUTE_STMT)) {
    COT_ASSIGN(const StatementPtr inner, FindPrepared(session, node->execute_stmt->name));
    statement->selects = inner->selects;
  }
  if (kind == COT_NODE(EXPLAIN_STMT)) return PrepareExplain(session, statement);
  if (kind != COT_NODE(DECLARE_CURSOR_STMT)) return PrepareCreateTableAs(session, statement);
  Binder binder(session.state(), statement->text, statement->parameters);
  binder.SetVariables(statement->variables);
  const SqlResult<Query> bound = binder.BindStatement(node->declare_cursor_stmt->query);
  statement->table_locks = LocksOfStatement(*statement->catalog, binder.uses());
  COT_TRY(bound);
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

CommandTask RunCommand(SqlSession* session, StatementPtr statement, Row parameters, bool atomic) {
  const Node* const node = statement->node();
  if (node->node_case == COT_NODE(TRANSACTION_STMT)) {  // first, as by far the most frequent
    COT_CO_ASSIGN(std::string tag, co_await session->Transact(node->transaction_stmt));
    co_return CommandAnswer{.tag = std::move(tag)};
  }
  if (node->node_case == COT_NODE(INDEX_STMT) && node->index_stmt->concurrent)
    co_return co_await CreateIndexOnline(session, statement);
  if (IsConcurrentReindex(*node)) co_return co_await ReindexOnline(session, statement);
  if (IsRoleStatement(*node)) co_return co_await RunRoleCommand(session, statement);
  if (node->node_case == COT_NODE(CREATE_TABLE_AS_STMT)) {
    COT_CO_ASSIGN(const StatementPtr resolved,
                  co_await ResolveCreateTableAs(session, statement, std::move(parameters)));
    co_return co_await RunDefinition(session, resolved);
  }
  if (IsDefinition(node)) co_return co_await RunDefinition(session, statement);
  switch (node->node_case) {
    case COT_NODE(VARIABLE_SET_STMT):
      COT_CO_TRY(co_await RunSetOrImport(session, node->variable_set_stmt));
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
      co_return RunClose(session->state(), node->close_portal_stmt->portalname);
    case COT_NODE(DISCARD_STMT):
      co_return co_await RunDiscard(session, node->discard_stmt->target);
    case COT_NODE(VACUUM_STMT):
      co_return co_await RunVacuum(session, statement);
    case COT_NODE(CONSTRAINTS_SET_STMT):
      co_return co_await RunSetConstraints(session, node->constraints_set_stmt);
    case COT_NODE(LISTEN_STMT):
      COT_CO_TRY(CheckNotRestricted(session->state(), "execute LISTEN"));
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
      co_return co_await RunDo(session, statement, atomic);
    case COT_NODE(CALL_STMT):
      co_return co_await RunCall(session, statement, std::move(parameters), atomic);
    case COT_NODE(LOCK_STMT):
      COT_CO_TRY(co_await LockTable(session, statement));
      co_return CommandAnswer{.tag = "LOCK TABLE"};
    default:
      co_return co_await RunClusterCommand(session, statement);
  }
}

}  // namespace coterie::sql
