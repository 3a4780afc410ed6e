#include "sql/views/select.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/run/costly_calls.h"
#include "sql/types/collation/builtin.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

/// Elements that an array_agg may be asked for.
constexpr std::int64_t kWantedMax = 100;
constexpr std::size_t kAggregatesMax = 100;

std::unexpected<SqlError> Cannot(std::string_view what) {
  return Refuse("0A000", fmt::format("a view cannot have {}", what));
}

/// None: FROM is something else than a table, or a join of two.
std::vector<ViewTable> TablesIn(const PgQuery__SelectStmt& select) {
  if (select.n_from_clause != 1) return {};
  std::vector<const Node*> named = {select.from_clause[0]};
  if (named[0]->node_case == COT_NODE(JOIN_EXPR)) {
    const PgQuery__JoinExpr& join = *named[0]->join_expr;
    const bool known = join.jointype == PG_QUERY__JOIN_TYPE__JOIN_INNER ||
                       join.jointype == PG_QUERY__JOIN_TYPE__JOIN_LEFT;
    if (!known) return {};
    named = {join.larg, join.rarg};
  }
  std::vector<ViewTable> tables;
  for (const Node* const one : named) {
    if (one->node_case != COT_NODE(RANGE_VAR)) return {};
    const std::string schema = one->range_var->schemaname;
    tables.push_back({schema.empty() ? "public" : schema, one->range_var->relname});
  }
  const bool itself = tables.size() == 2 && tables[0].schema == tables[1].schema &&
                      tables[0].name == tables[1].name;
  return itself ? std::vector<ViewTable>() : tables;
}

SqlResult<const PgQuery__SelectStmt*> SelectIn(const Parsed& parsed) {
  if (parsed.statement == nullptr || parsed.statement->node_case != COT_NODE(SELECT_STMT)) {
    return Refuse("0A000", "a view is a SELECT");
  }
  const PgQuery__SelectStmt& select = *parsed.statement->select_stmt;
  const struct {
    bool there;
    std::string_view what;
  } refused[] = {{select.op != PG_QUERY__SET_OPERATION__SETOP_NONE || select.n_values_lists > 0,
                  "UNION, INTERSECT, EXCEPT or VALUES"},
                 {select.with_clause != nullptr, "WITH"},
                 {select.into_clause != nullptr, "INTO"},
                 {select.n_distinct_clause > 0, "DISTINCT: GROUP BY says the same"},
                 {select.n_sort_clause > 0, "ORDER BY: its rows are in the order of their keys"},
                 {select.limit_count != nullptr || select.limit_offset != nullptr,
                  "LIMIT: the first of each group is (array_agg(x ORDER BY y))[1]"},
                 {select.n_locking_clause > 0, "FOR UPDATE and its like"},
                 {TablesIn(select).empty(),
                  "such joins or subqueries: FROM names a table, and JOIN or LEFT JOIN one other"}};
  for (const auto& one : refused) {
    if (one.there) return Cannot(one.what);
  }
  return &select;
}

/// What it gives must depend on the row alone: what went is taken back by computing it once more.
SqlStatus CheckSteady(const Expr& e) {
  constexpr std::string_view kClocks[] = {"now", "transaction_timestamp", "statement_timestamp"};
  if (e.kind == Kind::kSubquery) return Cannot("subqueries");
  // Another version of ICU could give another result.
  if (e.collation.strength == Derivation::Strength::kLocale)
    return Cannot("order, equality or letter case by an ICU collation");
  if (e.kind == Kind::kSession) return Cannot(fmt::format("{}()", e.session->name));
  if (IsSlowCall(e)) return Cannot(fmt::format("{}()", e.call.function->name));
  const Function* const function = e.call.function;
  const bool called = function != nullptr &&
                      (e.kind == Kind::kCall || e.kind == Kind::kAny || e.kind == Kind::kAll);
  const bool clock = called && (std::ranges::find(kClocks, function->name) != std::end(kClocks) ||
                                (function->name == "age" && function->arguments.size() == 1));
  if (called && (clock || function->volatility == 'v')) {
    return Cannot(fmt::format("{}(): it is another one each time", function->name));
  }
  if (called && function->set) return Cannot("functions that give rows");
  for (const ExprPtr& argument : e.arguments) COT_TRY(CheckSteady(*argument));
  return {};
}
SqlStatus CheckSteady(const std::vector<ExprPtr>& all) {
  for (const ExprPtr& one : all) COT_TRY(CheckSteady(*one));
  return {};
}

