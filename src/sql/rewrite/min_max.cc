#include <algorithm>
#include <utility>

#include "sql/rewrite/rules.h"
#include "sql/types/type.h"

namespace coterie::sql {

using logical::NodePtr;

namespace {

constexpr std::size_t kIndexEndsMax = 16;

bool IsMinOrMax(const AggregateCall& call) {
  const std::string_view name = call.call.aggregate->name;
  return (name == "min" || name == "max") && call.filter.empty() && call.arguments.size() == 1;
}

/// The aggregate over only the first row in its order. That gives NULL too if there is none.
NodePtr OfFirstRow(const logical::Node& group, AggregateCall call, Rewriter& rewriter) {
  const ExprPtr present = Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool, call.arguments);
  logical::Query rows{.root = PushFilters(group.input(), {present}, rewriter),
                      .outputs = call.arguments};
  if (group.aggregates.size() > 1) rows = rewriter.Renumber(rows);
  const Expr& value = *rows.outputs[0];
  const ColumnId key = rewriter.ids.Take();
  const bool descending = call.call.aggregate->name == "max";
  const NodePtr sorted = logical::Make({.kind = logical::Kind::kSort,
                                        .inputs = {MakeCompute(rows.root, {key}, rows.outputs)},
                                        .keys = {{.column = key,
                                                  .type = value.type,
                                                  .descending = descending,
                                                  .nulls_first = descending}}});
  call.arguments = {Expr::Slot(key, value.type, -1, value.name)};
  return logical::Make({.kind = logical::Kind::kGroup,
                        .inputs = {MakeLimit(sorted, 1)},
                        .sets = group.sets,
                        .aggregates = {std::move(call)}});
}

// Over a join, the first row that matches may be anywhere in the index.
NodePtr ReadIndexEnds(const NodePtr& node, Rewriter& rewriter) {
  const bool fits = node->kind == logical::Kind::kGroup && node->columns.empty() &&
                    node->sets.size() == 1 && !node->aggregates.empty() &&
                    node->aggregates.size() <= kIndexEndsMax && !node->is_volatile &&
                    node->Has(logical::Kind::kScan) && !node->Has(logical::Kind::kJoin) &&
                    !rewriter.is_hurried() && std::ranges::all_of(node->aggregates, IsMinOrMax) &&
                    std::ranges::none_of(node->aggregates, [](const AggregateCall& call) {
                      return HasSubquery(*call.arguments[0]);
                    });
  if (!fits) return node;
  NodePtr out;
  for (const AggregateCall& call : node->aggregates) {
    const NodePtr one = OfFirstRow(*node, call, rewriter);
    out = out == nullptr
              ? one
              : logical::Make({.kind = logical::Kind::kJoin, .inputs = {out, one}, .fixed = true});
  }
  return rewriter.estimate(out).cost < rewriter.estimate(node).cost ? out : node;
}

}  // namespace

NodePtr ReadMinMax(const NodePtr& root, Rewriter& rewriter) {
  return rewriter.Transform(root,
                            [&](const NodePtr& node) { return ReadIndexEnds(node, rewriter); });
}

}  // namespace coterie::sql
