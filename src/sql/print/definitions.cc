#include "sql/print/definitions.h"

#include <fmt/format.h>

#include <functional>
#include <optional>
#include <utility>

#include "sql/bind/argument_variables.h"
#include "sql/bind/trigger_binder.h"
#include "sql/bind/type_binders.h"
#include "sql/catalog/building.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/inferred_bindings.h"
#include "sql/guard.h"
#include "sql/parse/fields.h"
#include "sql/print/printer.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

struct PrintJob {
  const std::string& text;
  const catalog::Bindings* bindings;  ///< null: names are resolved along search_path
  PrintStyle style{};
  /// Null: `bind` parses the text itself, and gives its tree to the trace.
  SqlResult<Parsed> (*parse)(const std::string& text) = nullptr;
  std::function<bool(Binder& binder, const Node* root)> bind;
  std::function<std::string(DefinitionPrinter& printer)> print;
};

std::optional<std::string> TryPrintJob(const PrintJob& job, SessionState& session) {
  // Each new context would move the time of the running statement.
  const ScopedAssign time(session.statement_time, session.statement_time);
  const BindingScope along_path(session, nullptr);
  const std::shared_ptr<const Context> shown = session.MakeContext();
  const BindingScope scope(session, job.bindings);
  BindTrace trace;
  if (job.parse != nullptr) {
    trace.tree = job.parse(job.text).value_or(Parsed());
    if (trace.tree.statement == nullptr) return std::nullopt;
  }
  const ScopedAssign tracing(session.bind_trace, &trace);
  std::optional<std::string> out;
  const SqlStatus contained = Contain([&] {
    Binder binder(session, job.text, {});
    if (!job.bind(binder, trace.tree.statement)) return;
    DefinitionPrinter printer(session, trace, *shown, job.style);
    out = printer.Finish(job.print(printer));
  });
  return contained ? out : std::nullopt;
}

std::string PrintedOrStored(std::optional<std::string> printed, const std::string& stored,
                            SessionState& session) {
  if (printed) return std::move(*printed);
  session.Notice(
      "WARNING",
      {.state = "01000",
       .message =
           "a definition is shown as it was written, and its names may now mean other objects",
       .detail = stored});
  return stored;
}

std::string RunPrintJob(const PrintJob& job, SessionState& session) {
  return job.text.empty() ? "" : PrintedOrStored(TryPrintJob(job, session), job.text, session);
}

template <class Definition>
catalog::Bindings BindingsToPrint(const Definition& definition, const std::string& text, Oid schema,
                                  const SessionState& session) {
  if (definition.has_bindings() || text.empty()) return definition.bindings();
  const CatalogNames names(session.catalog, session.SearchPath());
  catalog::Bindings out = InferBindings(text, schema, *session.catalog, names);
  AddPossibleOverloads(ParseExpression(text).value_or(Parsed()).statement, schema, names, &out);
  return out;
}

/// Of an inline view, or a view from before format version 10.
catalog::Bindings InferredViewBindings(const Table& view, const SessionState& session) {
  const Catalog& catalog = *session.catalog;
  // An inline view has the path and the default settings of its own session (views/query.cc).
  const TablePtr source = catalog.Find(view.stored.source());
  std::vector<Oid> path = session.SearchPath();
  if (source != nullptr) {
    path = {kPgCatalog, source->stored.schema(), kPublic};
    for (const auto& [oid, extension] : catalog.extensions()) path.push_back(extension.schema());
  }
  const CatalogNames names(session.catalog, std::move(path));
  catalog::Bindings out = QueryBindings(view, catalog, names);
  AddPossibleOverloads(Parse(view.stored.query()).value_or(Parsed()).statement,
                       view.stored.schema(), names, &out);
  if (source == nullptr) return out;
  const TextStyle style;
  out.set_time_zone(std::string(style.time_zone));
  out.set_date_style(std::string(style.date_style));
  out.set_interval_style(std::string(style.interval_style));
  return out;
}

std::optional<std::string> TryPrintQuery(const Table& view, SessionState& session,
                                         PrintStyle style) {
  if (!view.stored.has_bindings()) {
    catalog::Relation bound = view.stored;
    *bound.mutable_bindings() = InferredViewBindings(view, session);
    return TryPrintQuery(Table(std::move(bound)), session, style);
  }
  return TryPrintJob(
      {.text = view.stored.query(),
       .bindings = &view.stored.bindings(),
       .style = style,
       .bind = [&](Binder& binder, const Node*) { return binder.BindView(view).has_value(); },
       .print = [&](DefinitionPrinter& printer) { return printer.ViewQuery(view); }},
      session);
}

