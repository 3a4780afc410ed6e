#include "sql/catalog/function_definitions.h"

#include <fmt/format.h>

#include <vector>

#include "sql/catalog/routines.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

std::string NameAndType(const catalog::Argument& argument, const CatalogNames& names) {
  const std::string type = names.TypeName(argument.type());
  return argument.name().empty() ? type : Quoted(argument.name()) + " " + type;
}

std::string_view KeywordOfMode(const catalog::Argument& parameter, bool of_procedure) {
  if (parameter.mode() == "o") return "OUT ";
  if (parameter.mode() == "b") return "INOUT ";
  if (parameter.mode() == "v") return "VARIADIC ";
  return of_procedure ? "IN " : "";
}

/// A line with the options that differ from their defaults; empty if none does.
std::string RoutineOptionsText(const catalog::Function& function) {
  std::string out;
  if (function.volatility() != "v") out += function.volatility() == "i" ? " IMMUTABLE" : " STABLE";
  if (!function.parallel().empty())
    out += function.parallel() == "s" ? " PARALLEL SAFE" : " PARALLEL RESTRICTED";
  if (function.strict()) out += " STRICT";
  if (function.security_definer()) out += " SECURITY DEFINER";
  if (function.leakproof()) out += " LEAKPROOF";
  if (function.cost() != 0 && function.cost() != kDefaultRoutineCost)
    out += fmt::format(" COST {:g}", function.cost());
  if (function.rows() != 0 && function.rows() != kDefaultRoutineRows)
    out += fmt::format(" ROWS {:g}", function.rows());
  return out.empty() ? out : out + '\n';
}

/// search_path is a list of names, each of which is a literal of its own.
std::string SettingValueText(const catalog::Function::Setting& setting) {
  if (setting.name() != "search_path") return QuoteLiteral(setting.value());
  std::vector<std::string> names(1);
  bool quoted = false;
  const std::string& text = setting.value();
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"' && quoted && at + 1 < text.size() && text[at + 1] == '"') {
      names.back() += text[at++];
    } else if (text[at] == '"') {
      quoted = !quoted;
    } else if (text[at] == ',' && !quoted) {
      names.emplace_back();
    } else if (text[at] != ' ' || quoted) {
      names.back() += text[at];
    }
  }
  for (std::string& name : names) name = QuoteLiteral(name);
  return fmt::format("{}", fmt::join(names, ", "));
}

}  // namespace

std::string FunctionArgumentsText(const catalog::Function& function, bool with_defaults,
                                  const CatalogNames& names) {
  std::vector<std::string> all;
  int inputs = 0;
  for (const catalog::Argument& parameter : ParametersOf(function)) {
    if (parameter.mode() == "t") continue;
    std::string& text =
        all.emplace_back(KeywordOfMode(parameter, KindOf(function) == RoutineKind::kProcedure));
    text += NameAndType(parameter, names);
    if (!IsInput(parameter)) continue;
    const catalog::Argument& input = function.arguments(inputs++);
    if (with_defaults && !input.default_text().empty()) text += " DEFAULT " + input.default_text();
  }
  return fmt::format("{}", fmt::join(all, ", "));
}

std::string FunctionResultText(const catalog::Function& function, const CatalogNames& names) {
  std::vector<std::string> columns;
  for (const catalog::Argument& parameter : ParametersOf(function)) {
    if (parameter.mode() == "t") columns.push_back(NameAndType(parameter, names));
  }
  if (!columns.empty()) return fmt::format("TABLE({})", fmt::join(columns, ", "));
  return (function.set() ? "SETOF " : "") + names.TypeName(function.result());
}

std::string StandardBodyText(const catalog::Function& function) {
  std::string out = "BEGIN ATOMIC\n";
  for (const catalog::Function::Statement& statement : function.statements()) {
    if (function.standard_body() == "r") return "RETURN " + statement.text();
    out += statement.text() + ";\n";
  }
  return out + "END";
}

std::string FunctionDefinitionText(const catalog::Function& function, const Catalog& catalog,
                                   const CatalogNames& names) {
  const bool procedure = KindOf(function) == RoutineKind::kProcedure;
  std::string out =
      fmt::format("CREATE OR REPLACE {} {}.{}({})\n", procedure ? "PROCEDURE" : "FUNCTION",
                  Quoted(catalog.SchemaName(function.schema())), Quoted(function.name()),
                  FunctionArgumentsText(function, /*with_defaults=*/true, names));
  if (!procedure) out += fmt::format(" RETURNS {}\n", FunctionResultText(function, names));
  out += fmt::format(" LANGUAGE {}\n", IsPlpgsql(function) ? "plpgsql" : "sql");
  out += RoutineOptionsText(function);
  for (const catalog::Function::Setting& setting : function.settings())
    out += fmt::format(" SET {} TO {}\n", Quoted(setting.name()), SettingValueText(setting));
  if (!function.standard_body().empty()) return out + StandardBodyText(function) + '\n';
  std::string tag = procedure ? "$procedure" : "$function";
  while (function.body().contains(tag)) tag += 'x';
  return out + fmt::format("AS {0}${1}{0}$\n", tag, function.body());
}

}  // namespace coterie::sql
