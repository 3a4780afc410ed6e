// CREATE FUNCTION and CREATE PROCEDURE.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/argument_variables.h"
#include "sql/bind/routine_binder.h"
#include "sql/catalog/routines.h"
#include "sql/define/definer.h"
#include "sql/define/routines/routine_clauses.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/define/routines/routine_statements.h"
#include "sql/parse/fields.h"
#include "sql/plpgsql/plpgsql.h"
#include "sql/run/sql_function.h"
#include "sql/state/nested.h"
#include "sql/state/routine_settings.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql {

using runtime::Task;

namespace {

bool HasPolymorphicInput(const catalog::Function& function) {
  return std::ranges::any_of(function.arguments(), IsPolymorphic, &catalog::Argument::type);
}

/// Whether it is a query, or changes rows.
bool IsPlannedStatement(const Node* statement) {
  return statement->node_case != COT_NODE(CALL_STMT) && TakesParameters(statement);
}

/// LANGUAGE and AS.
SqlStatus ReadLanguageAndBody(const PgQuery__CreateFunctionStmt& s, catalog::Function* out) {
  std::string_view language;
  Nodes parts;
  for (const Node* node : COT_NODES(&s, options)) {
    const PgQuery__DefElem& option = *node->def_elem;
    if (std::string_view(option.defname) == "language") language = WordOf(option.arg);
    if (std::string_view(option.defname) == "as") parts = COT_NODES(option.arg->list, items);
  }
  if (language.empty() && s.sql_body == nullptr) return Refuse("42P13", "no language specified");
  if (language.empty() || language == "SQL") language = "sql";
  if (language != "sql" && language != "plpgsql") {
    const bool known = language == "c" || language == "internal";
    return Refuse(known ? "0A000" : "42704",
                  known ? fmt::format("functions in language \"{}\" are not supported", language)
                        : fmt::format("language \"{}\" does not exist", language));
  }
  if (parts.empty() == (s.sql_body == nullptr))
    return Refuse("42P13", parts.empty() ? "no function body specified"
                                         : "duplicate function body specified");
  if (s.sql_body != nullptr && language != "sql")
    return Refuse("42P13", "inline SQL function body only valid for language SQL");
  if (parts.size() > 1)
    return Refuse("42P13", fmt::format("only one AS item needed for language \"{}\"", language));
  if (language != "sql") out->set_language(std::string(language));
  if (!parts.empty()) out->set_body(std::string(WordOf(parts[0])));
  return {};
}

SqlResult<Oid> FindResultType(Definer& definer, const PgQuery__TypeName& written) {
  PgQuery__TypeName name = written;
  name.setof = 0;
  COT_ASSIGN(const TypeRef type, definer.NewBinder().FindTypeOf(name));
  return type.type;
}

SqlStatus ReadResultType(Definer& definer, const PgQuery__CreateFunctionStmt& s,
                         catalog::Function* out) {
  const auto& outputs = out->columns();
  Oid implied = outputs.empty()       ? 0
                : outputs.size() == 1 ? outputs[0].type()
                                      : Oid{type_oid::kRecord};
  if (s.is_procedure) implied = outputs.empty() ? type_oid::kVoid : type_oid::kRecord;
  out->set_result(implied);
  if (s.return_type != nullptr) {
    COT_ASSIGN(const Oid type, FindResultType(definer, *s.return_type));
    if (implied != 0 && type != implied) {
      return Refuse("42P13",
                    fmt::format("function result type must be {} because of OUT parameters",
                                definer.NameOf(implied)));
    }
    out->set_result(type);
    out->set_set(s.return_type->setof != 0);
  }
  if (out->result() == 0) return Refuse("42P13", "function result type must be specified");
  return {};
}

/// A permanent function cannot depend on a temporary table. One in SQL that returns its rows gets a
/// copy of its columns.
void CopyTemporaryResult(Definer& definer, catalog::Function* out) {
  if (!IsRowType(out->result()) || out->result() < kFirstTemporaryRowType ||
      out->schema() == kTemporary || IsPlpgsql(*out) || !out->columns().empty()) {
    return;
  }
  const RowShapePtr shape = definer.names().ShapeOf(out->result());
  if (shape == nullptr || shape->fields().empty()) return;
  for (const Field& field : shape->fields()) {
    catalog::Argument& column = *out->add_columns();
    column.set_name(field.name);
    column.set_type(field.type);
    catalog::Argument& parameter = *out->add_parameters();
    parameter = column;
    parameter.set_mode("o");
  }
  out->set_result(out->columns_size() == 1 ? out->columns(0).type() : Oid{type_oid::kRecord});
}

/// Lets this session use the row type that CopyTemporaryResult has replaced.
SqlStatus NoteTemporaryResult(Definer& definer, const PgQuery__CreateFunctionStmt& s,
                              const catalog::Function& function) {
  SessionState& session = definer.session();
  session.temporary_results.erase(function.oid());
  if (s.return_type == nullptr || function.columns_size() < 2 || session.temporary.empty())
    return {};
  COT_ASSIGN(const Oid declared, FindResultType(definer, *s.return_type));
  if (declared != function.result())
    session.temporary_results[function.oid()] = {.body = function.body(), .row_type = declared};
  return {};
}

SqlStatus CheckRoutineTypes(const catalog::Function& function) {
  COT_TRY(CheckDetermined(function.result(), function, "result"));
  for (const catalog::Argument& output : function.columns())
    COT_TRY(CheckDetermined(output.type(), function, "result"));
  if (IsPlpgsql(function)) return {};
  const auto is_pseudo = [](Oid type) { return CategoryOf(type) == 'P' && !IsPolymorphic(type); };
  const Oid result = function.result();
  if (is_pseudo(result) && result != type_oid::kRecord && result != type_oid::kVoid)
    return Refuse("42P13",
                  fmt::format("SQL functions cannot return type {}", FormatType(result, -1)));
  for (const catalog::Argument& input : function.arguments()) {
    if (!is_pseudo(input.type())) continue;
    return Refuse("42P13", fmt::format("SQL functions cannot have arguments of type {}",
                                       FormatType(input.type(), -1)));
  }
  return {};
}

/// Binds a statement of a SQL function, if it is one that can be bound before it runs. `last`: it
/// must give the function's result.
SqlStatus CheckBodyStatement(Binder& binder, const Node* statement, const FunctionPtr& function,
                             bool last) {
  RoutineBinder routines(binder);
  const RoutineCall call = routines.DeclaredCall(function);
  ArgumentVariables variables(*function, ArgumentVariables::Parameters(call.types));
  binder.SetVariables(&variables);
  const bool gives_result = last && call.result != type_oid::kVoid;
  if (statement->node_case == COT_NODE(CALL_STMT)) {
    COT_ASSIGN(const ProcedureCall inner,
               binder.BindProcedureCall(*statement->call_stmt->funccall));
    if (!inner.outputs.empty()) return std::unexpected(CallWithOutputsInSql());
  }
  if (!IsPlannedStatement(statement))
    return gives_result ? std::unexpected(NoFinalQuery(call.result)) : SqlStatus();
  COT_ASSIGN(const Query query, binder.BindStatement(statement));
  if (!gives_result) return {};
  if (query.columns.empty() && statement->node_case != COT_NODE(SELECT_STMT))
    return std::unexpected(NoFinalQuery(call.result));
  std::vector<ExprPtr> columns;
  for (const Column& column : query.columns)
    columns.push_back(Expr::Slot(0, column.type, column.modifier));
  COT_TRY(routines.CoerceResult(call, std::move(columns)));
  return {};
}

SqlError InFunctionBody(SqlError error, std::string_view text, const catalog::Function& function,
                        const Definer& definer) {
  error.message = definer.names().WithNames(std::move(error.message));
  error.SetQuery(text);
  error.AddContext(fmt::format("SQL function \"{}\"", function.name()));
  return error;
}

/// The statements of RETURN or BEGIN ATOMIC as texts. RETURN becomes SELECT.
SqlResult<std::vector<std::string>> StandardStatementsOf(const Node* body) {
  std::vector<const Node*> nodes = {body};
  if (body->node_case == COT_NODE(LIST)) {
    const Node* const list = body->list->items[0];
    nodes.clear();
    if (list->node_case == COT_NODE(LIST))
      nodes.assign(list->list->items, list->list->items + list->list->n_items);
  }
  std::vector<std::string> out;
  for (const Node* node : nodes) {
    if (node->node_case == COT_NODE(RETURN_STMT)) {
      COT_TRY(CheckQueryFields(*node->return_stmt->returnval));
      COT_ASSIGN(const std::string text, TextOfExpression(node->return_stmt->returnval));
      out.push_back("SELECT " + text);
      continue;
    }
    if (!IsPlannedStatement(node))
      return Refuse("0A000", "a utility statement is not supported in unquoted SQL function body");
    COT_TRY(CheckQueryFields(*node));
    COT_ASSIGN(out.emplace_back(), TextOfStatement(node));
  }
  return out;
}

/// Such a body is bound now, so it keeps its meaning, and what it names cannot be dropped.
SqlStatus SetStandardBody(Definer& definer, const Node* body, catalog::Function* out) {
  if (HasPolymorphicInput(*out)) {
    return Refuse("42P13",
                  "SQL function with unquoted function body cannot have polymorphic arguments");
  }
  COT_ASSIGN(const std::vector<std::string> texts, StandardStatementsOf(body));
  if (texts.empty() && out->result() != type_oid::kVoid)
    return std::unexpected(InFunctionBody(NoFinalQuery(out->result()), "", *out, definer));
  const auto function = std::make_shared<const catalog::Function>(*out);
  catalog::Relation owner;
  owner.set_schema(out->schema());
  for (const std::string& text : texts) {
    COT_ASSIGN(const Parsed parsed, Parse(text));
    auto bound = definer.Record(owner, text, [&](Binder& binder) {
      return CheckBodyStatement(binder, parsed.statement, function, &text == &texts.back());
    });
    if (!bound)
      return std::unexpected(InFunctionBody(std::move(bound.error()), text, *out, definer));
    catalog::Function::Statement& statement = *out->add_statements();
    statement.set_text(text);
    *statement.mutable_bindings() = std::move(*bound);
  }
  out->set_standard_body(body->node_case == COT_NODE(RETURN_STMT) ? "r" : "a");
  return {};
}

/// Requires: the session sees the function, which may call itself.
Task<SqlStatus> CheckSqlBody(Definer* definer, FunctionPtr function) {
  SessionState& session = definer->session();
  RoutineSettings settings(session.settings);
  COT_CO_TRY(settings.Apply(*function));
  const auto fail = [&](SqlError error, std::string_view text) {
    return std::unexpected(InFunctionBody(std::move(error), text, *function, *definer));
  };
  runtime::Reservation memory(session.memory);
  auto statements = co_await ParseSqlFunction(&session, function, &memory);
  if (!statements) co_return fail(std::move(statements.error()), function->body());
  if (HasPolymorphicInput(*function)) co_return SqlStatus();
  if (statements->empty() && function->result() != type_oid::kVoid)
    co_return fail(NoFinalQuery(function->result()), "");
  for (const SqlFunctionStatement& one : *statements) {
    if (&one != &statements->front()) {
      co_await runtime::Yield(session.database.world().executor());
      COT_CO_TRY(session.CheckRunning());
    }
    Binder binder(session, one.text, {});
    SqlStatus sound =
        CheckBodyStatement(binder, one.parsed.statement, function, &one == &statements->back());
    if (!sound) co_return fail(std::move(sound.error()), one.text);
  }
  co_return SqlStatus();
}

SqlResult<catalog::Function> ReadRoutine(Definer& definer, const PgQuery__CreateFunctionStmt& s) {
  const Nodes name = COT_NODES(&s, funcname);
  catalog::Function out;
  COT_ASSIGN(const Oid schema, SchemaForRoutine(definer, name));
  out.set_name(std::string(LastWord(name)));
  out.set_schema(schema);
  out.set_volatility("v");
  if (s.is_procedure) out.set_kind("p");
  COT_TRY(ReadLanguageAndBody(s, &out));
  COT_TRY(ReadParameters(definer, COT_NODES(&s, parameters), &out));
  COT_TRY(ReadResultType(definer, s, &out));
  CopyTemporaryResult(definer, &out);
  COT_TRY(ReadRoutineOptions(definer, COT_NODES(&s, options), &out));
  COT_TRY(CheckRoutineTypes(out));
  if (s.sql_body != nullptr) COT_TRY(SetStandardBody(definer, s.sql_body, &out));
  return out;
}

}  // namespace

Task<SqlStatus> CreateRoutine(Definer* definer, const Node* statement) {
  const PgQuery__CreateFunctionStmt& s = *statement->create_function_stmt;
  SessionState& session = definer->session();
  definer->SetTag(s.is_procedure ? "CREATE PROCEDURE" : "CREATE FUNCTION");
  COT_CO_ASSIGN(catalog::Function routine, ReadRoutine(*definer, s));
  COT_CO_TRY(StoreRoutine(*definer, s.replace != 0, &routine));
  COT_CO_TRY(NoteTemporaryResult(*definer, s, routine));
  definer->Show();
  const FunctionPtr stored = definer->current().FindFunction(routine.oid());
  const bool checks = session.settings.IsOn("check_function_bodies");
  if (IsPlpgsql(routine)) {
    RoutineSettings settings(session.settings);
    if (checks) COT_CO_TRY(settings.Apply(routine));
    co_return co_await plpgsql::Validate(&session, stored.get());
  }
  if (checks && routine.standard_body().empty()) co_return co_await CheckSqlBody(definer, stored);
  co_return SqlStatus();
}

}  // namespace coterie::sql
