#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/scoped_assign.h"
#include "sql/logical/expressions.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// SET a = DEFAULT, or the part of SET (a, b) = (DEFAULT, 1).
bool IsDefault(const Node& source) {
  if (source.node_case != COT_NODE(MULTI_ASSIGN_REF))
    return source.node_case == COT_NODE(SET_TO_DEFAULT);
  const PgQuery__MultiAssignRef& part = *source.multi_assign_ref;
  return part.source->node_case == COT_NODE(ROW_EXPR) &&
         std::cmp_equal(part.source->row_expr->n_args, part.ncolumns) &&
         IsDefault(*part.source->row_expr->args[part.colno - 1]);
}

/// What ON CONFLICT needs beside INSERT [PG15 INSERT].
Privileges PrivilegesFor(const PgQuery__OnConflictClause* conflict) {
  if (conflict == nullptr || conflict->infer == nullptr) return 0;
  const bool updates = conflict->action == PG_QUERY__ON_CONFLICT_ACTION__ONCONFLICT_UPDATE;
  return updates ? privilege::kSelect | privilege::kUpdate : privilege::kSelect;
}

}  // namespace

SqlResult<TablePtr> Binder::FindWritten(const PgQuery__RangeVar& name, Privileges needed) {
  COT_ASSIGN(TablePtr table, FindTable(name, needed));
  if (table->is_system())
    return Refuse("42501", fmt::format("permission denied for table {}", table->name()),
                  name.location);
  writes_ = true;
  ++volatiles_;
  if (table->kind() == 'm') {
    return Refuse("42809", fmt::format("cannot change materialized view \"{}\"", table->name()),
                  name.location);
  }
  if (table->is_table()) return table;
  if (table->stored.kind() == "v") {
    return Refuse("0A000",
                  fmt::format("cannot change view \"{}\": views are read only", table->name()),
                  name.location);
  }
  return Refuse("42809", fmt::format("cannot change sequence \"{}\"", table->name()),
                name.location);
}

SqlResult<FromItemPtr> Binder::EnterWritten(const TablePtr& table, const PgQuery__RangeVar& name) {
  FromItemPtr item = AddTable(table, name.relname);
  Source source = std::move(level_->sources.back());
  level_->sources.pop_back();
  AddForms(&source);
  COT_TRY(Rename(&source, name.alias));
  COT_TRY(Enter(std::move(source)));
  return item;
}

SqlResult<std::vector<int>> Binder::ColumnsOf(Nodes names, const Table& table) {
  std::vector<int> out;
  if (names.empty()) {
    for (int i = 0; i < table.stored.columns_size(); ++i) {
      if (!table.stored.columns(i).dropped()) out.push_back(i);
    }
    return out;
  }
  for (const Node* node : names) {
    const bool target = node->node_case == COT_NODE(RES_TARGET);
    const std::string_view name = target ? node->res_target->name : WordOf(node);
    const int location = target ? node->res_target->location : -1;
    const int column = table.ColumnOf(name);
    if (column < 0) {
      return Refuse(
          "42703",
          fmt::format("column \"{}\" of relation \"{}\" does not exist", name, table.name()),
          location);
    }
    if (std::ranges::find(out, column) != out.end()) {
      return Refuse("42701", fmt::format("column \"{}\" specified more than once", name), location);
    }
    out.push_back(column);
  }
  return out;
}

SqlResult<Query> Binder::BindInsert(const PgQuery__InsertStmt& insert, QueryLevel* outer) {
  return BindWith(insert.with_clause, outer, [&]() -> SqlResult<Query> {
    COT_ASSIGN(const TablePtr table, FindWritten(*insert.relation));
    uses_[table->oid()] |= PrivilegesFor(insert.on_conflict_clause);
    auto plan = std::make_shared<InsertTarget>();
    COT_ASSIGN(plan->rules, RulesOf(table));
    plan->counts = counts_;
    COT_ASSIGN(plan->columns, ColumnsOf(COT_NODES(&insert, cols), *table));
    COT_ASSIGN(logical::Query source, BindSource(insert, plan.get(), outer));
    plan->gather = reads_.contains(table->oid());
    COT_TRY(FillDefaults(plan.get()));

    QueryLevel level{.outer = outer};
    const ScopedAssign current(level_, &level);
    COT_ASSIGN(const FromItemPtr written, EnterWritten(table, *insert.relation));
    logical::Node node{.kind = logical::Kind::kInsert,
                       .inputs = {std::move(source.root)},
                       .rows = {std::move(source.outputs)},
                       .scan = ScanOf(*written),
                       .insert = plan};
    if (insert.on_conflict_clause != nullptr)
      COT_TRY(BindConflict(*insert.on_conflict_clause, plan.get(), &node));
    COT_ASSIGN(Query out, BindReturning(COT_NODES(&insert, returning_list), &node));
    if (!level.sources[0].used.empty()) uses_[table->oid()] |= privilege::kSelect;
    out.root = Make(std::move(node));
    return out;
  });
}

