// INSERT and COPY FROM: their columns, their rows and the defaults.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/write_binder.h"
#include "sql/bind/write_order.h"
#include "sql/logical/expressions.h"
#include "sql/logical/session_effects.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"

namespace coterie::sql {

namespace {

/// 0 for a row that was inserted. RETURNING cannot see the excluded row, so the Inserter puts 1 in
/// the place of its first column when it has updated a row. `excluded` -1: it never updates.
ExprPtr XmaxOfInsert(ColumnId excluded) {
  ExprPtr zero = Expr::Constant(type_oid::kXid, Datum(std::int64_t{0}));
  if (excluded < 0) return zero;
  return Expr::Make(Expr::Kind::kCoalesce, type_oid::kXid,
                    {Expr::Slot(excluded, type_oid::kXid, -1, "xmax"), std::move(zero)});
}

bool InsertsPlainValues(const PgQuery__InsertStmt& insert) {
  if (insert.select_stmt == nullptr) return false;
  const PgQuery__SelectStmt& select = *insert.select_stmt->select_stmt;
  return select.n_values_lists > 0 && select.with_clause == nullptr && select.n_sort_clause == 0 &&
         select.limit_count == nullptr && select.limit_offset == nullptr &&
         select.n_locking_clause == 0;
}

}  // namespace

SqlResult<std::vector<int>> Binder::ColumnsOf(Nodes names, const Table& table) {
  std::vector<int> out;
  if (names.empty()) {
    for (int i = 0; i < table.stored.columns_size(); ++i) {
      if (!table.stored.columns(i).dropped()) out.push_back(i);
    }
    return out;
  }
  for (const Node* node : names) {
    const std::string_view name = WordOf(node);
    const int column = table.ColumnOf(name);
    if (column < 0) {
      return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist", name,
                                         table.name()));
    }
    if (std::ranges::find(out, column) != out.end())
      return Refuse("42701", fmt::format("column \"{}\" specified more than once", name));
    out.push_back(column);
  }
  return out;
}

SqlResult<Query> Binder::BindInsert(const PgQuery__InsertStmt& insert, QueryLevel* outer) {
  return BindWith(insert.with_clause, outer,
                  [&] { return WriteBinder(*this, outer).BindInsert(insert); });
}

SqlResult<std::shared_ptr<Insert>> Binder::BindCopy(const TablePtr& table, std::vector<int> columns,
                                                    const Node* where) {
  return WriteBinder(*this, nullptr).BindCopy(table, std::move(columns), where);
}

SqlResult<Query> WriteBinder::BindInsert(const PgQuery__InsertStmt& insert) {
  const auto plan = std::make_shared<InsertTarget>();
  command_ = plan.get();
  node_.kind = logical::Kind::kInsert;
  node_.insert = plan;
  COT_TRY(OpenTarget(*insert.relation, TriggerEvent::kInsert, privilege::kInsert));
  COT_ASSIGN(logical::Query source, BindSource(insert, plan.get()));
  COT_ASSIGN(plan->defaults, target_.Defaults(plan->columns));
  if (InsertsPlainValues(insert) && source.root->kind == logical::Kind::kValues &&
      source.root->rows.size() == 1) {
    std::vector<int> columns = plan->columns;
    Exprs values = source.root->rows[0];
    AppendDefaults(plan->defaults, &columns, &values);
    if (SortDependentValues(*binder_.session_.catalog, &columns, &values)) {
      plan->columns = std::move(columns);
      std::ranges::fill(plan->defaults, nullptr);
      source = binder_.ValuesOf({std::move(values)});
    }
  }
  node_.inputs = {std::move(source.root)};
  node_.rows = {std::move(source.outputs)};
  COT_TRY(EnterTarget());
  if (insert.on_conflict_clause != nullptr)
    COT_TRY(BindConflict(*insert.on_conflict_clause, plan.get()));
  if (insert.n_returning_list > 0) level_.sources[0].xmax = XmaxOfInsert(node_.excluded);
  COT_ASSIGN(Query out, BindReturning(COT_NODES(&insert, returning_list)));
  NoteReads(level_.sources[0]);
  COT_TRY(AddNewRowChecks(RowCheck::Kind::kInsertPolicy, privilege::kInsert));
  if (plan->conflict == Insert::Conflict::kUpdate) COT_TRY(AddConflictChecks());
  target_.AddViewChecks(row_, command_, &node_);
  for (const Exprs* const list :
       {&node_.values, &node_.conditions, &node_.checks, &node_.returning})
    COT_TRY(RefuseKeysOfNewRows(*list));
  return Close(std::move(out));
}

