#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/mutants.h"
#include "sql/rewrite/rules.h"
#include "sql/types/type.h"

namespace coterie::sql {

using logical::Exprs;
using logical::NodePtr;

namespace {

/// A subquery that costs this much of reading all its rows has no useful index.
constexpr double kUnindexedShare = 0.2;

/// Whether it raises no error for any values of its columns, short of overflowing a numeric.
bool CannotFail(const Expr& e) {
  const bool arithmetic =
      e.kind == Expr::Kind::kCall && e.type == type_oid::kNumeric &&
      (e.call.function->name == "numeric_add" || e.call.function->name == "numeric_sub" ||
       e.call.function->name == "numeric_mul");
  if (!arithmetic) return !HasSubquery(e) && IsLeakproof(e, ColumnsOf(e));
  return std::ranges::all_of(e.arguments, [](const ExprPtr& one) { return CannotFail(*one); });
}

/// The join computes the groups that no row asks for too, which must not fail the statement.
bool CannotFail(const logical::Node& node) {
  bool sound = node.kind != logical::Kind::kFunction;
  ForEachExpression(node,
                    [&](const ExprPtr& e) { sound = sound && (e == nullptr || CannotFail(*e)); });
  for (const AggregateCall& call : node.aggregates) {
    constexpr std::string_view kPlain[] = {"count", "sum",      "avg",    "min",
                                           "max",   "bool_and", "bool_or"};
    sound = sound && std::ranges::count(kPlain, call.call.aggregate->name) > 0;
  }
  return sound &&
         std::ranges::all_of(node.inputs, [](const NodePtr& one) { return CannotFail(*one); });
}

/// Joins the subqueries of one node to its input.
class Decorrelator {
 public:
  Decorrelator(NodePtr input, Rewriter& rewriter) : input_(std::move(input)), rewriter_(rewriter) {}

  const NodePtr& input() const { return input_; }

  ExprPtr Replace(const ExprPtr& e) {
    if (e->query == nullptr)
      return MapArguments(e, [this](const ExprPtr& one) { return Replace(one); });
    const logical::Node& root = *e->query->root;
    if (root.is_volatile || !root.outer.Intersects(input_->outputs) || rewriter_.is_hurried())
      return e;
    if (root.outputs.Intersects(input_->outputs)) return e;  // a copy of it was joined below
    const ExprPtr out = e->subquery == Expr::Subquery::kExists  ? ReplaceExists(*e->query)
                        : e->subquery == Expr::Subquery::kValue ? ReplaceAggregate(*e->query)
                                                                : nullptr;
    return out != nullptr ? out : e;
  }

 private:
  ExprPtr ReplaceExists(const logical::Query& query) {
    const NodePtr group = logical::Make(
        {.kind = logical::Kind::kGroup, .inputs = {ExistenceOf(query.root)}, .sets = {{}}});
    const ExprPtr key = JoinGroups(*group);
    return key == nullptr ? key : Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool, {key});
  }

  ExprPtr ReplaceAggregate(const logical::Query& query) {
    if (query.outputs.size() != 1) return nullptr;
    ExprPtr value = query.outputs[0];
    NodePtr group = query.root;
    for (; value != nullptr && group->kind == logical::Kind::kCompute;
         group = NodePtr(group->input()))
      value = Substitute(value, group->columns, group->values);
    if (value == nullptr || group->kind != logical::Kind::kGroup || !group->columns.empty() ||
        group->sets.size() != 1) {
      return nullptr;
    }
    // Where the join finds no group, the other aggregates are rightly NULL.
    for (const AggregateCall& call : group->aggregates) {
      if (call.call.aggregate->name != "count" || COT_SQL_MUTANT(kCountOfNoGroupIsNull)) continue;
      const ExprPtr counted = Expr::Make(Expr::Kind::kCoalesce, type_oid::kInt8,
                                         {Expr::Slot(call.place, type_oid::kInt8, -1, "count"),
                                          Expr::Constant(type_oid::kInt8, Datum(std::int64_t{0}))});
      if (value != nullptr) value = Substitute(value, {&call.place, 1}, {&counted, 1});
    }
    return value != nullptr && JoinGroups(*group) != nullptr ? value : nullptr;
  }

  /// Joins the input with a kGroup without keys, grouped by what correlates it. Returns a column
  /// that is NULL where no group matches. Null: it has not done so.
  ExprPtr JoinGroups(const logical::Node& whole) {
    Exprs correlated;
    const NodePtr rows = LiftConditions(whole.input(), input_->outputs, &correlated, rewriter_);
    if (rows == nullptr || correlated.empty()) return nullptr;
    logical::Node group = whole;
    group.inputs = {rows};
    Exprs on;
    for (const ExprPtr& condition : correlated) {
      const auto equality = logical::SplitEquality(*condition, rows->outputs);
      if (!equality || !CannotFail(*equality->outer)) return nullptr;
      const Expr& inner = *equality->inner;
      group.columns.push_back(rewriter_.ids.Take());
      group.values.push_back(equality->inner);
      on.push_back(MakeComparison(Comparison::kEqual, equality->type, equality->outer,
                                  Expr::Slot(group.columns.back(), inner.type, -1, inner.name)));
    }
    group.sets = {std::vector<bool>(on.size(), true)};
    const NodePtr groups = Make(std::move(group));
    if (groups->outer.Intersects(input_->outputs) || !CannotFail(*groups)) return nullptr;
    const double once = rewriter_.estimate(whole.input()).cost;
    if (once < kUnindexedShare * rewriter_.estimate(rows).cost) return nullptr;
    // Few rows are better served by a scan each, which tests the condition at the shards.
    if (rewriter_.estimate(input_).rows < 2) return nullptr;
    input_ = logical::Make({.kind = logical::Kind::kJoin,
                            .inputs = {input_, groups},
                            .conditions = on,
                            .join = JoinKind::kLeft,
                            .keeps_order = true});
    return on[0]->arguments[1];
  }

  NodePtr input_;
  Rewriter& rewriter_;
};

NodePtr DecorrelateNode(NodePtr node, Rewriter& rewriter) {
  using enum logical::Kind;
  if (!node->has_subquery || node->fixed) return node;
  NodePtr before = node;
  if (node->kind == kJoin && node->join == JoinKind::kInner) {
    Exprs plain, others;
    for (const ExprPtr& one : node->conditions) (HasSubquery(*one) ? others : plain).push_back(one);
    if (others.empty()) return before;
    node = MakeFilter(MakeJoin(JoinKind::kInner, node->inputs[0], node->inputs[1], plain), others);
  }
  // The rows above a kLock are read one at a time, so that no more are locked than are wanted.
  if ((node->kind != kFilter && node->kind != kCompute) || node->input()->is_volatile)
    return before;
  Decorrelator decorrelator(node->input(), rewriter);
  const NodePtr out =
      rewriter.MapExpressions(node, [&](const ExprPtr& e) { return decorrelator.Replace(e); });
  return out == node ? before : WithInputs(out, {decorrelator.input()});
}

}  // namespace

NodePtr Decorrelate(const NodePtr& root, Rewriter& rewriter) {
  return rewriter.Transform(root,
                            [&](const NodePtr& node) { return DecorrelateNode(node, rewriter); });
}

}  // namespace coterie::sql
