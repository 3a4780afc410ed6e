#include <algorithm>
#include <utility>

#include "sql/mutants.h"
#include "sql/rewrite/rules.h"
#include "sql/types/type.h"

namespace coterie::sql {

using logical::NodePtr;

namespace {

/// How many rows a kLimit reads. Null: all, or that cannot be computed more than once.
ExprPtr RowsReadBy(const logical::Node& limit) {
  const ExprPtr& count = limit.count;
  if (count == nullptr || !limit.keys.empty() || IsVolatile(*count) || HasSubquery(*count))
    return nullptr;
  if (limit.offset == nullptr) return count;
  // Small enough not to overflow; the kLimit itself refuses negative ones.
  const auto clamped = [](const ExprPtr& e) {
    const auto bound = [](std::int64_t n) { return Expr::Constant(type_oid::kInt8, Datum(n)); };
    const ExprPtr below =
        Expr::Make(Expr::Kind::kLeast, type_oid::kInt8, {e, bound(INT64_MAX / 2)});
    return Expr::Make(Expr::Kind::kGreatest, type_oid::kInt8, {below, bound(0)});
  };
  const auto plus = ResolveOperator("+", type_oid::kInt8, type_oid::kInt8);
  if (!plus || IsVolatile(*limit.offset) || HasSubquery(*limit.offset)) return nullptr;
  ExprPtr sum =
      Expr::Make(Expr::Kind::kCall, type_oid::kInt8, {clamped(count), clamped(limit.offset)});
  sum->call = *plus;
  return sum;
}

/// `node` with each branch of the UNION ALL below it sorted and limited.
NodePtr LimitBranches(const NodePtr& node, std::vector<SortKey> keys, const ExprPtr& count) {
  using enum logical::Kind;
  if (node->is_volatile) return node;
  if (node->kind == kCompute || (node->kind == kSort && keys.empty())) {
    if (node->kind == kSort) keys = node->keys;
    return WithInputs(node, {LimitBranches(node->input(), std::move(keys), count)});
  }
  const auto is_own = [&](const SortKey& key) { return node->outputs.Contains(key.column); };
  if (node->kind != kSetOperation || node->operation != SetOperationKind::kUnion || !node->all ||
      keys.empty() || !std::ranges::all_of(keys, is_own)) {
    return node;
  }
  std::vector<NodePtr> inputs;
  for (std::size_t i = 0; i < node->inputs.size(); ++i) {
    std::vector<SortKey> own = keys;
    for (SortKey& key : own) {
      const auto at = std::ranges::find(node->columns, key.column) - node->columns.begin();
      key.column = node->rows[i][static_cast<std::size_t>(at)]->place.slot;
      if (COT_SQL_MUTANT(kLimitsByFirstColumn)) key.column = node->rows[i][0]->place.slot;
    }
    const NodePtr sorted = logical::Make({.kind = kSort, .inputs = {node->inputs[i]}, .keys = own});
    inputs.push_back(logical::Make(
        {.kind = kLimit, .inputs = {LimitBranches(sorted, {}, count)}, .count = count}));
  }
  return WithInputs(node, std::move(inputs));
}

}  // namespace

NodePtr PushLimits(const NodePtr& root, Rewriter& rewriter) {
  return rewriter.Transform(root, [&](const NodePtr& node) {
    const bool fits =
        node->kind == logical::Kind::kLimit && node->Has(logical::Kind::kSetOperation);
    const ExprPtr count = fits ? RowsReadBy(*node) : nullptr;
    return count == nullptr ? node : WithInputs(node, {LimitBranches(node->input(), {}, count)});
  });
}

}  // namespace coterie::sql