SqlResult<std::vector<WriteBinder::InsertColumn>> WriteBinder::InsertColumns(Nodes names) {
  const catalog::Relation& relation = target_.named()->stored;
  std::vector<InsertColumn> out;
  out.reserve(names.empty() ? static_cast<std::size_t>(relation.columns_size()) : names.size());
  for (int i = 0; names.empty() && i < relation.columns_size(); ++i) {
    if (!binder_.context_->names->ColumnName(*target_.named(), i).empty())
      out.push_back({.column = i});
  }
  for (const Node* node : names) {
    const PgQuery__ResTarget& target = *node->res_target;
    COT_ASSIGN(const int column, FindColumn(target.name, target.location));
    const auto before = std::ranges::find(out, column, &InsertColumn::column);
    if (before != out.end() && (before->indirection.empty() || target.n_indirection == 0)) {
      return binder_.Refuse("42701",
                            fmt::format("column \"{}\" specified more than once", target.name),
                            target.location);
    }
    out.push_back({.column = column,
                   .indirection = COT_NODES(&target, indirection),
                   .location = target.location});
  }
  return out;
}

SqlResult<std::vector<int>> WriteBinder::FitColumns(std::vector<InsertColumn>* columns, bool listed,
                                                    std::size_t count) {
  if (count > columns->size())
    return Refuse("42601", "INSERT has more expressions than target columns");
  if (count < columns->size() && listed)
    return Refuse("42601", "INSERT has more target columns than expressions");
  columns->resize(count);
  std::vector<int> out;
  out.reserve(count);
  for (auto one = columns->begin(); one != columns->end(); ++one) {
    COT_ASSIGN(one->base, target_.Write(one->column, privilege::kInsert));
    const auto before = std::ranges::find(columns->begin(), one, one->base, &InsertColumn::base);
    one->repeats = before != one;
    if (!one->repeats) {
      out.push_back(one->base);
    } else if (before->indirection.empty() || one->indirection.empty()) {
      return Refuse("42601", fmt::format("multiple assignments to same column \"{}\"",
                                         target_.base()->stored.columns(one->base).name()));
    }
  }
  return out;
}

SqlResult<WriteBinder::Exprs> WriteBinder::InsertedRow(std::span<const InsertColumn> columns,
                                                       Exprs values,
                                                       PgQuery__OverridingKind overriding) {
  const bool as_user = overriding == PG_QUERY__OVERRIDING_KIND__OVERRIDING_USER_VALUE;
  const bool as_system = overriding == PG_QUERY__OVERRIDING_KIND__OVERRIDING_SYSTEM_VALUE;
  std::size_t count = 0;  // the results take the places of values that have been used
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const InsertColumn& column = columns[i];
    if (column.repeats) continue;
    const catalog::Column& to = target_.base()->stored.columns(column.base);
    if (values[i] != nullptr &&
        (to.generated() || (to.identity() == "a" && !as_user && !as_system))) {
      return Refuse("428C9",
                    fmt::format("cannot insert a non-DEFAULT value into column \"{}\"", to.name()));
    }
    ExprPtr value;
    if (!column.indirection.empty()) {
      std::vector<Binder::AssignedPart> parts;
      for (std::size_t n = i; n < columns.size(); ++n) {
        if (columns[n].base != column.base) continue;
        if (values[n] == nullptr)
          return RefuseDefaultPart(columns[n].indirection, columns[n].location);
        parts.push_back({columns[n].indirection, values[n], columns[n].location});
      }
      ExprPtr whole = Expr::Constant(to.type(), Datum());
      whole->modifier = to.modifier();
      COT_ASSIGN(value, binder_.AssignParts(std::move(whole), to.name(), parts));
    } else if (values[i] != nullptr) {
      COT_ASSIGN(value, binder_.CoerceColumn(std::move(values[i]), to));
    }
    if (value == nullptr || (as_user && !to.identity().empty())) {
      COT_ASSIGN(value, target_.DefaultValue(column.column, TriggerEvent::kInsert));
    }
    values[count++] = std::move(value);
  }
  values.resize(count);
  return values;
}

SqlResult<logical::Query> WriteBinder::BindSource(const PgQuery__InsertStmt& insert,
                                                  InsertTarget* plan) {
  COT_ASSIGN(std::vector<InsertColumn> columns, InsertColumns(COT_NODES(&insert, cols)));
  if (insert.select_stmt == nullptr) return binder_.ValuesOf({Exprs()});  // DEFAULT VALUES
  const PgQuery__SelectStmt& select = *insert.select_stmt->select_stmt;
  if (InsertsPlainValues(insert)) return BindRows(insert, std::move(columns), plan);
  std::vector<Oid> types;
  types.reserve(columns.size());
  for (const InsertColumn& column : columns) {
    const Oid type = target_.named()->stored.columns(column.column).type();
    types.push_back(column.indirection.empty() ? type
                                               : binder_.TypeOfPart(type, column.indirection));
  }
  COT_ASSIGN(Query query, binder_.BindSelect(select, outer_, types));
  COT_ASSIGN(plan->columns, FitColumns(&columns, insert.n_cols > 0, query.columns.size()));
  Exprs values;
  values.reserve(query.columns.size());
  for (std::size_t i = 0; i < query.columns.size(); ++i) {
    const Column& from = query.columns[i];
    values.push_back(Expr::Slot(query.outputs[i]->place.slot, from.type, from.modifier, from.name));
  }
  COT_ASSIGN(values, InsertedRow(columns, std::move(values), insert.override));
  return binder_.WithValues(std::move(query.root), std::move(values));
}

