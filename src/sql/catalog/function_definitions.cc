#include "sql/catalog/function_definitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "sql/catalog/inferred_bindings.h"
#include "sql/catalog/shown_text.h"
#include "sql/types/enums.h"

namespace coterie::sql {

namespace {

bool ReturnsRowType(const catalog::Function& function) {
  return function.result() >= kFirstUserOid && !IsOfCatalog(function.result());
}

std::string NameAndType(const catalog::Argument& argument, const CatalogNames& names) {
  const std::string type = names.TypeName(argument.type());
  return argument.name().empty() ? type : Quoted(argument.name()) + " " + type;
}

}  // namespace

ResultForm ResultFormOf(const catalog::Function& function) {
  if (function.columns().empty() || ReturnsRowType(function)) return ResultForm::kType;
  const bool named = std::ranges::none_of(
      function.columns(), [](const catalog::Argument& column) { return column.name().empty(); });
  return function.set() && named ? ResultForm::kTable : ResultForm::kOutArguments;
}

std::string FunctionArgumentsText(const catalog::Function& function, bool with_defaults,
                                  const Catalog& catalog, const CatalogNames& names) {
  std::vector<std::string> all;
  for (const catalog::Argument& argument : function.arguments()) {
    std::string& text = all.emplace_back(NameAndType(argument, names));
    const std::string& value = argument.default_text();
    if (!with_defaults || value.empty()) continue;
    text += " DEFAULT " + ShownText(value, InferBindings(value, function.schema(), catalog, names),
                                    catalog, names);
  }
  if (ResultFormOf(function) == ResultForm::kOutArguments) {
    for (const catalog::Argument& column : function.columns())
      all.push_back("OUT " + NameAndType(column, names));
  }
  return fmt::format("{}", fmt::join(all, ", "));
}

std::string FunctionResultText(const catalog::Function& function, const CatalogNames& names) {
  if (ResultFormOf(function) == ResultForm::kTable) {
    std::vector<std::string> columns;
    for (const catalog::Argument& column : function.columns())
      columns.push_back(NameAndType(column, names));
    return fmt::format("TABLE({})", fmt::join(columns, ", "));
  }
  return (function.set() ? "SETOF " : "") +
         (ReturnsRowType(function) ? names.NameOf(type_oid::kRegtype, function.result())
                                   : names.TypeName(function.result()));
}

std::string FunctionDefinitionText(const catalog::Function& function, const Catalog& catalog,
                                   const CatalogNames& names) {
  std::string options = function.volatility() == "i"   ? " IMMUTABLE"
                        : function.volatility() == "s" ? " STABLE"
                                                       : "";
  if (function.strict()) options += " STRICT";
  if (!options.empty()) options += '\n';
  std::string tag = "$function";
  while (function.body().contains(tag)) tag += 'x';
  return fmt::format(
      "CREATE OR REPLACE FUNCTION {0}.{1}({2})\n RETURNS {3}\n LANGUAGE sql\n"
      "{4}AS {5}${6}{5}$\n",
      Quoted(catalog.SchemaName(function.schema())), Quoted(function.name()),
      FunctionArgumentsText(function, /*with_defaults=*/true, catalog, names),
      FunctionResultText(function, names), options, tag, function.body());
}

}  // namespace coterie::sql
