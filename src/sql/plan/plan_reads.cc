#include "sql/plan/plan_reads.h"

#include <algorithm>
#include <set>
#include <utility>

#include "sql/expr/routine_call.h"
#include "sql/plan/append.h"
#include "sql/plan/by_key.h"

namespace coterie::sql {

namespace {

/// The steps do not list their expressions, so those are taken from the logical plan.
void AddReadsOfExpressions(const logical::Node& root, PlanReads* reads) {
  std::vector<std::pair<const logical::Node*, bool>> nodes = {{&root, false}};
  std::set<const logical::Node*> subqueries;
  std::vector<const Expr*> expressions;
  const auto add = [&expressions](const ExprPtr& e) {
    if (e != nullptr) expressions.push_back(e.get());
  };
  while (!nodes.empty() && !reads->anything) {
    const auto [node, in_subquery] = nodes.back();
    nodes.pop_back();
    for (const logical::NodePtr& input : node->inputs) nodes.emplace_back(input.get(), in_subquery);
    if (in_subquery && node->kind == logical::Kind::kScan) {
      const std::uint32_t storage = node->scan->table->stored.storage();
      if (storage != 0) reads->storages.push_back(storage);
      if (node->scan->tree != nullptr) reads->anything = true;
    }
    for (logical::ForEachExpression(*node, add); !expressions.empty();) {
      const Expr& e = *expressions.back();
      expressions.pop_back();
      std::ranges::for_each(e.arguments, add);
      if (e.query != nullptr && subqueries.insert(e.query->root.get()).second)
        nodes.emplace_back(e.query->root.get(), true);
      // The statements of a volatile routine have snapshots of their own.
      if (e.routine != nullptr && e.routine->function->volatility() == "s") reads->anything = true;
      if (e.session != nullptr && e.session->runs_queries) reads->anything = true;
    }
  }
}

}  // namespace

PlanReads ReadsOfPlan(const logical::Query& query, const Plan& plan) {
  PlanReads reads;
  AddReadsOfExpressions(*query.root, &reads);
  reads.by_one_key = reads.empty();
  for (std::vector<const Plan*> steps = {&plan}; !steps.empty();) {
    const Plan& step = *steps.back();
    steps.pop_back();
    if (step.step_kind == StepKind::kTableScan) {
      reads.storages.push_back(static_cast<const TableScan&>(step).table->stored.storage());
      reads.by_one_key = reads.by_one_key && ReadsOneKey(step);
    } else if (step.step_kind == StepKind::kAppend) {
      reads.trees.push_back(&static_cast<const Append&>(step));
      for (const PlanPtr& pattern : reads.trees.back()->patterns)
        reads.by_one_key = reads.by_one_key && ReadsOneKey(*pattern);
    } else {
      std::vector<const Plan*> inputs = step.Inner();
      std::erase(inputs, nullptr);
      if (inputs.size() > 1) reads.by_one_key = false;
      steps.insert(steps.end(), inputs.begin(), inputs.end());
    }
  }
  return reads;
}

}  // namespace coterie::sql
