#include "sql/rewrite/rules.h"

#include <algorithm>
#include <utility>

#include "sql/rewrite/verify.h"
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

/// Replaces a query by the result of a rule, which tests verify.
class RuleResults {
 public:
  RuleResults(logical::Query& query, Rewriter& rewriter) : query_(query), rewriter_(rewriter) {}

  void VerifyBound() {
    if (!verifies()) return;
    if (SqlStatus valid = VerifyPlan("binding", query_); !valid)
      rewriter_.Fail(std::move(valid.error()));
  }
  void Adopt(std::string_view rule, logical::Query result) {
    if (verifies()) Verify(rule, result);
    query_ = std::move(result);
  }
  /// Returns whether the tree has changed.
  bool Adopt(std::string_view rule, logical::NodePtr root) {
    if (root == query_.root) return false;
    if (verifies()) Verify(rule, {.root = root, .outputs = query_.outputs});
    query_.root = std::move(root);
    return true;
  }

 private:
  // Once planning has failed, a rule may return any tree.
  bool verifies() const { return verifies_plans && rewriter_.status().has_value(); }
  void Verify(std::string_view rule, const logical::Query& result) {
    if (SqlStatus valid = VerifyRewrite(rule, query_, result); !valid)
      rewriter_.Fail(std::move(valid.error()));
  }

  logical::Query& query_;
  Rewriter& rewriter_;
};

}  // namespace

logical::Query Rewrite(logical::Query query, Rewriter& rewriter) {
  using logical::Kind;
  const logical::NodePtr& root = query.root;
  const auto applies = [&](Rule rule, bool may_match) {
    return may_match && rewriter.options.Allows(rule);
  };
  RuleResults results(query, rewriter);
  results.VerifyBound();
  if (!rewriter.status() || (!root->has_subquery && IsPlain(*root))) return query;
  if (root->has_subquery || root->Has(Kind::kJoin)) query = rewriter.Rename(query, WithoutDepth);
  if (applies(Rule::kInlineWith, root->Has(Kind::kWith)))
    results.Adopt("InlineWith", InlineWith(root, rewriter));
  if (applies(Rule::kMergeSubqueries, root->Has(Kind::kCompute)))
    results.Adopt("RemoveAliases", RemoveAliases(query, rewriter));
  if (applies(Rule::kFoldConstants, true))
    results.Adopt("FoldConstants", FoldConstants(root, rewriter));
  if (applies(Rule::kFactorOr, true)) results.Adopt("FactorOr", FactorOr(root, rewriter));
  if (applies(Rule::kUnnestSubqueries, root->has_subquery || root->Has(Kind::kJoin)))
    results.Adopt("UnnestSubqueries", UnnestSubqueries(root, rewriter));
  const auto merge = [&] {
    if (applies(Rule::kMergeSubqueries, root->Has(Kind::kCompute)))
      results.Adopt("PullUpComputes", PullUpComputes(root, rewriter));
    if (applies(Rule::kPushFilters, true))
      results.Adopt("PushFilters", PushFilters(root, {}, rewriter));
  };
  // A join that these make or change gives the conditions around it new places to go.
  const auto merge_after = [&](std::string_view rule, logical::NodePtr changed) {
    if (!results.Adopt(rule, std::move(changed))) return false;
    merge();
    return true;
  };
  merge();
  // Those may in turn reduce the outer joins of a subquery. Each round leaves fewer of them.
  while (applies(Rule::kReduceOuterJoins, root->Has(Kind::kJoin)) &&
         merge_after("ReduceOuterJoins", ReduceOuterJoins(root, rewriter)) &&
         !rewriter.is_hurried()) {
  }
  if (applies(Rule::kPruneColumns, true))
    results.Adopt("PruneColumns", PruneColumns(query, rewriter));
  if (applies(Rule::kDecorrelate, root->has_subquery))
    merge_after("Decorrelate", Decorrelate(root, rewriter));
  if (applies(Rule::kMinMax, root->Has(Kind::kGroup)))
    results.Adopt("ReadMinMax", ReadMinMax(root, rewriter));
  if (applies(Rule::kPushLimits, root->Has(Kind::kSetOperation)))
    results.Adopt("PushLimits", PushLimits(root, rewriter));
  return query;
}

}  // namespace coterie::sql
