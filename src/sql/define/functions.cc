// Functions of users, whose bodies are one statement of SQL.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/define/definer.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

std::string_view WordIn(const PgQuery__DefElem& option) { return WordOf(option.arg); }

bool IsOn(const PgQuery__DefElem& option) {
  return option.arg != nullptr && option.arg->node_case == COT_NODE(BOOLEAN) &&
         option.arg->boolean->boolval != 0;
}

/// RETURN expression, or BEGIN ATOMIC with one statement.
SqlResult<std::string> BodyOf(const Node* body) {
  if (body->node_case == COT_NODE(RETURN_STMT)) {
    COT_TRY(CheckQueryFields(*body->return_stmt->returnval));
    COT_ASSIGN(const std::string text, TextOfExpression(body->return_stmt->returnval));
    return "SELECT " + text;
  }
  const Nodes outer = COT_NODES(body->list, items);
  const Nodes statements = outer.size() == 1 && outer[0]->node_case == COT_NODE(LIST)
                               ? COT_NODES(outer[0]->list, items)
                               : outer;
  if (statements.size() != 1)
    return Refuse("0A000", "functions of several statements are not supported");
  if (statements[0]->node_case == COT_NODE(RETURN_STMT)) return BodyOf(statements[0]);
  if (statements[0]->node_case == PG_QUERY__NODE__NODE__NOT_SET)
    return Refuse("0A000", "functions without a statement are not supported");
  COT_TRY(CheckQueryFields(*statements[0]));
  return TextOfStatement(statements[0]);
}

SqlStatus ReadOption(const PgQuery__DefElem& option, catalog::Function* out) {
  const std::string_view name = option.defname;
  if (name == "language") {
    const std::string_view language = WordIn(option);
    if (language == "sql" || language == "SQL") return {};
    return Refuse("0A000", fmt::format("functions in language \"{}\" are not supported: write "
                                       "them in sql",
                                       language));
  }
  if (name == "as") {
    const Nodes parts = COT_NODES(option.arg->list, items);
    if (parts.size() > 1) return Refuse("42P13", "only one AS item needed for language \"sql\"");
    out->set_body(std::string(WordOf(parts[0])));
  } else if (name == "volatility") {
    out->set_volatility(std::string(WordIn(option).substr(0, 1)));
  } else if (name == "strict") {
    out->set_strict(IsOn(option));
  } else if (name == "security"
                 ? IsOn(option)
                 : name == "set" || name == "window" || name == "support" || name == "transform") {
    return Refuse("0A000", fmt::format("this option of functions is not supported: {}", name));
  }
  return {};
}

SqlStatus ReadFunctionOptions(const PgQuery__CreateFunctionStmt& s, catalog::Function* out) {
  std::set<std::string_view> given;
  for (const Node* node : COT_NODES(&s, options)) {
    COT_TRY(ReadOption(*node->def_elem, out));
    if (!given.insert(node->def_elem->defname).second)
      return Refuse("42601", "conflicting or redundant options");
  }
  if (given.contains("as") == (s.sql_body != nullptr))
    return Refuse("42P13", "a function needs exactly one body");
  if (s.sql_body == nullptr && !given.contains("language"))
    return Refuse("42P13", "no language specified");
  return {};
}

SqlStatus CheckSignature(const catalog::Function& function) {
  for (const auto* list : {&function.arguments(), &function.columns()}) {
    std::set<std::string_view> names;
    for (const catalog::Argument& one : *list) {
      if (one.name().empty() || names.insert(one.name()).second) continue;
      return Refuse("42P13", fmt::format("parameter name \"{}\" used more than once", one.name()));
    }
  }
  const auto has_default = [](const catalog::Argument& one) { return !one.default_text().empty(); };
  if (std::ranges::is_sorted(function.arguments(), {}, has_default)) return {};
  return Refuse("42P13", "input parameters after one with a default value must also have defaults");
}

