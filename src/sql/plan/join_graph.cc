#include "sql/plan/join_graph.h"

#include <algorithm>
#include <map>
#include <utility>

#include "sql/logical/equivalence.h"
#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

using logical::Exprs;
using logical::NodePtr;

namespace {

/// The joins beyond these are an input, and are ordered by themselves.
constexpr std::size_t kJoinInputsMax = 64;
/// A class of n columns implies n * (n - 1) / 2 equalities.
constexpr std::size_t kImplyingMembersMax = 8;
/// Too low an estimate leads to nested loops, which cost far more if it is wrong than hash joins
/// do.
constexpr double kUnmatchedShareMin = 0.05;
constexpr double kEstimatedRowsMax = 1e30;

bool IsReorderable(const logical::Node& node) {
  return node.kind == logical::Kind::kJoin && !node.fixed && !node.keeps_order &&
         node.join != JoinKind::kFull;
}

/// A condition of the tree that is false or NULL and so leaves it without rows; null: it has none.
ExprPtr ContradictionIn(const logical::Node& node) {
  using enum logical::Kind;
  const bool both =
      node.kind == kJoin && (node.join == JoinKind::kInner || node.join == JoinKind::kSemi);
  for (const ExprPtr& one : node.conditions) {
    const bool fails =
        one->kind == Expr::Kind::kConstant && (one->value.is_null() || !one->value.boolean());
    if (fails && (both || node.kind == kFilter)) return one;
  }
  const bool passes = node.kind == kFilter || node.kind == kCompute || node.kind == kSort ||
                      node.kind == kDistinct || node.kind == kLimit || node.kind == kWindow ||
                      node.kind == kBarrier ||
                      (node.kind == kJoin && node.join != JoinKind::kFull) ||
                      (node.kind == kGroup && node.sets.size() == 1 && !node.columns.empty());
  const ExprPtr found = passes ? ContradictionIn(*node.input()) : nullptr;
  return found == nullptr && both ? ContradictionIn(*node.inputs[1]) : found;
}

}  // namespace

JoinGraph::JoinGraph(const NodePtr& node, const Goal& goal, Search& search)
    : search_(search), estimator_(search.rewriter().estimator), needed_(goal.needed) {
  if (node->kind == logical::Kind::kJoin && !IsReorderable(*node)) {
    pinned_ = true;
    apply_ = node->fixed;
    inputs_ = {{.node = node->inputs[0]}, {.node = node->inputs[1], .kind = node->join, .left = 1}};
    for (const ExprPtr& one : node->conditions)
      predicates_.push_back({.condition = one, .owner = 1});
  } else {
    Flatten(node, kJoinInputsMax);
  }
  if (const ExprPtr never = ContradictionIn(*node); never != nullptr && !node->is_volatile)
    gates_.push_back(never);
  PlacePredicates();
  if (!pinned_ && search.rewriter().options.Allows(Rule::kEqualColumns)) AddImpliedEqualities();
  PlanInputs();
  EstimatePredicates();
}

/// Adds at most `inputs_max` inputs, and at least one.
void JoinGraph::Flatten(const NodePtr& node, std::size_t inputs_max) {
  const bool filters =
      node->kind == logical::Kind::kFilter && !node->fixed && IsReorderable(*node->input());
  if (inputs_max < 2 || (!filters && !IsReorderable(*node)))
    return inputs_.push_back({.node = node});
  int owner = -1;
  const std::size_t before = inputs_.size();
  Flatten(node->input(), filters ? inputs_max : inputs_max - 1);
  if (!filters && node->join == JoinKind::kInner) {
    Flatten(node->inputs[1], inputs_max - (inputs_.size() - before));
  } else if (!filters) {
    owner = static_cast<int>(inputs_.size());
    inputs_.push_back({.node = node->inputs[1], .kind = node->join});
  }
  for (const ExprPtr& one : node->conditions)
    predicates_.push_back({.condition = one, .owner = owner});
}

JoinGraph::Set JoinGraph::InputsOf(const ColumnSet& columns) const {
  Set out = 0;
  for (std::size_t i = 0; i < inputs_.size(); ++i) {
    if (inputs_[i].node->outputs.Intersects(columns)) out |= Only(i);
  }
  return out;
}

void JoinGraph::PlacePredicates() {
  std::erase_if(predicates_, [&](Predicate& one) {
    one.inputs = InputsOf(ColumnsOf(*one.condition));
    const bool varies = IsVolatile(*one.condition);
    if (one.owner >= 0) {
      const Set owner = Only(static_cast<std::size_t>(one.owner));
      inputs_[FirstOf(owner)].left |= one.inputs & ~owner;
      one.inputs |= owner;
      return false;
    }
    if (one.inputs == 0 && !varies) return gates_.push_back(one.condition), true;
    if (one.inputs == 0) one.inputs = all();
    Input& only = inputs_[FirstOf(one.inputs)];
    if (!std::has_single_bit(one.inputs) || only.kind != JoinKind::kInner) return false;
    only.node = MakeFilter(only.node, {one.condition});
    return true;
  });
  for (Input& input : inputs_) {
    input.lateral = InputsOf(input.node->outer);
    if (input.kind != JoinKind::kInner) input.left |= input.lateral;
    needed_.Add(input.node->outer);
  }
  for (Predicate& one : predicates_) {
    AddColumns(*one.condition, &needed_);
    if (one.owner < 0) continue;
    // Only the equalities of a semi-join can be tested apart from the rest of their ON.
    const Input& owner = inputs_[static_cast<std::size_t>(one.owner)];
    if (owner.kind != JoinKind::kSemi) one.inputs |= owner.left;
  }
}