SqlResult<logical::Query> Binder::BindSource(const PgQuery__InsertStmt& insert, InsertTarget* plan,
                                             QueryLevel* outer) {
  const Table& table = *plan->rules->table;
  if (insert.select_stmt == nullptr) {  // DEFAULT VALUES
    plan->columns.clear();
    return ValuesOf({Exprs()});
  }
  const PgQuery__SelectStmt& select = *insert.select_stmt->select_stmt;
  const bool plain = select.n_values_lists > 0 && select.with_clause == nullptr &&
                     select.n_sort_clause == 0 && select.limit_count == nullptr &&
                     select.limit_offset == nullptr && select.n_locking_clause == 0;
  if (plain) return BindRows(insert, plan, outer);
  std::vector<Oid> types;
  for (const int column : plan->columns)
    types.push_back(table.types[static_cast<std::size_t>(column)]);
  COT_ASSIGN(Query query, BindSelect(select, outer, types));
  if (query.columns.size() > plan->columns.size()) {
    return Refuse("42601", "INSERT has more expressions than target columns");
  }
  if (query.columns.size() < plan->columns.size()) {
    if (insert.n_cols > 0)
      return Refuse("42601", "INSERT has more target columns than expressions");
    plan->columns.resize(query.columns.size());
  }
  Exprs values;
  for (std::size_t i = 0; i < query.columns.size(); ++i) {
    const Column& from = query.columns[i];
    ExprPtr value = Expr::Slot(query.outputs[i]->place.slot, from.type, from.modifier, from.name);
    COT_ASSIGN(value, InsertedValue(insert, table, plan->columns[i], std::move(value)));
    values.push_back(std::move(value));
  }
  return WithValues(std::move(query.root), std::move(values));
}

SqlResult<logical::Query> Binder::BindRows(const PgQuery__InsertStmt& insert, InsertTarget* plan,
                                           QueryLevel* outer) {
  const Table& table = *plan->rules->table;
  QueryLevel level{.outer = outer, .clause = "VALUES"};
  const ScopedAssign current(level_, &level);
  std::vector<Exprs> rows;
  for (const Node* node : COT_NODES(insert.select_stmt->select_stmt, values_lists)) {
    const Nodes items = COT_NODES(node->list, items);
    if (items.size() > plan->columns.size())
      return Refuse("42601", "INSERT has more expressions than target columns");
    if (items.size() < plan->columns.size()) {
      const bool first = rows.empty() && insert.n_cols == 0;
      if (!first) {
        return Refuse("42601", insert.n_cols > 0 ? "INSERT has more target columns than expressions"
                                                 : "VALUES lists must all be the same length");
      }
      plan->columns.resize(items.size());
    }
    Exprs& row = rows.emplace_back();
    for (std::size_t i = 0; i < items.size(); ++i) {
      const int column = plan->columns[i];
      ExprPtr value;
      if (items[i]->node_case == COT_NODE(SET_TO_DEFAULT)) {
        COT_ASSIGN(value, DefaultValue(table, column));
      } else {
        COT_ASSIGN(value, Bind(items[i]));
        COT_ASSIGN(value, InsertedValue(insert, table, column, std::move(value)));
      }
      row.push_back(std::move(value));
    }
  }
  return ValuesOf(std::move(rows));
}

SqlResult<ExprPtr> Binder::DefaultValue(const Table& table, int column) {
  ExprPtr value;
  if (!table.stored.columns(column).generated()) {  // which is computed when the row is written
    COT_ASSIGN(value, DefaultOf(table, column));
  }
  if (value != nullptr) return value;
  return Expr::Constant(table.types[static_cast<std::size_t>(column)], Datum());
}

