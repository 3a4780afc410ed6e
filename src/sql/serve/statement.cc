// Binding a statement of any kind, and how long the result holds.
#include "sql/serve/statement.h"

#include <optional>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/current_of.h"
#include "sql/mutants.h"
#include "sql/serve/commands.h"
#include "sql/state/binding_scope.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

/// The tag of a statement that has a plan, before its number of rows; "": it has none.
std::string_view TagOfPlanned(const Node& statement) {
  switch (statement.node_case) {
    case COT_NODE(SELECT_STMT):
      return "SELECT";
    case COT_NODE(INSERT_STMT):
      return "INSERT 0";
    case COT_NODE(UPDATE_STMT):
      return "UPDATE";
    case COT_NODE(DELETE_STMT):
      return "DELETE";
    case COT_NODE(MERGE_STMT):
      return "MERGE";
    default:
      return "";
  }
}

SqlStatus BindPlanned(Binder& binder, Statement* statement) {
  statement->selects = statement->node()->node_case == COT_NODE(SELECT_STMT);
  COT_ASSIGN(Query query, binder.BindStatement(statement->node()));
  if (statement->for_cursor && statement->selects) statement->row_tables = AddRowKeys(&query);
  statement->columns = std::move(query.columns);
  statement->plans = std::make_shared<PlanVariants>(std::move(static_cast<logical::Query&>(query)),
                                                    binder.column_ids(), statement->text.size());
  statement->writes = !statement->selects || binder.writes();
  statement->may_write = binder.may_write();
  return {};
}

SqlStatus BindCallStatement(Binder& binder, Statement* statement) {
  COT_ASSIGN(ProcedureCall call, binder.BindProcedureCall(*statement->node()->call_stmt->funccall));
  statement->columns = call.routine->columns;
  statement->outputs = call.outputs;
  statement->call = std::make_shared<const ProcedureCall>(std::move(call));
  statement->may_write = true;
  return {};
}

}  // namespace

SqlStatus BindStatement(SqlSession& session, Statement* statement, std::vector<Oid> parameters) {
  SessionState& state = session.state();
  const Node* const node = statement->node();
  statement->catalog = state.catalog;
  statement->search_path = state.settings.Get("search_path");
  statement->user = state.CurrentUser();
  statement->stamp = PlanStamp(state);
  if (node == nullptr) return {};
  statement->ends_transaction = EndsTransaction(node);
  statement->runs_routine =
      node->node_case == COT_NODE(CALL_STMT) || node->node_case == COT_NODE(DO_STMT);
  if (node->node_case == COT_NODE(COPY_STMT)) return PrepareCopy(session, statement);
  statement->tag = TagOfPlanned(*node);
  if (statement->tag.empty() && node->node_case != COT_NODE(CALL_STMT)) {
    statement->parameters = std::move(parameters);
    COT_TRY(PrepareCommand(session, statement));
    COT_ASSIGN(statement->columns, ColumnsOfCommand(session, node));
    return {};
  }
  const BindingScope scope(state, std::exchange(statement->bindings, nullptr));
  Binder binder(state, statement->text, std::move(parameters));
  binder.SetVariables(std::exchange(statement->variables, nullptr));
  const SqlStatus bound = statement->tag.empty() ? BindCallStatement(binder, statement)
                                                 : BindPlanned(binder, statement);
  statement->table_locks = LocksOfStatement(*state.catalog, binder.uses());
  COT_TRY(bound);
  COT_ASSIGN(statement->parameters, binder.Parameters());
  statement->locks = binder.locks();
  statement->uses = binder.uses();
  statement->calls_routines = binder.calls_routines();
  statement->has_effects = binder.has_effects();
  statement->calls_redis = binder.calls_redis();
  statement->writes = statement->writes || binder.has_effects();
  return {};
}

/// What has no plan means the same always.
bool IsCurrent(const SessionState& session, const Statement& statement) {
  if (!statement.has_plan() && statement.copy == nullptr && statement.call == nullptr) return true;
  return statement.catalog == session.catalog && statement.user == session.CurrentUser() &&
         (statement.stamp == PlanStamp(session) || COT_SQL_MUTANT(kPlanOutlivesRole)) &&
         (statement.search_path == session.settings.frequent().search_path ||
          COT_SQL_MUTANT(kOneSearchPath));
}

}  // namespace coterie::sql
