#include <algorithm>
#include <unordered_map>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/mutants.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

using logical::NodePtr;

namespace {

/// A grouping set clears the columns that are keys, so two such must not become one.
ColumnSet KeysOfGroupingSets(const NodePtr& root, Rewriter& rewriter) {
  ColumnSet out;
  if (!root->Has(logical::Kind::kGroup)) return out;
  rewriter.Transform(root, [&](const NodePtr& node) {
    if (node->sets.size() > 1) out.Add(ColumnsOf(node->values));
    return node;
  });
  return out;
}

/// Whether the kCompute that is one of the node's inputs can be done after the node.
bool CanPullUp(const logical::Node& node, std::size_t side) {
  const logical::Node& compute = *node.inputs[side];
  if (compute.kind != logical::Kind::kCompute) return false;
  if (std::ranges::any_of(compute.values, [](const ExprPtr& e) { return IsVolatile(*e); }))
    return false;
  if (node.kind == logical::Kind::kFilter) return true;
  if (side == 0 && node.inputs[1]->outer.Intersects(ColumnSet(compute.columns))) return false;
  const bool nullable = node.join == JoinKind::kFull || (side == 1 && node.join == JoinKind::kLeft);
  if (!nullable || COT_SQL_MUTANT(kComputesAboveOuterJoin)) return true;
  return std::ranges::all_of(compute.values, [&](const ExprPtr& e) {
    return PropagatesNulls(*e, compute.input()->outputs) && !HasSubquery(*e);
  });
}

NodePtr PullUp(const NodePtr& node, Rewriter& rewriter) {
  const bool fits = node->kind == logical::Kind::kFilter || node->kind == logical::Kind::kJoin;
  if (!fits || node->fixed || !rewriter.Step()) return node;
  for (std::size_t side = 0; side < node->inputs.size(); ++side) {
    if (!CanPullUp(*node, side)) continue;
    const logical::Node& compute = *node->inputs[side];
    auto below = std::make_unique<logical::Node>(*node);
    for (ExprPtr& one : below->conditions) one = Substitute(one, compute.columns, compute.values);
    if (std::ranges::count(below->conditions, nullptr) > 0) continue;
    below->conditions = Conjuncts(below->conditions);
    below->inputs[side] = compute.input();
    NodePtr out = PullUp(Make(std::move(*below)), rewriter);
    const bool hidden =
        side == 1 && (node->join == JoinKind::kSemi || node->join == JoinKind::kAnti);
    return hidden ? out : MakeCompute(std::move(out), compute.columns, compute.values);
  }
  return node;
}

}  // namespace

logical::Query RemoveAliases(const logical::Query& query, Rewriter& rewriter) {
  const ColumnSet kept = KeysOfGroupingSets(query.root, rewriter);
  std::unordered_map<ColumnId, ExprPtr> originals;
  const auto resolve = [&](const ExprPtr& column) {
    const auto found = originals.find(column->place.slot);
    return found == originals.end() ? column : found->second;
  };
  // The trees between the two passes lack the aliases, so they take those for outer columns.
  const auto is_alias = [&](const logical::Node& compute, std::size_t i) {
    const Expr& value = *compute.values[i];
    return value.kind == Expr::Kind::kSlot && !kept.Contains(compute.columns[i]) &&
           compute.input()->outputs.Contains(resolve(compute.values[i])->place.slot);
  };
  const NodePtr root = rewriter.Transform(query.root, [&](const NodePtr& node) {
    if (node->kind != logical::Kind::kCompute) return node;
    std::vector<ColumnId> columns;
    logical::Exprs values;
    for (std::size_t i = 0; i < node->values.size(); ++i) {
      if (is_alias(*node, i)) {
        originals[node->columns[i]] = resolve(node->values[i]);
      } else {
        columns.push_back(node->columns[i]);
        values.push_back(node->values[i]);
      }
    }
    if (values.size() == node->values.size()) return node;
    return MakeCompute(node->input(), std::move(columns), std::move(values));
  });
  if (originals.empty()) return query;
  return rewriter.Rename({.root = root, .outputs = query.outputs}, resolve);
}

NodePtr PullUpComputes(const NodePtr& root, Rewriter& rewriter) {
  return rewriter.Transform(root, [&](const NodePtr& node) { return PullUp(node, rewriter); });
}

}  // namespace coterie::sql
