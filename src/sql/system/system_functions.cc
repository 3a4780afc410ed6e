// pg_proc.
#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "sql/catalog/function_definitions.h"
#include "sql/run/execution.h"
#include "sql/system/system_rows.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/type_io.h"

namespace coterie::sql {

namespace {

void AddBuiltInFunction(const Function& function, char kind, Rows& rows) {
  rows.Add({{"oid", Number(function.oid)},
            {"proname", Text(function.name)},
            {"pronamespace", Number(kPgCatalog)},
            {"proowner", Number(kPostgresRole)},
            {"prolang", Number(12)},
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

void AddUserFunction(const catalog::Function& function, Rows& rows) {
  std::vector<Oid> inputs;
  Row types, modes, names;
  const auto add = [&](const catalog::Argument& argument, char mode) {
    types.push_back(Number(argument.type()));
    modes.push_back(Letter(mode));
    names.push_back(Text(argument.name()));
  };
  std::int64_t defaults = 0;
  for (const catalog::Argument& argument : function.arguments()) {
    inputs.push_back(argument.type());
    add(argument, 'i');
    if (!argument.default_text().empty()) ++defaults;
  }
  const ResultForm form = ResultFormOf(function);
  const bool outputs = form != ResultForm::kType;
  for (int i = 0; outputs && i < function.columns_size(); ++i)
    add(function.columns(i), form == ResultForm::kTable ? 't' : 'o');
  const bool named =
      std::ranges::any_of(names, [](const Datum& name) { return !name.text().empty(); });
  rows.Add({{"oid", Number(function.oid())},
            {"proname", Text(function.name())},
            {"pronamespace", Number(function.schema())},
            {"proowner", Number(kPostgresRole)},
            {"prolang", Number(14)},
            {"procost", Datum(100.0)},
            {"prorows", Datum(function.set() ? 1000.0 : 0.0)},
            {"prokind", Letter('f')},
            {"proisstrict", Datum(function.strict())},
            {"proretset", Datum(function.set())},
            {"provolatile", Letter(function.volatility()[0])},
            {"proparallel", Letter('u')},
            {"pronargs", Number(function.arguments_size())},
            {"pronargdefaults", Number(defaults)},
            {"prorettype", Number(function.result())},
            {"proargtypes", NumberVector(type_oid::kOid, inputs)},
            {"proallargtypes", outputs ? ArrayOf(type_oid::kOid, types) : Datum()},
            {"proargmodes", outputs ? ArrayOf(type_oid::kChar, modes) : Datum()},
            {"proargnames", named ? ArrayOf(type_oid::kText, names) : Datum()},
            {"prosrc", Text(function.body())}});
}

}  // namespace

void FillProc(const Catalog& catalog, Execution&, Rows& rows) {
  for (const Function& function : AllFunctions()) AddBuiltInFunction(function, 'f', rows);
  for (const Aggregate& one : AllAggregates())
    AddBuiltInFunction(ListedFunction(one.oid, one.name, one.arguments, one.result), 'a', rows);
  for (const IoFunction& one : AllIoFunctions()) {
    if (FindFunction(one.oid) != nullptr) continue;
    AddBuiltInFunction(ListedFunction(one.oid, one.name, {&one.argument, 1}, one.result), 'f',
                       rows);
  }
  for (const auto& [oid, function] : catalog.functions()) AddUserFunction(*function, rows);
}

}  // namespace coterie::sql