/// How many elements of an aggregate's array are looked at. Error 0A000: all of them.
SqlStatus CountWanted(const Expr& e, int place, std::uint32_t* wanted) {
  const auto is_it = [&](const Expr& one) {
    return one.kind == Kind::kSlot && one.place == Place{.depth = 0, .slot = place};
  };
  if (is_it(e)) {
    return Cannot("all of an array_agg: ask for elements, (array_agg(x ORDER BY y))[1]");
  }
  if (e.kind != Kind::kSubscript || !is_it(*e.arguments[0])) {
    for (const ExprPtr& argument : e.arguments) COT_TRY(CountWanted(*argument, place, wanted));
    return {};
  }
  const Expr& index = *e.arguments.back();
  if (e.arguments.size() != 2 || index.kind != Kind::kConstant || index.value.is_null() ||
      index.value.integer() < 1 || index.value.integer() > kWantedMax) {
    return Cannot(fmt::format("elements of an array_agg but by number, 1 to {}", kWantedMax));
  }
  *wanted = std::max(*wanted, static_cast<std::uint32_t>(index.value.integer()));
  return {};
}

SqlResult<KeptAggregate> Keep(const AggregateCall& call) {
  using enum KeptAggregate::Kind;
  const std::string_view name = call.call.aggregate->name;
  const Oid type = call.call.arguments.empty() ? 0 : call.call.arguments[0];
  KeptAggregate out{.call = call};
  if (call.distinct) return Cannot(fmt::format("{}(DISTINCT ...)", name));
  if (name == "count") return out;
  if (name == "sum" || name == "avg") {
    constexpr Oid kExact[] = {type_oid::kInt2, type_oid::kInt4, type_oid::kInt8,
                              type_oid::kNumeric};
    out.kind = name == "sum" ? kSum : kMean;
    if (std::ranges::find(kExact, type) != std::end(kExact)) return out;
    return Cannot(fmt::format("{}({}): make it numeric, of which no digit is lost when a row goes",
                              name, FormatType(type, -1)));
  }
  out.kind = kFirst;
  if (name == "min" || name == "max") {
    out.order = {{.column = 0, .type = type, .descending = name == "max"}};
    return out;
  }
  if (name != "array_agg") return Cannot(fmt::format("{}()", name));
  if (call.order.empty()) return Cannot("array_agg without an ORDER BY of its own");
  for (const SortKey& key : call.order) {
    if (key.nulls_first != key.descending) return Cannot("NULLS FIRST or LAST");
  }
  out.order = call.order;
  out.listed = true;
  return out;
}

SqlStatus TakeGroups(const logical::Node& group, ViewSelect* out) {
  if (group.sets.size() != 1 || std::ranges::count(group.sets[0], false) > 0) {
    return Cannot("GROUPING SETS, ROLLUP or CUBE");
  }
  if (group.aggregates.size() > kAggregatesMax) return Cannot("more than 100 aggregates");
  out->grouped = true;
  out->keys = group.values;
  out->first_key_place = group.columns.empty() ? 0 : group.columns[0];
  COT_TRY(CheckSteady(group.values));
  for (const AggregateCall& call : group.aggregates) {
    COT_TRY(CheckSteady(call.arguments));
    COT_TRY(CheckSteady(call.filter));
    COT_ASSIGN(KeptAggregate kept, Keep(call));
    for (const auto* shown : {&out->targets, &out->having}) {
      for (const ExprPtr& one : *shown) {
        if (kept.listed) COT_TRY(CountWanted(*one, call.place, &kept.wanted));
      }
    }
    out->aggregates.push_back(std::move(kept));
  }
  return {};
}

/// What a join asks of its rows beside their keys is asked of all rows that it gives: `*all`, which
/// has the conditions of WHERE.
SqlStatus TakeJoin(const logical::Node& plan, Condition* all, ViewSelect* out) {
  const logical::Node& right = *plan.inputs[1];
  if (right.kind == logical::Kind::kFunction) return Cannot("functions that give rows");
  if (plan.input()->kind != logical::Kind::kScan || right.kind != logical::Kind::kScan)
    return Cannot("such joins");
  if (plan.input()->scan->has_version || right.scan->has_version) return Cannot("xmin");
  ViewJoin& join = out->join.emplace();
  join = {.outer = plan.join == JoinKind::kLeft, .first_place = right.scan->first};
  Condition on = join.outer ? Condition() : std::exchange(*all, {});
  on.insert(on.end(), plan.conditions.begin(), plan.conditions.end());
  for (const ExprPtr& condition : on) {
    const auto key = logical::SplitEquality(*condition, right.outputs);
    if (!key || ColumnsOf(*key->outer).empty()) {
      if (join.outer) return Cannot("more than the key in ON of a LEFT JOIN");
      all->push_back(condition);
      continue;
    }
    if (key->inner->kind != Kind::kSlot) {
      return Cannot("joins but by columns of the second table as they are: cast the first one's");
    }
    join.refers.push_back(key->outer);
    join.key.push_back(static_cast<std::size_t>(key->inner->place.slot - join.first_place));
    join.types.push_back(key->type);
  }
  return CheckSteady(join.refers);
}