/// Whether the calls of `old` that exist can go on with `now`.
SqlStatus CheckReplacement(const catalog::Function& old, const catalog::Function& now) {
  const auto same = [](const catalog::Argument& a, const catalog::Argument& b) {
    return a.type() == b.type() && a.name() == b.name();
  };
  if (old.result() != now.result() || old.set() != now.set() ||
      (old.result() == type_oid::kRecord &&
       !std::ranges::equal(old.columns(), now.columns(), same))) {
    return Refuse("42P13", "cannot change return type of existing function");
  }
  for (int i = 0; i < old.arguments_size(); ++i) {
    const catalog::Argument& was = old.arguments(i);
    if (!was.name().empty() && was.name() != now.arguments(i).name())
      return Refuse("42P13",
                    fmt::format("cannot change name of input parameter \"{}\"", was.name()));
    if (!was.default_text().empty() && now.arguments(i).default_text().empty())
      return Refuse("42P13", "cannot remove parameter defaults from existing function");
  }
  return {};
}

}  // namespace

SqlStatus Definer::CreateFunction(const PgQuery__CreateFunctionStmt& s) {
  tag_ = "CREATE FUNCTION";
  if (s.is_procedure) return Refuse("0A000", "procedures are not supported: write a function");
  if (!session_.database.host.knows_types())
    return Refuse("0A000", "functions are not supported before all nodes are upgraded");
  const Nodes name = COT_NODES(&s, funcname);
  catalog::Function function;
  COT_ASSIGN(const Oid schema,
             session_.CreationSchema(name.size() > 1 ? WordOf(name[name.size() - 2]) : ""));
  function.set_name(std::string(LastWord(name)));
  function.set_schema(schema);
  function.set_volatility("v");
  COT_TRY(ReadFunctionOptions(s, &function));
  if (s.sql_body != nullptr) {
    COT_ASSIGN(std::string body, BodyOf(s.sql_body));
    function.set_body(std::move(body));
  }
  COT_ASSIGN(const std::vector<std::string> statements, SplitStatements(function.body()));
  if (statements.size() != 1)
    return Refuse("0A000", "functions of several statements are not supported");
  COT_ASSIGN(const Parsed body, Parse(function.body()));
  if (body.statement == nullptr)
    return Refuse("0A000", "functions without a statement are not supported");
  COT_TRY(ReadSignature(s, &function));
  COT_TRY(CheckSignature(function));
  COT_TRY(NewBinder().CheckFunction(function));

  const auto same = std::ranges::find_if(catalog_->functions(), [&](const auto& one) {
    return one.second->schema() == schema && one.second->name() == function.name() &&
           std::ranges::equal(one.second->arguments(), function.arguments(), {},
                              &catalog::Argument::type, &catalog::Argument::type);
  });
  if (same == catalog_->functions().end()) {
    function.set_oid(catalog_->NewOid());
    return Store(std::move(function));
  }
  const catalog::Function& old = *same->second;
  if (!s.replace) {
    return Refuse("42723", fmt::format("function \"{}\" already exists with same argument types",
                                       function.name()));
  }
  COT_TRY(CheckReplacement(old, function));
  function.set_oid(old.oid());
  function.set_comment(old.comment());
  return Store(std::move(function));
}