SqlResult<logical::Query> WriteBinder::BindRows(const PgQuery__InsertStmt& insert,
                                                std::vector<InsertColumn> columns,
                                                InsertTarget* plan) {
  QueryLevel level{.outer = outer_, .clause = "VALUES"};
  level.takes_sets = insert.select_stmt->select_stmt->n_values_lists == 1;  // as a select list
  const ScopedAssign current(binder_.level_, &level);
  std::vector<Exprs> rows;
  for (const Node* node : COT_NODES(insert.select_stmt->select_stmt, values_lists)) {
    COT_ASSIGN(Exprs values, BindValueList(COT_NODES(node->list, items)));
    if (rows.empty()) {
      COT_ASSIGN(plan->columns, FitColumns(&columns, insert.n_cols > 0, values.size()));
    } else if (values.size() != columns.size()) {
      return Refuse("42601", "VALUES lists must all be the same length");
    }
    COT_ASSIGN(rows.emplace_back(), InsertedRow(columns, std::move(values), insert.override));
  }
  if (level.sets.empty()) return binder_.ValuesOf(std::move(rows));
  COT_ASSIGN(logical::NodePtr sets, binder_.PlanSets(binder_.RowsOf(nullptr), nullptr));
  return binder_.WithValues(std::move(sets), std::move(rows[0]));
}

SqlResult<std::shared_ptr<Insert>> WriteBinder::BindCopy(const TablePtr& table,
                                                         std::vector<int> columns,
                                                         const Node* where) {
  if (!table->is_table() && !HasInsteadTrigger(*table, TriggerEvent::kInsert)) {
    return std::unexpected(
        SqlError{.state = "42809",
                 .message = fmt::format("cannot copy to view \"{}\"", table->name()),
                 .hint = "To enable copying to a view, provide an INSTEAD OF INSERT trigger."});
  }
  static const PgQuery__RangeVar no_name = PG_QUERY__RANGE_VAR__INIT;
  auto plan = std::make_shared<Insert>();
  command_ = plan.get();
  COT_TRY(UseTarget(table, no_name, TriggerEvent::kInsert, privilege::kInsert));
  binder_.writes_ = true;
  binder_.UseColumns(*table, privilege::kInsert, columns);
  COT_ASSIGN(const PolicyConditions policies,
             target_.Policies(row_, privilege::kInsert, PolicyClause::kWithCheck));
  if (!policies.empty()) {
    return std::unexpected(SqlError{.state = "0A000",
                                    .message = "COPY FROM not supported with row-level security",
                                    .hint = "Use INSERT statements instead."});
  }
  bool has_domains = false;
  for (const int column : columns) {
    const catalog::Column& to = table->stored.columns(column);
    const ExprPtr read =
        Expr::Slot(static_cast<int>(plan->inputs.size()), to.type(), to.modifier());
    COT_ASSIGN(plan->inputs.emplace_back(), binder_.CheckInput(read));
    has_domains = has_domains || plan->inputs.back() != read;
  }
  if (!has_domains) plan->inputs.clear();
  plan->columns = std::move(columns);
  COT_ASSIGN(plan->defaults, target_.Defaults(plan->columns));
  if (where != nullptr) {
    COT_ASSIGN(plan->filter.emplace_back(), BindCopyFilter(table, where));
  }
  const Catalog& catalog = *binder_.session_.catalog;
  plan->calls_writers =
      NeedsSingleRows(plan->defaults) || NeedsSingleRows(plan->filter) ||
      SessionEffects(catalog, plan->filter).DependsOn(SessionEffects(catalog, plan->defaults));
  return plan;
}

SqlResult<ExprPtr> WriteBinder::BindCopyFilter(const TablePtr& table, const Node* where) {
  COT_TRY(CheckQueryFields(*where));
  COT_ASSIGN(const std::string text, TextOfExpression(where));
  SqlResult<ExprPtr> filter = binder_.BindOver(table, text, type_oid::kBool);
  if (!filter && filter.error().state == "42846" && binder_.BindOver(table, text, 0))
    return Refuse("42804", "argument of WHERE must be type boolean");
  if (!filter) filter.error().position = 0;  // it is not in the statement's text
  COT_TRY(filter);
  std::vector<int> read;
  const ColumnSet used = sql::ColumnsOf(**filter);
  for (int i = 0; i < table->stored.columns_size(); ++i) {
    if (!used.Contains(i)) continue;
    if (table->stored.columns(i).generated())
      return Refuse("42P10", "generated columns are not supported in COPY FROM WHERE conditions");
    read.push_back(i);
  }
  for (const std::string& name : ColumnsIn(text)) {
    if (table->ColumnOf(name) < 0 && name != table->name())
      return Refuse("42P10", "system columns are not supported in COPY FROM WHERE conditions");
  }
  if (!read.empty()) binder_.UseColumns(*table, privilege::kSelect, read);
  return filter;
}

}  // namespace coterie::sql
