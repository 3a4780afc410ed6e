// pg_proc, pg_aggregate, pg_language, pg_operator and pg_cast, and the functions that describe
// routines.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "sql/catalog/function_definitions.h"
#include "sql/catalog/routines.h"
#include "sql/catalog/triggers.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/system/system_security.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/type_io.h"

namespace coterie::sql {

namespace {

constexpr Oid kLanguageInternal = 12, kLanguageC = 13, kLanguageSql = 14, kLanguagePlpgsql = 13563;
/// No such function exists, but psql lists only the languages that have a handler.
constexpr Oid kPlpgsqlHandler = 13560;

void AddBuiltInFunction(const Function& function, char kind, Rows& rows) {
  rows.Add({{"oid", Number(function.oid)},
            {"proname", Text(function.name)},
            {"pronamespace", Number(kPgCatalog)},
            {"proowner", Number(kPostgresRole)},
            {"prolang", Number(kLanguageInternal)},
            {"procost", Datum(1.0)},
            {"prokind", Letter(kind)},
            {"proisstrict", Datum(function.strict)},
            {"proretset", Datum(function.set)},
            {"provolatile", Letter(function.volatility)},
            {"proparallel", Letter('s')},
            {"pronargs", Number(std::ssize(function.arguments))},
            {"prorettype", Number(function.result)},
            {"proargtypes", NumberVector(type_oid::kOid, function.arguments)},
            {"prosrc", Text(function.name)}});
}

/// An immutable function that is listed, but not called through the table of functions.
Function ListedFunction(Oid oid, std::string_view name, std::span<const Oid> arguments,
                        Oid result) {
  Function out{};
  out.oid = oid;
  out.name = name;
  out.arguments = arguments;
  out.result = result;
  out.volatility = 'i';
  return out;
}

Oid LanguageOf(const catalog::Function& function) {
  if (KindOf(function) == RoutineKind::kAggregate || IsConstructor(function))
    return kLanguageInternal;
  if (function.extension() != 0) return kLanguageC;
  return IsPlpgsql(function) ? kLanguagePlpgsql : kLanguageSql;
}

void SetParameterColumns(const catalog::Function& function, Rows& rows) {
  Row types, modes, names;
  bool plain = true, named = false;
  for (const catalog::Argument& parameter : ParametersOf(function)) {
    types.push_back(Number(parameter.type()));
    modes.push_back(Letter(parameter.mode()[0]));
    names.push_back(Text(parameter.name()));
    plain = plain && parameter.mode() == "i";
    named = named || !parameter.name().empty();
    if (parameter.mode() == "v")
      rows.Set({{"provariadic", Number(GatheredType(parameter.type()))}});
  }
  if (!plain) {
    rows.Set({{"proallargtypes", ArrayOf(type_oid::kOid, std::move(types))},
              {"proargmodes", ArrayOf(type_oid::kChar, std::move(modes))}});
  }
  if (named) rows.Set({{"proargnames", ArrayOf(type_oid::kText, std::move(names))}});
}

void AddUserFunction(const catalog::Function& stored, Execution& x, Rows& rows) {
  const catalog::Function function = ShownFunction(stored, x.session);
  const bool aggregate = KindOf(function) == RoutineKind::kAggregate;
  std::vector<Oid> inputs;
  std::vector<std::string> defaults;
  for (const catalog::Argument& input : function.arguments()) {
    inputs.push_back(input.type());
    if (!input.default_text().empty()) defaults.push_back(input.default_text());
  }
  const bool is_compiled = LanguageOf(function) < kLanguageSql;
  const float usual_cost = is_compiled ? 1 : kDefaultRoutineCost;
  const float cost = function.cost() != 0 ? function.cost() : usual_cost;
  const float count = function.rows() != 0 ? function.rows() : kDefaultRoutineRows;
  rows.Add({{"oid", Number(function.oid())},
            {"proname", Text(function.name())},
            {"pronamespace", Number(function.schema())},
            {"proowner", OwnerOid(function.security(), x)},
            {"prolang", Number(LanguageOf(function))},
            {"procost", Datum(double{cost})},
            {"prorows", Datum(function.set() ? double{count} : 0.0)},
            {"prokind", Letter(static_cast<char>(KindOf(function)))},
            {"prosecdef", Datum(function.security_definer())},
            {"proleakproof", Datum(function.leakproof())},
            {"proisstrict", Datum(function.strict())},
            {"proretset", Datum(function.set())},
            {"provolatile", Letter(function.volatility()[0])},
            {"proparallel", Letter(function.parallel().empty() ? 'u' : function.parallel()[0])},
            {"pronargs", Number(function.arguments_size())},
            {"pronargdefaults", Number(std::ssize(defaults))},
            {"prorettype", Number(function.result())},
            {"proargtypes", NumberVector(type_oid::kOid, inputs)},
            {"prosrc", Text(aggregate ? "aggregate_dummy" : std::string_view(function.body()))},
            {"proacl", AclOf(function.security(), x)}});
  SetParameterColumns(function, rows);
  if (LanguageOf(function) == kLanguageC) rows.Set({{"prosrc", Text(function.name())}});
  if (!defaults.empty())
    rows.Set({{"proargdefaults", Datum(fmt::format("{}", fmt::join(defaults, ", ")))}});
  if (!function.standard_body().empty())
    rows.Set({{"prosqlbody", Datum(StandardBodyText(function))}});
  Row settings;
  for (const catalog::Function::Setting& one : function.settings())
    settings.emplace_back(fmt::format("{}={}", one.name(), one.value()));
  if (!settings.empty()) rows.Set({{"proconfig", ArrayOf(type_oid::kText, std::move(settings))}});
}

void FillRoutines(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const Function& function : AllFunctions()) AddBuiltInFunction(function, 'f', rows);
  for (const Aggregate& one : AllAggregates())
    AddBuiltInFunction(ListedFunction(one.oid, one.name, one.arguments, one.result), 'a', rows);
  for (const IoFunction& one : AllIoFunctions()) {
    if (FindFunction(one.oid) != nullptr) continue;
    AddBuiltInFunction(ListedFunction(one.oid, one.name, {&one.argument, 1}, one.result), 'f',
                       rows);
  }
  for (const auto& [oid, name] : kBuiltInTriggers) {
    Function trigger = ListedFunction(oid, name, {}, type_oid::kTrigger);
    trigger.volatility = 'v';
    trigger.strict = true;
    AddBuiltInFunction(trigger, 'f', rows);
  }
  for (const auto& [oid, function] : catalog.functions()) {
    if (IsRoutine(*function)) AddUserFunction(*function, x, rows);
  }
}

void FillUserAggregates(const Catalog& catalog, Execution&, Rows& rows) {
  using Steps = catalog::Function::Aggregate;
  const auto modify = [](const Steps& steps) {
    return Letter(steps.final_modify().empty() ? 'r' : steps.final_modify()[0]);
  };
  const auto initial = [](const Steps& steps) {
    return steps.has_initial() ? Text(steps.initial()) : Datum();
  };
  for (const auto& [oid, function] : catalog.functions()) {
    if (KindOf(*function) != RoutineKind::kAggregate) continue;
    const Steps& plain = function->aggregate();
    const Steps& moving = function->moving_aggregate();
    rows.Add({{"aggfnoid", Number(oid)},
              {"aggkind", Letter('n')},
              {"aggtransfn", Number(plain.transition_function())},
              {"aggfinalfn", Number(plain.final_function())},
              {"aggcombinefn", Number(plain.combine_function())},
              {"aggmtransfn", Number(moving.transition_function())},
              {"aggminvtransfn", Number(moving.inverse_function())},
              {"aggmfinalfn", Number(moving.final_function())},
              {"aggfinalextra", Datum(plain.final_extra())},
              {"aggmfinalextra", Datum(moving.final_extra())},
              {"aggfinalmodify", modify(plain)},
              {"aggmfinalmodify", modify(moving)},
              {"aggtranstype", Number(plain.state_type())},
              {"aggtransspace", Number(plain.state_space())},
              {"aggmtranstype", Number(moving.state_type())},
              {"aggmtransspace", Number(moving.state_space())},
              {"agginitval", initial(plain)},
              {"aggminitval", initial(moving)}});
  }
}

void FillUserOperators(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, function] : catalog.functions()) {
    if (KindOf(*function) != RoutineKind::kOperator) continue;
    const bool prefix = function->arguments_size() == 1;
    rows.Add({{"oid", Number(oid)},
              {"oprname", Text(function->name())},
              {"oprnamespace", Number(function->schema())},
              {"oprowner", OwnerOid(function->security(), x)},
              {"oprkind", Letter(prefix ? 'l' : 'b')},
              {"oprleft", Number(prefix ? 0 : function->arguments(0).type())},
              {"oprright", Number(function->arguments(prefix ? 0 : 1).type())},
              {"oprresult", Number(function->result())},
              {"oprcode", Number(function->implementation())}});
  }
}

