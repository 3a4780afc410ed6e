// Calls of functions and aggregates.
#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "sql/bind/cluster_calls.h"
#include "sql/print/printer.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The parameters of a window function that is no aggregate; none: it is something else.
std::vector<Oid> WindowParameterTypes(std::string_view name, Oid result) {
  constexpr std::string_view kNames[] = {"lag",        "lead",      "first_value",
                                         "last_value", "nth_value", "ntile"};
  if (std::ranges::count(kNames, name) == 0) return {};
  return {result, type_oid::kInt4, result};
}

}  // namespace

DefinitionPrinter::ChosenFunction DefinitionPrinter::ChooseFunction(const CallSignature& call,
                                                                    const Expr* bound) const {
  const std::string& name = call.name.back();
  const std::optional<Overload> overload = ChooseOverload(call, names_).value_or(std::nullopt);
  if (bound != nullptr && call.types.size() == 1 && (!overload || overload->types != call.types) &&
      bound->routine == nullptr && names_.PeekType(call.name) == bound->type) {
    return {.is_cast = true};
  }
  if ((!overload || overload->user == nullptr) && call.names.empty()) {
    // The binder has rules of its own for these.
    if (bound != nullptr && bound->session != nullptr && bound->session->name == name)
      return {.types = bound->session->arguments};
    if (bound != nullptr && name == "substring" &&
        bound->call.arguments.size() == call.types.size())
      return {.types = bound->call.arguments};
    if (const auto found = ResolveFunction(name, call.types, call.variadic, &names_)) {
      ChosenFunction out{.types = found->arguments, .is_cast = found->cast};
      if (found->cast) return out;
      const auto declared =
          found->function != nullptr ? found->function->arguments : found->aggregate->arguments;
      if (found->gather_last) out.gathered = call.types.size() + 1 - declared.size();
      for (std::size_t i = 0; i < out.types.size(); ++i) {
        const Oid wanted = declared[std::min(i, declared.size() - 1)];
        const bool is_vector = i < call.types.size() && (call.types[i] == type_oid::kInt2vector ||
                                                         call.types[i] == type_oid::kOidvector);
        if (wanted == type_oid::kAny || (wanted == type_oid::kAnyarray && is_vector))
          out.types[i] = 0;
      }
      return out;
    }
  }
  if (!overload) return {};
  ChosenFunction out{.user = overload->user, .types = overload->types};
  // A default may be what settles a polymorphic type. The arguments then stay as they are.
  if (!SettleTypes(call.types, out.types, type_oid::kVoid, &names_)) out.types = overload->types;
  if (overload->gathers) out.gathered = call.types.size() + 1 - overload->parameters.size();
  return out;
}

std::string DefinitionPrinter::FunctionName(CallSignature call, const FunctionPtr& user) const {
  const std::string name = user != nullptr ? user->name() : call.name.back();
  if (user == nullptr && name.starts_with("_pg_")) return "information_schema." + name;
  if (user == nullptr && !session_.catalog->HasFunctionNamed(name)) return Quoted(name);
  call.name = {name};
  const auto found = ChooseOverload(call, *shown_.names);
  if (found && (*found ? (*found)->user : nullptr) == user) return Quoted(name);
  return Quoted(session_.catalog->SchemaName(user != nullptr ? user->schema() : kPgCatalog)) + "." +
         Quoted(name);
}

std::string DefinitionPrinter::OpenCall(CallSignature call, const ChosenFunction& function,
                                        Terms arguments, std::string_view prefix) {
  for (std::size_t i = 0; i < std::min(arguments.size(), function.types.size()); ++i) {
    // Another overload could take a row constructor that does not say its type.
    const bool needs_label = arguments[i].form == Form::kRow && function.user != nullptr &&
                             (function.gathered > 0 ||
                              session_.catalog->FunctionsNamed(function.user->name()).size() > 1);
    arguments[i] = needs_label ? CastTo(std::move(arguments[i]), {function.types[i]})
                               : Coerced(std::move(arguments[i]), function.types[i]);
  }
  if (function.gathered > 0) {
    const auto last = std::span(arguments).last(function.gathered);
    last[0] = MakeArray({last.begin(), last.end()}, function.types.back());
    arguments.resize(arguments.size() + 1 - function.gathered);
    call.variadic = true;
  }
  call.types = TypesOf(arguments);
  Name texts;
  const std::size_t positional = arguments.size() - call.names.size();
  for (std::size_t i = 0; i < arguments.size(); ++i)
    texts.push_back((i < positional ? "" : Quoted(call.names[i - positional]) + " => ") +
                    arguments[i].text);
  if (call.variadic) texts.back().insert(0, "VARIADIC ");
  return fmt::format("{}({}{}", FunctionName(std::move(call), function.user), prefix,
                     Listed(texts));
}

