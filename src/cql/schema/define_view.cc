#include "cql/schema/define_view.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/contains.h"
#include "cql/schema/options.h"

namespace coterie::cql {
namespace {

using ViewAction = ast::Definition::Action;

constexpr std::size_t kViewsOfTableMax = 32;

CqlStatus AddViewColumn(Table& view, const Column& column) {
  if (column.is_static())
    return Invalid("Cannot include static column '{}' in a materialized view", column.name);
  if (view.FindColumn(column.name) == nullptr)
    view.columns.push_back({column.name, column.type, column.id});
  return {};
}

CqlStatus SetViewOptions(Table& view, const ast::Options& options) {
  COT_TRY(SetOptions(view, options));
  if (IntegerOption(view, "default_time_to_live") == 0) return {};
  return Invalid(
      "Cannot set default_time_to_live for a materialized view. Its rows expire with those of its "
      "table");
}

/// Each row of the table must be at most one row of the view, whose key one write determines.
CqlStatus CheckViewKey(const Table& base, const Table& view, const ast::ViewFilter& filter) {
  std::set<std::string> restricted(filter.not_null.begin(), filter.not_null.end());
  for (const std::string& name : restricted) COT_TRY(base.GetColumn(name));
  for (const ast::Relation& relation : filter.relations) {
    if (relation.kind == ast::Relation::Kind::kToken)
      return Invalid("Cannot use a token relation in a materialized view");
    for (const std::string& name :
         relation.columns.empty() ? std::vector{relation.target.column} : relation.columns) {
      COT_ASSIGN(const Column* const column, base.GetColumn(name));
      if (!column->is_key())
        return Invalid(
            "Non-primary key columns can only be restricted with 'IS NOT NULL' (got: {})", name);
      restricted.insert(name);
    }
  }
  for (const Column& column : base.columns) {
    const Column* const own = view.FindColumn(column.name);
    const bool in_key = own != nullptr && own->is_key();
    if (column.is_key() && !in_key)
      return Invalid("Cannot create a materialized view without primary key column {} of its table",
                     column.name);
    if (in_key && !restricted.contains(column.name))
      return Invalid("Primary key column {} must be restricted with 'IS NOT NULL' or otherwise",
                     column.name);
  }
  if (view.key_columns() <= base.key_columns() + 1) return {};
  return Invalid(
      "Cannot include more than one non-primary key column in the primary key of a materialized "
      "view");
}

CqlStatus CreateView(Keyspace& keyspace, Table& base, const ast::Definition& definition) {
  if (base.has_counters()) return Invalid("Materialized views are not supported on counter tables");
  if (base.views.size() >= kViewsOfTableMax)
    return Invalid("A table may have at most {} materialized views", kViewsOfTableMax);
  COT_ASSIGN(Table view, NewTable(keyspace, definition.name.name));
  const bool selects_all = definition.columns.empty();
  for (const ast::ColumnDefinition& selected : definition.columns) {
    COT_ASSIGN(const Column* const column, base.GetColumn(selected.name));
    COT_TRY(AddViewColumn(view, *column));
  }
  // Cassandra 3 selects the key's columns by itself, and schemas from then rely on that.
  for (const Column& column : base.columns) {
    if (selects_all || RangeContains(definition.partition_key, column.name) ||
        RangeContains(definition.clustering, column.name))
      COT_TRY(AddViewColumn(view, column));
  }
  COT_TRY(SetPrimaryKey(view, definition));
  if (!definition.order.empty() && definition.order.size() != view.clustering_columns)
    return Invalid(
        "Clustering key columns must exactly match columns in CLUSTERING ORDER BY directive");
  for (Column& column : view.columns) {
    if (definition.order.empty() && column.kind == Column::Kind::kClustering)
      column.descending = base.ColumnById(column.id).descending;
  }
  COT_TRY(CheckViewKey(base, view, definition.filter));
  COT_TRY(SetViewOptions(view, definition.options));
  base.views.push_back({std::move(view), definition.filter.text, selects_all});
  return {};
}

}  // namespace

CqlResult<SchemaChange> DefineView(Keyspace& keyspace, const ast::Definition& definition) {
  const std::string& name = definition.name.name;
  const bool creates = definition.action == ViewAction::kCreate;
  const ViewRef found = keyspace.FindView(name);
  if (definition.conditional && creates == (found.view != nullptr)) return SchemaChange();
  if (!creates && found.view == nullptr)
    return Invalid("Materialized view '{}.{}' doesn't exist", keyspace.name, name);
  if (keyspace.tables.contains(name))
    return Invalid("A table with the name '{}' already exists", name);
  const auto table = keyspace.tables.find(creates ? definition.base.name : found.base->name);
  if (table == keyspace.tables.end() ||
      (!definition.base.keyspace.empty() && definition.base.keyspace != keyspace.name))
    return Invalid("Base table '{}' doesn't exist in keyspace {}", definition.base.name,
                   keyspace.name);
  Table& base = table->second;
  base.version.revision = keyspace.revision + 1;
  if (creates) {
    COT_TRY(CreateView(keyspace, base, definition));
    return SchemaChange{"CREATED", "TABLE", keyspace.name, name};
  }
  const auto view = base.views.begin() + (found.view - base.views.data());
  if (definition.action == ViewAction::kDrop) {
    base.views.erase(view);
    return SchemaChange{"DROPPED", "TABLE", keyspace.name, name};
  }
  COT_TRY(SetViewOptions(view->table, definition.options));
  return SchemaChange{"UPDATED", "TABLE", keyspace.name, name};
}

CqlStatus AlterViews(Keyspace& keyspace, Table& base, const ast::Definition& definition) {
  for (View& view : base.views) {
    if (definition.action == ViewAction::kDropColumns || definition.action == ViewAction::kRename)
      return Invalid("Cannot drop or rename a column of table {}, which has materialized views",
                     base.name);
    if (definition.action == ViewAction::kTruncate) view.table.version.id = keyspace.next_table++;
    for (const Column& column : base.columns) {
      if (view.selects_all && !column.is_static()) COT_TRY(AddViewColumn(view.table, column));
    }
    view.table.Arrange();
  }
  return {};
}

bool IsInViewKey(const Table& base, const Column& column) {
  return std::ranges::any_of(base.views, [&column](const View& view) {
    return RangeContains(std::span(view.table.columns).first(view.table.key_columns()), column.id,
                         &Column::id);
  });
}

}  // namespace coterie::cql