/// `type` 0: the expression has its own.
std::string ShownOverRow(const TablePtr& table, const std::string& text, Oid type,
                         const catalog::Bindings& bound, SessionState& session, PrintStyle style) {
  return RunPrintJob(
      {.text = text,
       .bindings = &bound,
       .style = style,
       .bind = [&](Binder& binder,
                   const Node*) { return binder.BindOver(table, text, type).has_value(); },
       .print =
           [&](DefinitionPrinter& printer) {
             printer.AddTable(table, table->name());
             return printer.Expression({type});
           }},
      session);
}

/// An expression without columns, which is assigned to `type`.
std::string ShownAssignedValue(const std::string& text, TypeRef type,
                               const catalog::Bindings& bound, SessionState& session,
                               PrintStyle style) {
  return RunPrintJob(
      {.text = text,
       .bindings = &bound,
       .style = style,
       .parse = ParseExpression,
       .bind = [](Binder& binder,
                  const Node* root) { return binder.BindAlone(root, 0).has_value(); },
       .print = [&](DefinitionPrinter& printer) { return printer.Expression(type); }},
      session);
}

/// Requires: the arguments outlive the job.
PrintJob PolicyPrintJob(const TablePtr& table, const catalog::PolicyExpression& expression) {
  return {
      .text = expression.text(),
      .bindings = BindingsOf(expression),
      .bind =
          [&](Binder& binder, const Node*) {
            // Without bindings, it takes the ids of its table's columns itself.
            catalog::PolicyExpression unbound = expression;
            unbound.clear_bindings();
            return binder.BindPolicy(table, unbound, 0).has_value();
          },
      .print =
          [&](DefinitionPrinter& printer) {
            for (RangeColumn& column : printer.AddTable(table, expression.table_name()).columns) {
              const int at = table->ColumnOf(column.actual);
              column.written =
                  at < expression.column_names_size() ? expression.column_names(at) : "";
            }
            return printer.Expression({type_oid::kBool});
          }};
}

std::optional<std::string> PrettyExpression(const std::string& text, const TablePtr& table,
                                            SessionState& session) {
  constexpr PrintStyle kPretty{.pretty = true};
  std::optional<std::string> out =
      TryPrintJob({.text = text,
                   .bindings = nullptr,
                   .style = kPretty,
                   .parse = table == nullptr ? ParseExpression : nullptr,
                   .bind =
                       [&](Binder& binder, const Node* root) {
                         return (table == nullptr ? binder.BindExpression(root)
                                                  : binder.BindOver(table, text, 0))
                             .has_value();
                       },
                   .print =
                       [&](DefinitionPrinter& printer) {
                         if (table != nullptr) printer.AddTable(table, table->name());
                         return printer.Expression({});
                       }},
                  session);
  if (out || table == nullptr) return out;
  // Only a policy may have a subquery.
  catalog::PolicyExpression policy;
  policy.set_text(text);
  policy.set_table_name(table->name());
  for (const catalog::Column& column : table->stored.columns())
    policy.add_column_names(column.name());
  PrintJob job = PolicyPrintJob(table, policy);
  job.style = kPretty;
  return TryPrintJob(job, session);
}

}  // namespace

std::string ShownQuery(const Table& view, SessionState& session, PrintStyle style) {
  // A built-in view has no stored columns, and nothing that it names can change.
  if (view.oid() < kFirstUserOid) return " " + view.stored.query();
  return PrintedOrStored(TryPrintQuery(view, session, style), view.stored.query(), session);
}

bool IsPrintable(const Table& view, SessionState& session) {
  return TryPrintQuery(view, session, {}).has_value();
}

std::string ShownDefault(const TablePtr& table, const catalog::Column& column,
                         SessionState& session) {
  if (IsSerial(*session.catalog, column)) {
    const CatalogNames names(session.catalog, session.SearchPath());
    return fmt::format("nextval({}::regclass)",
                       QuoteLiteral(names.NameOf(type_oid::kRegclass, column.sequence())));
  }
  const std::string& text = column.default_text();
  const catalog::Bindings bound = BindingsToPrint(column, text, table->stored.schema(), session);
  if (column.generated()) return ShownOverRow(table, text, column.type(), bound, session, {});
  return ShownAssignedValue(text, {column.type(), column.modifier()}, bound, session, {});
}

std::string ShownDefault(const catalog::Domain& domain, SessionState& session) {
  return ShownAssignedValue(domain.default_text(), {domain.base(), domain.modifier()},
                            domain.bindings(), session, {});
}

std::string ShownCheck(const TablePtr& table, const catalog::Check& check, SessionState& session,
                       PrintStyle style) {
  const std::string& text = check.expression();
  return ShownOverRow(table, text, type_oid::kBool,
                      BindingsToPrint(check, text, table->stored.schema(), session), session,
                      style);
}

