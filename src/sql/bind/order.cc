#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/collation_binder.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/user_operators.h"
#include "sql/logical/session_effects.h"
#include "sql/scoped_assign.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// `collations` stays empty while no key has one.
void NoteLastCollation(Oid collation, const std::vector<SortKey>& keys,
                       std::vector<Oid>* collations) {
  if (collation == 0) return;
  collations->resize(keys.size());
  collations->back() = collation;
}

bool HasTies(const PgQuery__SelectStmt& select) {
  return select.limit_option == PG_QUERY__LIMIT_OPTION__LIMIT_OPTION_WITH_TIES;
}

}  // namespace

SqlResult<SortKey> Binder::EqualityOf(int column, Oid type) const {
  if (context_->names->IsOrdered(type)) return SortKey{.column = column, .type = type};
  return Refuse("42883", fmt::format("could not identify an equality operator for type {}",
                                     FormatType(type, -1)));
}

SqlResult<SortKey> Binder::KeyOf(const PgQuery__SortBy& sort, int column, Oid type) {
  if (!context_->names->IsOrdered(type)) {
    return Refuse(
        "42883",
        fmt::format("could not identify an ordering operator for type {}", FormatType(type, -1)),
        sort.location);
  }
  const std::string_view sign = LastWord(COT_NODES(&sort, use_op));
  if (!sign.empty() && sign != "<" && sign != ">") {
    return Refuse("0A000", fmt::format("ORDER BY ... USING {} is not supported", sign),
                  sort.location);
  }
  if (!sign.empty() && context_->names->bound() == nullptr) {
    const ScopedAssign written(operator_name_, COT_NODES(&sort, use_op));
    COT_ASSIGN(const FunctionPtr own,
               UserOperatorBinder(*this, sign, sort.location).Choose(type, type));
    if (own != nullptr && own->extension() == 0) {
      return Refuse("42809", fmt::format("operator {} is not a valid ordering operator", sign),
                    sort.location);
    }
  }
  SortKey key{.column = column, .type = type};
  key.descending = sort.sortby_dir == PG_QUERY__SORT_BY_DIR__SORTBY_DESC || sign == ">";
  key.nulls_first = sort.sortby_nulls == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_DEFAULT
                        ? key.descending
                        : sort.sortby_nulls == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_FIRST;
  return key;
}

/// [PG15 SELECT, ORDER BY]: a number is a column's, a lone name first that of a result, and
/// whatever else an expression over what FROM has.
SqlResult<int> Binder::BindSortTarget(const Node* node, std::vector<Target>* targets,
                                      std::size_t shown, ExprPtr* written) {
  const auto take = [&](int number) {
    *written = (*targets)[static_cast<std::size_t>(number)].value;
    return number;
  };
  if (node->node_case == COT_NODE(A_CONST) &&
      node->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL) {
    const int position = node->a_const->ival->ival;
    if (position >= 1 && static_cast<std::size_t>(position) <= shown) return take(position - 1);
    return Refuse("42P10", fmt::format("ORDER BY position {} is not in select list", position),
                  node->a_const->location);
  }
  if (node->node_case == COT_NODE(A_CONST))
    return Refuse("42601", "non-integer constant in ORDER BY", node->a_const->location);
  if (node->node_case == COT_NODE(COLUMN_REF) && node->column_ref->n_fields == 1) {
    const std::string_view name = WordOf(node->column_ref->fields[0]);
    int found = -1;
    for (std::size_t i = 0; i < shown; ++i) {
      if ((*targets)[i].name != name) continue;
      const bool other =
          found >= 0 && TextOf(*(*targets)[i].value) !=
                            TextOf(*(*targets)[static_cast<std::size_t>(found)].value);
      if (other)
        return Refuse("42702", fmt::format("ORDER BY \"{}\" is ambiguous", name),
                      node->column_ref->location);
      found = static_cast<int>(i);
    }
    if (found >= 0) return take(found);
  }
  COT_ASSIGN(ExprPtr value, Bind(node));
  COT_ASSIGN(value, Settle(std::move(value)));
  *written = value;
  const std::string text = TextOf(*value);
  for (std::size_t i = 0; i < targets->size(); ++i) {
    if (TextOf(*(*targets)[i].value) == text) return static_cast<int>(i);
  }
  targets->push_back({.value = std::move(value)});
  return static_cast<int>(targets->size()) - 1;
}

