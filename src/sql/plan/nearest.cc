#include "sql/plan/nearest.h"

#include <algorithm>

#include "sql/catalog/vector_layout.h"
#include "sql/logical/expressions.h"
#include "sql/plan/costs.h"
#include "sql/plan/implication.h"
#include "sql/plan/normal_form.h"
#include "sql/plan/scan_steps.h"
#include "sql/types/vectors/vector_values.h"

namespace coterie::sql {
namespace {

std::optional<VectorMetric> MetricOfCall(const Expr& e) {
  return e.kind == Expr::Kind::kCall ? MetricOfFunction(*e.call.function) : std::nullopt;
}

/// The expression that gives a place of the step's rows, and the scan that it is over.
std::pair<const Expr*, const TableScan*> OriginOfPlace(const Plan& step, int place) {
  const Plan* inner = nullptr;
  const Expr* value = nullptr;
  if (step.step_kind == StepKind::kProject) {
    const auto* const project = static_cast<const Project*>(&step);
    inner = project->inner.get();
    value = project->targets[static_cast<std::size_t>(place)].get();
  } else if (step.step_kind == StepKind::kExtend) {
    const auto* const extend = static_cast<const Extend*>(&step);
    const int at = place - extend->first_place;
    if (at < 0 || at >= std::ssize(extend->values)) return OriginOfPlace(*extend->inner, place);
    inner = extend->inner.get();
    value = extend->values[static_cast<std::size_t>(at)].get();
  } else {
    return {};
  }
  if (value->kind == Expr::Kind::kSlot && value->place.depth == 0)
    return OriginOfPlace(*inner, value->place.slot);
  if (inner->step_kind != StepKind::kTableScan) return {};
  return {value, static_cast<const TableScan*>(inner)};
}

}  // namespace

bool IsDistanceColumn(const logical::Node& node, ColumnId column) {
  const auto found = std::ranges::find(node.columns, column);
  if (node.kind == logical::Kind::kCompute && found != node.columns.end()) {
    const Expr& value = *node.values[static_cast<std::size_t>(found - node.columns.begin())];
    if (ColumnOf(value) < 0) return MetricOfCall(value).has_value();
    column = ColumnOf(value);
  }
  return std::ranges::any_of(node.inputs, [column](const logical::NodePtr& input) {
    return input->outputs.Contains(column) && IsDistanceColumn(*input, column);
  });
}

ExprPtr DistanceWithSubquery(const logical::Node& compute, const Expr& column) {
  const auto found = std::ranges::find(compute.columns, ColumnOf(column));
  if (found == compute.columns.end()) return nullptr;
  const ExprPtr& value = compute.values[static_cast<std::size_t>(found - compute.columns.begin())];
  const bool is_fixed = !IsVolatile(*value) && !HasSubqueryOver(*value, compute.input()->outputs);
  return is_fixed && MetricOfCall(*value) ? value : nullptr;
}

bool HasSubqueryOver(const Expr& e, const ColumnSet& columns) {
  if (e.query != nullptr && e.query->root->outer.Intersects(columns)) return true;
  return std::ranges::any_of(e.arguments,
                             [&](const ExprPtr& one) { return HasSubqueryOver(*one, columns); });
}

void PushNearestRows(const Sort& sort) {
  if (sort.limit == nullptr || sort.presorted > 0) return;
  const SortKey& key = sort.keys.front();
  if (key.type != type_oid::kFloat8 || key.descending || key.nulls_first) return;
  const auto [distance, scan] = OriginOfPlace(*sort.inner, key.column);
  if (scan == nullptr || scan->is_secondary() || scan->key_place >= 0) return;
  const std::optional<VectorMetric> metric = MetricOfCall(*distance);
  if (!metric) return;
  for (const std::size_t side : {0U, 1U}) {
    const Expr& vector = *distance->arguments[side];
    if (vector.kind != Expr::Kind::kSlot || vector.place.depth != 0) continue;
    const auto column = std::ranges::find(scan->places, vector.place.slot);
    if (column == scan->places.end()) continue;
    scan->nearest_rows = {.column = static_cast<std::size_t>(column - scan->places.begin()),
                          .metric = *metric,
                          .query = distance->arguments[1 - side],
                          .count = sort.limit,
                          .offset = sort.offset};
  }
}

namespace indexing {
namespace {

/// The operand of `distance` that is the same for all rows, if the index has the other.
std::optional<std::size_t> QueryOperandOf(const AccessContext& context, const IndexShape& shape,
                                          const Expr& distance) {
  if (shape.index == nullptr || MetricOfIndex(*shape.index) != MetricOfCall(distance))
    return std::nullopt;
  for (const std::size_t side : {0U, 1U}) {
    const ExprPtr& query = distance.arguments[1 - side];
    if (shape.parts[0].Is(*distance.arguments[side]) && !IsVolatile(*query) &&
        !ColumnsOf(*query).Intersects(context.own)) {
      return 1 - side;
    }
  }
  return std::nullopt;
}

bool HasAllRows(const AccessContext& context, const IndexShape& shape,
                const TableConditions& conditions) {
  return shape.predicate == nullptr ||
         std::ranges::all_of(*shape.predicate, [&](const ExprPtr& one) {
           return Implies(conditions.conjuncts, Normalized(one, nullptr), &context.estimator);
         });
}

}  // namespace

std::optional<Path> NearestPath(const AccessContext& context, std::span<const IndexShape> shapes,
                                const TableConditions& conditions, double rows) {
  constexpr double kEntriesMin = 1500, kEntriesForEachRow = 10, kEntryCost = 0.4;
  const ScanRequest& request = context.request;
  const ExprPtr& distance = request.goal.order.front().value;
  if (!MetricOfCall(*distance)) return std::nullopt;
  std::optional<Path> best;
  for (const IndexShape& shape : shapes) {
    const std::optional<std::size_t> query_at = QueryOperandOf(context, shape, *distance);
    if (!query_at || !HasAllRows(context, shape, conditions)) continue;
    double indexed = context.estimator.RowsOf(*request.scan.table);
    if (shape.predicate != nullptr)
      indexed *= context.estimator.Selectivity(*shape.predicate, context.own);
    // A filter makes it fetch so many more rows.
    const double fetched =
        std::min(indexed, (request.goal.wanted + 4) * std::max(1.0, indexed / std::max(rows, 1.0)));
    const double entries = std::min(indexed, kEntriesMin + (kEntriesForEachRow * fetched));
    const double total = (2 * cost::kRequest) + (entries * kEntryCost) + (fetched * cost::kLookup) +
                         (context.options.indexscan ? 0 : cost::kDisabled);
    if (best && best->cost <= total) continue;
    best = Path{.rows = std::max(rows, 1.0), .cost = total, .sorted = 1};
    auto scan = MakeStep<TableScan>(best->rows, total);
    scan->table = request.scan.table;
    scan->alias = request.scan.alias;
    scan->index = shape.index;
    scan->ordered = scan->limited = true;
    // An entry may be outdated, so the index vouches for nothing.
    scan->condition.assign(request.conditions.begin(), request.conditions.end());
    scan->nearest = {.distance = distance, .query_at = *query_at};
    SetBuilder(request, {std::move(scan)}, &*best);
  }
  return best;
}

}  // namespace indexing
}  // namespace coterie::sql