void JoinGraph::AddImpliedEqualities() {
  ColumnSet columns;
  for (const Input& input : inputs_) {
    if (input.kind == JoinKind::kInner) columns.Add(input.node->outputs);
  }
  logical::Equivalences classes;
  std::vector<std::size_t> written;
  for (std::size_t i = 0; i < predicates_.size(); ++i) {
    if (predicates_[i].owner < 0 && classes.Add(*predicates_[i].condition, columns))
      written.push_back(i);
  }
  for (const logical::Equivalences::Class& one : classes.classes()) {
    if (one.members.size() < 3 || one.members.size() > kImplyingMembersMax) continue;
    const auto number = static_cast<int>(equivalences_.size());
    equivalences_.emplace_back();
    for (std::size_t a = 0; a < one.members.size(); ++a) {
      for (std::size_t b = 0; b < a; ++b) {
        const ExprPtr equal =
            MakeComparison(Comparison::kEqual, one.type, one.members[b], one.members[a]);
        const ColumnSet pair = ColumnsOf(*equal);
        bool known = false;
        for (const std::size_t i : written) {
          const Expr& condition = *predicates_[i].condition;
          if (condition.compared != one.type || !ColumnsOf(condition).ContainsAll(pair)) continue;
          predicates_[i].equivalence = number;
          known = true;
        }
        if (known || std::has_single_bit(InputsOf(pair))) continue;
        predicates_.push_back(
            {.condition = equal, .inputs = InputsOf(pair), .equivalence = number, .implied = true});
      }
    }
  }
}

void JoinGraph::PlanInputs() {
  Rewriter& rewriter = search_.rewriter();
  for (std::size_t i = 0; i < inputs_.size(); ++i) {
    Input& input = inputs_[i];
    std::vector<std::pair<Predicate*, ExprPtr>> implied;
    const bool narrows = input.kind == JoinKind::kInner && !pinned_ && !input.node->is_volatile &&
                         rewriter.options.Allows(Rule::kFactorOr);
    for (Predicate& one : predicates_) {
      if (!narrows || one.owner >= 0 || (one.inputs & Only(i)) == 0) continue;
      if (ExprPtr own = ImpliedByOr(one.condition, input.node->outputs)) {
        input.node = PushFilters(input.node, Conjuncts({&own, 1}), rewriter);
        implied.emplace_back(&one, std::move(own));
      }
    }
    input.path = search_.InputPathOf(input.node, {.needed = needed_});
    // The OR keeps more of the rows that have passed what it implies.
    for (const auto& [predicate, own] : implied)
      predicate->selectivity /= estimator_.Selectivity(Conjuncts({&own, 1}), input.node->outputs);
  }
}

void JoinGraph::EstimatePredicates() {
  ColumnSet settled;  // columns that equal a constant
  for (const Input& input : inputs_) {
    Exprs known;
    AddKnownConditions(*input.node, &known);
    if (input.lateral == 0) settled.Add(logical::EquatedColumns(known, input.node->outputs));
  }
  std::map<Set, std::vector<const Predicate*>> keys;
  for (std::size_t i = 0; i < predicates_.size(); ++i) {
    Predicate& one = predicates_[i];
    const Expr& e = *one.condition;
    one.cost = Search::CostOf({&one.condition, 1});
    if (e.kind == Expr::Kind::kCompare && e.comparison == Comparison::kEqual && !IsVolatile(e)) {
      one.first_side = InputsOf(ColumnsOf(*e.arguments[0]));
      one.second_side = InputsOf(ColumnsOf(*e.arguments[1]));
      if (one.first_side == 0 || one.second_side == 0) one.first_side = one.second_side = 0;
    }
    const Set used = InputsOf(ColumnsOf(e));
    if (std::has_single_bit(used)) {
      const ColumnSet& own = inputs_[FirstOf(used)].node->outputs;
      one.selectivity = estimator_.Selectivity({&one.condition, 1}, own);
      if (one.owner < 0 && !RejectsNulls(e, own))
        one.selectivity = std::max(one.selectivity, kUnmatchedShareMin);
    } else if (one.first_side == 0 || !settled.ContainsAll(ColumnsOf(e))) {
      one.selectivity = std::min(1.0, one.selectivity * estimator_.JoinSelectivity(one.condition));
      if (one.first_side != 0 && std::popcount(used) == 2) keys[used].push_back(&one);
    }
    if (one.equivalence >= 0) equivalences_[static_cast<std::size_t>(one.equivalence)].push_back(i);
    for (Set rest = one.inputs; rest != 0; rest &= rest - 1)
      inputs_[FirstOf(rest)].neighbours |= one.inputs;
  }
  for (const auto& [pair, equalities] : keys) {
    Exprs each;
    double apart = 1;
    for (const Predicate* const one : equalities)
      each.push_back(one->condition), apart *= one->selectivity;
    if (each.size() > 1)
      corrections_[pair] = std::max(1.0, estimator_.JoinSelectivity(Joined(each)[0]) / apart);
  }
  for (std::vector<std::size_t>& numbers : equivalences_)
    std::ranges::sort(numbers, std::greater<>(),
                      [&](std::size_t i) { return std::pair(predicates_[i].selectivity, i); });
  for (std::size_t i = 0; i < inputs_.size(); ++i) {
    if (inputs_[i].kind != JoinKind::kInner) EstimateDependent(i);
    const Set before = inputs_[i].lateral | inputs_[i].left;
    inputs_[i].neighbours |= before;
    for (Set rest = before; rest != 0; rest &= rest - 1)
      inputs_[FirstOf(rest)].neighbours |= before | Only(i);
  }
}

