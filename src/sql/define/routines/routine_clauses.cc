#include "sql/define/routines/routine_clauses.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/feature.h"
#include "sql/bind/routine_binder.h"
#include "sql/define/definer.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/state/rights.h"
#include "sql/state/routine_settings.h"
#include "sql/state/stored_settings.h"
#include "sql/types/coercion.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/ranges/range_types.h"
#include "sql/types/reals.h"

namespace coterie::sql {

namespace {

std::unexpected<SqlError> InvalidRoutine(std::string message) {
  return Refuse("42P13", std::move(message));
}

std::string ModeOfParameter(PgQuery__FunctionParameterMode mode) {
  switch (mode) {
    case PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_OUT:
      return "o";
    case PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_INOUT:
      return "b";
    case PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_VARIADIC:
      return "v";
    case PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_TABLE:
      return "t";
    default:
      return "i";
  }
}

/// Whether a parameter may follow those that the routine has.
SqlStatus CheckNextParameter(const catalog::Argument& next, bool has_default,
                             const catalog::Function& routine) {
  const bool procedure = KindOf(routine) == RoutineKind::kProcedure;
  if (IsVariadic(routine) && IsInput(next))
    return InvalidRoutine("VARIADIC parameter must be the last input parameter");
  if (IsVariadic(routine) && procedure)
    return InvalidRoutine("VARIADIC parameter must be the last parameter");
  if (next.mode() == "v" && GatheredType(next.type()) == 0)
    return InvalidRoutine("VARIADIC parameter must be an array");
  for (const catalog::Argument& earlier : routine.parameters()) {
    const bool apart = IsInput(earlier) != IsInput(next) && IsOutput(earlier) != IsOutput(next);
    if (!next.name().empty() && earlier.name() == next.name() && !apart)
      return InvalidRoutine(fmt::format("parameter name \"{}\" used more than once", next.name()));
  }
  if (has_default && !IsInput(next))
    return InvalidRoutine("only input parameters can have default values");
  if (has_default || routine.arguments().empty() ||
      routine.arguments().rbegin()->default_text().empty()) {
    return {};
  }
  if (IsInput(next))
    return InvalidRoutine(
        "input parameters after one with a default value must also have defaults");
  if (!procedure) return {};
  return InvalidRoutine("procedure OUT parameters cannot appear after one with a default value");
}

SqlStatus SetParameterDefault(Definer& definer, const Node* expression, Oid schema,
                              catalog::Argument* input) {
  COT_TRY(CheckQueryFields(*expression));
  Binder binder = definer.NewBinder();
  COT_TRY(RoutineBinder(binder).BindParameterDefault(expression, input->type()));
  COT_ASSIGN(*input->mutable_default_text(), TextOfExpression(expression));
  COT_ASSIGN(const Parsed parsed, ParseExpression(input->default_text()));
  catalog::Relation owner;
  owner.set_schema(schema);
  const auto bind = [&](Binder& recorder) -> SqlStatus {
    COT_TRY(RoutineBinder(recorder).BindParameterDefault(parsed.statement, input->type()));
    return {};
  };
  COT_ASSIGN(*input->mutable_bindings(), definer.Record(owner, input->default_text(), bind));
  return {};
}

/// 1: anyelement and its like; 2: anycompatible and its like; 0: neither.
int PolymorphicFamilyOf(Oid type) {
  using namespace type_oid;
  if (type == kAnycompatible || type == kAnycompatiblearray || type == kAnycompatiblenonarray ||
      type == kAnycompatiblerange || type == kAnycompatiblemultirange) {
    return 2;
  }
  return IsPolymorphic(type) ? 1 : 0;
}

bool IsOptionOn(const PgQuery__DefElem& option) {
  return option.arg != nullptr && option.arg->node_case == COT_NODE(BOOLEAN) &&
         option.arg->boolean->boolval != 0;
}

SqlResult<float> PositiveNumberOf(const PgQuery__DefElem& option, std::string_view keyword) {
  COT_ASSIGN(const std::string text, AttributeText(option));
  COT_ASSIGN(const double value, RealFromText(text, /*single=*/true));
  if (value > 0) return static_cast<float>(value);
  return Refuse("22023", fmt::format("{} must be positive", keyword));
}

SqlStatus ChangeRoutineSetting(SessionState& session, const PgQuery__VariableSetStmt& set,
                               catalog::Function* routine) {
  auto& all = *routine->mutable_settings();
  if (set.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_RESET_ALL) {
    all.Clear();
    return {};
  }
  if (set.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_MULTI)
    return Refuse("0A000", fmt::format("SET {} is not supported in a function", set.name));
  const SettingInfo* const info = FindSetting(set.name);
  std::string name(info == nullptr ? set.name : info->name);
  const auto known = std::ranges::find(all, name, &catalog::Function::Setting::name);
  if (set.kind != PG_QUERY__VARIABLE_SET_KIND__VAR_SET_VALUE &&
      set.kind != PG_QUERY__VARIABLE_SET_KIND__VAR_SET_CURRENT) {
    if (known != all.end()) all.erase(known);
    return {};
  }
  std::string value = session.settings.Get(name);
  if (set.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_VALUE) {
    COT_ASSIGN(value, ValueOfSet(name, COT_NODES(&set, args)));
  }
  COT_TRY(Settings(session.settings).Set(name, value));
  catalog::Function::Setting& setting = known != all.end() ? *known : *all.Add();
  setting.set_name(std::move(name));
  setting.set_value(std::move(value));
  return {};
}

SqlStatus ReadRoutineOption(Definer& definer, const PgQuery__DefElem& option,
                            catalog::Function* routine) {
  const std::string_view name = option.defname;
  if (name == "as" || name == "language") return {};
  if (name == "set")
    return ChangeRoutineSetting(definer.session(), *option.arg->variable_set_stmt, routine);
  if (name == "security") {
    routine->set_security_definer(IsOptionOn(option));
    return {};
  }
  if (KindOf(*routine) == RoutineKind::kProcedure && name != "transform")
    return InvalidRoutine("invalid attribute in procedure definition");
  if (name == "volatility") {
    routine->set_volatility(std::string(WordOf(option.arg).substr(0, 1)));
  } else if (name == "strict") {
    routine->set_strict(IsOptionOn(option));
  } else if (name == "leakproof") {
    if (IsOptionOn(option) && !CheckMayDefine(definer.session()))
      return Refuse("42501", "only superuser can define a leakproof function");
    routine->set_leakproof(IsOptionOn(option));
  } else if (name == "cost") {
    COT_ASSIGN(const float cost, PositiveNumberOf(option, "COST"));
    routine->set_cost(cost);
  } else if (name == "rows") {
    COT_ASSIGN(const float rows, PositiveNumberOf(option, "ROWS"));
    if (routine->set()) routine->set_rows(rows);
  } else if (name == "parallel") {
    return SetParallel(WordOf(option.arg), routine);
  } else {
    return Refuse("0A000", fmt::format("the option {} of functions is not supported", name));
  }
  return {};
}

/// Whether the calls of `old` that exist can go on with `now`.
SqlStatus CheckReplacement(const catalog::Function& old, const catalog::Function& now) {
  if (KindOf(old) != KindOf(now)) {
    const RoutineKind kind = KindOf(old);
    return std::unexpected(SqlError{
        .state = "42809",
        .message = "cannot change routine kind",
        .detail = fmt::format("\"{}\" is {}.", old.name(),
                              kind == RoutineKind::kFunction    ? "a function"
                              : kind == RoutineKind::kProcedure ? "a procedure"
                                                                : "an aggregate function")});
  }
  const auto same = [](const catalog::Argument& a, const catalog::Argument& b) {
    return a.type() == b.type() && a.name() == b.name();
  };
  if (old.result() != now.result() && KindOf(old) == RoutineKind::kProcedure)
    return InvalidRoutine("cannot change whether a procedure has output parameters");
  if (old.result() != now.result() || old.set() != now.set() ||
      (old.result() == type_oid::kRecord &&
       !std::ranges::equal(old.columns(), now.columns(), same))) {
    return InvalidRoutine("cannot change return type of existing function");
  }
  for (int i = 0; i < old.arguments_size(); ++i) {
    const catalog::Argument& was = old.arguments(i);
    if (!was.name().empty() && was.name() != now.arguments(i).name())
      return InvalidRoutine(
          fmt::format("cannot change name of input parameter \"{}\"", was.name()));
    if (!was.default_text().empty() && now.arguments(i).default_text().empty())
      return InvalidRoutine("cannot remove parameter defaults from existing function");
  }
  return {};
}

}  // namespace

SqlStatus CheckDetermined(Oid result, const catalog::Function& routine, std::string_view what) {
  const int family = PolymorphicFamilyOf(result);
  const auto tells = [&](const catalog::Argument& input) {
    return PolymorphicFamilyOf(input.type()) == family &&
           (!IsPolymorphicRange(result) || IsPolymorphicRange(input.type()));
  };
  if (family == 0 || std::ranges::any_of(routine.arguments(), tells)) return {};
  return std::unexpected(SqlError{
      .state = "42P13",
      .message = fmt::format("cannot determine {} data type", what),
      .detail = fmt::format("A result of type {} requires at least one input of its family of "
                            "polymorphic types.",
                            FormatType(result, -1))});
}

SqlStatus ReadParameters(Definer& definer, Nodes parameters, catalog::Function* routine) {
  if (parameters.size() > kRoutineParametersMax + kColumnsMax)
    return Refuse("54011", fmt::format("functions can return at most {} columns", kColumnsMax));
  for (const Node* node : parameters) {
    const PgQuery__FunctionParameter& written = *node->function_parameter;
    if (written.arg_type->setof) return InvalidRoutine("functions cannot accept set arguments");
    COT_ASSIGN(const TypeRef type, definer.NewBinder().FindTypeOf(*written.arg_type));
    catalog::Argument parameter;
    parameter.set_name(written.name);
    parameter.set_type(type.type);
    catalog::Argument plain = parameter;
    parameter.set_mode(ModeOfParameter(written.mode));
    COT_TRY(CheckNextParameter(parameter, written.defexpr != nullptr, *routine));
    if (IsOutput(parameter)) *routine->add_columns() = plain;
    if (written.defexpr != nullptr)
      COT_TRY(SetParameterDefault(definer, written.defexpr, routine->schema(), &plain));
    if (IsInput(parameter)) *routine->add_arguments() = std::move(plain);
    *routine->add_parameters() = std::move(parameter);
  }
  if (std::cmp_less_equal(routine->arguments_size(), kRoutineParametersMax)) return {};
  return Refuse("54023",
                fmt::format("functions cannot have more than {} arguments", kRoutineParametersMax));
}

SqlStatus SetParallel(std::string_view word, catalog::Function* routine) {
  if (word != "safe" && word != "restricted" && word != "unsafe")
    return Refuse("42601", "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE");
  routine->set_parallel(word == "unsafe" ? "" : std::string(word.substr(0, 1)));
  return {};
}

SqlStatus ReadRoutineOptions(Definer& definer, Nodes options, catalog::Function* routine) {
  std::set<std::string_view> given;
  for (const Node* node : options) {
    const std::string_view name = node->def_elem->defname;
    if (!given.insert(name).second && name != "set")
      return Refuse("42601", "conflicting or redundant options");
    COT_TRY(ReadRoutineOption(definer, *node->def_elem, routine));
  }
  return {};
}

SqlStatus StoreRoutine(Definer& definer, bool replace, catalog::Function* routine) {
  const FunctionPtr old = FindSameSignature(definer.current(), *routine);
  if (old == nullptr) {
    routine->set_oid(definer.current().NewOid());
    return definer.Store(*routine);
  }
  if (!replace) {
    return Refuse("42723", fmt::format("function \"{}\" already exists with same argument types",
                                       routine->name()));
  }
  if (IsExtensionMember(old->oid()) || IsConstructor(*old))
    return Refuse("0A000", fmt::format("replacing the function {} is not supported", old->name()));
  COT_TRY(CheckReplacement(*old, *routine));
  routine->set_oid(old->oid());
  routine->set_comment(old->comment());
  return definer.Store(*routine);
}

SqlResult<std::string> AttributeText(const PgQuery__DefElem& attribute) {
  const Node* const value = attribute.arg;
  switch (value == nullptr ? PG_QUERY__NODE__NODE__NOT_SET : value->node_case) {
    case COT_NODE(INTEGER):
      return std::to_string(value->integer->ival);
    case COT_NODE(FLOAT):
      return std::string(value->float_->fval);
    case COT_NODE(BOOLEAN):
      return std::string(value->boolean->boolval ? "true" : "false");
    default:
      COT_ASSIGN(const Nodes name, AttributeName(attribute));
      return std::string(LastWord(name));
  }
}

SqlResult<Nodes> AttributeName(const PgQuery__DefElem& attribute) {
  const Node* const value = attribute.arg;
  if (value == nullptr)
    return Refuse("42601", fmt::format("{} requires a parameter", attribute.defname));
  if (value->node_case == COT_NODE(TYPE_NAME)) return COT_NODES(value->type_name, names);
  if (value->node_case == COT_NODE(LIST)) return COT_NODES(value->list, items);
  if (value->node_case == COT_NODE(STRING)) return Nodes(&attribute.arg, 1);
  return Refuse("42601", fmt::format("argument of {} must be a name", attribute.defname));
}

SqlResult<Oid> AttributeType(Definer& definer, const PgQuery__DefElem& attribute) {
  COT_ASSIGN(const Nodes words, AttributeName(attribute));
  std::vector<Node*> names(words.begin(), words.end());
  PgQuery__TypeName name = PG_QUERY__TYPE_NAME__INIT;
  name.n_names = names.size();
  name.names = names.data();
  name.location = attribute.location;
  if (attribute.arg->node_case == COT_NODE(TYPE_NAME)) name = *attribute.arg->type_name;
  if (name.setof)
    return InvalidRoutine(fmt::format("SETOF type not allowed for {}", attribute.defname));
  COT_ASSIGN(const TypeRef type, definer.NewBinder().FindTypeOf(name));
  return type.type;
}

}  // namespace coterie::sql