Oid Binder::TypeOfKey(const Expr& value) {
  if (value.kind == Expr::Kind::kParameter && TypeOf(value) == type_oid::kUnknown)
    parameters_[static_cast<std::size_t>(value.place.slot)] = type_oid::kText;
  return TypeOf(value);
}

SqlStatus Binder::AddSortKey(const PgQuery__SortBy& sort, int column, const Expr& written,
                             Ordering* order) {
  COT_ASSIGN(order->keys.emplace_back(), KeyOf(sort, column, TypeOfKey(written)));
  COT_ASSIGN(const Oid collation,
             CollationBinder(*this).KeyCollation(written, CollationBinder::Use::kOrder));
  NoteLastCollation(collation, order->keys, &order->key_collations);
  return {};
}

SqlStatus Binder::AddDistinctKey(int column, const Expr& written, Ordering* order) {
  COT_ASSIGN(order->distinct.emplace_back(), EqualityOf(column, TypeOfKey(written)));
  COT_ASSIGN(const Oid collation,
             CollationBinder(*this).KeyCollation(written, CollationBinder::Use::kEquality));
  NoteLastCollation(collation, order->distinct, &order->distinct_collations);
  return {};
}

SqlResult<Binder::Ordering> Binder::BindOrder(const PgQuery__SelectStmt& select,
                                              std::vector<Target>* targets) {
  Ordering out{.with_ties = HasTies(select)};
  const std::size_t shown = targets->size();
  const Nodes distinct = COT_NODES(&select, distinct_clause);
  // DISTINCT alone is a list of one nothing.
  out.on = !distinct.empty() && distinct[0] != nullptr &&
           distinct[0]->node_case != PG_QUERY__NODE__NODE__NOT_SET;
  ExprPtr written;
  if (out.on) {
    for (const Node* node : distinct) {
      COT_ASSIGN(const int column, BindSortTarget(node, targets, shown, &written));
      COT_TRY(AddDistinctKey(column, *written, &out));
    }
  } else if (!distinct.empty()) {
    for (std::size_t i = 0; i < shown; ++i)
      COT_TRY(AddDistinctKey(static_cast<int>(i), *(*targets)[i].value, &out));
  }
  for (const Node* node : COT_NODES(&select, sort_clause)) {
    COT_ASSIGN(const int column, BindSortTarget(node->sort_by->node, targets, shown, &written));
    if (!distinct.empty() && !out.on && static_cast<std::size_t>(column) >= shown) {
      return Refuse("42P10", "for SELECT DISTINCT, ORDER BY expressions must appear in select list",
                    node->sort_by->location);
    }
    COT_TRY(AddSortKey(*node->sort_by, column, *written, &out));
  }
  // The keys of DISTINCT ON come before any other in ORDER BY.
  std::set<int> on, sorted;
  for (const SortKey& key : out.distinct) on.insert(key.column);
  for (const SortKey& key : out.keys) {
    if (on.contains(key.column)) {
      sorted.insert(key.column);
    } else if (out.on && sorted != on) {
      return Refuse("42P10",
                    "SELECT DISTINCT ON expressions must match initial ORDER BY expressions");
    }
  }
  return out;
}

