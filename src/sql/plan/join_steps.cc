// Makes the steps of the joins that JoinOrder has chosen.
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/plan/join_order.h"
#include "sql/plan/memoize.h"
#include "sql/plan/table_scan.h"

namespace coterie::sql {

namespace {

JoinKind WithSidesExchanged(JoinKind kind) {
  switch (kind) {
    case JoinKind::kLeft:
      return JoinKind::kRight;
    case JoinKind::kSemi:
      return JoinKind::kRightSemi;
    case JoinKind::kAnti:
      return JoinKind::kRightAnti;
    default:
      return kind;
  }
}

class JoinBuilder {
 public:
  using Tree = JoinOrder::Tree;

  /// `ordered`: the steps above rely on the order of the first input.
  JoinBuilder(JoinOrder& order, Layout& layout, bool ordered)
      : order_(order), layout_(layout), ordered_(ordered) {}

  /// `needed`: the columns that steps above look at.
  PlanPtr Build(const Tree& tree, ColumnSet needed) {
    if (tree.left == nullptr) return tree.path->build(layout_);
    const JoinOrder::Conditions conditions =
        order_.ConditionsOf(tree.left->set, tree.set & ~tree.left->set, tree.kind);
    needed.Add(ColumnsOf(conditions.after));
    needed.Add(ColumnsOf(conditions.others));
    PlanPtr join = tree.right == nullptr ? BuildLoop(tree, conditions, std::move(needed))
                                         : BuildHash(tree, conditions, needed);
    return Search::Filtered(std::move(join), conditions.after, layout_, RowsOf(tree), tree.cost);
  }

 private:
  double RowsOf(const Tree& tree) { return order_.graph().RowsOf(tree.set); }

  PlanPtr BuildLoop(const Tree& tree, const JoinOrder::Conditions& conditions, ColumnSet needed) {
    const JoinGraph::Input& right =
        order_.graph().inputs()[JoinGraph::FirstOf(tree.set & ~tree.left->set)];
    needed.Add(ColumnsOf(conditions.keys));
    needed.Add(right.node->outer);
    auto join = MakeStep<LoopJoin>(RowsOf(tree), tree.cost);
    join->kind = tree.kind;
    join->left = Build(*tree.left, std::move(needed));
    const int first = layout_.width();
    join->right = tree.path->build(layout_);
    ColumnSet read = right.node->outer;
    logical::Exprs rest;
    for (const logical::Exprs* const some : {&conditions.keys, &conditions.others}) {
      for (const ExprPtr& one : *some) {
        if (JoinOrder::IsLookup(*one, right)) {
          AddColumns(*one, &read);
        } else {
          rest.push_back(one);
        }
      }
    }
    join->condition = layout_.LowerCondition(rest);
    read.Remove(right.node->outputs);
    if (IsWorthRemembering(*right.node, *join)) join->right = Memoized(*join, read, first);
    return join;
  }

  /// A lookup join has a cache of its own, and what reads no table is computed as quickly again.
  bool IsWorthRemembering(const logical::Node& right, const LoopJoin& join) {
    const auto* const scan = dynamic_cast<const TableScan*>(join.right.get());
    const bool reads = right.Has(logical::Kind::kScan) || right.Has(logical::Kind::kSharedScan);
    return reads && !right.is_volatile && !order_.graph().is_apply() &&
           join.left->estimated_rows >= 2 && (scan == nullptr || !scan->has_spans());
  }

  /// `read`: the columns of other steps that the right side looks at. Its own begin at `first`.
  PlanPtr Memoized(const LoopJoin& join, const ColumnSet& read, int first) {
    auto step = MakeStep<Memoize>(join.right->estimated_rows, join.right->estimated_cost);
    step->inner = join.right;
    step->places = {.first = first, .count = layout_.width() - first};
    step->first_only =
        join.condition.empty() && (join.kind == JoinKind::kSemi || join.kind == JoinKind::kAnti);
    step->key = Expr::Make(Expr::Kind::kRecord, type_oid::kRecord);
    read.ForEach([&](ColumnId column) {
      step->key->arguments.push_back(layout_.Lower(Expr::Slot(column, 0)));
      step->key->captures.push_back(step->key->arguments.back()->place);
    });
    return step;
  }

  PlanPtr BuildHash(const Tree& tree, const JoinOrder::Conditions& conditions,
                    const ColumnSet& needed) {
    ColumnSet below = needed;
    below.Add(ColumnsOf(conditions.keys));
    auto join = MakeStep<HashJoin>(RowsOf(tree), tree.cost);
    join->kind = tree.swapped ? WithSidesExchanged(tree.kind) : tree.kind;
    join->keeps_order = (ordered_ && tree.pipelined) ||
                        (order_.graph().is_pinned() && tree.kind != JoinKind::kFull);
    join->left = Build(tree.swapped ? *tree.right : *tree.left, below);
    const int first = layout_.width();
    join->right = Build(tree.swapped ? *tree.left : *tree.right, below);
    needed.ForEach([&](ColumnId column) {
      if (layout_.PlaceOf(column) >= first) join->right_places.push_back(layout_.PlaceOf(column));
    });
    for (const ExprPtr& key : conditions.keys) {
      join->left_keys.push_back(layout_.Lower(key->arguments[tree.swapped ? 1 : 0]));
      join->right_keys.push_back(layout_.Lower(key->arguments[tree.swapped ? 0 : 1]));
      join->key_types.push_back(key->compared);
    }
    join->condition = layout_.LowerCondition(conditions.others);
    return join;
  }

  JoinOrder& order_;
  Layout& layout_;
  const bool ordered_;
};

}  // namespace

Path JoinPathOf(const logical::NodePtr& node, const Goal& goal, Search& search) {
  if (node->kind == logical::Kind::kJoin && node->join == JoinKind::kFull && !goal.order.empty())
    return {};
  const auto order = std::make_shared<JoinOrder>(node, goal, search);
  const JoinOrder::Tree* const best = order->best();
  if (best == nullptr) return {};
  Path out{.rows = order->graph().RowsOf(best->set), .cost = best->cost, .sorted = best->sorted};
  out.build = [order, needed = goal.needed, ordered = !goal.order.empty()](Layout& layout) {
    return JoinBuilder(*order, layout, ordered).Build(*order->best(), needed);
  };
  return Search::Gated(std::move(out), order->graph().gates());
}

}  // namespace coterie::sql