void FillUserCasts(const Catalog& catalog, Execution&, Rows& rows) {
  for (const auto& [oid, function] : catalog.functions()) {
    if (KindOf(*function) != RoutineKind::kCast) continue;
    const char without_function = function->extension() != 0 ? 'b' : 'i';
    rows.Add({{"oid", Number(oid)},
              {"castsource", Number(function->arguments(0).type())},
              {"casttarget", Number(function->result())},
              {"castfunc", Number(function->implementation())},
              {"castcontext", Letter(function->cast_context()[0])},
              {"castmethod", Letter(function->implementation() == 0 ? without_function : 'f')}});
  }
}

void FillLanguages(const Catalog&, Execution& x, Rows& rows) {
  constexpr std::pair<Oid, std::string_view> kLanguages[] = {{kLanguageInternal, "internal"},
                                                             {kLanguageC, "c"},
                                                             {kLanguageSql, "sql"},
                                                             {kLanguagePlpgsql, "plpgsql"}};
  for (const auto& [oid, name] : kLanguages) {
    rows.Add({{"oid", Number(oid)},
              {"lanname", Text(name)},
              {"lanowner", Number(kPostgresRole)},
              {"lanispl", Datum(oid == kLanguagePlpgsql)},
              {"lanplcallfoid", Number(oid == kLanguagePlpgsql ? kPlpgsqlHandler : 0)},
              {"lanpltrusted", Datum(oid >= kLanguageSql)},
              {"lanacl", LanguageAcl(name, x)}});
  }
}

