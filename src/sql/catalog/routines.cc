#include "sql/catalog/routines.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/types/names.h"

namespace coterie::sql {

Oid SystemTableOf(const catalog::Function& function) {
  constexpr Oid kOfRoutines = 1255, kOfCasts = 2605, kOfOperators = 2617;
  if (IsRoutine(function)) return kOfRoutines;
  return KindOf(function) == RoutineKind::kCast ? kOfCasts : kOfOperators;
}

std::vector<catalog::Argument> ParametersOf(const catalog::Function& function) {
  if (!function.parameters().empty())
    return {function.parameters().begin(), function.parameters().end()};
  // Before format version 11, `columns` may be those of the result's table, and modes are not kept.
  std::vector<catalog::Argument> out(function.arguments().begin(), function.arguments().end());
  for (catalog::Argument& input : out) input.set_mode("i");
  if (IsRowType(function.result())) return out;
  const bool named = std::ranges::none_of(
      function.columns(), [](const catalog::Argument& column) { return column.name().empty(); });
  for (const catalog::Argument& column : function.columns())
    out.emplace_back(column).set_mode(function.set() && named ? "t" : "o");
  return out;
}

bool IsVariadic(const catalog::Function& function) {
  return std::ranges::count(function.parameters(), "v", &catalog::Argument::mode) > 0;
}

Oid GatheredType(Oid declared) {
  if (declared == type_oid::kAny) return declared;
  if (declared == type_oid::kAnyarray) return type_oid::kAnyelement;
  return declared == type_oid::kAnycompatiblearray ? Oid{type_oid::kAnycompatible}
                                                   : ElementOf(declared);
}

RoutineReferences ReferencesOf(const catalog::Function& function) {
  RoutineReferences out{.types = {function.result()}, .functions = {function.implementation()}};
  for (const catalog::Argument& input : function.arguments()) {
    out.types.push_back(input.type());
    if (input.has_bindings()) out.bindings.push_back(&input.bindings());
  }
  if (function.result() == type_oid::kRecord) {
    for (const catalog::Argument& output : function.columns()) out.types.push_back(output.type());
  }
  for (const catalog::Function::Statement& statement : function.statements())
    out.bindings.push_back(&statement.bindings());
  for (const auto* const steps : {&function.aggregate(), &function.moving_aggregate()}) {
    out.types.push_back(steps->state_type());
    out.functions.insert(out.functions.end(),
                         {steps->transition_function(), steps->final_function(),
                          steps->combine_function(), steps->inverse_function()});
  }
  std::erase(out.types, 0);
  std::erase(out.functions, 0);
  return out;
}

std::string DescribeRoutine(const catalog::Function& function, const CatalogNames& names) {
  std::vector<std::string> types;
  for (const catalog::Argument& input : function.arguments())
    types.push_back(names.TypeName(input.type()));
  if (KindOf(function) == RoutineKind::kCast)
    return fmt::format("cast from {} to {}", types[0], names.TypeName(function.result()));
  if (KindOf(function) == RoutineKind::kOperator) {
    return fmt::format("operator {}({}{})", function.name(), types.size() == 1 ? "NONE," : "",
                       fmt::join(types, ","));
  }
  std::string shown = names.NameOf(type_oid::kRegprocedure, function.oid());
  if (!shown.empty()) return "function " + shown;
  return fmt::format("function {}({})", Quoted(function.name()), fmt::join(types, ","));
}

bool HasOwnEnvironment(const catalog::Function& function) {
  return function.security_definer() || !function.settings().empty();
}

}  // namespace coterie::sql
