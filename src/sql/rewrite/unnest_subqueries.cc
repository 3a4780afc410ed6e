#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/mutants.h"
#include "sql/rewrite/rules.h"
#include "sql/types/type.h"

namespace coterie::sql {

using logical::Exprs;
using logical::NodePtr;

namespace {

/// Each makes the tree one deeper.
constexpr std::size_t kUnnestedPerFilterMax = 64;

class Unnester {
 public:
  explicit Unnester(Rewriter& rewriter) : rewriter_(rewriter) {}

  /// From the top down, so that a subquery within one that became a join is no longer correlated.
  NodePtr Unnest(NodePtr node) {
    if (!node->has_subquery && !node->Has(logical::Kind::kJoin)) return node;
    const bool locked = std::exchange(locked_, locked_ || node->kind == logical::Kind::kLock);
    if (node->kind == logical::Kind::kJoin && !node->fixed) node = UnnestJoin(node);
    if (node->kind == logical::Kind::kFilter && !node->fixed) node = UnnestFilter(node);
    const auto below = [this](const NodePtr& one) { return Unnest(one); };
    node = rewriter_.MapSubqueryTrees(rewriter_.MapInputs(node, below), below);
    locked_ = locked;
    return node;
  }

 private:
  NodePtr UnnestJoin(const NodePtr& join) {
    const NodePtr& left = join->inputs[0];
    NodePtr right = join->inputs[1];
    Exprs conditions;
    if (right->outer.Intersects(left->outputs) && !right->is_volatile) {
      if (NodePtr lifted = LiftConditions(right, left->outputs, &conditions, rewriter_)) {
        right = std::move(lifted);
      } else {
        conditions.clear();
      }
    }
    // Subqueries of ON become joins where they are conditions of one input, or of the result.
    Exprs above, within;
    for (const ExprPtr& one : join->conditions) {
      const bool moves = HasSubquery(*one) && !IsVolatile(*one) && join->join != JoinKind::kFull;
      const bool of_right = moves && !ColumnsOf(*one).Intersects(left->outputs);
      (of_right                                  ? within
       : moves && join->join == JoinKind::kInner ? above
                                                 : conditions)
          .push_back(one);
    }
    if (right == join->inputs[1] && above.empty() && within.empty()) return join;
    return MakeFilter(MakeJoin(join->join, left, MakeFilter(right, within), conditions), above);
  }

  NodePtr UnnestFilter(const NodePtr& filter) {
    std::vector<logical::Node> joins;
    Exprs rest;
    for (const ExprPtr& condition : filter->conditions) {
      std::optional<logical::Node> join;
      if (joins.size() < kUnnestedPerFilterMax) join = JoinFor(*condition, *filter);
      join ? joins.push_back(std::move(*join)) : rest.push_back(condition);
    }
    if (joins.empty()) return filter;
    NodePtr out = MakeFilter(filter->input(), rest);
    for (logical::Node& join : joins) {
      join.inputs[0] = std::move(out);
      out = Make(std::move(join));
    }
    return out;
  }

  /// Its left input is still to be set. nullopt: the condition stays as it is.
  std::optional<logical::Node> JoinFor(const Expr& condition, const logical::Node& filter) {
    const bool negated = condition.kind == Expr::Kind::kNot;
    const Expr& test = negated ? *condition.arguments[0] : condition;
    const bool in = test.kind == Expr::Kind::kAny && test.call.function == nullptr &&
                    test.comparison == Comparison::kEqual &&
                    (!negated || COT_SQL_MUTANT(kNotInIsAntiJoin));
    const Expr& subquery = in ? *test.arguments[1] : test;
    const auto shape = in ? Expr::Subquery::kArray : Expr::Subquery::kExists;
    if (subquery.query == nullptr || subquery.subquery != shape) return std::nullopt;
    const ColumnSet& own = filter.input()->outputs;
    NodePtr right = subquery.query->root;
    if (right->is_volatile || IsVolatile(test) || !ColumnsOf(test).Intersects(own))
      return std::nullopt;
    // A constant subquery is run once, but a join as often as the correlated query around it.
    if (subquery.constant && !filter.outer.empty()) return std::nullopt;
    // A row that has changed is tested again, for which LIMIT must choose the same rows.
    if (locked_ && in && right->Has(logical::Kind::kLimit)) return std::nullopt;
    Exprs conditions;
    right = LiftConditions(in ? right : ExistenceOf(right), own, &conditions, rewriter_);
    if (right == nullptr) return std::nullopt;
    if (in && !AddComparisons(test, subquery, &conditions)) return std::nullopt;
    return logical::Node{.kind = logical::Kind::kJoin,
                         .inputs = {nullptr, std::move(right)},
                         .conditions = std::move(conditions),
                         .join = negated ? JoinKind::kAnti : JoinKind::kSemi};
  }

  static bool AddComparisons(const Expr& in, const Expr& subquery, Exprs* out) {
    const Exprs& outputs = subquery.query->outputs;
    const ExprPtr& left = in.arguments[0];
    if (in.compared != type_oid::kRecord) {
      out->push_back(MakeComparison(Comparison::kEqual, in.compared, left, outputs[0]));
      return true;
    }
    if (left->kind != Expr::Kind::kRecord) return false;
    for (std::size_t i = 0; i < outputs.size(); ++i) {
      const Oid type = subquery.call.arguments[i];
      if (type == type_oid::kRecord) return false;
      out->push_back(MakeComparison(Comparison::kEqual, type, left->arguments[i], outputs[i]));
    }
    return true;
  }

  Rewriter& rewriter_;
  bool locked_ = false;  // below a kLock
};

}  // namespace

NodePtr ExistenceOf(NodePtr node) {
  using enum logical::Kind;
  const auto takes_a_row = [](const logical::Node& limit) {
    return limit.offset == nullptr && limit.count->kind == Expr::Kind::kConstant &&
           limit.count->value.is_integer() && limit.count->value.integer() > 0;
  };
  while (node->kind == kCompute || node->kind == kSort || node->kind == kDistinct ||
         (node->kind == kLimit && takes_a_row(*node))) {
    node = NodePtr(node->input());
  }
  return node;
}

NodePtr LiftConditions(const NodePtr& node, const ColumnSet& columns, Exprs* conditions,
                       Rewriter& rewriter) {
  using enum logical::Kind;
  if (!node->outer.Intersects(columns)) return node;
  const bool inner = node->kind == kJoin && node->join == JoinKind::kInner;
  const bool passes = node->kind == kFilter || node->kind == kCompute ||
                      (node->kind == kJoin && node->join != JoinKind::kFull);
  if (!passes || node->fixed || !rewriter.Step()) return nullptr;
  auto out = std::make_unique<logical::Node>(*node);
  for (std::size_t side = 0; side < (inner ? 2U : 1U); ++side) {
    out->inputs[side] = LiftConditions(node->inputs[side], columns, conditions, rewriter);
    if (out->inputs[side] == nullptr) return nullptr;
  }
  if (inner || node->kind == kFilter) {
    std::erase_if(out->conditions, [&](const ExprPtr& one) {
      const bool lifts = ColumnsOf(*one).Intersects(columns);
      if (lifts) conditions->push_back(one);
      return lifts;
    });
    if (!inner && out->conditions.empty()) return out->input();
  }
  NodePtr lifted = Make(std::move(*out));
  return lifted->outer.Intersects(columns) ? nullptr : lifted;
}

NodePtr UnnestSubqueries(const NodePtr& root, Rewriter& rewriter) {
  return Unnester(rewriter).Unnest(root);
}

}  // namespace coterie::sql