/// Null: the oid is no routine of a user.
FunctionPtr RoutineWithOid(const Datum& oid, const Execution& x) {
  FunctionPtr function = x.session.catalog->FindFunction(static_cast<Oid>(oid.integer()));
  return function != nullptr && IsRoutine(*function) ? function : nullptr;
}

/// Of a built-in function only the types are known.
template <bool kWithDefaults>
SqlResult<Datum> RoutineArguments(std::span<const Datum> arguments, Execution& x) {
  if (const FunctionPtr own = RoutineWithOid(arguments[0], x)) {
    return Datum(FunctionArgumentsText(kWithDefaults ? ShownFunction(*own, x.session) : *own,
                                       kWithDefaults, x.names()));
  }
  const Function* const function = FindFunction(static_cast<Oid>(arguments[0].integer()));
  if (function == nullptr) return Datum();
  std::string out;
  for (const Oid type : function->arguments)
    out += (out.empty() ? "" : ", ") + FormatType(type, -1);
  return Datum(std::move(out));
}

SqlResult<Datum> RoutineResult(std::span<const Datum> arguments, Execution& x) {
  if (const FunctionPtr own = RoutineWithOid(arguments[0], x)) {
    if (KindOf(*own) == RoutineKind::kProcedure) return Datum();
    return Datum(FunctionResultText(*own, x.names()));
  }
  const Function* const function = FindFunction(static_cast<Oid>(arguments[0].integer()));
  if (function == nullptr) return Datum();
  return Datum((function->set ? "SETOF " : "") + FormatType(function->result, -1));
}

