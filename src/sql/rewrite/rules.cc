#include "sql/rewrite/rules.h"

#include <utility>

namespace coterie::sql {

namespace {

/// The binder tells how far out a column is, which would make equal expressions differ.
ExprPtr WithoutDepth(const ExprPtr& column) {
  if (column->place.depth == 0) return column;
  auto out = std::make_shared<Expr>(*column);
  out->place.depth = 0;
  return out;
}

}  // namespace

logical::Query Rewrite(logical::Query query, Rewriter& rewriter) {
  using logical::Kind;
  logical::NodePtr& root = query.root;
  const auto applies = [&](Rule rule, bool may_match) {
    return may_match && rewriter.options.Allows(rule);
  };
  // Values that are inserted are computed once anyway, and there may be millions of them.
  if (!root->has_subquery && !root->Has(Kind::kScan) && root->Has(Kind::kInsert) &&
      !root->Has(Kind::kJoin)) {
    return query;
  }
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