SqlResult<ExprPtr> Binder::InsertedValue(const PgQuery__InsertStmt& insert, const Table& table,
                                         int column, ExprPtr value) {
  const catalog::Column& to = table.stored.columns(column);
  const bool as_user = insert.override == PG_QUERY__OVERRIDING_KIND__OVERRIDING_USER_VALUE;
  const bool as_system = insert.override == PG_QUERY__OVERRIDING_KIND__OVERRIDING_SYSTEM_VALUE;
  if (to.generated() || (to.identity() == "a" && !as_user && !as_system)) {
    return Refuse("428C9",
                  fmt::format("cannot insert a non-DEFAULT value into column \"{}\"", to.name()));
  }
  COT_ASSIGN(value, CoerceColumn(std::move(value), to));
  if (as_user && !to.identity().empty()) return DefaultValue(table, column);
  return value;
}

SqlStatus Binder::FillDefaults(InsertTarget* plan) {
  const Table& table = *plan->rules->table;
  plan->defaults.resize(table.types.size());
  for (int i = 0; i < table.stored.columns_size(); ++i) {
    if (std::ranges::find(plan->columns, i) != plan->columns.end() ||
        table.stored.columns(i).generated())
      continue;
    COT_ASSIGN(plan->defaults[static_cast<std::size_t>(i)], DefaultOf(table, i));
  }
  return {};
}

SqlResult<std::shared_ptr<Insert>> Binder::BindCopy(const TablePtr& table,
                                                    std::vector<int> columns) {
  auto plan = std::make_shared<Insert>();
  COT_ASSIGN(plan->rules, RulesOf(table));
  plan->columns = std::move(columns);
  COT_TRY(FillDefaults(plan.get()));
  return plan;
}

/// SET (a, b) = ...: the value at one place of `count`. `row`: what a subquery gives, once it is
/// bound for the first of them.
SqlResult<ExprPtr> Binder::BindPart(const Node& source, std::size_t at, std::size_t count,
                                    ExprPtr* row, int location) {
  if (source.node_case == COT_NODE(SUB_LINK)) {
    if (at == 0) {
      COT_ASSIGN(*row, BindAssignedRow(*source.sub_link, count));
    }
    if (count == 1) return *row;
    ExprPtr field = Expr::Make(Expr::Kind::kField, (*row)->call.arguments[at], {*row});
    field->place.slot = static_cast<int>(at);
    return field;
  }
  if (source.node_case != COT_NODE(ROW_EXPR)) {
    return Refuse(
        "0A000",
        "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression",
        location);
  }
  const Nodes fields = COT_NODES(source.row_expr, args);
  if (fields.size() != count)
    return Refuse("42601", "number of columns does not match number of values", location);
  return Bind(fields[at]);
}

SqlStatus Binder::BindAssignments(Nodes targets, const Table& table, logical::Node* out) {
  ExprPtr row;  // that a subquery gives several columns
  const std::string_view clause = std::exchange(level_->clause, "UPDATE");
  for (const Node* node : targets) {
    const PgQuery__ResTarget& target = *node->res_target;
    const int column = table.ColumnOf(target.name);
    if (column < 0) {
      return Refuse(
          "42703",
          fmt::format("column \"{}\" of relation \"{}\" does not exist", target.name, table.name()),
          target.location);
    }
    if (std::ranges::count(out->assigned, column) > 0) {
      return Refuse("42601", fmt::format("multiple assignments to same column \"{}\"", target.name),
                    target.location);
    }
    const catalog::Column& to = table.stored.columns(column);
    const Node* source = target.val;
    ExprPtr value;
    if (IsDefault(*source)) {
      COT_ASSIGN(value, DefaultValue(table, column));
    } else if (to.generated() || to.identity() == "a") {
      return Refuse("428C9", fmt::format("column \"{}\" can only be updated to DEFAULT", to.name()),
                    target.location);
    } else if (source->node_case == COT_NODE(MULTI_ASSIGN_REF)) {
      const PgQuery__MultiAssignRef& part = *source->multi_assign_ref;
      const auto at = static_cast<std::size_t>(part.colno) - 1;
      const auto count = static_cast<std::size_t>(part.ncolumns);
      COT_ASSIGN(value, BindPart(*part.source, at, count, &row, target.location));
      COT_ASSIGN(value, CoerceColumn(std::move(value), to));
    } else {
      COT_ASSIGN(value, Bind(source));
      COT_ASSIGN(value, CoerceColumn(std::move(value), to));
    }
    out->assigned.push_back(column);
    out->values.push_back(std::move(value));
  }
  level_->clause = clause;
  return {};
}