SqlResult<Datum> RoutineDefinition(std::span<const Datum> arguments, Execution& x) {
  const FunctionPtr own = RoutineWithOid(arguments[0], x);
  if (own == nullptr) return Datum();
  if (KindOf(*own) == RoutineKind::kAggregate)
    return Refuse("42809", fmt::format("\"{}\" is an aggregate function", own->name()));
  return Datum(
      FunctionDefinitionText(ShownFunction(*own, x.session), *x.session.catalog, x.names()));
}

SqlResult<Datum> RoutineStandardBody(std::span<const Datum> arguments, Execution& x) {
  const FunctionPtr own = RoutineWithOid(arguments[0], x);
  if (own == nullptr || own->standard_body().empty()) return Datum();
  return Datum(StandardBodyText(ShownFunction(*own, x.session)));
}

/// (routine, the position of a parameter among all, from 1)
SqlResult<Datum> RoutineParameterDefault(std::span<const Datum> arguments, Execution& x) {
  const FunctionPtr own = RoutineWithOid(arguments[0], x);
  if (own == nullptr) return Datum();
  const std::vector<catalog::Argument> all = ParametersOf(*own);
  const std::int64_t at = arguments[1].integer() - 1;
  if (at < 0 || at >= std::ssize(all) || !IsInput(all[static_cast<std::size_t>(at)]))
    return Datum();
  const catalog::Function shown = ShownFunction(*own, x.session);
  const catalog::Argument& input =
      shown.arguments(static_cast<int>(std::count_if(all.begin(), all.begin() + at, IsInput)));
  if (input.default_text().empty()) return Datum();
  return Datum(input.default_text());
}

/// NULL if the text names no function, or several.
template <Oid kRegType>
SqlResult<Datum> RoutineNamed(std::span<const Datum> arguments, Execution& x) {
  SqlResult<Datum> found = FromText(kRegType, -1, arguments[0].text(), x.call.style);
  if (found || (found.error().state != "42883" && found.error().state != "42725" &&
                found.error().state != "3F000")) {
    return found;
  }
  return Datum();
}

}  // namespace

std::span<const SystemRowSource> RoutineRowSources() {
  static constexpr SystemRowSource kSources[] = {{"pg_proc", FillRoutines},
                                                 {"pg_aggregate", FillUserAggregates},
                                                 {"pg_operator", FillUserOperators},
                                                 {"pg_cast", FillUserCasts},
                                                 {"pg_language", FillLanguages}};
  return kSources;
}

std::span<const SessionFunction> RoutineCatalogFunctions() {
  using type_oid::kOid;
  using type_oid::kText;
  const auto text_of = [](std::string_view name, decltype(SessionFunction::call) call) {
    return SessionFunction{
        .name = name, .since = 10, .arguments = {kOid}, .result = kText, .call = call};
  };
  static const std::vector<SessionFunction> all = {
      text_of("pg_get_function_arguments", RoutineArguments<true>),
      text_of("pg_get_function_identity_arguments", RoutineArguments<false>),
      text_of("pg_get_function_result", RoutineResult),
      text_of("pg_get_functiondef", RoutineDefinition),
      text_of("pg_get_function_sqlbody", RoutineStandardBody),
      {.name = "to_regproc",
       .arguments = {kText},
       .result = type_oid::kRegproc,
       .call = RoutineNamed<type_oid::kRegproc>},
      {.name = "to_regprocedure",
       .arguments = {kText},
       .result = type_oid::kRegprocedure,
       .call = RoutineNamed<type_oid::kRegprocedure>},
      {.name = "pg_get_function_arg_default",
       .arguments = {kOid, type_oid::kInt4},
       .result = kText,
       .call = RoutineParameterDefault}};
  return all;
}

}  // namespace coterie::sql