std::string ShownCheck(const catalog::Domain& domain, const catalog::Check& check,
                       SessionState& session, PrintStyle style) {
  const TypeRef base{.type = domain.base(), .modifier = domain.modifier()};
  return RunPrintJob(
      {.text = check.expression(),
       .bindings = &check.bindings(),
       .style = style,
       .bind =
           [&](Binder& binder, const Node*) {
             return DomainBinder(binder).BindCondition(check.expression(), base).has_value();
           },
       .print = [](DefinitionPrinter& printer) { return printer.Expression({type_oid::kBool}); }},
      session);
}

std::string ShownPolicy(const TablePtr& table, const catalog::PolicyExpression& expression,
                        SessionState& session) {
  return RunPrintJob(PolicyPrintJob(table, expression), session);
}

std::string ShownCondition(const TablePtr& table, const catalog::Trigger& trigger,
                           SessionState& session, PrintStyle style) {
  const catalog::Bindings bound = TriggerBinder::ConditionBindings(*table, trigger);
  return RunPrintJob({.text = trigger.condition(),
                      .bindings = &bound,
                      .style = style,
                      .parse = ParseExpression,
                      .bind =
                          [&](Binder& binder, const Node* root) {
                            return TriggerBinder::BindWhen(binder, table, root).has_value();
                          },
                      .print =
                          [&](DefinitionPrinter& printer) {
                            printer.AddTable(table, "old", /*is_alias=*/true);
                            printer.AddTable(table, "new", /*is_alias=*/true);
                            return printer.Expression({type_oid::kBool});
                          }},
                     session);
}

catalog::Index ShownIndex(const TablePtr& table, catalog::Index index, SessionState& session,
                          PrintStyle style) {
  const auto shown = [&](const std::string& text, Oid type) {
    if (text.empty()) return text;
    return ShownOverRow(table, text, type,
                        BindingsToPrint(index, text, table->stored.schema(), session), session,
                        style);
  };
  index.set_predicate(shown(PredicateOf(index), type_oid::kBool));
  for (catalog::IndexPart& part : *index.mutable_parts())
    part.set_expression(shown(part.expression(), 0));
  return index;
}

catalog::PartitionKey ShownPartitionKey(const Table& table, SessionState& session) {
  catalog::PartitionKey key = table.stored.partition_key();
  for (catalog::IndexPart& part : *key.mutable_parts()) {
    if (part.column() != 0) continue;
    part.set_expression(ShownOverRow(std::make_shared<const Table>(table.stored), part.expression(),
                                     0, key.bindings(), session, {}));
  }
  return key;
}

catalog::Function ShownFunction(catalog::Function function, SessionState& session) {
  std::vector<Oid> types;
  for (catalog::Argument& input : *function.mutable_arguments()) {
    types.push_back(input.type());
    const std::string& text = input.default_text();
    if (text.empty()) continue;
    input.set_default_text(ShownAssignedValue(
        text, {input.type()}, BindingsToPrint(input, text, function.schema(), session), session,
        {.lines = false}));
  }
  const bool returns = function.standard_body() == "r";
  for (catalog::Function::Statement& statement : *function.mutable_statements()) {
    ArgumentVariables variables(function, ArgumentVariables::Parameters(types));
    std::string text = RunPrintJob(
        {.text = statement.text(),
         .bindings = &statement.bindings(),
         .style = {.lines = !returns},
         .parse = Parse,
         .bind =
             [&](Binder& binder, const Node* root) {
               binder.SetVariables(&variables);
               return binder.BindStatement(root).has_value();
             },
         .print = [&](DefinitionPrinter& printer) { return printer.BodyStatement(function); }},
        session);
    if (returns && text == statement.text()) text.erase(0, text.find(' ') + 1);  // SELECT
    statement.set_text(std::move(text));
  }
  return function;
}

std::string PrettyExpressions(const std::string& text, const TablePtr& table,
                              SessionState& session) {
  const SqlResult<Parsed> list = Parse("SELECT " + text);
  if (!list || list->statement->node_case != COT_NODE(SELECT_STMT) ||
      !CheckQueryFields(*list->statement))
    return text;
  std::string out;
  for (const Node* target : COT_NODES(list->statement->select_stmt, target_list)) {
    const SqlResult<std::string> one = TextOfExpression(target->res_target->val);
    if (!one) return text;
    // The check of a domain cannot be bound here, because the type of VALUE is not known.
    out += (out.empty() ? "" : ", ") + PrettyExpression(*one, table, session).value_or(*one);
  }
  return out.empty() ? text : out;
}

}  // namespace coterie::sql