SqlStatus Definer::ReadSignature(const PgQuery__CreateFunctionStmt& s, catalog::Function* out) {
  Binder binder = NewBinder();
  for (const Node* node : COT_NODES(&s, parameters)) {
    const PgQuery__FunctionParameter& parameter = *node->function_parameter;
    const bool comes_out = parameter.mode == PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_OUT ||
                           parameter.mode == PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_TABLE;
    const bool both = parameter.mode == PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_INOUT;
    if (parameter.mode == PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_VARIADIC)
      return Refuse("0A000", "VARIADIC arguments are not supported");
    COT_ASSIGN(const Binder::TypeRef type, binder.FindTypeOf(*parameter.arg_type));
    if (CategoryOf(type.type) == 'P')
      return Refuse("0A000",
                    fmt::format("arguments of type {} are not supported", NameOf(type.type)));
    catalog::Argument argument;
    argument.set_name(parameter.name);
    argument.set_type(type.type);
    if (comes_out || both) *out->add_columns() = argument;
    if (comes_out && parameter.defexpr != nullptr)
      return Refuse("42P13", "only input parameters can have default values");
    if (comes_out) continue;
    if (parameter.defexpr != nullptr) {
      COT_TRY(NewBinder().BindAlone(parameter.defexpr, type.type));
      COT_ASSIGN(std::string text, TextOfExpression(parameter.defexpr));
      argument.set_default_text(std::move(text));
    }
    *out->add_arguments() = std::move(argument);
  }
  if (s.return_type != nullptr) {
    out->set_set(s.return_type->setof != 0);
    PgQuery__TypeName plain = *s.return_type;
    plain.setof = 0;
    // Rows of a table.
    const Nodes words = COT_NODES(&plain, names);
    const TablePtr table = session_.FindTable(
        words.size() > 1 ? WordOf(words[words.size() - 2]) : "", LastWord(words));
    if (table != nullptr && table->stored.row_type() >= kFirstUserOid && out->columns().empty() &&
        plain.n_array_bounds == 0) {
      out->set_result(table->stored.row_type());
      for (const catalog::Column& column : table->stored.columns()) {
        if (column.dropped()) continue;
        catalog::Argument& own = *out->add_columns();
        own.set_name(column.name());
        own.set_type(column.type());
      }
    } else {
      COT_ASSIGN(const Binder::TypeRef type, binder.FindTypeOf(plain));
      out->set_result(type.type);
      const auto& columns = out->columns();
      if (!columns.empty() &&
          type.type != (columns.size() == 1 ? columns[0].type() : Oid{type_oid::kRecord})) {
        return Refuse("42P13", "function result type must match the OUT parameters");
      }
      if (type.type == type_oid::kRecord && out->columns().empty()) {
        return Refuse("0A000",
                      "functions that return records must say of which columns: RETURNS "
                      "TABLE");
      }
    }
  }
  const auto columns = out->columns_size();
  if (out->result() == 0 && columns > 0)
    out->set_result(columns == 1 ? out->columns(0).type() : Oid{type_oid::kRecord});
  if (out->result() == 0) return Refuse("42P13", "function result type must be specified");
  return {};
}

SqlResult<FunctionPtr> Definer::FindFunction(const PgQuery__ObjectWithArgs& named) {
  const Nodes name = COT_NODES(&named, objname);
  std::vector<Oid> types;
  for (const Node* node : COT_NODES(&named, objargs)) {
    COT_ASSIGN(const Binder::TypeRef type, NewBinder().FindTypeOf(*node->type_name));
    types.push_back(type.type);
  }
  std::vector<Oid> schemas = session_.SearchPath();
  if (name.size() > 1) schemas = {catalog_->SchemaOf(WordOf(name[name.size() - 2]))};
  std::vector<FunctionPtr> found;
  for (const auto& [oid, function] : catalog_->functions()) {
    const bool fits = function->name() == LastWord(name) &&
                      std::ranges::find(schemas, function->schema()) != schemas.end() &&
                      (named.args_unspecified || std::ranges::equal(function->arguments(), types,
                                                                    {}, &catalog::Argument::type));
    if (fits) found.push_back(function);
  }
  if (found.size() == 1) return found[0];
  if (found.size() > 1)
    return Refuse("42725", fmt::format("function name \"{}\" is not unique", LastWord(name)));
  std::string shown;
  for (const Oid type : types) shown += (shown.empty() ? "" : ",") + NameOf(type);
  const std::string message =
      named.args_unspecified ? fmt::format("could not find a function named \"{}\"", LastWord(name))
                             : fmt::format("function {}({}) does not exist", LastWord(name), shown);
  return Refuse("42883", message);
}

SqlStatus Definer::DropFunction(const PgQuery__ObjectWithArgs& named, bool missing_ok) {
  const SqlResult<FunctionPtr> found = FindFunction(named);
  if (!found && missing_ok && found.error().state == "42883") {
    session_.Notice("NOTICE", {.state = "00000", .message = found.error().message + ", skipping"});
    return {};
  }
  COT_ASSIGN(const FunctionPtr function, found);
  const auto extension = catalog_->extensions().find(function->extension());
  if (extension == catalog_->extensions().end()) return Forget(function->oid());
  return Refuse("2BP01", fmt::format("cannot drop function {} because extension {} requires it",
                                     function->name(), extension->second.name()));
}

}  // namespace coterie::sql
