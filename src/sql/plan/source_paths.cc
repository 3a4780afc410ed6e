// Paths of what rows come from: tables, functions, VALUES, set operations and WITH.
#include <algorithm>
#include <numeric>
#include <utility>

#include "sql/expr/routine_call.h"
#include "sql/logical/expressions.h"
#include "sql/plan/access.h"
#include "sql/plan/costs.h"
#include "sql/plan/search.h"
#include "sql/plan/system_keys.h"

namespace coterie::sql {

namespace {

constexpr double kSystemTableRows = 200;
/// Above this estimate, it matters whether a scan of a system table has a key.
constexpr double kSmallSystemTableRows = 500;
constexpr double kSystemKeyRows = 2;
constexpr double kSystemKeyCost = 10;
constexpr double kFunctionRows = 100;
/// Of a topic or of files. It is high, since reading them again for each row of a join is costly.
constexpr double kStreamedRows = 100'000;

double RowsOfCall(const Expr& call, Estimator& estimator) {
  if (call.routine != nullptr && ReturnsSet(call))
    return call.routine->function->rows() > 0 ? call.routine->function->rows() : kFunctionRows;
  if (call.session != nullptr && call.session->name.starts_with(kClusterFunctionPrefix) &&
      call.session->set)
    return call.session->open != nullptr ? kStreamedRows : kFunctionRows;
  if (call.kind != Expr::Kind::kCall || !call.call.function->set) return 1;
  const std::string_view name = call.call.function->name;
  if (name == "unnest") return estimator.Magnitude(call.arguments[0]).value_or(kFunctionRows);
  if (name != "generate_series" || call.arguments.size() != 2) return kFunctionRows;
  const auto first = estimator.Magnitude(call.arguments[0]);
  const auto last = estimator.Magnitude(call.arguments[1]);
  return first && last ? *last - *first + 1 : kFunctionRows;
}

/// A balanced tree, so that a row of thousands of branches passes few steps.
PlanPtr Combined(const logical::Node& node, std::span<const PlanPtr> branches, bool all) {
  if (branches.size() == 1) return branches[0];
  const PlanPtr left = Combined(node, branches.first(branches.size() / 2), true);
  const PlanPtr right = Combined(node, branches.subspan(branches.size() / 2), true);
  const bool adds = node.operation == SetOperationKind::kUnion;
  auto out = MakeStep<SetOperation>(left->estimated_rows + (adds ? right->estimated_rows : 0),
                                    left->estimated_cost + right->estimated_cost);
  out->kind = node.operation;
  out->all = all;
  out->left = left;
  out->right = right;
  out->types = node.types;
  return out;
}

}  // namespace

Path Search::ScanPath(const NodePtr& scan, const Exprs& conditions, const Goal& goal,
                      double batch) {
  scans_.try_emplace(scan->scan->first, scan->scan);
  if (scan->scan->table->is_system()) return SystemScanPath(scan, conditions);
  const ScanRequest request{
      .scan = *scan->scan, .conditions = conditions, .goal = goal, .batch = batch};
  if (scan->scan->tree != nullptr) return TreeScanPath(request, rewriter_, &member_scans_);
  estimator_.AddScan(*scan->scan);
  return ChooseAccess(request, estimator_, rewriter_.options).value_or(Path());
}

Path Search::SystemScanPath(const NodePtr& scan, const Exprs& conditions) {
  Path out{.rows = kSystemTableRows * (conditions.empty() ? 1 : 0.1), .cost = kSystemTableRows};
  const Table& table = *scan->scan->table;
  const double all = estimator_.RowsOf(table);
  if (all > kSmallSystemTableRows && HasSystemKeys(table)) {
    const auto key = FindSystemKeyCondition(table, scan->scan->first, Conjuncts(conditions));
    out.rows = key ? kSystemKeyRows : all * (conditions.empty() ? 1 : 0.1);
    out.cost = key ? kSystemKeyCost : all;
  }
  out.build = [scan, conditions, rows = out.rows, total = out.cost](Layout& layout) {
    std::vector<ColumnId> columns(scan->scan->table->types.size());
    std::iota(columns.begin(), columns.end(), scan->scan->first);
    auto step = MakeStep<SystemScan>(rows, total);
    step->table = scan->scan->table;
    step->places = layout.Add(columns);
    step->condition = layout.LowerCondition(conditions);
    return step;
  };
  return out;
}

Path Search::FunctionPath(const NodePtr& node, const Exprs& conditions) {
  Path out;
  for (const ExprPtr& call : node->values)
    out.rows = std::max(out.rows, RowsOfCall(*call, estimator_));
  out.cost = out.rows * (cost::kRow + CostOf(conditions));
  out.rows = std::max(1.0, out.rows * estimator_.Selectivity(conditions, node->outputs));
  out.build = [node, conditions, rows = out.rows, total = out.cost](Layout& layout) {
    auto step = MakeStep<FunctionScan>(rows, total);
    step->calls = layout.Lower(node->values);
    step->ordinality = node->ordinality;
    if (node->whole_records) {
      for (const ColumnId column : node->columns) step->slots.push_back(layout.Add(column));
    } else {
      step->places = layout.Add(node->columns);
    }
    step->condition = layout.LowerCondition(conditions);
    return step;
  };
  return out;
}

Path Search::ValuesPath(const NodePtr& node) {
  const auto rows = static_cast<double>(node->rows.size());
  return OfRows(node, rows, rows * cost::kRow, [node, rows](Layout& layout) {
    auto step = MakeStep<Values>(rows, rows * cost::kRow);
    for (const Exprs& row : node->rows) step->rows.push_back(layout.Lower(row));
    return step;
  });
}

Path Search::SharedScanPath(const NodePtr& node) {
  const double rows = shared_[node->shared[0].get()].rows / (node->step ? 10 : 1);
  return OfRows(node, rows, rows * cost::kRow, [this, node, rows](Layout&) {
    auto step = MakeStep<SharedScan>(std::max(rows, 1.0), rows * cost::kRow);
    step->query = shared_[node->shared[0].get()].query;
    step->step = node->step;
    return step;
  });
}

Path Search::SetOperationPath(const NodePtr& node, const Goal& goal) {
  const bool adds = node->operation == SetOperationKind::kUnion;
  const auto branches = std::make_shared<std::vector<Path>>();
  double rows = 0, total = 0;
  for (std::size_t i = 0; i < node->inputs.size(); ++i) {
    const Goal own{.needed = ColumnsOf(node->rows[i]),
                   .wanted = adds && node->all ? goal.wanted : Goal::kAll};
    const Path& branch = branches->emplace_back(PathOf(node->inputs[i], own));
    if (adds || i == 0) rows += branch.rows;
    total += branch.cost + (adds && node->all ? 0 : branch.rows * cost::kHashBuild);
  }
  return OfRows(node, rows, total, [this, node, branches](Layout& layout) {
    std::vector<PlanPtr> plans;
    for (const Path& branch : *branches)
      plans.push_back(AsLevel(branch, node->rows[plans.size()], &layout));
    return Combined(*node, plans, node->all);
  });
}

void Search::BuildShared(const logical::Node& with, std::size_t number, const Path& first,
                         Layout& layout, With* out) {
  const logical::Shared& shared = *with.shared[number];
  const logical::Node& node = *with.inputs[number + 1];
  auto query =
      std::make_shared<SharedQuery>(SharedQuery{.name = shared.name, .eager = shared.eager});
  shared_[&shared].query = query.get();
  if (node.kind == logical::Kind::kRecursion) {
    query->query =
        PlanLevel({.root = node.inputs[0], .outputs = node.rows[0]}, Goal::kAll, &layout);
    query->step = PlanLevel({.root = node.inputs[1], .outputs = node.rows[1]}, Goal::kAll, &layout);
    query->unique = !node.all;
    query->types = node.types;
  } else {
    query->query = AsLevel(first, with.rows[number], &layout);
  }
  out->queries.push_back(std::move(query));
}

Path Search::WithPath(const NodePtr& node, const Goal& goal) {
  const auto paths = std::make_shared<std::vector<Path>>();
  double total = 0;
  for (std::size_t i = 0; i < node->shared.size(); ++i) {
    const Path& query =
        paths->emplace_back(PathOf(node->inputs[i + 1], {.needed = ColumnsOf(node->rows[i])}));
    shared_[node->shared[i].get()].rows = query.rows;
    total += query.cost;
  }
  const Path& body = paths->emplace_back(PathOf(node->input(), goal));
  Path out{.rows = body.rows, .cost = total + body.cost, .sorted = body.sorted};
  const auto begin = [this, node, paths, rows = out.rows, total = out.cost](Layout& layout) {
    auto with = MakeStep<With>(rows, total);
    for (std::size_t i = 0; i < node->shared.size(); ++i)
      BuildShared(*node, i, (*paths)[i], layout, with.get());
    return with;
  };
  out.build = [begin, paths](Layout& layout) {
    const auto with = begin(layout);
    with->inner = paths->back().build(layout);
    return with;
  };
  out.build_narrow = [begin, paths](Layout& layout, const Exprs& outputs) {
    const auto with = begin(layout);
    with->inner = Narrow(paths->back(), layout, outputs);
    return with;
  };
  return out;
}

}  // namespace coterie::sql