SqlResult<ExprPtr> Binder::BindCount(const Node* node, std::string_view clause,
                                     std::set<Place>* captures) {
  if (node == nullptr || (node->node_case == COT_NODE(A_CONST) && node->a_const->isnull))
    return ExprPtr();
  const std::string_view before = std::exchange(level_->clause, clause);
  const bool takes_sets = std::exchange(level_->takes_sets, false);
  COT_ASSIGN(ExprPtr count, Bind(node));
  level_->takes_sets = takes_sets;
  level_->clause = before;
  bool fixed = true;
  ForEachPlace(*count, [&](Place place) {
    if (captures != nullptr) captures->insert(place);
    fixed = fixed && (captures != nullptr || place.depth > 0);
  });
  if (!fixed)
    return Refuse("42P10", fmt::format("argument of {} must not contain variables", clause));
  return Coerce(std::move(count), type_oid::kInt8, -1, CastContext::kAssignment);
}

SqlStatus Binder::BindLimit(const PgQuery__SelectStmt& select, Ordering* order,
                            std::set<Place>* captures) {
  COT_ASSIGN(order->count, BindCount(select.limit_count, "LIMIT", captures));
  if (HasTies(select) && order->count == nullptr)
    return Refuse("2201W", "row count cannot be null in FETCH FIRST ... WITH TIES clause");
  COT_ASSIGN(order->offset, BindCount(select.limit_offset, "OFFSET", captures));
  return {};
}

logical::NodePtr Binder::PlanSort(NodePtr plan, Ordering* order, const Exprs& columns) {
  std::vector<ColumnId> computed;
  Exprs sort_keys;
  const auto placed = [&](std::vector<SortKey> keys, const std::vector<Oid>& collations) {
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const ExprPtr& column = columns[static_cast<std::size_t>(keys[i].column)];
      keys[i].column = column->place.slot;
      if (i >= collations.size() || collations[i] == 0) continue;
      sort_keys.push_back(CollationBinder(*this).KeyBy(
          collations[i], Expr::Slot(keys[i].column, keys[i].type, -1, column->name)));
      keys[i].column = computed.emplace_back(NewPlace());
      keys[i].type = sort_keys.back()->type;
    }
    return keys;
  };
  std::vector<SortKey> distinct = placed(order->distinct, order->distinct_collations);
  // Then the rows have other columns than the keys, and it matters which of them is the first.
  const bool keeps_first = order->on || !computed.empty();
  const auto add = [&](logical::Kind kind, std::vector<SortKey> keys, bool fixed) {
    plan = MakeCompute(std::move(plan), std::exchange(computed, {}), std::exchange(sort_keys, {}));
    if (keys.empty()) return;
    plan = logical::Make({.kind = kind, .inputs = {plan}, .fixed = fixed, .keys = std::move(keys)});
  };
  if (!order->on) add(logical::Kind::kDistinct, std::exchange(distinct, {}), keeps_first);
  std::vector<SortKey> keys = placed(order->keys, order->key_collations);
  if (order->with_ties && !keys.empty()) order->ties = keys;
  add(logical::Kind::kSort, std::move(keys), false);
  add(logical::Kind::kDistinct, std::move(distinct), true);
  return plan;
}

logical::NodePtr Binder::PlanLimit(NodePtr plan, const Ordering& order) {
  if (order.count == nullptr && order.offset == nullptr) return plan;
  return logical::Make({.kind = logical::Kind::kLimit,
                        .inputs = {std::move(plan)},
                        .keys = order.ties,
                        .count = order.count,
                        .offset = order.offset});
}

logical::NodePtr Binder::SortWide(NodePtr plan, std::vector<Target>* targets, Ordering* order) {
  if (order->keys.empty()) return plan;
  std::vector<ColumnId> computed;
  Exprs values, columns(targets->size());
  for (const std::vector<SortKey>* const keys : {&order->keys, &order->distinct}) {
    for (const SortKey& key : *keys) {
      ExprPtr& column = columns[static_cast<std::size_t>(key.column)];
      if (column != nullptr) continue;
      ExprPtr& value = (*targets)[static_cast<std::size_t>(key.column)].value;
      computed.push_back(NewPlace());
      values.push_back(value);
      column = Expr::Slot(computed.back(), value->type, value->modifier);
      column->collation = DerivationOf(*value);
      if (IsVolatile(*value)) value = column;
    }
  }
  plan = PlanSort(MakeCompute(std::move(plan), std::move(computed), std::move(values)), order,
                  columns);
  *order = {.count = order->count, .offset = order->offset, .ties = order->ties};
  return plan;
}