/// FROM and WHERE.
SqlStatus TakeRows(const logical::Node* plan, ViewSelect* out) {
  Condition all;
  for (; plan->kind == logical::Kind::kFilter; plan = plan->input().get())
    all.insert(all.end(), plan->conditions.begin(), plan->conditions.end());
  if (plan->kind == logical::Kind::kJoin) {
    COT_TRY(TakeJoin(*plan, &all, out));
  } else if (plan->kind != logical::Kind::kScan) {
    return Cannot("window functions");
  } else if (plan->scan->has_version) {
    return Cannot("xmin");
  } else if (plan->scan->tree != nullptr || plan->scan->table->is_partitioned()) {
    return Cannot("a table with partitions or children");
  }
  out->condition = Joined(std::move(all));
  return CheckSteady(out->condition);
}

}  // namespace

SqlResult<std::vector<ViewTable>> TablesOfView(const std::string& text) {
  COT_ASSIGN(const Parsed parsed, Parse(text));
  COT_ASSIGN(const PgQuery__SelectStmt* const select, SelectIn(parsed));
  return TablesIn(*select);
}

SqlStatus CheckCollatedColumns(const std::string& text, const Table& table) {
  const auto is_collated = [](const catalog::Column& one) {
    return !IsLegacyCollation(one.collation());
  };
  if (std::ranges::none_of(table.stored.columns(), is_collated)) return {};
  COT_ASSIGN(const Parsed parsed, Parse(text));
  COT_ASSIGN(const PgQuery__SelectStmt* const select, SelectIn(parsed));
  const auto refuse = [](std::string_view name) {
    return Cannot(
        fmt::format("expressions, groups or joins over \"{}\", which has a collation", name));
  };
  std::set<const void*> shown;
  for (const Node* target : COT_NODES(select, target_list)) {
    const Node* const value = target->res_target->val;
    if (value->node_case == COT_NODE(COLUMN_REF) && select->n_group_clause == 0)
      shown.insert(value->column_ref);
  }
  for (const ProtobufCMessage* node : NodesBelow(*parsed.statement)) {
    std::string_view name;
    if (node->descriptor == &pg_query__column_ref__descriptor && !shown.contains(node)) {
      name = LastWord(COT_NODES(reinterpret_cast<const PgQuery__ColumnRef*>(node), fields));
      if (name.empty()) return refuse("*");
    }
    const int column = name.empty() ? -1 : table.ColumnOf(name);
    if (column >= 0 && is_collated(table.stored.columns(column))) return refuse(name);
  }
  const Node* const from = select->from_clause[0];
  if (from->node_case != COT_NODE(JOIN_EXPR)) return {};
  if (from->join_expr->is_natural != 0) return refuse("*");
  for (const Node* name : COT_NODES(from->join_expr, using_clause)) {
    const int column = table.ColumnOf(WordOf(name));
    if (column >= 0 && is_collated(table.stored.columns(column))) return refuse(WordOf(name));
  }
  return {};
}

SqlResult<ViewSelect> TakeApart(SessionState& session, const std::string& text) {
  COT_ASSIGN(const Parsed parsed, Parse(text));
  COT_TRY(SelectIn(parsed));
  Binder binder(session, text, {});
  COT_ASSIGN(Query query, binder.BindStatement(parsed.statement));
  COT_ASSIGN(const std::vector<Oid> parameters, binder.Parameters());
  if (!parameters.empty()) return Cannot("parameters");
  if (binder.calls_routines()) return Cannot("user-defined functions");
  // The ids of its columns serve as places: those of its first table begin at 0.
  ViewSelect out{.width = binder.column_ids().size(),
                 .targets = query.outputs,
                 .columns = std::move(query.columns)};
  const logical::Node* inner = query.root.get();
  if (inner->kind == logical::Kind::kCompute) {
    for (ExprPtr& target : out.targets) {
      const auto found = std::ranges::find(inner->columns, target->place.slot);
      if (found != inner->columns.end())
        target = inner->values[static_cast<std::size_t>(found - inner->columns.begin())];
    }
    inner = inner->input().get();
  }
  COT_TRY(CheckSteady(out.targets));
  const bool having = inner->kind == logical::Kind::kFilter;
  if (const logical::Node& group = having ? *inner->input() : *inner;
      group.kind == logical::Kind::kGroup) {
    if (having) out.having = Joined(inner->conditions);
    COT_TRY(CheckSteady(out.having));
    COT_TRY(TakeGroups(group, &out));
    inner = group.input().get();
  }
  COT_TRY(TakeRows(inner, &out));
  return out;
}

}  // namespace coterie::sql
