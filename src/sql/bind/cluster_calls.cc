#include "sql/bind/cluster_calls.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/feature.h"
#include "sql/bind/session_calls.h"
#include "sql/parse/parser.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kClusterSchema = "coterie";

bool IsInClusterSchema(const DottedName& name, const CatalogNames& names) {
  return WrittenSchema(name) == kClusterSchema &&
         (name.size() == 2 || (name.size() == 3 && name[0] == names.rules.database));
}

/// "coterie.f(a text [, b integer])".
std::string UsageOfClusterFunction(const SessionFunction& function) {
  std::string out = std::string(function.name) + "(";
  const std::size_t required = function.arguments.size() - function.defaults;
  for (std::size_t i = 0; i < function.arguments.size(); ++i) {
    const Oid type = function.arguments[i];
    if (i == required) out += i == 0 ? "[" : " [";
    out += fmt::format("{}{} {}", i == 0 ? "" : ", ", function.parameters[i],
                       type == 0 ? "any" : FormatType(type, -1));
  }
  return out + (function.defaults > 0 ? "])" : ")");
}

std::unexpected<SqlError> BadClusterCall(const SessionFunction& function,
                                         std::string_view problem) {
  return std::unexpected(
      SqlError{.state = "42883",
               .message = fmt::format("function {} {}", function.name, problem),
               .hint = fmt::format("Call it as {}.", UsageOfClusterFunction(function))});
}

SqlError UnknownClusterFunction(const CallSignature& call) {
  std::vector<std::string_view> known;
  for (const SessionFunction* one : AllClusterFunctions())
    known.push_back(one->name.substr(kClusterFunctionPrefix.size()));
  SqlError error = NoSuchFunction(call);
  error.hint = fmt::format("The functions of schema coterie are {}.", fmt::join(known, ", "));
  return error;
}

}  // namespace

const SessionFunction* ClusterFunctionNamed(const DottedName& name) {
  if (WrittenSchema(name) != kClusterSchema) return nullptr;
  for (const SessionFunction* one : AllClusterFunctions()) {
    if (one->name.substr(kClusterFunctionPrefix.size()) == name.back()) return one;
  }
  return nullptr;
}

const SessionFunction* ChooseClusterFunction(const CallSignature& call, const CatalogNames& names) {
  const SessionFunction* const function =
      IsInClusterSchema(call.name, names) ? ClusterFunctionNamed(call.name) : nullptr;
  if (function == nullptr) return nullptr;
  if (call.types.size() == 1 && call.names.empty()) {
    const Oid cast = names.PeekType(call.name);
    if (cast != 0 && !IsRowType(cast)) return nullptr;
  }
  if (FunctionsInScope(names, RoutineKind::kFunction, call.name).empty()) return function;
  const auto chosen = ChooseOverload(call, names);
  return chosen && !*chosen ? function : nullptr;
}

SqlResult<std::vector<std::size_t>> PlaceClusterArguments(const CallSignature& call,
                                                          const SessionFunction& function) {
  const std::vector<std::string_view>& parameters = function.parameters;
  if (call.variadic) return BadClusterCall(function, "takes no VARIADIC argument");
  if (call.types.size() > parameters.size())
    return BadClusterCall(function, fmt::format("takes at most {} arguments", parameters.size()));
  std::vector<std::size_t> positions;
  while (positions.size() + call.names.size() < call.types.size())
    positions.push_back(positions.size());
  for (const std::string_view name : call.names) {
    const auto at =
        static_cast<std::size_t>(std::ranges::find(parameters, name) - parameters.begin());
    if (at == parameters.size())
      return BadClusterCall(function, fmt::format("has no parameter \"{}\"", name));
    if (std::ranges::count(positions, at) > 0)
      return BadClusterCall(function, fmt::format("got two values for parameter \"{}\"", name));
    positions.push_back(at);
  }
  for (std::size_t at = 0; at + function.defaults < parameters.size(); ++at) {
    if (std::ranges::count(positions, at) == 0)
      return BadClusterCall(function, fmt::format("needs the argument \"{}\"", parameters[at]));
  }
  return positions;
}

bool ClusterCallBinder::IsStoringDefinition() const {
  const auto& scoped = binder_.session_.scoped_names;
  return scoped != nullptr && scoped->bound() == nullptr;
}

