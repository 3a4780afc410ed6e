#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "cql/index_range.h"
#include "cql/select.h"
#include "cql/similarity.h"
#include "cql/view_read.h"

namespace coterie::cql {
namespace {

void CollectColumns(const Expression& expression, std::vector<const Column*>& columns) {
  if (expression.column != nullptr) columns.push_back(expression.column);
  for (const Expression& argument : expression.arguments) CollectColumns(argument, columns);
}

CqlStatus BindSelection(Binder& binder, const ast::Select& select, SelectPlan& plan) {
  const Table& table = *plan.table;
  std::vector<ast::Selector> all;
  if (select.selectors.empty()) {
    for (const Column& column : table.columns)
      all.push_back({{ast::Term::Kind::kColumn, column.name}});
  }
  for (const ast::Selector& selector : all.empty() ? select.selectors : all) {
    COT_ASSIGN(Expression bound, binder.BindSelector(selector.term, plan.aggregates));
    // A cast of a column to its own type has the column's name.
    const ast::Term* named = &selector.term;
    if (named->kind == ast::Term::Kind::kCast &&
        named->terms.front().kind == ast::Term::Kind::kColumn &&
        table.FindColumn(named->terms.front().text)->type.id == bound.type.id) {
      named = &named->terms.front();
    }
    plan.selected.push_back(
        {table.keyspace, table.name, selector.alias.value_or(SelectorName(*named)), bound.type});
    if (plan.selected.back().name.size() > UINT16_MAX)
      return Invalid("The name of a selector is too long; give it an alias");
    plan.selectors.push_back(std::move(bound));
  }
  plan.columns = std::make_shared<ColumnSpecs>(
      select.json ? ColumnSpecs{{table.keyspace, table.name, "[json]", {TypeId::kText}}}
                  : plan.selected);
  return {};
}

CqlStatus CheckSelection(const SelectPlan& plan) {
  std::vector<const Column*> used;
  for (const Expression& selector : plan.selectors) CollectColumns(selector, used);
  for (const Aggregate& aggregate : plan.aggregates) CollectColumns(aggregate.argument, used);
  const bool of_partitions = std::ranges::all_of(used, [](const Column* column) {
    return column->kind == Column::Kind::kPartitionKey || column->is_static();
  });
  if (of_partitions && std::ranges::any_of(used, &Column::is_static) &&
      plan.where.restricts_clustering()) {
    return Invalid("Cannot restrict clustering columns when selecting only static columns");
  }
  if (!plan.distinct) return {};
  if (!of_partitions || !plan.where.takes_whole_partitions() || plan.partition_limit ||
      plan.group_columns.value_or(0) > 0) {
    return Invalid(
        "SELECT DISTINCT queries must only request, restrict and group by partition key and static "
        "columns, without PER PARTITION LIMIT");
  }
  for (const Column& column : plan.table->partition_key()) {
    if (plan.where.partition.empty() && !RangeContains(used, &column)) {
      return Invalid(
          "SELECT DISTINCT queries must request all the partition key columns (missing {})",
          column.name);
    }
  }
  return {};
}

const Index* FindAttachedIndex(const Table& table, const Column& column) {
  for (const Index& index : table.indexes) {
    if (index.column == column.id && !index.custom_class.empty()) return &index;
  }
  return nullptr;
}

void ChooseRangeIndex(SelectPlan& plan) {
  for (std::size_t i = 0; i < plan.where.filters.size() && plan.index == nullptr; ++i) {
    plan.index = FindRangeIndex(*plan.table, plan.where.filters[i]);
    plan.indexed_filter = i;
  }
  plan.indexed_range = plan.index != nullptr;
}

/// Chooses an index, and refuses what needs ALLOW FILTERING without it.
CqlStatus ChooseAccess(const ast::Select& select, SelectPlan& plan) {
  const Where& where = plan.where;
  std::size_t served = 0;
  bool has_plain_index = false;
  for (std::size_t i = 0; i < where.filters.size(); ++i) {
    const Restriction& filter = where.filters[i];
    const Index* const index = FindIndex(*plan.table, filter);
    // Storage-attached indexes serve any number of restrictions. Here all but one are filtered.
    const bool attached = FindAttachedIndex(*plan.table, filter.column()) != nullptr &&
                          (index != nullptr || !filter.column().type.is_collection());
    served += attached || (index != nullptr && !std::exchange(has_plain_index, true)) ? 1 : 0;
    if (index == nullptr || !index->built || plan.index != nullptr || !where.partition.empty())
      continue;
    plan.index = index;
    plan.indexed_filter = i;
  }
  if (plan.index == nullptr && where.partition.empty()) ChooseRangeIndex(plan);
  std::size_t unserved = where.filters.size() - served;
  if (where.partition.empty() && (where.token.empty() || served == 0)) {
    for (const auto* group : {&where.prefix, &where.bounds}) {
      for (const Restriction& restriction : *group) {
        const bool indexed = (!restriction.is_tuple &&
                              FindAttachedIndex(*plan.table, restriction.column()) != nullptr) ||
                             (FindIndex(*plan.table, restriction) != nullptr &&
                              !std::exchange(has_plain_index, true));
        unserved += indexed ? 0 : 1;
      }
    }
  }
  if (served > 0 && !plan.order.empty())
    return Invalid("ORDER BY with 2ndary indexes is not supported");
  const auto names_several_keys = [&](const Restriction& r) {
    return r.column().kind == Column::Kind::kPartitionKey && r.op == ast::Operator::kIn &&
           !where.Fixes(r.column());
  };
  if (served > 0 && (std::ranges::any_of(where.partition, names_several_keys) ||
                     std::ranges::any_of(where.filters, names_several_keys))) {
    return Invalid(
        "Select on indexed columns and with IN clause for the PRIMARY KEY are not supported");
  }
  if (unserved == 0 || select.allow_filtering || plan.keyspace->name == "system_virtual_schema")
    return {};
  return Unknown(
      "Cannot execute this query as it might involve data filtering and thus may have "
      "unpredictable "
      "performance. If you want to execute this query despite the performance unpredictability, "
      "use ALLOW FILTERING");
}

/// Checks that `names` follow the primary key from `position` on, skipping only columns with one
/// value. Returns the position after the last.
CqlResult<std::size_t> FollowKey(const SelectPlan& plan, const std::vector<std::string>& names,
                                 std::size_t position, std::string_view clause) {
  const Table& table = *plan.table;
  for (const std::string& name : names) {
    COT_ASSIGN(const Column* const column, table.GetColumn(name));
    while (position < column->position && plan.where.Fixes(table.columns[position])) ++position;
    if (!column->is_key() || position++ != column->position) {
      return Invalid("{} only supports columns of the PRIMARY KEY in their declared order", clause);
    }
  }
  return position;
}

CqlStatus BindOrder(const ast::Select& select, SelectPlan& plan) {
  const Table& table = *plan.table;
  if (!select.group_by.empty()) {
    COT_ASSIGN(const std::size_t end, FollowKey(plan, select.group_by, 0, "GROUP BY"));
    if (end < table.partition_columns)
      return Invalid("Group by is not supported on only a part of the partition key");
    plan.group_columns = end - table.partition_columns;
  }
  if (select.order_by.empty() || select.nearest_to) return {};
  if (plan.where.partition.empty()) {
    return Invalid(
        "ORDER BY is only supported when the partition key is restricted by an EQ or an IN");
  }
  std::vector<std::string> names;
  names.reserve(select.order_by.size());
  for (const auto& [name, descending] : select.order_by) names.push_back(name);
  COT_TRY(FollowKey(plan, names, table.partition_columns, "ORDER BY"));
  for (const auto& [name, descending] : select.order_by) {
    const Column* const column = table.FindColumn(name);
    const bool reverse = descending != column->descending;
    if (!plan.order.empty() && reverse != plan.reverse)
      return Invalid("Unsupported order by relation");
    plan.reverse = reverse;
    plan.order.push_back(column);
  }
  plan.sorts_partitions = std::ranges::any_of(
      plan.where.partition, [&](const Restriction& r) { return !plan.where.Fixes(r.column()); });
  return {};
}

CqlStatus BindNearest(Binder& binder, const ast::Select& select, SelectPlan& plan) {
  const auto& [name, descending] = select.order_by.front();
  if (select.order_by.size() > 1 || descending || !plan.limit || plan.partition_limit ||
      plan.aggregates_rows() || plan.distinct) {
    return Invalid(
        "ANN ordering needs a LIMIT, and cannot be combined with DESC, other orderings, "
        "aggregates, DISTINCT or PER PARTITION LIMIT");
  }
  COT_ASSIGN(const Column* const column, plan.table->GetColumn(name));
  const Index* const index = FindAttachedIndex(*plan.table, *column);
  if (index == nullptr || !IsFloatVector(column->type))
    return Unknown("ANN ordering needs a vector of floats with a storage-attached index");
  COT_ASSIGN(Expression wanted, binder.Bind(*select.nearest_to, column->type, name));
  plan.similarity = NearestScore(*index, *column, std::move(wanted));
  return {};
}

CqlStatus BindSource(const std::string& name, SelectPlan& plan) {
  const Keyspace& keyspace = *plan.keyspace;
  if (!keyspace.tables.contains(name)) plan.of = keyspace.FindView(name);
  if (plan.of.view == nullptr) {
    COT_ASSIGN(plan.table, GetTable(keyspace, name));
    return {};
  }
  if (!plan.of.view->built) {
    return Unknown(
        "Materialized view {} is not built yet. If its creation was interrupted, repeat it with IF "
        "NOT EXISTS",
        name);
  }
  plan.table = &plan.of.view->table;
  COT_ASSIGN(plan.view_filter, BindViewFilter(keyspace, plan.of));
  return {};
}

}  // namespace

CqlResult<const Table*> GetTable(const Keyspace& keyspace, const std::string& name) {
  const auto found = keyspace.tables.find(name);
  if (found != keyspace.tables.end()) return &found->second;
  if (keyspace.HasTableOrView(name)) return Invalid("Cannot directly modify a materialized view");
  return Unknown("table {} does not exist", name);
}

CqlResult<SelectPlan> BindSelect(KeyspacePtr keyspace, const ast::Select& select,
                                 ColumnSpecs& variables) {
  SelectPlan plan{
      .keyspace = std::move(keyspace), .json = select.json, .distinct = select.distinct};
  COT_TRY(BindSource(select.table.name, plan));
  Binder binder(*plan.keyspace, *plan.table, variables);
  COT_TRY(BindSelection(binder, select, plan));
  COT_ASSIGN(plan.where, BindWhere(binder, select.where));
  if (select.limit) {
    COT_ASSIGN(plan.limit, binder.Bind(*select.limit, {TypeId::kInt}, "[limit]"));
  }
  if (select.per_partition_limit) {
    COT_ASSIGN(plan.partition_limit,
               binder.Bind(*select.per_partition_limit, {TypeId::kInt}, "[per_partition_limit]"));
  }
  COT_TRY(BindOrder(select, plan));
  if (select.nearest_to) COT_TRY(BindNearest(binder, select, plan));
  if (plan.partition_limit && !plan.aggregates.empty() && !plan.group_columns) {
    return Invalid("PER PARTITION LIMIT is not allowed with aggregate queries");
  }
  COT_TRY(CheckSelection(plan));
  COT_TRY(ChooseAccess(select, plan));
  return plan;
}

}  // namespace coterie::cql
