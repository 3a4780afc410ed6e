#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <map>
#include <unordered_map>
#include <vector>

#include "sql/plan/search.h"

namespace coterie::sql {

/// Joins that may be done in any order, as their inputs and the conditions between those. It tells
/// how many rows any set of the inputs gives, which does not depend on the order.
class JoinGraph {
 public:
  /// Inputs, as bits.
  using Set = std::uint64_t;
  static Set Only(std::size_t input) { return Set{1} << input; }
  static std::size_t FirstOf(Set set) { return static_cast<std::size_t>(std::countr_zero(set)); }
  static bool Includes(Set set, Set part) { return (part & ~set) == 0; }

  struct Input {
    logical::NodePtr node;
    /// Other than kInner: it is the right side of such a join, whose left side includes `left`.
    JoinKind kind = JoinKind::kInner;
    Set left = 0;
    Set lateral = 0;     ///< whose columns it looks at; it is opened for each of their rows
    Set neighbours = 0;  ///< with which it shares a condition
    Path path{};         ///< of all its rows
    /// Of a semi-join whose conditions are all equalities: its sides of them. With one row for each
    /// of their values, it can be joined like any other input.
    logical::Exprs keys{};
    double distinct_rows = 0;
    double fan_out = 1;  ///< unless it is kInner: the rows of its join for each of the left side
  };

  struct Predicate {
    ExprPtr condition;
    Set inputs = 0;        ///< it is tested as soon as these are joined
    int owner = -1;        ///< the input whose ON it is part of; -1: it filters the result
    int equivalence = -1;  ///< it equates two columns of that class
    bool implied = false;  ///< others imply it, so it need not be tested
    /// Of an equality: the inputs of each argument. 0: it is no key of a hash join.
    Set first_side = 0, second_side = 0;
    double selectivity = 1;
    double cost = 0;
  };

  /// `node`: see JoinPathOf.
  JoinGraph(const logical::NodePtr& node, const Goal& goal, Search& search);

  const std::vector<Input>& inputs() const { return inputs_; }
  const std::vector<Predicate>& predicates() const { return predicates_; }
  /// Conditions without any of its columns.
  const logical::Exprs& gates() const { return gates_; }
  /// Of the inputs, by the predicates and by the steps above.
  const ColumnSet& needed() const { return needed_; }
  Set all() const { return ~Set{0} >> (64 - inputs_.size()); }
  /// The top join is done as it is written: see Node::fixed and Node::keeps_order.
  bool is_pinned() const { return pinned_; }
  bool is_apply() const { return apply_; }

  Set InputsOf(const ColumnSet& columns) const;
  double RowsOf(Set set);

 private:
  void Flatten(const logical::NodePtr& node, std::size_t inputs_max);
  void PlacePredicates();
  void AddImpliedEqualities();
  void PlanInputs();
  void EstimatePredicates();
  void EstimateDependent(std::size_t number);
  double EqualitiesOf(Set set) const;

  Search& search_;
  Estimator& estimator_;
  std::vector<Input> inputs_;
  std::vector<Predicate> predicates_;
  logical::Exprs gates_;
  ColumnSet needed_;
  bool pinned_ = false;
  bool apply_ = false;
  /// Equalities of one class are not independent: the numbers of its predicates, least selective
  /// first.
  std::vector<std::vector<std::size_t>> equivalences_;
  /// Nor are those of a composite key: a factor for the sets with both inputs.
  std::map<Set, double> corrections_;
  std::unordered_map<Set, double> rows_;
};

}  // namespace coterie::sql