SqlResult<ExprPtr> ClusterCallBinder::BindArgument(ExprPtr value, const SessionFunction& function,
                                                   std::size_t parameter) {
  const ObjectNames* const names = binder_.context_->names.get();
  const Oid wanted = function.arguments[parameter];
  const Oid given = binder_.TypeOf(*value);
  if (wanted == 0) {
    COT_ASSIGN(value, binder_.Settle(std::move(value)));
    const Oid type =
        BaseType(given, names) == type_oid::kBytea ? type_oid::kBytea : type_oid::kText;
    return binder_.Coerce(std::move(value), type, -1, CastContext::kExplicit);
  }
  // Drivers send every integer as bigint, and every string as varchar or text.
  const bool narrows = wanted == type_oid::kInt4 && given == type_oid::kInt8;
  const bool is_json =
      wanted == type_oid::kJsonb && (given == type_oid::kJson || CategoryOf(given) == 'S');
  if (narrows || is_json)
    return binder_.Coerce(std::move(value), wanted, -1, CastContext::kExplicit);
  if (given != wanted && given != type_oid::kUnknown && !ConvertsImplicitly(given, wanted, names)) {
    return BadClusterCall(function,
                          fmt::format("needs type {} for \"{}\", not {}", FormatType(wanted, -1),
                                      function.parameters[parameter], FormatType(given, -1)));
  }
  return binder_.Coerce(std::move(value), wanted, -1, CastContext::kImplicit);
}

SqlResult<ExprPtr> ClusterCallBinder::Bind(RoutineBinder::Written* written) {
  const CallSignature& call = written->signature;
  const CatalogNames& names = *binder_.context_->names;
  if (!IsInClusterSchema(call.name, names)) return ExprPtr();
  const auto refuse = [&](SqlError error) {
    return std::unexpected(binder_.At(std::move(error), written->location));
  };
  const SessionFunction* const function = ChooseClusterFunction(call, names);
  if (function == nullptr) {
    if (names.bound() != nullptr || names.objects().SchemaOf(kClusterSchema) != 0) return ExprPtr();
    return refuse(UnknownClusterFunction(call));
  }
  auto positions = PlaceClusterArguments(call, *function);
  if (!positions) return refuse(std::move(positions.error()));
  std::vector<ExprPtr> arguments;
  arguments.reserve(function->arguments.size());
  for (const Oid type : function->arguments)
    arguments.push_back(Expr::Constant(type == 0 ? type_oid::kText : type, Datum()));
  for (std::size_t i = 0; i < positions->size(); ++i) {
    const std::size_t parameter = (*positions)[i];
    auto argument = BindArgument(std::move(written->values[i]), *function, parameter);
    if (!argument) return refuse(std::move(argument.error()));
    arguments[parameter] = std::move(*argument);
  }
  ExprPtr out = MakeSessionCall(*function, std::move(arguments), binder_.session_);
  out->location = written->location;
  binder_.has_effects_ = binder_.has_effects_ || function->writes;
  binder_.calls_routines_ = binder_.calls_routines_ || function->runs_queries;
  if (IsVolatile(*out)) ++binder_.volatiles_;
  return out;
}

SqlResult<FromItemPtr> ClusterCallBinder::BindAsTable(const PgQuery__RangeVar& name) {
  if (name.schemaname != kClusterSchema) return FromItemPtr();
  const CatalogNames& names = *binder_.context_->names;
  DottedName dotted = DottedNameOf(name);
  const SessionFunction* const function =
      names.bound() == nullptr && LookUpTable(names, dotted) == nullptr
          ? ChooseClusterFunction({.name = std::move(dotted)}, names)
          : nullptr;
  if (function == nullptr || !function->set || function->defaults < function->arguments.size())
    return FromItemPtr();
  // The printer and the dependencies know a relation only by its OID.
  if (IsStoringDefinition()) {
    return binder_.Refuse(
        "0A000", fmt::format("a stored definition must call {}() with parentheses", function->name),
        name.location);
  }
  COT_ASSIGN(const Parsed parsed, Parse(fmt::format("SELECT FROM {}()", function->name)));
  PgQuery__RangeFunction range = *parsed.statement->select_stmt->from_clause[0]->range_function;
  range.alias = name.alias;
  return binder_.BindRangeFunction(range);
}

}  // namespace coterie::sql
