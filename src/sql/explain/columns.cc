#include "sql/explain/columns.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "sql/catalog/names.h"
#include "sql/plan/step_text.h"
#include "sql/plan/table_scan.h"
#include "sql/plan/write.h"

namespace coterie::sql {
namespace {

ShownColumn ShownTableColumn(const Table& table, std::string_view alias, std::size_t column) {
  return {.text = Quoted(table.stored.columns(static_cast<int>(column)).name()),
          .table = Quoted(alias.empty() ? std::string_view(table.name()) : alias),
          .type = table.types[column]};
}

void AddShownTable(const Table& table, std::string_view alias, Places places, ShownRow* out) {
  for (std::size_t i = 0; std::cmp_less(i, places.count) && i < table.types.size(); ++i)
    (*out)[places.first + static_cast<int>(i)] = ShownTableColumn(table, alias, i);
}

ShownRow ShownFunctionColumns(const FunctionScan& scan) {
  ShownRow out;
  const auto name = [&](int place, std::size_t call) {
    const Expr& expression = *scan.calls[std::min(call, scan.calls.size() - 1)];
    out[place] = {
        .text = std::string(FunctionNameOf(expression)), .type = expression.type, .renamed = true};
  };
  for (std::size_t i = 0; i < scan.slots.size(); ++i) name(scan.slots[i], i);
  for (int i = 0; i < scan.places.count && !scan.calls.empty(); ++i)
    name(scan.places.first + i, static_cast<std::size_t>(i));
  return out;
}

ShownColumn ShownValue(const Expr& value) {
  return {.text = Abbreviated(DisplayText(value)), .type = value.type};
}

ShownRow ShownValues(std::span<const ExprPtr> values, int first_place) {
  ShownRow out;
  for (const ExprPtr& value : values) out[first_place++] = ShownValue(*value);
  return out;
}

/// Only for their subplans. Null ones are skipped.
void VisitSubplans(std::span<const ExprPtr> expressions) {
  for (const ExprPtr& expression : expressions) {
    if (expression != nullptr && HasSubquery(*expression)) DisplayText(*expression);
  }
}

std::string ShownCall(std::string_view name, std::span<const ExprPtr> arguments, bool distinct,
                      const Condition& filter) {
  std::vector<std::string> texts;
  for (const ExprPtr& argument : arguments) texts.push_back(DisplayText(*argument));
  if (texts.empty() && name == "count") texts.emplace_back("*");
  std::string out =
      fmt::format("{}({}{})", name, distinct ? "DISTINCT " : "", fmt::join(texts, ", "));
  if (!filter.empty()) out += fmt::format(" FILTER (WHERE {})", DisplayText(*filter[0]));
  return Abbreviated(std::move(out));
}

ShownRow ShownGroupColumns(const Group& group) {
  ShownRow out = ShownValues(group.keys, group.first_key_place);
  for (const GroupingCall& grouping : group.groupings) {
    std::vector<std::string> keys;
    keys.reserve(grouping.keys.size());
    for (const std::size_t key : grouping.keys) keys.push_back(DisplayText(*group.keys[key]));
    out[grouping.place] = {.text = fmt::format("GROUPING({})", fmt::join(keys, ", ")),
                           .type = type_oid::kInt4};
  }
  for (const AggregateCall& call : group.aggregates) {
    const std::span<const ExprPtr> arguments = call.arguments;
    const std::string_view name = call.call.aggregate != nullptr ? call.call.aggregate->name : "";
    out[call.place] = {
        .text = ShownCall(name, arguments.first(call.own), call.distinct, call.filter),
        .type = call.call.result};
    VisitSubplans(arguments.subspan(call.own));
  }
  return out;
}

ShownRow ShownWindowColumns(const Window& window) {
  ShownRow out;
  for (const WindowCall& call : window.calls) {
    const std::string_view name =
        call.call.aggregate != nullptr ? call.call.aggregate->name : std::string_view(call.name);
    out[call.place] = {.text = ShownCall(name, call.arguments, false, call.filter) + " OVER (?)",
                       .type = call.call.result != 0 ? call.call.result : type_oid::kInt8};
    VisitSubplans(std::vector{call.frame.begin_offset, call.frame.end_offset});
  }
  return out;
}

ShownRow ShownValuesColumns(const Values& values) {
  ShownRow out;
  for (const std::vector<ExprPtr>& row : values.rows) VisitSubplans(row);
  for (std::size_t i = 0; !values.rows.empty() && i < values.rows[0].size(); ++i) {
    out[static_cast<int>(i)] = {.text = fmt::format("column{}", i + 1),
                                .type = values.rows[0][i]->type};
  }
  return out;
}

ShownRow ShownReturning(const std::vector<Assignment>& assignments,
                        std::span<const ExprPtr> returning) {
  for (const Assignment& assignment : assignments) VisitSubplans({&assignment.value, 1});
  return ShownValues(returning, 0);
}

}  // namespace

ShownRow ColumnsReadBy(const Plan& plan) {
  ShownRow out;
  if (const auto* const scan = dynamic_cast<const TableScan*>(&plan)) {
    for (std::size_t i = 0; i < scan->places.size(); ++i) {
      if (scan->places[i] >= 0)
        out[scan->places[i]] = ShownTableColumn(*scan->table, scan->alias, i);
    }
  } else if (const auto* const system = dynamic_cast<const SystemScan*>(&plan)) {
    AddShownTable(*system->table, "", system->places, &out);
  } else if (const auto* const function = dynamic_cast<const FunctionScan*>(&plan)) {
    return ShownFunctionColumns(*function);
  } else if (const auto* const insert = dynamic_cast<const Insert*>(&plan)) {
    const Table& table = *insert->rules->table;
    const auto width = static_cast<int>(table.types.size());
    AddShownTable(table, "", {.first = 0, .count = width}, &out);
    AddShownTable(table, "excluded", {.first = width, .count = width}, &out);
  }
  return out;
}

std::vector<int> PlacesDroppedBy(const Plan& plan) {
  std::vector<int> out;
  const auto* const scan = dynamic_cast<const TableScan*>(&plan);
  for (std::size_t i = 0; scan != nullptr && i < scan->outputs.size(); ++i) {
    if (!scan->outputs[i] && i < scan->places.size()) out.push_back(scan->places[i]);
  }
  return out;
}

ShownRow ColumnsComputedBy(const Plan& plan) {
  if (const auto* const project = dynamic_cast<const Project*>(&plan))
    return ShownValues(project->targets, 0);
  if (const auto* const extend = dynamic_cast<const Extend*>(&plan))
    return ShownValues(extend->values, extend->first_place);
  if (const auto* const group = dynamic_cast<const Group*>(&plan)) return ShownGroupColumns(*group);
  if (const auto* const window = dynamic_cast<const Window*>(&plan))
    return ShownWindowColumns(*window);
  if (const auto* const values = dynamic_cast<const Values*>(&plan))
    return ShownValuesColumns(*values);
  if (const auto* const insert = dynamic_cast<const Insert*>(&plan))
    return ShownReturning(insert->assignments, insert->returning);
  if (const auto* const modify = dynamic_cast<const Modify*>(&plan))
    return ShownReturning(modify->assignments, modify->returning);
  if (const auto* const function = dynamic_cast<const FunctionScan*>(&plan)) {
    VisitSubplans(function->calls);
  } else if (const auto* const limit = dynamic_cast<const Limit*>(&plan)) {
    VisitSubplans(std::vector{limit->count, limit->offset});
  }
  return {};
}

bool ReplacesColumns(const Plan& plan) {
  return dynamic_cast<const Project*>(&plan) != nullptr ||
         dynamic_cast<const Insert*>(&plan) != nullptr ||
         dynamic_cast<const Modify*>(&plan) != nullptr;
}

int WidthOfColumns(const ShownRow& columns) {
  constexpr int kVaryingBytes = 32;  // as PostgreSQL assumes without statistics
  int width = 0;
  for (const auto& [place, column] : columns) {
    const Type* const type = FindType(column.type);
    width += type != nullptr && type->length > 0 ? type->length : kVaryingBytes;
  }
  return width;
}

}  // namespace coterie::sql
