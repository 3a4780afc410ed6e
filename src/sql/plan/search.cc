#include "sql/plan/search.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/plan/costs.h"

namespace coterie::sql {

namespace {

/// PostgreSQL's guess for a value without statistics.
constexpr double kUnknownDistinctValues = 200;

/// Whether its steps keep no rows, so that the width of the row costs them little.
bool StreamsWideRows(const logical::Node& node) {
  using enum logical::Kind;
  const bool passes = node.kind == kFilter || node.kind == kCompute || node.kind == kBarrier;
  if (passes) return StreamsWideRows(*node.input());
  return node.kind == kJoin || node.inputs.empty() || node.kind == kSetOperation;
}

bool ReadsSeveralTimes(const logical::Node& node) {
  bool reads = node.has_subquery || node.inputs.size() > 1;
  ForEachExpression(
      node, [&](const ExprPtr& e) { reads = reads || (e != nullptr && HasRoutineCall(*e)); });
  return reads || (!node.inputs.empty() && ReadsSeveralTimes(*node.input()));
}

/// What the steps above are called, for EXPLAIN: the first table of the tree.
std::string NameOf(const logical::Node& node) {
  if (node.scan != nullptr) return node.scan->alias;
  if (node.kind == logical::Kind::kSharedScan) return node.shared[0]->name;
  return node.inputs.empty() ? "values" : NameOf(*node.input());
}

PlanPtr ScanOfRows(PlanPtr rows, std::span<const ColumnId> columns, std::string name,
                   Layout& layout) {
  auto scan = MakeStep<QueryScan>(rows->estimated_rows, rows->estimated_cost);
  scan->query = std::move(rows);
  scan->places = layout.Add(columns);
  scan->alias = std::move(name);
  return scan;
}

}  // namespace

Search::Search(Rewriter& rewriter)
    : rewriter_(rewriter),
      estimator_(rewriter.estimator),
      plan_subquery_([this](const Expr& subquery, Layout& around) {
        const bool exists = subquery.subquery == Expr::Subquery::kExists;
        return PlanLevel(*subquery.query, exists ? 1 : Goal::kAll, &around);
      }) {}

PlanPtr Search::PlanLevel(const logical::Query& query, double wanted, Layout* around) {
  if (query.root->Has(logical::Kind::kLock) && ReadsSeveralTimes(*query.root))
    reads_several_times_ = true;
  const Path path = PathOf(query.root, {.needed = ColumnsOf(query.outputs), .wanted = wanted});
  return rewriter_.status() ? AsLevel(path, query.outputs, around) : nullptr;
}

Path Search::PathOf(const NodePtr& node, const Goal& goal) {
  using enum logical::Kind;
  if (!rewriter_.Step()) return {};
  const bool keeps_order = node->kind == kScan || node->kind == kFilter || node->kind == kCompute ||
                           node->kind == kJoin || node->kind == kGroup || node->kind == kSort ||
                           node->kind == kDistinct || node->kind == kWith ||
                           node->kind == kBarrier || node->kind == kWindow;
  if (!keeps_order && !goal.order.empty()) return {};
  switch (node->kind) {
    case kOneRow:
      return {.build = [](Layout&) { return MakeStep<OneRow>(1, 0); }};
    case kScan:
      return ScanPath(node, {}, goal, 1);
    case kValues:
      return ValuesPath(node);
    case kFunction:
      return FunctionPath(node, {});
    case kSharedScan:
      return SharedScanPath(node);
    case kFilter:
      return FilterPath(node, goal);
    case kCompute:
      return ComputePath(node, goal);
    case kJoin:
      return JoinPathOf(node, goal, *this);
    case kGroup:
      return GroupPath(node, goal);
    case kWindow:
      return WindowPath(node, goal);
    case kSort:
      return SortPath(node, goal);
    case kDistinct:
      return DistinctPath(node, goal);
    case kLimit:
      return LimitPath(node, goal);
    case kSetOperation:
      return SetOperationPath(node, goal);
    case kRecursion:  // its With builds it; the steps are taken to give ten times the first rows
      return {.rows = 10 * PathOf(node->input(), {}).rows, .cost = 10 * cost::kSubquery};
    case kWith:
      return WithPath(node, goal);
    case kBarrier:
      return BarrierPath(node, goal);
    case kLock:
      return LockPath(node, goal);
    case kInsert:
      return InsertPath(node, goal);
    case kModify:
      return ModifyPath(node, goal);
  }
  std::unreachable();
}

Path Search::InputPathOf(const NodePtr& node, const Goal& goal, double batch) {
  if (node->kind == logical::Kind::kFilter && rewriter_.Step() && StreamsWideRows(*node))
    return FilterPath(node, goal, batch);
  Path path = PathOf(node, goal);
  return StreamsWideRows(*node) ? path : Boxed(std::move(path), *node, goal);
}

PlanPtr Search::Narrow(const Path& path, Layout& layout, const Exprs& outputs) {
  if (path.build_narrow) return path.build_narrow(layout, outputs);
  auto project = MakeStep<Project>(path.rows, path.cost);
  project->inner = path.build(layout);
  project->targets = layout.Lower(outputs);
  return project;
}

PlanPtr Search::AsLevel(const Path& path, const Exprs& outputs, Layout* around) {
  Layout layout(around, plan_subquery_);
  auto level = MakeStep<Level>(path.rows, path.cost);
  level->inner = Narrow(path, layout, outputs);
  level->width = layout.width();
  return level;
}

Path Search::Boxed(Path path, const logical::Node& node, const Goal& goal) {
  Path out{.rows = path.rows, .cost = path.cost, .sorted = path.sorted};
  out.build = [this, inner = std::make_shared<Path>(std::move(path)), name = NameOf(node),
               needed = goal.needed.Intersection(node.outputs)](Layout& layout) {
    std::vector<ColumnId> columns;
    Exprs outputs;
    needed.ForEach([&](ColumnId column) {
      columns.push_back(column);
      outputs.push_back(ColumnExpr(column));
    });
    return ScanOfRows(AsLevel(*inner, outputs, &layout), columns, name, layout);
  };
  return out;
}

Path Search::OfRows(const NodePtr& node, double rows, double cost, BuildRows build) {
  const auto shared = std::make_shared<BuildRows>(std::move(build));
  return {.rows = std::max(rows, 1.0),
          .cost = cost,
          .build =
              [node, shared](Layout& layout) {
                return ScanOfRows((*shared)(layout), node->columns, NameOf(*node), layout);
              },
          .build_narrow =
              [node, shared](Layout& layout, const Exprs& outputs) {
                return Selected((*shared)(layout), node->columns, outputs);
              }};
}

ExprPtr Search::ColumnExpr(ColumnId column, Oid type) const {
  const auto after = scans_.upper_bound(column);
  if (after == scans_.begin()) return Expr::Slot(column, type);
  const logical::Scan& scan = *std::prev(after)->second;
  if (column >= scan.first + scan.width()) return Expr::Slot(column, type);
  const catalog::Column& stored = scan.table->stored.columns(column - scan.first);
  return Expr::Slot(column, stored.type(), stored.modifier(), stored.name());
}

double Search::GroupsOf(std::span<const ExprPtr> values, double rows) {
  double combinations = 1 / estimator_.RedundancyOf(values);
  for (const ExprPtr& value : values) {
    if (IsFixed(*value)) continue;
    combinations *=
        std::max(1.0, estimator_.DistinctValues(value).value_or(kUnknownDistinctValues));
    if (combinations > 100 * rows) return rows;
  }
  // Each row is taken to draw one of the combinations at random.
  return std::clamp(-combinations * std::expm1(-rows / combinations), 1.0, std::max(rows, 1.0));
}

double Search::CostOf(std::span<const ExprPtr> expressions) {
  double out = 0;
  for (const ExprPtr& e : expressions)
    out += HasSubquery(*e) && !IsFixed(*e) ? cost::kSubquery : cost::kCondition;
  return out;
}

PlanPtr Selected(PlanPtr plan, std::span<const ColumnId> have, const logical::Exprs& wanted) {
  const auto id_of = [](const ExprPtr& column) { return column->place.slot; };
  const bool prefix = wanted.size() <= have.size() &&
                      std::ranges::equal(have.first(wanted.size()), wanted, {}, {}, id_of);
  if (prefix && wanted.size() == have.size()) return plan;
  if (prefix) {
    auto trim = MakeStep<Trim>(plan->estimated_rows, plan->estimated_cost);
    trim->inner = std::move(plan);
    trim->columns = wanted.size();
    return trim;
  }
  auto project = MakeStep<Project>(plan->estimated_rows, plan->estimated_cost);
  project->inner = std::move(plan);
  for (const ExprPtr& column : wanted) {
    const auto at = static_cast<int>(std::ranges::find(have, id_of(column)) - have.begin());
    project->targets.push_back(Expr::Slot(at, column->type, column->modifier, column->name));
  }
  return project;
}

}  // namespace coterie::sql