/// [PG15 SELECT, SELECT List]: output expressions that are no sort keys are computed after sorting,
/// and only for the rows that LIMIT reads. Where that cannot be observed and saves nothing, the
/// output rows are sorted instead, since they are narrower.
SqlResult<logical::Query> Binder::PlanOutput(NodePtr plan, std::vector<Target> targets,
                                             std::size_t shown, Ordering order) {
  std::vector<bool> is_key(targets.size());
  for (const std::vector<SortKey>* const keys : {&order.keys, &order.distinct}) {
    for (const SortKey& key : *keys) is_key[static_cast<std::size_t>(key.column)] = true;
  }
  bool sets_first = order.keys.empty();
  bool postpone = false;
  for (std::size_t i = 0; i < targets.size(); ++i) {
    const Expr& value = *targets[i].value;
    if (is_key[i]) {
      sets_first = sets_first || level_->Has(value, QueryLevel::Computed::kSet);
    } else {
      postpone =
          postpone || IsVolatile(value) || (order.count != nullptr && HasSubquery(value)) ||
          (!order.keys.empty() &&
           SessionEffects(*session_.catalog, std::span(&targets[i].value, 1)).reads_sequences());
    }
  }
  if (sets_first) {
    COT_ASSIGN(plan, PlanSets(std::move(plan), nullptr));
  }
  const bool sets_later = std::ranges::any_of(
      level_->sets, [](const QueryLevel::SetCall& set) { return set.call != nullptr; });
  if (postpone || sets_later) {
    plan = SortWide(std::move(plan), &targets, &order);
    COT_ASSIGN(plan, PlanSets(std::move(plan), nullptr));
  }
  const bool streams = order.keys.empty() && order.distinct.empty();
  if (streams) targets.resize(shown);
  Exprs values;
  for (Target& target : targets) values.push_back(std::move(target.value));
  logical::Query out = WithValues(std::move(plan), std::move(values));
  out.root = PlanSort(std::move(out.root), &order, out.outputs);
  out.root = PlanLimit(std::move(out.root), order);
  out.outputs.resize(shown);
  return out;
}

SqlResult<Query> Binder::OrderOutput(Query query, const PgQuery__SelectStmt& select,
                                     QueryLevel* outer) {
  QueryLevel level;
  const ScopedAssign current(level_, &level);
  std::vector<Target> targets;
  for (std::size_t i = 0; i < query.columns.size(); ++i) {
    const Column& column = query.columns[i];
    targets.push_back({.name = column.name, .value = Expr::Slot(static_cast<int>(i), column.type)});
    targets.back().value->collation = Derivation::Implicit(column.collation);
  }
  Ordering order{.with_ties = HasTies(select)};
  for (const Node* node : COT_NODES(&select, sort_clause)) {
    ExprPtr written;
    auto column = BindSortTarget(node->sort_by->node, &targets, targets.size(), &written);
    if (!column || static_cast<std::size_t>(*column) >= query.columns.size()) {
      if (!column && column.error().state != "42703")
        return std::unexpected(std::move(column.error()));
      SqlError error{.state = "0A000", .message = "invalid UNION/INTERSECT/EXCEPT ORDER BY clause"};
      error.detail = "Only result column names can be used, not expressions or functions.";
      return std::unexpected(At(std::move(error), node->sort_by->location));
    }
    COT_TRY(AddSortKey(*node->sort_by, *column, *written, &order));
  }
  if (outer != nullptr) level_ = outer;
  COT_TRY(BindLimit(select, &order, &query.captures));
  query.root = PlanSort(std::move(query.root), &order, query.outputs);
  query.root = PlanLimit(std::move(query.root), order);
  return query;
}

}  // namespace coterie::sql
