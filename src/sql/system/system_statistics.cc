// pg_stats.
#include <algorithm>
#include <cmath>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "sql/run/execution.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/types/arrays.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

Datum Float4(double value) { return Datum(static_cast<double>(static_cast<float>(value))); }

Datum ArrayOrNull(Oid element, Row values) {
  return values.empty() ? Datum() : ArrayOf(element, std::move(values));
}

struct StatisticsName {
  std::string_view schema;
  std::string_view relation;
  std::string_view attribute;
};

void AddStatisticsRow(const StatisticsName& name, const ColumnStatistics* column,
                      const TextStyle& style, Rows& rows) {
  if (column == nullptr || column->sampled == 0) return;
  const std::vector<double>& shares = column->common_shares;
  std::vector<std::size_t> order(shares.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, {}, [&shares](std::size_t i) { return std::pair(-shares[i], i); });
  Row values;
  Row frequencies;
  for (const std::size_t i : order) {
    values.emplace_back(ToText(column->type, column->common_values[i], style));
    frequencies.push_back(Float4(shares[i]));
  }
  Row bounds;
  for (const Datum& bound : column->bounds) bounds.emplace_back(ToText(column->type, bound, style));
  const bool ordered = !values.empty() || !bounds.empty();
  rows.Add({{"schemaname", Text(name.schema)},
            {"tablename", Text(name.relation)},
            {"attname", Text(name.attribute)},
            {"inherited", Datum(false)},
            {"null_frac", Float4(column->null_share)},
            {"avg_width", Number(std::llround(column->average_width))},
            {"n_distinct", Float4(column->distinct)},
            {"most_common_vals", ArrayOrNull(type_oid::kText, std::move(values))},
            {"most_common_freqs", ArrayOrNull(type_oid::kFloat4, std::move(frequencies))},
            {"histogram_bounds", ArrayOrNull(type_oid::kText, std::move(bounds))},
            {"correlation", ordered ? Float4(column->correlation) : Datum()}});
}

}  // namespace

void FillStats(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    if (!table->is_table() || table->is_system()) continue;
    const StatisticsPtr all = x.session.statistics.Peek(*table).statistics;
    if (all == nullptr) continue;
    const std::string_view schema = catalog.SchemaName(table->stored.schema());
    for (int i = 0; i < table->stored.columns_size(); ++i) {
      const catalog::Column& column = table->stored.columns(i);
      if (column.dropped() || !MayShowColumn(x.session, *table, i)) continue;
      AddStatisticsRow({.schema = schema, .relation = table->name(), .attribute = column.name()},
                       all->OfColumn(i, PlainType(column.type())), x.call.style, rows);
    }
    if (!HasAnyPrivilege(x.session, *table, privilege::kSelect) ||
        IsRowSecurityActive(x.session, *table)) {
      continue;
    }
    for (const catalog::Index& index : table->stored.indexes()) {
      int expressions = 0;
      for (int part = 0; part < index.parts_size(); ++part) {
        if (index.parts(part).column() != 0) continue;
        const std::string name = expressions == 0 ? "expr" : "expr" + std::to_string(expressions);
        ++expressions;
        AddStatisticsRow({.schema = schema, .relation = index.name(), .attribute = name},
                         all->OfExpression(index.oid(), part), x.call.style, rows);
      }
    }
  }
}

double ShownRowCount(const Table& table, const Execution& x) {
  if (!table.is_table() || table.is_system()) return table.stored.has_sequence() ? 1 : -1;
  const TableEstimate estimate = x.session.statistics.Peek(table);
  return estimate.analyzed ? Float4(estimate.analyzed_rows).real() : -1;
}

}  // namespace coterie::sql
