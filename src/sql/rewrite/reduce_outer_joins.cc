#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

using logical::Exprs;
using logical::NodePtr;

namespace {

Exprs Concatenated(Exprs first, const Exprs& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

NodePtr Reduce(const NodePtr& node, const Exprs& above, Rewriter& rewriter);

NodePtr ReduceJoin(const NodePtr& node, const Exprs& above, Rewriter& rewriter) {
  NodePtr left = node->inputs[0], right = node->inputs[1];
  const auto needs_row_of = [&](const NodePtr& side) {
    return std::ranges::any_of(
        above, [&](const ExprPtr& one) { return RejectsNulls(*one, side->outputs); });
  };
  JoinKind kind = node->join;
  if (kind == JoinKind::kFull && needs_row_of(right)) std::swap(left, right);
  if (kind == JoinKind::kFull && needs_row_of(left)) kind = JoinKind::kLeft;
  if (kind == JoinKind::kLeft && !node->keeps_order && needs_row_of(right)) kind = JoinKind::kInner;
  const Exprs none;
  const bool filters_both = kind == JoinKind::kInner || kind == JoinKind::kSemi;
  const Exprs both = filters_both ? Concatenated(above, node->conditions) : none;
  left = Reduce(left, filters_both ? both : kind == JoinKind::kFull ? none : above, rewriter);
  right = Reduce(right,
                 filters_both              ? both
                 : kind == JoinKind::kFull ? none
                                           : node->conditions,
                 rewriter);
  if (kind == node->join) return WithInputs(node, {left, right});
  return MakeJoin(kind, left, right, node->conditions);
}

/// `above`: a row for which one of these does not hold has no effect on the result.
NodePtr Reduce(const NodePtr& node, const Exprs& above, Rewriter& rewriter) {
  using enum logical::Kind;
  if (!node->Has(kJoin) || !rewriter.Step()) return node;
  NodePtr out;
  if (node->kind == kJoin) {
    out = ReduceJoin(node, above, rewriter);
  } else {
    const bool passes = node->kind == kFilter || node->kind == kCompute || node->kind == kSort;
    const Exprs conditions = passes ? Concatenated(above, node->conditions) : Exprs();
    out = rewriter.MapInputs(node,
                             [&](const NodePtr& one) { return Reduce(one, conditions, rewriter); });
  }
  return rewriter.MapSubqueryTrees(out,
                                   [&](const NodePtr& one) { return Reduce(one, {}, rewriter); });
}

}  // namespace

NodePtr ReduceOuterJoins(const NodePtr& root, Rewriter& rewriter) {
  return Reduce(root, {}, rewriter);
}

}  // namespace coterie::sql
