// Paths of the operators that take rows one by one.
#include <algorithm>
#include <map>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/logical/session_effects.h"
#include "sql/plan/costs.h"
#include "sql/plan/nearest.h"
#include "sql/plan/search.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {

/// Of LIMIT $1, while its value is not known.
constexpr double kUnknownLimit = 100;

/// The outputs with the node's values in place of its columns. Null: a value would be computed
/// twice, or not at all.
std::optional<logical::Exprs> Inlined(const logical::Node& compute, logical::Exprs outputs) {
  std::vector<int> uses(compute.columns.size());
  for (ExprPtr& output : outputs) {
    const auto found = std::ranges::find(compute.columns, output->place.slot);
    if (found == compute.columns.end()) continue;
    const auto at = static_cast<std::size_t>(found - compute.columns.begin());
    output = compute.values[at];
    ++uses[at];
  }
  if (std::ranges::any_of(uses, [](int count) { return count != 1; })) return std::nullopt;
  return outputs;
}

/// No row has `a = x AND a = y` unless `x = y`, which needs no row to be tested.
void AddEqualValues(const logical::Exprs& conditions, const ColumnSet& columns,
                    logical::Exprs* out) {
  std::map<std::pair<ColumnId, Oid>, ExprPtr> values;
  for (const ExprPtr& condition : conditions) {
    const auto equality = logical::SplitEquality(*condition, columns);
    if (!equality || ColumnOf(*equality->inner) < 0) continue;
    const ExprPtr& value = equality->outer;
    if (value->kind != Expr::Kind::kConstant && value->kind != Expr::Kind::kParameter) continue;
    const auto [first, is_new] =
        values.try_emplace({ColumnOf(*equality->inner), equality->type}, value);
    if (!is_new && !IsSame(*first->second, *value))
      out->push_back(MakeComparison(Comparison::kEqual, equality->type, first->second, value));
  }
}

}  // namespace

PlanPtr Search::Filtered(PlanPtr plan, std::span<const ExprPtr> conditions, Layout& layout,
                         double rows, double cost) {
  if (conditions.empty()) return plan;
  auto filter = MakeStep<Filter>(rows, cost);
  filter->inner = std::move(plan);
  filter->condition = layout.LowerCondition(conditions);
  return filter;
}

Path Search::Gated(Path path, Exprs conditions) {
  if (conditions.empty()) return path;
  Path out{.rows = path.rows, .cost = path.cost, .sorted = path.sorted};
  out.build = [inner = std::make_shared<Path>(std::move(path)),
               conditions = std::move(conditions)](Layout& layout) {
    auto gate = MakeStep<OneRow>(1, 0);
    gate->condition = layout.LowerCondition(conditions);
    auto join = MakeStep<LoopJoin>(inner->rows, inner->cost);
    join->left = std::move(gate);
    join->right = inner->build(layout);
    return join;
  };
  return out;
}

Path Search::FilterPath(const NodePtr& node, const Goal& goal, double batch) {
  using enum logical::Kind;
  const NodePtr& input = node->input();
  if (node->fixed) return TestedPath(node, node->conditions, goal);
  if (input->kind == kJoin && !input->fixed && input->join != JoinKind::kFull &&
      !input->keeps_order)
    return JoinPathOf(node, goal, *this);
  if (input->kind == kOneRow) {
    return {.build = [node](Layout& layout) {
      auto step = MakeStep<OneRow>(1, 0);
      step->condition = layout.LowerCondition(node->conditions);
      return step;
    }};
  }
  Exprs once, each;
  for (const ExprPtr& one : node->conditions)
    (ColumnsOf(*one).Intersects(input->outputs) || IsVolatile(*one) ? each : once).push_back(one);
  if (each.size() > 1 && rewriter_.options.Allows(Rule::kEqualColumns))
    AddEqualValues(each, input->outputs, &once);
  Path path = input->kind == kScan       ? ScanPath(input, each, goal, batch)
              : input->kind == kFunction ? FunctionPath(input, each)
                                         : TestedPath(node, each, goal);
  return Gated(std::move(path), std::move(once));
}

Path Search::TestedPath(const NodePtr& node, const Exprs& conditions, const Goal& goal) {
  Goal below{.needed = goal.needed, .order = goal.order};
  below.needed.Add(ColumnsOf(conditions));
  const auto plan_input = [&] {
    const bool of_window = node->input()->kind == logical::Kind::kWindow && !node->is_volatile;
    return of_window ? WindowPath(node->input(), below, conditions) : PathOf(node->input(), below);
  };
  // The estimator knows the input's columns only once that is planned.
  Path input;
  if (goal.wanted == Goal::kAll || !rewriter_.is_hurried()) input = plan_input();
  const double share = estimator_.Selectivity(conditions, node->outputs);
  below.wanted = goal.wanted / share;
  if (goal.wanted != Goal::kAll) input = plan_input();
  Path out{.rows = std::max(1.0, input.rows * share),
           .cost = input.cost + std::min(input.rows, below.wanted) * CostOf(conditions),
           .sorted = input.sorted};
  out.build = [inner = std::make_shared<Path>(std::move(input)), conditions, lazy = node->fixed,
               rows = out.rows, total = out.cost](Layout& layout) -> PlanPtr {
    if (!lazy) return Filtered(inner->build(layout), conditions, layout, rows, total);
    // These have side effects, so they are tested in the order in which they were written.
    auto filter = MakeStep<Filter>(rows, total);
    filter->inner = inner->build(layout);
    filter->condition = Joined(layout.Lower(conditions));
    filter->lazy = true;
    return filter;
  };
  return out;
}

