// Paths of the operators that compare rows: sorts, DISTINCT and groups.
#include <algorithm>
#include <cmath>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/plan/costs.h"
#include "sql/plan/nearest.h"
#include "sql/plan/search.h"

namespace coterie::sql {

namespace {

/// How many of the first keys of both orders are the same.
std::size_t CommonPrefix(const std::vector<OrderKey>& a, const std::vector<OrderKey>& b) {
  const auto same = [](const OrderKey& x, const OrderKey& y) {
    return x.descending == y.descending && x.nulls_first == y.nulls_first &&
           IsSame(*x.value, *y.value);
  };
  return static_cast<std::size_t>(std::ranges::mismatch(a, b, same).in1 - a.begin());
}

/// The order of its input in which a kGroup's groups come one after the other, beginning with as
/// many of the wanted keys as are keys of the groups. `*served`: how many those are.
std::vector<OrderKey> OrderOfGroups(const logical::Node& group, const std::vector<OrderKey>& wanted,
                                    std::size_t* served) {
  std::vector<OrderKey> out;
  std::vector<bool> taken(group.columns.size());
  for (const OrderKey& key : wanted) {
    const auto found = std::ranges::find(group.columns, ColumnOf(*key.value));
    if (found == group.columns.end()) break;
    const auto at = static_cast<std::size_t>(found - group.columns.begin());
    out.push_back({group.values[at], key.descending, key.nulls_first});
    taken[at] = true;
  }
  *served = out.size();
  const bool descending = !out.empty() && out.back().descending;
  for (std::size_t i = 0; i < taken.size(); ++i) {
    if (!taken[i]) out.push_back({group.values[i], descending, descending});
  }
  return out;
}

/// Whether rows that are equal in the keys come one after the other in that order.
bool AreAdjacent(const std::vector<SortKey>& keys, std::span<const OrderKey> order) {
  ColumnSet all, leading;
  for (const SortKey& key : keys) all.Add(key.column);
  for (const OrderKey& key : order) {
    if (!all.Contains(ColumnOf(*key.value))) break;
    leading.Add(ColumnOf(*key.value));
  }
  return leading.ContainsAll(all);
}

/// Whether it sorts for the rows that are nearest to a vector.
bool IsNearestSort(const logical::Node& sort, const Goal& goal) {
  if (goal.limit == nullptr || sort.keys.empty()) return false;
  const SortKey& key = sort.keys.front();
  return key.type == type_oid::kFloat8 && !key.descending && !key.nulls_first &&
         IsDistanceColumn(*sort.input(), key.column);
}

std::shared_ptr<Group> BuildGroup(const logical::Node& node, const Path& input,
                                  const ColumnSet& needed, Layout& layout) {
  auto group = std::make_shared<Group>();
  group->inner = input.build(layout);
  needed.Intersection(node.input()->outputs).ForEach([&](ColumnId column) {
    if (layout.PlaceOf(column) >= 0) group->passed_places.push_back(layout.PlaceOf(column));
  });
  group->keys = layout.Lower(node.values);
  group->first_key_place = layout.Add(node.columns).first;
  group->sets = node.sets;
  group->groupings = node.groupings;
  for (GroupingCall& grouping : group->groupings) grouping.place = layout.Add(grouping.place);
  group->aggregates = node.aggregates;
  for (AggregateCall& call : group->aggregates) {
    call.arguments = layout.Lower(call.arguments);
    call.filter = layout.Lower(call.filter);
    call.place = layout.Add(call.place);
  }
  return group;
}

}  // namespace

Path Search::Keyed(Path input, const std::vector<SortKey>& keys, const BuildKeyed& build) {
  const auto inner = std::make_shared<Path>(std::move(input));
  Path out;
  out.build = [inner, keys, build](Layout& layout) {
    PlanPtr rows = inner->build(layout);
    return build(std::move(rows), layout.AtPlaces(keys), layout);
  };
  // The rows of a result are narrower, so they are the ones that are kept.
  out.build_narrow = [this, inner, keys, build](Layout& layout, const Exprs& outputs) {
    Exprs columns = outputs;
    std::vector<ColumnId> have;
    for (const ExprPtr& output : outputs) have.push_back(output->place.slot);
    std::vector<SortKey> own = keys;
    for (SortKey& key : own) {
      const auto at = static_cast<std::size_t>(std::ranges::find(have, key.column) - have.begin());
      if (at == have.size())
        have.push_back(key.column), columns.push_back(ColumnExpr(key.column, key.type));
      key.column = static_cast<int>(at);
    }
    return Selected(build(Narrow(*inner, layout, columns), std::move(own), layout), have, outputs);
  };
  return out;
}

Path Search::WithSort(Path input, const NodePtr& node, const Goal& goal) {
  const std::size_t presorted = input.sorted;
  const bool approximate = presorted > 0 && IsNearestSort(*node, goal);
  const double rows = input.rows;
  const double read = presorted > 0 ? std::min(rows, 2 * goal.wanted) : rows;
  const double kept = goal.limit != nullptr ? std::min(read, goal.wanted) : read;
  const double total = input.cost + read * (cost::kRow + cost::kComparison * std::log2(kept + 1)) +
                       (rewriter_.options.sort ? 0 : cost::kDisabled);
  const logical::Node* const limit = node->keys.empty() ? nullptr : goal.limit;
  const ExprPtr count = limit == nullptr ? nullptr : limit->count;
  const ExprPtr offset = limit == nullptr ? nullptr : limit->offset;
  Path out = Keyed(std::move(input), node->keys,
                   [=](PlanPtr inner, std::vector<SortKey> keys, Layout& layout) {
                     auto sort = MakeStep<Sort>(rows, total);
                     sort->inner = std::move(inner);
                     sort->keys = std::move(keys);
                     sort->limit = layout.Lower(count);
                     sort->offset = layout.Lower(offset);
                     sort->presorted = presorted;
                     sort->approximate = approximate;
                     PushNearestRows(*sort);
                     return sort;
                   });
  out.rows = rows;
  out.cost = total;
  return out;
}

// If all rows are wanted they are sorted, so that a slow client needs no old versions.
Path Search::SortPath(const NodePtr& node, const Goal& goal) {
  Goal below{.needed = goal.needed};
  std::vector<OrderKey> order;
  for (const SortKey& key : node->keys) {
    below.needed.Add(key.column);
    order.push_back({ColumnExpr(key.column, key.type), key.descending, key.nulls_first});
  }
  const std::size_t served = CommonPrefix(goal.order, order);
  if (served == 0 && !goal.order.empty()) return {};
  Goal own{.wanted = goal.wanted, .limit = served == goal.order.size() ? goal.limit : nullptr};
  Path best = WithSort(PathOf(node->input(), below), node, own);
  const bool few = goal.wanted != Goal::kAll || !rewriter_.options.sort;
  if (few && !order.empty() && !rewriter_.is_hurried()) {
    below.wanted = goal.wanted;
    // The tables of the columns are known now.
    for (OrderKey& key : order) key.value = ColumnExpr(key.value->place.slot, key.value->type);
    below.order = order;
    below.limit = own.limit;
    const bool nearest = below.order[0].approximate = IsNearestSort(*node, own);
    if (nearest && below.order.size() > 1) {
      below.order.resize(1);
      below.limit = nullptr;  // the later keys choose among rows that tie
    }
    Path ordered = PathOf(node->input(), below);
    const bool usable = ordered.sorted == order.size() ||
                        (ordered.sorted > 0 && (own.limit != nullptr || goal.wanted < best.rows));
    if (usable && (nearest || ordered.sorted < order.size()))
      ordered = WithSort(std::move(ordered), node, own);
    if (usable && ordered.cost <= best.cost) best = std::move(ordered);
  }
  best.sorted = served;
  return best;
}

Path Search::SortedPathOf(const NodePtr& node, const Goal& goal) {
  std::vector<ColumnId> columns;
  Exprs values;
  logical::Node sort{.kind = logical::Kind::kSort};
  for (const OrderKey& key : goal.order) {
    ColumnId column = ColumnOf(*key.value);
    if (column < 0) columns.push_back(column = rewriter_.ids.Take()), values.push_back(key.value);
    sort.keys.push_back({.column = column,
                         .type = key.value->type,
                         .descending = key.descending,
                         .nulls_first = key.nulls_first});
  }
  sort.inputs = {MakeCompute(node, std::move(columns), std::move(values))};
  Path out = PathOf(Make(std::move(sort)), {.needed = goal.needed});
  out.sorted = goal.order.size();
  return out;
}

logical::NodePtr Search::Distinguished(const NodePtr& node, const Exprs& values,
                                       const std::vector<ColumnId>& columns) {
  logical::Node distinct{.kind = logical::Kind::kDistinct,
                         .inputs = {MakeCompute(node, columns, values)}};
  for (std::size_t i = 0; i < values.size(); ++i)
    distinct.keys.push_back({.column = columns[i], .type = values[i]->type});
  return Make(std::move(distinct));
}

// The first rows come in the order of the input, so that order serves the goal.
Path Search::DistinctPath(const NodePtr& node, const Goal& goal) {
  if (node->fixed && !goal.order.empty()) return {};
  Goal below{.needed = goal.needed};
  for (const SortKey& key : node->keys) below.needed.Add(key.column);
  Path input = PathOf(node->input(), below);
  Exprs keys;
  for (const SortKey& key : node->keys) keys.push_back(ColumnExpr(key.column, key.type));
  const double groups = GroupsOf(keys, input.rows);
  if (!goal.order.empty() || (goal.wanted < groups && !rewriter_.is_hurried())) {
    below.order = goal.order;
    below.wanted = goal.wanted * input.rows / groups;
    input = PathOf(node->input(), below);
  }
  const double total = input.cost + std::min(input.rows, below.wanted) * cost::kHashProbe +
                       std::min(groups, goal.wanted) * cost::kHashBuild;
  const std::size_t sorted = input.sorted;
  const bool adjacent = (sorted == 0 || !goal.order[0].approximate) &&
                        AreAdjacent(node->keys, std::span(goal.order).first(sorted));
  Path out =
      Keyed(std::move(input), node->keys, [=](PlanPtr inner, std::vector<SortKey> own, Layout&) {
        auto distinct = MakeStep<Distinct>(groups, total);
        distinct->inner = std::move(inner);
        distinct->keys = std::move(own);
        distinct->sorted = adjacent;
        return distinct;
      });
  out.rows = groups;
  out.cost = total;
  out.sorted = sorted;
  return out;
}

Path Search::GroupPath(const NodePtr& node, const Goal& goal) {
  std::size_t served = 0;
  const std::vector<OrderKey> order = OrderOfGroups(*node, goal.order, &served);
  const bool streams = node->sets.size() == 1 && !order.empty() && !node->is_volatile;
  if (!goal.order.empty() && (served == 0 || !streams)) return {};
  Goal below{.needed = goal.needed};
  AddUsedColumns(*node, &below.needed);
  Path input = PathOf(node->input(), below);
  for (std::size_t i = 0; i < node->values.size(); ++i)
    estimator_.AddColumn(node->columns[i], node->values[i]);
  const double groups = GroupsOf(node->values, input.rows);
  const double each =
      cost::kHashProbe + cost::kCondition * static_cast<double>(node->aggregates.size());
  Path out{.rows = groups * static_cast<double>(node->sets.size()),
           .cost = input.cost + input.rows * each + groups * cost::kHashBuild};
  bool sorted = false;
  if (streams && (served > 0 || (goal.wanted < groups && !rewriter_.is_hurried()))) {
    below.order = order;
    below.wanted = (goal.wanted + 1) * input.rows / groups;
    Path ordered = PathOf(node->input(), below);
    const double total = ordered.cost + std::min(ordered.rows, below.wanted) * each;
    sorted = ordered.sorted == order.size() && (served > 0 || total < out.cost);
    if (sorted) input = std::move(ordered), out.cost = total, out.sorted = served;
    // No two groups are equal in all keys, so further ones decide nothing.
    if (sorted && served >= node->columns.size() && served == order.size())
      out.sorted = goal.order.size();
  }
  out.build = [node, inner = std::make_shared<Path>(std::move(input)), needed = goal.needed, sorted,
               rows = out.rows, total = out.cost](Layout& layout) {
    const std::shared_ptr<Group> group = BuildGroup(*node, *inner, needed, layout);
    group->sorted = sorted;
    group->estimated_rows = rows;
    group->estimated_cost = total;
    return group;
  };
  return out;
}

}  // namespace coterie::sql