DefinitionPrinter::Term DefinitionPrinter::MakeFieldCall(const std::string& name, Term argument) {
  const CallSignature call{.name = {name}, .types = {argument.type}};
  const ChosenFunction function = ChooseFunction(call, nullptr);
  const Oid result =
      function.user != nullptr
          ? function.user->result()
          : ResolveFunction(name, call.types, false, &names_).value_or(FunctionCall{}).result;
  return {.text = OpenCall(call, function, {std::move(argument)}) + ")",
          .form = Form::kCall,
          .type = result};
}

DefinitionPrinter::Term DefinitionPrinter::PrintClusterCall(const CallSignature& call,
                                                            const SessionFunction& function,
                                                            Terms arguments) {
  const auto positions = PlaceClusterArguments(call, function);
  Name texts;
  const std::size_t positional = arguments.size() - call.names.size();
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const Oid type = positions ? function.arguments[(*positions)[i]] : 0;
    const Term argument =
        type == 0 ? Settled(std::move(arguments[i])) : Coerced(std::move(arguments[i]), type);
    texts.push_back((i < positional ? "" : Quoted(call.names[i - positional]) + " => ") +
                    argument.text);
  }
  return {.text = fmt::format("{}({})", function.name, Listed(texts)), .form = Form::kCall};
}

DefinitionPrinter::Term DefinitionPrinter::PrintCall(const Node* node) {
  const PgQuery__FuncCall& call = *node->func_call;
  CallSignature signature{.name = NameOf(COT_NODES(&call, funcname)),
                          .variadic = call.func_variadic != 0};
  Terms arguments;
  for (const Node* one : COT_NODES(&call, args)) {
    const bool is_named = one->node_case == COT_NODE(NAMED_ARG_EXPR);
    if (is_named) signature.names.emplace_back(one->named_arg_expr->name);
    arguments.push_back(Print(is_named ? one->named_arg_expr->arg : one));
  }
  signature.types = TypesOf(arguments);
  const std::string& name = signature.name.back();
  const Expr& bound = Bound(node);
  if (failed_) return {};
  if (const SessionFunction* const of_cluster = ChooseClusterFunction(signature, names_))
    return PrintClusterCall(signature, *of_cluster, std::move(arguments));
  ChosenFunction function = ChooseFunction(signature, &bound);
  if (function.is_cast) return CastTo(std::move(arguments[0]), {bound.type});
  if (function.types.empty() && call.over != nullptr)
    function.types = WindowParameterTypes(name, bound.type);
  if (function.types.empty() && arguments.size() == 1 && FindField(arguments[0], name))
    return SelectField(std::move(arguments[0]), name);
  std::string text;
  if (call.funcformat == PG_QUERY__COERCION_FORM__COERCE_SQL_SYNTAX)
    text = KeywordSyntax(name, function, arguments);
  if (!text.empty()) return {.text = std::move(text), .form = Form::kCall};
  if (call.agg_within_group) {
    text = OpenOrderedSet(call, std::move(arguments), bound.type);
  } else {
    const std::string order = PrintAggregateOrder(call, function, arguments);
    text = OpenCall(signature, function, std::move(arguments),
                    call.agg_star       ? "*"
                    : call.agg_distinct ? "DISTINCT "
                                        : "");
    text += order;
  }
  if (call.agg_filter != nullptr)
    text += ") FILTER (WHERE " + Typed(Print(call.agg_filter), type_oid::kBool).text;
  text += ")";
  if (call.over != nullptr) text += " OVER " + PrintOver(*call.over);
  return {.text = std::move(text), .form = Form::kCall};
}

