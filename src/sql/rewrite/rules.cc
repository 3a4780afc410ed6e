#include "sql/rewrite/rules.h"

#include <algorithm>
#include <utility>

#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The binder tells how far out a column is, which would make equal expressions differ.
ExprPtr WithoutDepth(const ExprPtr& column) {
  if (column->place.depth == 0) return column;
  auto out = std::make_shared<Expr>(*column);
  out->place.depth = 0;
  return out;
}

/// No rule improves the commonest statements: those that insert values, or compare the columns of
/// one table with values.
bool IsPlain(const logical::Node& node) {
  using enum logical::Kind;
  const auto compares_leaves = [](const ExprPtr& e) {
    return e->kind == Expr::Kind::kCompare && e->compared != type_oid::kBool &&
           e->arguments[0]->kind == Expr::Kind::kSlot && e->arguments[1]->arguments.empty();
  };
  if (node.kind == kScan) return node.scan->forms.empty();
  if (node.kind == kFilter && !std::ranges::all_of(node.conditions, compares_leaves)) return false;
  const bool passes =
      node.kind == kFilter || node.kind == kLock || node.kind == kModify || node.kind == kInsert;
  return node.kind == kValues || (passes && IsPlain(*node.input()));
}

}  // namespace

logical::Query Rewrite(logical::Query query, Rewriter& rewriter) {
  using logical::Kind;
  logical::NodePtr& root = query.root;
  const auto applies = [&](Rule rule, bool may_match) {
    return may_match && rewriter.options.Allows(rule);
  };
  if (!root->has_subquery && IsPlain(*root)) return query;
  if (root->has_subquery || root->Has(Kind::kJoin)) query = rewriter.Rename(query, WithoutDepth);
  if (applies(Rule::kInlineWith, root->Has(Kind::kWith))) root = InlineWith(root, rewriter);
  if (applies(Rule::kMergeSubqueries, root->Has(Kind::kCompute)))
    query = RemoveAliases(query, rewriter);
  if (applies(Rule::kFoldConstants, true)) root = FoldConstants(root, rewriter);
  if (applies(Rule::kFactorOr, true)) root = FactorOr(root, rewriter);
  if (applies(Rule::kUnnestSubqueries, root->has_subquery || root->Has(Kind::kJoin)))
    root = UnnestSubqueries(root, rewriter);
  const auto merge = [&] {
    if (applies(Rule::kMergeSubqueries, root->Has(Kind::kCompute)))
      root = PullUpComputes(root, rewriter);
    if (applies(Rule::kPushFilters, true)) root = PushFilters(root, {}, rewriter);
  };
  // A join that these make or change gives the conditions around it new places to go.
  const auto merge_after = [&](logical::NodePtr changed) {
    if (std::exchange(root, std::move(changed)) == root) return false;
    merge();
    return true;
  };
  merge();
  // Those may in turn reduce the outer joins of a subquery. Each round leaves fewer of them.
  while (applies(Rule::kReduceOuterJoins, root->Has(Kind::kJoin)) &&
         merge_after(ReduceOuterJoins(root, rewriter)) && !rewriter.is_hurried()) {
  }
  if (applies(Rule::kPruneColumns, true)) query = PruneColumns(query, rewriter);
  if (applies(Rule::kDecorrelate, root->has_subquery)) merge_after(Decorrelate(root, rewriter));
  if (applies(Rule::kMinMax, root->Has(Kind::kGroup))) root = ReadMinMax(root, rewriter);
  if (applies(Rule::kPushLimits, root->Has(Kind::kSetOperation))) root = PushLimits(root, rewriter);
  return query;
}

}  // namespace coterie::sql
