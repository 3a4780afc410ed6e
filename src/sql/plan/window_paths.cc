// Paths of window functions.
#include <algorithm>
#include <optional>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/plan/costs.h"
#include "sql/plan/search.h"
#include "sql/plan/window_reach.h"

namespace coterie::sql {

namespace {

/// Of `row_number() <= $1`, while the value is not known.
constexpr double kUnknownLastRank = 100;

bool ReadsAllBeforeFirstRow(const logical::Node& window) {
  return window.partition.empty() && std::ranges::any_of(window.calls, [&](const WindowCall& call) {
           const bool all_are_peers =
               window.keys.empty() && call.frame.unit != WindowFrame::Unit::kRows;
           const WindowReach reach = ReachOf(call);
           return reach == WindowReach::kPartition ||
                  (reach == WindowReach::kFrame && all_are_peers);
         });
}

/// The call whose result the value is, if that never decreases from one row to the next; else null.
const WindowCall* RisingCallOf(const logical::Node& window, const Expr& value) {
  const auto call = std::ranges::find(window.calls, ColumnOf(value), &WindowCall::place);
  if (call == window.calls.end() || !window.partition.empty()) return nullptr;
  const bool counts = call->name.empty() && call->user == nullptr &&
                      call->call.aggregate->name == "count" &&
                      call->frame.begin == WindowFrame::Bound::kUnboundedPreceding &&
                      call->frame.end == WindowFrame::Bound::kCurrent &&
                      call->frame.exclusion == WindowFrame::Exclusion::kNone;
  return counts || ReachOf(*call) == WindowReach::kNowhere ? &*call : nullptr;
}

/// A comparison of a rising call with an upper bound: once a row fails it, all later ones do.
/// Null: the conditions imply none.
ExprPtr RunConditionOf(const logical::Node& window, const logical::Exprs& conditions) {
  using enum Comparison;
  for (const ExprPtr& one : conditions) {
    for (std::size_t side = 0; one->kind == Expr::Kind::kCompare && side < 2; ++side) {
      const ExprPtr& value = one->arguments[side];
      const ExprPtr& bound = one->arguments[1 - side];
      Comparison comparison = side == 0 ? one->comparison : Commuted(one->comparison);
      if (comparison == kEqual) comparison = kLessEqual;
      if ((comparison == kLess || comparison == kLessEqual) && IsFixed(*bound) &&
          RisingCallOf(window, *value) != nullptr) {
        return MakeComparison(comparison, one->compared, value, bound);
      }
    }
  }
  return nullptr;
}

/// The order with the columns in which the window's sort finds its computed keys.
std::vector<OrderKey> OverSortedColumns(const logical::Node& sort, std::vector<OrderKey> order) {
  const logical::Node& compute = *sort.input();
  if (compute.kind != logical::Kind::kCompute) return order;
  for (OrderKey& key : order) {
    for (std::size_t i = 0; i < compute.values.size(); ++i) {
      if (IsSame(*compute.values[i], *key.value) && !IsVolatile(*key.value))
        key.value = Expr::Slot(compute.columns[i], key.value->type);
    }
  }
  return order;
}

void LowerWindow(const logical::Node& node, Layout& layout, Window* window) {
  window->partition = layout.AtPlaces(node.partition);
  window->order = layout.AtPlaces(node.keys);
  window->calls = node.calls;
  for (WindowCall& call : window->calls) {
    call.arguments = layout.Lower(call.arguments);
    call.filter = layout.Lower(call.filter);
    for (ExprPtr* const e : {&call.frame.begin_offset, &call.frame.end_offset, &call.frame.value})
      *e = layout.Lower(*e);
    call.place = layout.Add(call.place);
  }
}

}  // namespace

// Rows come in the order of the window's own sort. The goal never changes that order, since the
// results depend on it.
Path Search::WindowPath(const NodePtr& node, const Goal& goal, const Exprs& tested_above) {
  NodePtr rows = node->input();
  const bool has_sort = rows->kind == logical::Kind::kSort;
  Goal below{.needed = goal.needed};
  AddUsedColumns(*node, &below.needed);
  const bool by_rank = !goal.order.empty() && !goal.order[0].descending &&
                       RisingCallOf(*node, *goal.order[0].value) != nullptr;
  if (!goal.order.empty() && !by_rank) {
    if (!has_sort || rows->keys.empty()) return {};
    below.order = OverSortedColumns(*rows, goal.order);
  }
  const bool may_stop = rewriter_.options.Allows(Rule::kPushLimits) && !rewriter_.is_hurried();
  const ExprPtr run = may_stop ? RunConditionOf(*node, tested_above) : nullptr;
  double most = Goal::kAll;
  if (run != nullptr) {
    most = std::max(1.0, estimator_.Magnitude(run->arguments[1]).value_or(kUnknownLastRank));
    if (RisingCallOf(*node, *run->arguments[0])->name == "dense_rank") {
      const double all = PathOf(rows, {.needed = below.needed}).rows;
      Exprs keys;
      for (const SortKey& key : node->keys) keys.push_back(ColumnExpr(key.column, key.type));
      most *= all / GroupsOf(keys, all);
    }
  }
  if (!ReadsAllBeforeFirstRow(*node)) below.wanted = std::min(goal.wanted, most);
  // A rank depends only on earlier rows, so a vector index may give just the nearest ones.
  const auto is_rank = [](const WindowCall& call) {
    return ReachOf(call) == WindowReach::kNowhere;
  };
  if (!below.order.empty() && below.order[0].approximate && node->partition.empty() &&
      tested_above.empty() && std::ranges::all_of(node->calls, is_rank)) {
    below.limit = goal.limit;
  }
  // The sort of OVER () only reads all rows first.
  if (has_sort && rows->keys.empty() && below.wanted != Goal::kAll && !node->is_volatile)
    rows = node->input()->input();
  const auto input = std::make_shared<Path>(PathOf(rows, below));
  Path out{.rows = std::min(input->rows, most),
           .cost = input->cost + (std::min(input->rows, below.wanted) * cost::kHashBuild),
           .sorted = by_rank ? 1 : input->sorted};
  out.build = [node, input, run, count = out.rows, total = out.cost](Layout& layout) {
    auto window = MakeStep<Window>(count, total);
    window->inner = input->build(layout);
    LowerWindow(*node, layout, window.get());
    if (run != nullptr) window->run_condition = {layout.Lower(run)};
    return window;
  };
  return out;
}

}  // namespace coterie::sql
