#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/mutants.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

using logical::Exprs;
using logical::NodePtr;

namespace {

void AppendAll(const Exprs& from, Exprs* to) { to->insert(to->end(), from.begin(), from.end()); }

/// Equal columns may imply a condition again that was moved out of sight before.
Exprs WithoutRepeats(Exprs conditions) {
  constexpr std::size_t kComparedMax = 32;
  for (std::size_t i = std::min(conditions.size(), kComparedMax); i-- > 1;) {
    const auto at = conditions.begin() + static_cast<std::ptrdiff_t>(i);
    const auto repeats = [&](const ExprPtr& one) { return IsSame(*one, **at); };
    if (std::any_of(conditions.begin(), at, repeats) && !IsVolatile(**at)) conditions.erase(at);
  }
  return conditions;
}

bool AreKeys(const ColumnSet& columns, const std::vector<SortKey>& keys) {
  ColumnSet all;
  for (const SortKey& key : keys) all.Add(key.column);
  return all.ContainsAll(columns);
}

/// A condition on the rows of a node with one input, as one on that input. Null: there is none.
ExprPtr Through(const logical::Node& node, const ExprPtr& condition) {
  using enum logical::Kind;
  const ColumnSet used = ColumnsOf(*condition).Intersection(node.outputs);
  // One without columns is tested once where it is, before anything below is read.
  if (used.empty() || IsVolatile(*condition)) return nullptr;
  switch (node.kind) {
    case kCompute:
      return Substitute(condition, node.columns, node.values);
    case kGroup:
      if (node.sets.size() != 1 || !ColumnSet(node.columns).ContainsAll(used)) return nullptr;
      return Substitute(condition, node.columns, node.values);
    case kWindow:
      return AreKeys(used, node.partition) ? condition : nullptr;
    case kDistinct:
      return AreKeys(used, node.keys) ? condition : nullptr;
    case kBarrier:
      if (COT_SQL_MUTANT(kBarrierLeaks)) return condition;
      return !node.fixed && IsLeakproof(*condition, node.outputs) ? condition : nullptr;
    case kLock:
      return HasSubquery(*condition) ? nullptr : condition;
    case kFilter:
    case kSort:
    case kWith:
      return condition;
    default:
      return nullptr;
  }
}

class FilterPusher {
 public:
  explicit FilterPusher(Rewriter& rewriter) : rewriter_(rewriter) {}

  NodePtr Push(const NodePtr& node, Exprs conditions) {
    using enum logical::Kind;
    if (!rewriter_.Step()) return node;
    if (node->kind == kFilter && !node->fixed) {
      if (conditions.empty() && node->input()->inputs.empty()) return node;
      conditions.insert(conditions.begin(), node->conditions.begin(), node->conditions.end());
      return Push(node->input(), std::move(conditions));
    }
    if (node->inputs.empty()) return MakeFilter(node, WithoutRepeats(std::move(conditions)));
    if (node->kind == kJoin) return PushIntoJoin(node, conditions);
    if (node->kind == kSetOperation) return PushIntoBranches(node, conditions);
    Exprs below, above;
    for (const ExprPtr& condition : conditions) {
      const ExprPtr moved = Through(*node, condition);
      moved != nullptr ? AppendAll(Conjuncts({&moved, 1}), &below) : above.push_back(condition);
    }
    std::vector<NodePtr> inputs;
    for (const NodePtr& input : node->inputs)
      inputs.push_back(Push(input, inputs.empty() ? below : Exprs()));
    if (node->kind != kLock || below.empty())
      return MakeFilter(WithInputs(node, std::move(inputs)), above);
    auto lock = std::make_unique<logical::Node>(*node);
    lock->inputs = std::move(inputs);
    AppendAll(below, &lock->conditions);
    return MakeFilter(Make(std::move(*lock)), above);
  }

 private:
  /// Where the conditions of a join, and those above it, are tested.
  struct Placement {
    Exprs left, right, on, above;
  };

