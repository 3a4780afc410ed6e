#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/rewrite/rules.h"
#include "sql/types/type.h"

namespace coterie::sql {

using logical::Exprs;
using logical::NodePtr;

namespace {

/// Each conjunct of the first arm is looked for in all others.
constexpr std::size_t kFactorsMax = 64;

ExprPtr AnyOf(const std::vector<Exprs>& arms) {
  ExprPtr out = Expr::Make(Expr::Kind::kOr, type_oid::kBool);
  for (const Exprs& arm : arms) out->arguments.push_back(Joined(arm)[0]);
  return out;
}

std::vector<Exprs> ArmsOf(const ExprPtr& condition) {
  std::vector<Exprs> out;
  for (const ExprPtr& arm : Disjuncts(condition)) out.push_back(Conjuncts({&arm, 1}));
  return out;
}

ExprPtr Factored(const ExprPtr& condition) {
  if (condition->kind != Expr::Kind::kOr) return condition;
  std::vector<Exprs> arms = ArmsOf(condition);
  if (arms.empty() || arms[0].size() > kFactorsMax) return condition;
  Exprs common;
  for (const ExprPtr& factor : Exprs(arms[0])) {
    const auto is_it = [&](const ExprPtr& one) { return IsSame(*one, *factor); };
    const auto has_it = [&](const Exprs& arm) { return std::ranges::any_of(arm, is_it); };
    if (IsVolatile(*factor) || !std::ranges::all_of(arms, has_it)) continue;
    common.push_back(factor);
    for (Exprs& arm : arms) std::erase_if(arm, is_it);
  }
  if (common.empty()) return condition;
  // An arm that has nothing left holds whenever the common part does.
  if (std::ranges::none_of(arms, &Exprs::empty)) common.push_back(AnyOf(arms));
  return Joined(std::move(common))[0];
}

}  // namespace

ExprPtr ImpliedByOr(const ExprPtr& condition, const ColumnSet& columns) {
  if (condition->kind != Expr::Kind::kOr) return nullptr;
  std::vector<Exprs> arms = ArmsOf(condition);
  for (Exprs& arm : arms) {
    std::erase_if(arm, [&](const ExprPtr& one) {
      const ColumnSet used = ColumnsOf(*one);
      return used.empty() || !columns.ContainsAll(used) || IsVolatile(*one) || HasSubquery(*one);
    });
    if (arm.empty()) return nullptr;
  }
  return Factored(AnyOf(arms));
}

NodePtr FactorOr(const NodePtr& root, Rewriter& rewriter) {
  return rewriter.Transform(root, [&](const NodePtr& node) {
    const bool tests = node->kind == logical::Kind::kFilter || node->kind == logical::Kind::kJoin;
    return tests ? rewriter.MapExpressions(node, Factored) : node;
  });
}

}  // namespace coterie::sql