void JoinGraph::EstimateDependent(std::size_t number) {
  Input& input = inputs_[number];
  double by_keys = 1, by_others = 1;
  bool only_keys = true;
  for (const Predicate& one : predicates_) {
    if (std::cmp_not_equal(one.owner, number)) continue;
    const auto equality = logical::SplitEquality(*one.condition, input.node->outputs);
    const bool key = equality && one.first_side != 0 && !HasSubquery(*equality->inner);
    if (key) input.keys.push_back(equality->inner);
    (key ? by_keys : by_others) *= one.selectivity;
    only_keys = only_keys && key;
  }
  for (auto& [pair, correction] : corrections_) {
    if ((pair & Only(number)) != 0 && Includes(input.left | Only(number), pair))
      by_keys *= std::exchange(correction, 1);
  }
  const double rows = input.path.rows;
  const bool unique = IsUniqueOn(*input.node, ColumnsOf(input.keys));
  input.distinct_rows = unique ? rows : search_.GroupsOf(input.keys, rows);
  const double matched = std::min(1.0, input.distinct_rows * by_keys) *
                         std::min(1.0, by_others * rows / input.distinct_rows);
  input.fan_out = input.kind == JoinKind::kSemi   ? matched
                  : input.kind == JoinKind::kAnti ? std::max(1 - matched, kUnmatchedShareMin)
                                                  : std::max(1.0, rows * by_keys * by_others);
  if (input.kind != JoinKind::kSemi || !only_keys || input.lateral != 0 || pinned_)
    input.keys.clear();
}

/// Of each class, only the equalities that connect inputs for the first time count.
double JoinGraph::EqualitiesOf(Set set) const {
  double out = 1;
  for (const std::vector<std::size_t>& numbers : equivalences_) {
    std::vector<Set> components;
    for (const std::size_t i : numbers) {
      Set merged = predicates_[i].inputs;
      const auto has_both = [&](Set component) { return Includes(component, merged); };
      if (!Includes(set, merged) || std::ranges::any_of(components, has_both)) continue;
      out *= predicates_[i].selectivity;
      std::erase_if(components, [&](Set component) {
        return (component & predicates_[i].inputs) != 0 && (merged |= component) != 0;
      });
      components.push_back(merged);
    }
  }
  return out;
}

double JoinGraph::RowsOf(Set set) {
  if (const auto known = rows_.find(set); known != rows_.end()) return known->second;
  long double rows = EqualitiesOf(set);  // the factors of 64 inputs exceed a double's range
  for (const auto& [pair, correction] : corrections_) rows *= Includes(set, pair) ? correction : 1;
  for (Set rest = set; rest != 0; rest &= rest - 1) {
    const Input& input = inputs_[FirstOf(rest)];
    const bool complete = Includes(set, input.left) && !std::has_single_bit(set);
    rows *= input.kind == JoinKind::kInner ? input.path.rows
            : complete                     ? input.fan_out
                                           : input.distinct_rows;
  }
  for (const Predicate& one : predicates_) {
    if (one.equivalence >= 0 || !Includes(set, one.inputs)) continue;
    // The fan-out of a complete join already has the conditions of its ON.
    const Input* const owner =
        one.owner < 0 ? nullptr : &inputs_[static_cast<std::size_t>(one.owner)];
    if (owner == nullptr || owner->kind == JoinKind::kInner || !Includes(set, owner->left))
      rows *= one.selectivity;
  }
  return rows_[set] = static_cast<double>(std::clamp<long double>(rows, 1, kEstimatedRowsMax));
}

}  // namespace coterie::sql