  NodePtr PushIntoJoin(const NodePtr& node, const Exprs& conditions) {
    const ColumnSet& left = node->inputs[0]->outputs;
    const ColumnSet& right = node->inputs[1]->outputs;
    const bool inner = node->join == JoinKind::kInner;
    const bool full = node->join == JoinKind::kFull;
    const bool filters_left =
        inner || node->join == JoinKind::kSemi || COT_SQL_MUTANT(kOnFiltersPreservedSide);
    Placement to;
    const auto place = [&](const ExprPtr& one, bool to_left, bool to_right, Exprs* otherwise) {
      if (COT_SQL_MUTANT(kFiltersWrongSide)) return to.left.push_back(one);
      const ColumnSet used = ColumnsOf(*one);
      const bool of_left = used.Intersects(left), of_right = used.Intersects(right);
      (to_left && of_left && !of_right    ? to.left
       : to_right && of_right && !of_left ? to.right
                                          : *otherwise)
          .push_back(one);
    };
    for (const ExprPtr& one : node->conditions)
      place(one, filters_left, inner || (!full && !IsVolatile(*one)), &to.on);
    for (const ExprPtr& one : conditions) place(one, !full, inner, inner ? &to.on : &to.above);
    if (!full && !node->fixed && rewriter_.options.Allows(Rule::kEqualColumns))
      AddImplied(*node, &to);
    auto out = std::make_unique<logical::Node>(*node);
    out->inputs = {Push(node->inputs[0], std::move(to.left)),
                   Push(node->inputs[1], std::move(to.right))};
    out->conditions = std::move(to.on);
    const bool same = out->inputs == node->inputs && out->conditions == node->conditions;
    return MakeFilter(same ? node : Make(std::move(*out)), to.above);
  }

  void AddImplied(const logical::Node& join, Placement* to) const {
    if (to->on.empty() || rewriter_.is_hurried()) return;
    Exprs known = to->on;
    AppendAll(to->left, &known);
    AppendAll(to->right, &known);
    ColumnSet columns;
    for (const NodePtr& input : join.inputs) {
      AddKnownConditions(*input, &known);
      columns.Add(input->outputs);
    }
    // A row of the right side that matches none has no effect, but one of the left side may have.
    AppendAll(ImpliedConstants(known, columns, join.inputs[1]->outputs), &to->right);
    if (join.join == JoinKind::kInner || join.join == JoinKind::kSemi)
      AppendAll(ImpliedConstants(known, columns, join.inputs[0]->outputs), &to->left);
  }

  NodePtr PushIntoBranches(const NodePtr& node, const Exprs& conditions) {
    Exprs below, above;
    for (const ExprPtr& one : conditions) {
      const bool repeatable = !IsVolatile(*one) && !HasSubquery(*one);
      (repeatable && ColumnsOf(*one).Intersects(node->outputs) ? below : above).push_back(one);
    }
    std::vector<NodePtr> inputs;
    for (std::size_t i = 0; i < node->inputs.size(); ++i) {
      Exprs own;
      // The rows that EXCEPT takes away were never tested, and might make a condition fail.
      const bool subtracted = i > 0 && node->operation == SetOperationKind::kExcept;
      for (const ExprPtr& one : below) {
        if (subtracted && !IsLeakproof(*one, node->outputs)) continue;
        own.push_back(Substitute(one, node->columns, node->rows[i]));
      }
      inputs.push_back(Push(node->inputs[i], std::move(own)));
    }
    return MakeFilter(WithInputs(node, std::move(inputs)), above);
  }

  Rewriter& rewriter_;
};

NodePtr PushWithinSubqueries(const NodePtr& node, Rewriter& rewriter) {
  if (!node->has_subquery) return node;
  const NodePtr out = rewriter.MapInputs(
      node, [&](const NodePtr& input) { return PushWithinSubqueries(input, rewriter); });
  return rewriter.MapSubqueryTrees(
      out, [&](const NodePtr& root) { return PushFilters(root, {}, rewriter); });
}

}  // namespace

NodePtr PushFilters(const NodePtr& node, Exprs conditions, Rewriter& rewriter) {
  return FilterPusher(rewriter).Push(PushWithinSubqueries(node, rewriter), std::move(conditions));
}

}  // namespace coterie::sql