SqlResult<Query> Binder::BindUpdate(const PgQuery__UpdateStmt& update, QueryLevel* outer) {
  return BindWith(update.with_clause, outer, [&]() -> SqlResult<Query> {
    return BindModify(/*remove=*/false, *update.relation, COT_NODES(&update, from_clause),
                      update.where_clause, COT_NODES(&update, target_list),
                      COT_NODES(&update, returning_list), outer);
  });
}

SqlResult<Query> Binder::BindDelete(const PgQuery__DeleteStmt& remove, QueryLevel* outer) {
  return BindWith(remove.with_clause, outer, [&]() -> SqlResult<Query> {
    return BindModify(/*remove=*/true, *remove.relation, COT_NODES(&remove, using_clause),
                      remove.where_clause, {}, COT_NODES(&remove, returning_list), outer);
  });
}

SqlResult<Query> Binder::BindModify(bool remove, const PgQuery__RangeVar& name, Nodes others,
                                    const Node* where, Nodes targets, Nodes returning,
                                    QueryLevel* outer) {
  const auto plan = std::make_shared<ModifyTarget>();
  plan->remove = remove;
  plan->joins = !others.empty();
  COT_ASSIGN(const TablePtr table,
             FindWritten(name, plan->remove ? privilege::kDelete : privilege::kUpdate));
  COT_ASSIGN(plan->rules, RulesOf(table));
  plan->counts = counts_;
  writes_ = false;  // until it is known whether its expressions write, too
  QueryLevel level{.outer = outer};
  const ScopedAssign current(level_, &level);
  COT_ASSIGN(FromItemPtr from, EnterWritten(table, name));
  const Places places = level.sources[0].places;
  from->key_place = places.first + places.count;
  logical::Node node{.kind = logical::Kind::kModify, .scan = ScanOf(*from), .modify = plan};
  if (!others.empty()) {
    auto join = std::make_unique<FromItem>();
    join->kind = FromItem::Kind::kJoin;
    join->left = std::move(from);
    COT_ASSIGN(join->right, BindFrom(others));
    if (RefersTo(*join->right, places)) {
      return Refuse("42P10", fmt::format("invalid reference to FROM-clause entry for table \"{}\"",
                                         level.sources[0].name));
    }
    from = std::move(join);
  }
  Exprs conditions;
  if (where != nullptr) {
    COT_ASSIGN(ExprPtr condition, BindBool(where, "WHERE"));
    conditions.push_back(std::move(condition));
  }
  COT_TRY(BindAssignments(targets, *table, &node));
  COT_ASSIGN(Query out, BindReturning(returning, &node));
  if (!level.sources[0].used.empty()) uses_[table->oid()] |= privilege::kSelect;
  plan->calls_writers = std::exchange(writes_, true);
  node.inputs = {logical::Make(
      {.kind = logical::Kind::kLock,
       .inputs = {MakeFilter(RowsOf(from.get()), conditions)},
       .conditions = Conjuncts(conditions),
       .locks = {{.table = table,
                  .places = places,
                  .key_place = node.scan->key,
                  .mode = remove ? txn::LockMode::kExclusive : txn::LockMode::kNoKeyUpdate,
                  .whole = remove && !plan->rules->children.empty()}}})};
  out.root = Make(std::move(node));
  return out;
}

SqlResult<Query> Binder::BindReturning(Nodes list, logical::Node* node) {
  const std::string_view clause = std::exchange(level_->clause, "RETURNING");
  COT_ASSIGN(std::vector<Target> targets, BindTargets(list));
  COT_TRY(SettleTargets(&targets, {}));
  level_->clause = clause;
  Query out;
  for (Target& target : targets) {
    out.columns.push_back(Describe(target));
    node->returning.push_back(std::move(target.value));
  }
  out.outputs = AddColumns(out.columns, node);
  return out;
}

}  // namespace coterie::sql
