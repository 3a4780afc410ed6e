#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/mutants.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

using logical::NodePtr;

namespace {

bool AnyIsVolatile(const logical::Exprs& all) {
  return std::ranges::any_of(all, [](const ExprPtr& e) { return IsVolatile(*e); });
}

/// A left join that finds at most one row for each of the left side adds only columns.
bool AddsNothing(const logical::Node& join, const ColumnSet& needed) {
  const logical::Node& right = *join.inputs[1];
  if (join.join != JoinKind::kLeft || needed.Intersects(right.outputs) || right.is_volatile)
    return false;
  return COT_SQL_MUTANT(kRemovesAnyLeftJoin) ||
         IsUniqueOn(right, logical::EquatedColumns(join.conditions, right.outputs));
}

/// An aggregate query without GROUP BY has one row, whatever its input is.
bool IsOneEmptyRow(const logical::Node& node) {
  return node.kind == logical::Kind::kGroup && node.columns.empty() && node.aggregates.empty() &&
         node.sets.size() == 1 && !node.is_volatile && !node.Has(logical::Kind::kBarrier);
}

/// Removes the columns for which `drops` holds, with their values.
template <class Drops>
void DropColumns(logical::Node* node, Drops drops) {
  for (std::size_t i = node->columns.size(); i-- > 0;) {
    if (!drops(i)) continue;
    const auto erase = [i](auto& list) {
      if (!list.empty()) list.erase(list.begin() + static_cast<std::ptrdiff_t>(i));
    };
    erase(node->columns), erase(node->values), erase(node->types);
    for (logical::Exprs& row : node->rows) erase(row);
  }
}

/// The node without those of its own columns that are not needed, if it can do without them.
NodePtr WithoutUnneeded(const NodePtr& node, const ColumnSet& needed) {
  using enum logical::Kind;
  const bool appends =
      node->kind == kSetOperation && node->all && node->operation == SetOperationKind::kUnion;
  if (!appends && node->kind != kCompute && node->kind != kGroup && node->kind != kWindow)
    return node;
  ColumnSet own;
  AddOwnColumns(*node, &own);
  if (needed.ContainsAll(own)) return node;
  auto out = std::make_unique<logical::Node>(*node);
  const auto is_unused = [&](const auto& call) {
    return !needed.Contains(call.place) && !AnyIsVolatile(call.arguments) &&
           !AnyIsVolatile(call.filter);
  };
  std::erase_if(out->aggregates, is_unused);
  std::erase_if(out->calls, is_unused);
  if (appends || node->kind == kCompute) {
    DropColumns(out.get(), [&](std::size_t i) {
      return !needed.Contains(node->columns[i]) && (appends || !IsVolatile(*node->values[i]));
    });
  }
  const bool idle =
      node->kind == kCompute ? out->values.empty() : node->kind == kWindow && out->calls.empty();
  const bool same = out->columns.size() == node->columns.size() &&
                    out->calls.size() == node->calls.size() &&
                    out->aggregates.size() == node->aggregates.size();
  if (same) return node;
  return idle ? node->input() : Make(std::move(*out));
}

NodePtr Prune(NodePtr node, ColumnSet needed, Rewriter& rewriter) {
  if (!rewriter.Step()) return node;
  for (NodePtr before; before != node;) {
    before = node;
    node = WithoutUnneeded(node, needed);
    if (node->kind == logical::Kind::kJoin && AddsNothing(*node, needed))
      node = NodePtr(node->input());
    if (IsOneEmptyRow(*node)) node = logical::Make({.kind = logical::Kind::kOneRow});
  }
  node = rewriter.MapSubqueries(
      node, [&](const logical::Query& query) { return PruneColumns(query, rewriter); });
  if (!COT_SQL_MUTANT(kPrunesUsedColumns)) AddUsedColumns(*node, &needed);
  std::vector<NodePtr> inputs = node->inputs;
  // A later input may look at the columns of an earlier one.
  for (std::size_t i = inputs.size(); i-- > 0;) {
    inputs[i] = Prune(inputs[i], needed.Intersection(inputs[i]->outputs), rewriter);
    needed.Add(inputs[i]->outer);
  }
  return WithInputs(node, std::move(inputs));
}

}  // namespace

logical::Query PruneColumns(const logical::Query& query, Rewriter& rewriter) {
  return {.root = Prune(query.root, ColumnsOf(query.outputs), rewriter), .outputs = query.outputs};
}

}  // namespace coterie::sql
