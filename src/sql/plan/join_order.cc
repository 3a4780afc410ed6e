#include "sql/plan/join_order.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/plan/costs.h"
#include "sql/rewrite/rules.h"
#include "sql/types/forms.h"

namespace coterie::sql {

using logical::Exprs;
using logical::NodePtr;

namespace {

/// Dynamic programming looks at 3^n pairs of sets. More inputs are joined greedily.
constexpr std::size_t kEnumeratedInputsMax = 10;
constexpr std::size_t kGreedyStartsMax = 4;
/// Left rows whose matches a nested loop asks for together.
constexpr double kLookupBatch = 256;
/// A nested loop whose lookups cost more than this share of reading the whole input would take
/// very long if the left side has a few more rows than estimated.
constexpr double kLookupShareMax = 0.5;

/// No estimate is below one row, though such an input is often empty and spares the other one.
double ChanceOfARow(const JoinOrder::Tree& tree) {
  return tree.rows <= 1 && !tree.pipelined ? 0.6 : 1;
}

/// The cost of a hash join's inputs, if `second` is read only when `first` has a row. Sparing a
/// whole join does not count, or the most selective input would be joined last.
double CostInTurn(const JoinOrder::Tree& first, const JoinOrder::Tree& second) {
  return first.cost + (second.left == nullptr ? ChanceOfARow(first) : 1) * second.cost;
}

const logical::Node& BelowFilter(const JoinGraph::Input& input) {
  return input.node->kind == logical::Kind::kFilter ? *input.node->input() : *input.node;
}

bool IsSystemInput(const JoinGraph::Input& input) {
  const logical::Node& node = BelowFilter(input);
  return node.kind == logical::Kind::kScan && node.scan->table->is_system();
}

/// What an inner hash join saves because the shards of `probe` send only the rows that may match
/// (run/join/runtime_filter.h).
double SavedByRuntimeFilter(const JoinGraph& graph, Estimator& estimator,
                            const JoinOrder::Tree& join, const JoinOrder::Tree& build,
                            const JoinOrder::Tree& probe) {
  // A short scan may be over before the filter exists, and many keys make the filter inexact.
  constexpr double kProbedRowsMin = 100'000, kKeysMax = 200'000;
  if (join.kind != JoinKind::kInner || probe.left != nullptr || probe.pipelined ||
      probe.rows < std::max(kProbedRowsMin, 2 * join.rows) || build.rows > kKeysMax) {
    return 0;
  }
  const JoinGraph::Input& input = graph.inputs()[JoinGraph::FirstOf(probe.set)];
  const logical::Node& node = BelowFilter(input);
  if (input.kind != JoinKind::kInner || node.kind != logical::Kind::kScan ||
      node.scan->tree != nullptr ||
      probe.cost < estimator.RowsOf(*node.scan->table) + probe.rows * cost::kFetchedRow) {
    return 0;
  }
  const auto is_filtered = [&](const JoinGraph::Predicate& one) {
    const bool first = one.first_side == probe.set;
    if ((!first && one.second_side != probe.set) || !JoinGraph::Includes(join.set, one.inputs))
      return false;
    const Form form = FormOf(one.condition->compared);
    return one.condition->arguments[first ? 0 : 1]->kind == Expr::Kind::kSlot &&
           (form == Form::kInteger || form == Form::kText || form == Form::kPaddedText);
  };
  if (std::ranges::none_of(graph.predicates(), is_filtered)) return 0;
  return (probe.rows - join.rows) * (cost::kFetchedRow + cost::kHashProbe - cost::kCondition);
}

}  // namespace

JoinOrder::JoinOrder(const NodePtr& node, const Goal& goal, Search& search)
    : search_(search), graph_(node, goal, search) {
  if (!search.rewriter().status()) return;
  AddLeaves();
  const bool enumerates =
      graph_.inputs().size() <= kEnumeratedInputsMax && !search.rewriter().is_hurried();
  const auto join_all = [&](Trees* trees) {
    const Trees starts = *trees;
    const Tree* const found = enumerates ? Enumerate(trees) : nullptr;
    return found != nullptr ? found : JoinGreedily(starts);
  };
  best_ = join_all(&whole_);
  if (goal.order.empty() && goal.wanted >= graph_.RowsOf(graph_.all())) return;
  if (!goal.order.empty()) best_ = nullptr;
  Trees first;
  AddFirstInputs(goal, &first);
  const Tree* const pipelined = join_all(&first);
  if (best_ == nullptr || (pipelined != nullptr && pipelined->cost < best_->cost))
    best_ = pipelined;
}

const JoinOrder::Tree* JoinOrder::Leaf(std::size_t input, Path path) {
  const Path& kept = paths_.emplace_back(std::move(path));
  const Set set = JoinGraph::Only(input);
  return &trees_.emplace_back(Tree{.set = set,
                                   .rows = graph_.RowsOf(set),
                                   .cost = kept.cost,
                                   .sorted = kept.sorted,
                                   .path = &kept});
}

void JoinOrder::AddLeaves() {
  for (std::size_t i = 0; i < graph_.inputs().size(); ++i) {
    const JoinGraph::Input& input = graph_.inputs()[i];
    if (input.kind == JoinKind::kInner && input.lateral == 0)
      whole_[JoinGraph::Only(i)] = Leaf(i, input.path);
    if (input.keys.empty()) continue;
    const auto is_column = [](const ExprPtr& key) { return ColumnOf(*key) >= 0; };
    if (std::ranges::all_of(input.keys, is_column) &&
        IsUniqueOn(*input.node, ColumnsOf(input.keys))) {
      whole_[JoinGraph::Only(i)] = Leaf(i, input.path);
    } else if (!search_.rewriter().is_hurried()) {
      std::vector<ColumnId> columns(input.keys.size());
      for (ColumnId& column : columns) column = search_.rewriter().ids.Take();
      const NodePtr distinct = Search::Distinguished(input.node, input.keys, columns);
      whole_[JoinGraph::Only(i)] =
          Leaf(i, search_.InputPathOf(distinct, {.needed = graph_.needed()}));
    }
  }
}

/// The inputs that may come first if only some rows are wanted, read as far as those take.
void JoinOrder::AddFirstInputs(const Goal& goal, Trees* out) {
  const double share = std::min(1.0, goal.wanted / graph_.RowsOf(graph_.all()));
  for (std::size_t i = 0; i < (graph_.is_pinned() ? 1 : graph_.inputs().size()); ++i) {
    const JoinGraph::Input& input = graph_.inputs()[i];
    if (input.kind != JoinKind::kInner || input.lateral != 0 || search_.rewriter().is_hurried())
      continue;
    Goal own{.needed = graph_.needed(), .wanted = std::max(1.0, input.path.rows * share)};
    for (const OrderKey& key : goal.order) {
      if (graph_.InputsOf(ColumnsOf(*key.value)) != JoinGraph::Only(i)) break;
      own.order.push_back(key);
    }
    if (own.order.empty() != goal.order.empty()) continue;
    Path path = search_.InputPathOf(input.node, own);
    if (!own.order.empty()) {
      Path sorted = search_.SortedPathOf(input.node, own);
      if (path.sorted == 0 || sorted.cost < path.cost) path = std::move(sorted);
    }
    Tree first = *Leaf(i, std::move(path));
    first.rows = own.wanted;
    first.share = share;
    first.pipelined = true;
    (*out)[first.set] = &trees_.emplace_back(first);
  }
}

JoinOrder::Set JoinOrder::NeighboursOf(Set set) const {
  Set out = 0;
  for (Set rest = set; rest != 0; rest &= rest - 1)
    out |= graph_.inputs()[JoinGraph::FirstOf(rest)].neighbours;
  return out & ~set;
}

// A product is tried only with what no condition connects, or with a single row.
const JoinOrder::Tree* JoinOrder::Enumerate(Trees* trees) {
  std::vector<const Tree*> by_set(graph_.all() + 1);
  std::vector<Set> neighbours(by_set.size());
  for (const auto& [set, tree] : *trees) by_set[set] = tree;
  for (Set set = 1; set <= graph_.all(); ++set) {
    neighbours[set] = NeighboursOf(set);
    Tree best;
    for (Set left = (set - 1) & set; left != 0; left = (left - 1) & set) {
      if (by_set[left] == nullptr) continue;
      const Set right = set & ~left;
      const bool tiny =
          std::has_single_bit(set & ~left) && std::has_single_bit(left) && graph_.RowsOf(set) <= 2;
      if ((neighbours[left] & right) != 0 || neighbours[left] == 0 || neighbours[right] == 0 ||
          tiny)
        Consider(*by_set[left], right, &best);
    }
    if (best.set != 0) (*trees)[set] = by_set[set] = &trees_.emplace_back(best);
  }
  return by_set.back();
}

const JoinOrder::Tree* JoinOrder::JoinGreedily(const Trees& starts) {
  std::vector<const Tree*> firsts;
  for (const auto& [set, tree] : starts) firsts.push_back(tree);
  std::ranges::sort(firsts, {}, [](const Tree* tree) { return std::pair(tree->rows, tree->set); });
  const Tree* best = nullptr;
  std::size_t tried = 0;
  for (const Tree* tree : firsts) {
    if (best != nullptr && (tried >= kGreedyStartsMax || search_.rewriter().is_hurried())) break;
    ++tried;
    while (tree != nullptr && tree->set != graph_.all()) {
      Tree next;
      const Set near = NeighboursOf(tree->set);
      for (const Set candidates : {near, graph_.all() & ~tree->set & ~near}) {
        for (Set rest = next.set == 0 ? candidates : 0; rest != 0; rest &= rest - 1) {
          Tree one;
          Consider(*tree, JoinGraph::Only(JoinGraph::FirstOf(rest)), &one);
          if (one.set != 0 &&
              (next.set == 0 || std::tie(one.rows, one.cost) < std::tie(next.rows, next.cost)))
            next = one;
        }
      }
      tree = next.set == 0 ? nullptr : &trees_.emplace_back(next);
    }
    if (tree != nullptr && (best == nullptr || tree->cost < best->cost)) best = tree;
  }
  return best;
}

void JoinOrder::Consider(const Tree& left, Set right, Tree* best) {
  if ((graph_.is_pinned() && left.set != 1) || !search_.rewriter().Step()) return;
  const bool single = std::has_single_bit(right);
  const std::size_t number = JoinGraph::FirstOf(right);
  const JoinGraph::Input& input = graph_.inputs()[number];
  Tree join{.set = left.set | right,
            .rows = std::max(1.0, graph_.RowsOf(left.set | right) * left.share),
            .share = left.share,
            .pipelined = left.pipelined,
            .sorted = left.sorted,
            .left = &left};
  const bool direct = single && JoinGraph::Includes(left.set, input.left | input.lateral);
  if (!direct) {
    if (const auto found = whole_.find(right); found != whole_.end())
      ConsiderHash(join, *found->second, best);
    return;
  }
  join.kind = input.kind;
  const bool loops = input.lateral != 0 || graph_.is_apply();
  if (!loops) {
    const Tree whole{
        .set = right, .rows = input.path.rows, .cost = input.path.cost, .path = &input.path};
    ConsiderHash(join, whole, best);
    if (best->right == &whole) best->right = &trees_.emplace_back(whole);
  }
  if (join.kind == JoinKind::kFull || (!loops && input.node->is_volatile)) return;
  join.path = LookupOf(left.set, number, join.kind);
  const PlannerOptions& options = search_.rewriter().options;
  if (join.path == nullptr ||
      (!loops && options.hashjoin && join.path->cost > kLookupShareMax * input.path.cost))
    return;
  // Only the join's estimate knows that the columns of a composite key go together. For a system
  // table, which has no statistics, that estimate is far too high.
  const double lookups =
      loops || IsSystemInput(input) ? left.rows : std::max(left.rows, join.rows / join.path->rows);
  join.cost = left.cost + ChanceOfARow(left) * lookups * join.path->cost + join.rows * cost::kRow +
              (loops ? 0 : cost::kRequest + (options.nestloop ? 0 : cost::kDisabled));
  if (best->set == 0 || join.cost < best->cost) *best = join;
}

void JoinOrder::ConsiderHash(Tree join, const Tree& right, Tree* best) const {
  const Tree& left = *join.left;
  double tests = 0;
  bool keyed = false;
  for (const JoinGraph::Predicate& one : graph_.predicates()) {
    if (!JoinGraph::Includes(join.set, one.inputs) || (one.inputs & right.set) == 0 ||
        JoinGraph::Includes(right.set, one.inputs)) {
      continue;
    }
    const bool key = one.first_side != 0 && (JoinGraph::Includes(right.set, one.first_side) ||
                                             JoinGraph::Includes(right.set, one.second_side));
    keyed = keyed || key;
    tests += key ? 0 : one.cost;
  }
  const double pairs = keyed ? join.rows : left.rows * right.rows;
  // The cheaper input is read first.
  const double both = left.cost < right.cost ? CostInTurn(left, right)
                      : join.kind == JoinKind::kInner || join.kind == JoinKind::kSemi
                          ? CostInTurn(right, left)
                          : right.cost + left.cost;
  const double common = both + pairs * (cost::kRow + tests) +
                        (keyed && !search_.rewriter().options.hashjoin ? cost::kDisabled : 0);
  const auto hashing = [&](const Tree& build, const Tree& probe) {
    return build.rows * cost::kHashBuild + probe.rows * cost::kHashProbe -
           ChanceOfARow(build) *
               SavedByRuntimeFilter(graph_, search_.rewriter().estimator, join, build, probe);
  };
  join.right = &right;
  join.cost = common + hashing(right, left);
  if (best->set == 0 || join.cost < best->cost) *best = join;
  if (left.pipelined || (graph_.is_pinned() && join.kind != JoinKind::kFull)) return;
  join.swapped = true;
  join.cost = common + hashing(left, right);
  if (join.cost < best->cost) *best = join;
}

JoinOrder::Conditions JoinOrder::ConditionsOf(Set left, Set right, JoinKind kind) const {
  Conditions out;
  std::vector<std::pair<int, ColumnId>> equated;  // columns of the right side, by class
  for (const JoinGraph::Predicate& one : graph_.predicates()) {
    // The conditions on an input that is joined as it is written wait for that join.
    const bool below = JoinGraph::Includes(left, one.inputs) ||
                       (JoinGraph::Includes(right, one.inputs) && !std::has_single_bit(right));
    if (!JoinGraph::Includes(left | right, one.inputs) || below) continue;
    const auto is_key = [&](Set a, Set b) {
      return a != 0 && JoinGraph::Includes(left, a) && JoinGraph::Includes(right, b);
    };
    const bool forward = is_key(one.first_side, one.second_side);
    const Exprs& sides = one.condition->arguments;
    if (one.equivalence >= 0) {
      const std::pair member(one.equivalence, ColumnOf(*sides[forward ? 1 : 0]));
      if (one.implied && std::ranges::count(equated, member) > 0) continue;
      equated.push_back(member);
    }
    if (kind != JoinKind::kInner && std::cmp_not_equal(one.owner, JoinGraph::FirstOf(right))) {
      out.after.push_back(one.condition);
    } else if (forward) {
      out.keys.push_back(one.condition);
    } else if (is_key(one.second_side, one.first_side)) {
      out.keys.push_back(
          MakeComparison(Comparison::kEqual, one.condition->compared, sides[1], sides[0]));
    } else {
      out.others.push_back(one.condition);
    }
  }
  return out;
}

bool JoinOrder::IsLookup(const Expr& condition, const JoinGraph::Input& right) {
  return !right.node->is_volatile && !IsVolatile(condition) && !HasSubquery(condition) &&
         ColumnsOf(condition).Intersects(right.node->outputs);
}

/// The input for one row of the left side. Null: no condition narrows it.
const Path* JoinOrder::LookupOf(Set left, std::size_t number, JoinKind kind) {
  const JoinGraph::Input& input = graph_.inputs()[number];
  const bool loops = input.lateral != 0 || graph_.is_apply();
  const auto [at, fresh] = lookups_.try_emplace({left & input.neighbours, number});
  Rewriter& rewriter = search_.rewriter();
  // Each level of nested queries would double the work again.
  const bool simple = !input.node->Has(logical::Kind::kJoin) && !input.node->has_subquery;
  if (!fresh || (!loops && !simple && rewriter.is_hurried())) return at->second;
  Conditions all = ConditionsOf(left, JoinGraph::Only(number), kind);
  Exprs conditions = std::move(all.keys);
  conditions.insert(conditions.end(), all.others.begin(), all.others.end());
  const std::size_t others =
      std::erase_if(conditions, [&](const ExprPtr& one) { return !IsLookup(*one, input); });
  if (conditions.empty()) return at->second = loops ? &input.path : nullptr;
  const NodePtr node = rewriter.options.Allows(Rule::kPushFilters)
                           ? PushFilters(input.node, std::move(conditions), rewriter)
                           : MakeFilter(input.node, conditions);
  const bool first_match = (kind == JoinKind::kSemi || kind == JoinKind::kAnti) && others == 0;
  const Goal goal{.needed = graph_.needed(), .wanted = first_match ? 1 : Goal::kAll};
  return at->second = &paths_.emplace_back(search_.InputPathOf(node, goal, kLookupBatch));
}

}  // namespace coterie::sql