Path Search::ComputePath(const NodePtr& node, const Goal& goal) {
  Goal below{.needed = goal.needed, .wanted = goal.wanted, .limit = goal.limit};
  below.needed.Add(ColumnsOf(node->values));
  for (const OrderKey& key : goal.order) {
    ExprPtr value = Substitute(key.value, node->columns, node->values);
    if (value == nullptr && key.approximate) value = DistanceWithSubquery(*node, *key.value);
    if (value == nullptr) break;
    below.order.push_back({std::move(value), key.descending, key.nulls_first, key.approximate});
  }
  if (below.order.empty() != goal.order.empty()) return {};
  if (below.order.size() < goal.order.size()) below.limit = nullptr;
  const auto input = std::make_shared<Path>(PathOf(node->input(), below));
  for (std::size_t i = 0; i < node->values.size(); ++i)
    estimator_.AddColumn(node->columns[i], node->values[i]);
  const Catalog& catalog = *estimator_.session().catalog;
  const SessionEffects effects(catalog, node->values);
  const bool single_rows =
      node->input()->is_volatile && effects.DependsOn(SessionEffects(catalog, *node->input()));
  const bool lazy =
      goal.wanted != Goal::kAll || effects.reads() ||
      std::ranges::any_of(node->values, [](const ExprPtr& e) { return IsVolatile(*e); });
  Path out{.rows = input->rows,
           .cost = input->cost + std::min(input->rows, goal.wanted) * CostOf(node->values),
           .sorted = input->sorted};
  out.build = [node, input, lazy, single_rows, total = out.cost](Layout& layout) {
    auto extend = MakeStep<Extend>(input->rows, total);
    extend->inner = input->build(layout);
    extend->values = layout.Lower(node->values);
    extend->first_place = layout.Add(node->columns).first;
    extend->lazy = lazy;
    extend->single_rows = single_rows;
    return extend;
  };
  out.build_narrow = [node, input, lazy, single_rows, total = out.cost, extended = out.build](
                         Layout& layout, const Exprs& outputs) {
    const std::optional<Exprs> targets = Inlined(*node, outputs);
    auto project = MakeStep<Project>(input->rows, total);
    project->inner = targets ? input->build(layout) : extended(layout);
    project->targets = layout.Lower(targets ? *targets : outputs);
    project->lazy = lazy;
    project->single_rows = single_rows;
    return project;
  };
  return out;
}

Path Search::LimitPath(const NodePtr& node, const Goal& goal) {
  const auto count_of = [&](const ExprPtr& e, double none) {
    return e == nullptr ? none : std::max(0.0, estimator_.Magnitude(e).value_or(kUnknownLimit));
  };
  const double count = count_of(node->count, Goal::kAll), offset = count_of(node->offset, 0);
  // Sort and Limit each compute the counts, and must agree on them.
  const auto varies = [](const ExprPtr& e) { return e != nullptr && IsVolatile(*e); };
  const bool exact =
      node->count != nullptr && node->keys.empty() && !varies(node->count) && !varies(node->offset);
  ColumnSet needed = goal.needed;
  for (const SortKey& key : node->keys) needed.Add(key.column);
  const auto input = std::make_shared<Path>(
      PathOf(node->input(), {.needed = std::move(needed),
                             .wanted = std::max(1.0, std::min(count, goal.wanted) + offset),
                             .limit = exact ? node.get() : nullptr}));
  Path out{.rows = std::max(1.0, std::min(count, input->rows - offset)), .cost = input->cost};
  const auto limited = [node, rows = out.rows, total = out.cost](PlanPtr inner, Layout& layout) {
    auto limit = MakeStep<Limit>(rows, total);
    limit->inner = std::move(inner);
    limit->count = layout.Lower(node->count);
    limit->offset = layout.Lower(node->offset);
    limit->ties = layout.AtPlaces(node->keys);
    return limit;
  };
  out.build = [input, limited](Layout& layout) { return limited(input->build(layout), layout); };
  if (!node->keys.empty()) return out;  // WITH TIES finds its keys in the wide rows
  out.build_narrow = [input, limited](Layout& layout, const Exprs& outputs) {
    return limited(Narrow(*input, layout, outputs), layout);
  };
  return out;
}

Path Search::BarrierPath(const NodePtr& node, const Goal& goal) {
  if (node->fixed && !goal.order.empty()) return {};
  Goal below = goal;
  below.needed.Add(ColumnsOf(node->values));
  return PathOf(node->input(), below);
}

}  // namespace coterie::sql
