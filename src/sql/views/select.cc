#include "sql/views/select.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/parse/parser.h"
#include "sql/plan/planner.h"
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
  if (e.kind == Kind::kSession) return Cannot(fmt::format("{}()", e.session->name));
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

SqlStatus TakeGroups(const Group& group, ViewSelect* out) {
  if (group.sets.size() != 1 || std::ranges::count(group.sets[0], false) > 0) {
    return Cannot("GROUPING SETS, ROLLUP or CUBE");
  }
  if (group.aggregates.size() > kAggregatesMax) return Cannot("more than 100 aggregates");
  out->grouped = true;
  out->keys = group.keys;
  out->first_key_place = group.first_key_place;
  COT_TRY(CheckSteady(group.keys));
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

/// What a join asks of its rows beside their keys is asked of all rows that it gives.
SqlStatus TakeJoin(const HashJoin& plan, Condition* all, ViewSelect* out) {
  const auto* const left = dynamic_cast<const TableScan*>(plan.left.get());
  const auto* const right = dynamic_cast<const TableScan*>(plan.right.get());
  if (left == nullptr || right == nullptr || left->places.first != 0) return Cannot("such joins");
  ViewJoin& join = out->join.emplace();
  join = {.outer = plan.kind == HashJoin::Kind::kLeft,
          .first_place = right->places.first,
          .refers = plan.left_keys,
          .types = plan.key_types};
  COT_TRY(CheckSteady(join.refers));
  for (const ExprPtr& key : plan.right_keys) {
    if (key->kind != Kind::kSlot) {
      return Cannot("joins but by columns of the second table as they are: cast the first one's");
    }
    join.key.push_back(static_cast<std::size_t>(key->place.slot - join.first_place));
  }
  if (join.outer && !(right->condition.empty() && plan.condition.empty())) {
    return Cannot("more than the key in ON of a LEFT JOIN");
  }
  for (const Condition* const some : {&left->condition, &right->condition, &plan.condition}) {
    all->insert(all->end(), some->begin(), some->end());
  }
  return {};
}

/// FROM and WHERE.
SqlStatus TakeRows(const Plan* plan, ViewSelect* out) {
  Condition all;
  while (const auto* const filter = dynamic_cast<const Filter*>(plan)) {
    all.insert(all.end(), filter->condition.begin(), filter->condition.end());
    plan = filter->inner.get();
  }
  if (const auto* const join = dynamic_cast<const HashJoin*>(plan)) {
    COT_TRY(TakeJoin(*join, &all, out));
  } else if (const auto* const scan = dynamic_cast<const TableScan*>(plan)) {
    all.insert(all.end(), scan->condition.begin(), scan->condition.end());
  } else if (const auto* const loop = dynamic_cast<const LoopJoin*>(plan);
             loop != nullptr && dynamic_cast<const FunctionScan*>(loop->right.get()) != nullptr) {
    return Cannot("functions that give rows");
  } else {
    return Cannot("window functions");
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

SqlResult<ViewSelect> TakeApart(SessionState& session, const std::string& text, bool common_types) {
  COT_ASSIGN(const Parsed parsed, Parse(text));
  COT_TRY(SelectIn(parsed));
  Binder binder(session, text, {});
  binder.SetCommonTypes(common_types);
  COT_ASSIGN(Query query, binder.BindStatement(parsed.statement));
  COT_ASSIGN(const std::vector<Oid> parameters, binder.Parameters());
  if (!parameters.empty()) return Cannot("parameters");
  ViewSelect out{.columns = std::move(query.columns)};
  const auto* const level = dynamic_cast<const Level*>(query.plan.get());
  const auto* const project =
      level == nullptr ? nullptr : dynamic_cast<const Project*>(level->inner.get());
  if (project == nullptr) return Cannot("this kind of query");
  out.width = level->width;
  out.targets = project->targets;
  COT_TRY(CheckSteady(out.targets));
  const Plan* inner = project->inner.get();
  const auto* const having = dynamic_cast<const Filter*>(inner);
  if (const auto* const group = dynamic_cast<const Group*>(having ? having->inner.get() : inner)) {
    if (having != nullptr) out.having = having->condition;
    COT_TRY(CheckSteady(out.having));
    COT_TRY(TakeGroups(*group, &out));
    inner = group->inner.get();
  }
  COT_TRY(TakeRows(inner, &out));
  return out;
}

}  // namespace coterie::sql