std::string DefinitionPrinter::PrintAggregateOrder(const PgQuery__FuncCall& call,
                                                   const ChosenFunction& function,
                                                   const Terms& arguments) {
  std::string out;
  for (const Node* sort : COT_NODES(&call, agg_order)) {
    Term key = Settled(Print(sort->sort_by->node));
    // A key that is also an argument has the argument's cast, where that keeps the order. With
    // DISTINCT, the two must be written alike.
    const auto at = static_cast<std::size_t>(std::ranges::find(arguments, key.text, &Term::text) -
                                             arguments.begin());
    if (at < std::min(arguments.size(), function.types.size()) &&
        (call.agg_distinct || key.type == type_oid::kVarchar))
      key = Coerced(std::move(key), function.types[at]);
    out += (out.empty() ? " ORDER BY " : ", ") + KeyText(key) + DirectionOf(*sort->sort_by);
  }
  return out;
}

std::string DefinitionPrinter::OpenOrderedSet(const PgQuery__FuncCall& call, Terms direct,
                                              Oid result) {
  const std::string_view name = LastWord(COT_NODES(&call, funcname));
  Name arguments, keys;
  for (std::size_t i = 0; i < call.n_agg_order; ++i) {
    const PgQuery__SortBy& sort = *call.agg_order[i]->sort_by;
    Term key = Print(sort.node);
    if (name.starts_with("percentile_")) {
      const bool several = ElementOf(BaseOf(direct[i].type)) != 0;
      arguments.push_back(
          Coerced(std::move(direct[i]), several ? type_oid::kFloat8Array : type_oid::kFloat8).text);
      key = Coerced(std::move(key), several ? ElementOf(result) : result);
    } else if (i < direct.size()) {
      const Oid common = CommonTypeOf(std::vector{key.type, direct[i].type});
      arguments.push_back(Coerced(std::move(direct[i]), common).text);
      key = Coerced(std::move(key), common);
    }
    keys.push_back(KeyText(Settled(std::move(key))) + DirectionOf(sort));
  }
  return fmt::format("{}({}) WITHIN GROUP (ORDER BY {}", name, Listed(arguments), Listed(keys));
}

std::string DefinitionPrinter::KeywordSyntax(std::string_view name, const ChosenFunction& function,
                                             Terms arguments) {
  const auto literal = [&](std::size_t at) -> std::string {
    return at < arguments.size() && arguments[at].literal != nullptr ? arguments[at].literal : "";
  };
  const std::string field = literal(0), normal_form = literal(1);
  for (std::size_t i = 0; i < std::min(arguments.size(), function.types.size()); ++i)
    arguments[i] = Typed(std::move(arguments[i]), function.types[i]);
  // An argument behind its keyword; "": the call has none at that position.
  const auto at = [&](std::size_t position, const char* keyword = "") {
    return position < arguments.size() ? keyword + arguments[position].text : "";
  };
  if (name == "timezone")
    return fmt::format("({} AT TIME ZONE {})", Operand(arguments[1]), Operand(arguments[0]));
  if (name == "overlaps")
    return fmt::format("(({}, {}) OVERLAPS ({}, {}))", at(0), at(1), at(2), at(3));
  if (name == "extract") {
    const bool is_word = !field.empty() && std::ranges::all_of(field, [](unsigned char c) {
      return std::isalpha(c) != 0 || c == '_';
    });
    return fmt::format("EXTRACT({} FROM {})", is_word ? field : arguments[0].word, at(1));
  }
  if (name == "is_normalized")
    return fmt::format("({} IS {}NORMALIZED)", Operand(arguments[0]),
                       normal_form.empty() ? "" : normal_form + " ");
  if (name == "normalize")
    return "NORMALIZE(" + at(0) + (normal_form.empty() ? "" : ", ") + normal_form + ")";
  if (name == "pg_collation_for") return "COLLATION FOR (" + at(0) + ")";
  if (name == "overlay")
    return "OVERLAY(" + at(0) + at(1, " PLACING ") + at(2, " FROM ") + at(3, " FOR ") + ")";
  if (name == "position") return fmt::format("POSITION(({}) IN ({}))", at(1), at(0));
  if (name == "substring" && function.types.size() > 1 && function.types[1] == type_oid::kInt4)
    return "SUBSTRING(" + at(0) + at(1, " FROM ") + at(2, " FOR ") + ")";
  if (name == "substring" && arguments.size() == 3)
    return "SUBSTRING(" + at(0) + at(1, " SIMILAR ") + at(2, " ESCAPE ") + ")";
  if (!name.ends_with("trim")) return "";
  return fmt::format("TRIM({}{} FROM {})",
                     name == "btrim"   ? "BOTH"
                     : name == "ltrim" ? "LEADING"
                                       : "TRAILING",
                     at(1, " "), at(0));
}

}  // namespace coterie::sql
