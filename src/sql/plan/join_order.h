#pragma once

#include <deque>
#include <map>
#include <vector>

#include "sql/plan/join_graph.h"

namespace coterie::sql {

/// The cheapest order and methods for the joins of a graph.
class JoinOrder {
 public:
  using Set = JoinGraph::Set;

  /// One way to join some of the inputs.
  struct Tree {
    Set set = 0;
    double rows = 0;  ///< that are taken from it
    double cost = 0;
    double share = 1;  ///< of its rows that are taken
    /// The steps above take its rows as they come, and may rely on the order of its first input.
    bool pipelined = false;
    std::size_t sorted = 0;
    const Tree* left = nullptr;   ///< null: it is one input, which `path` reads
    const Tree* right = nullptr;  ///< null: `path` is opened for each row of `left`
    const Path* path = nullptr;
    bool swapped = false;  ///< a hash join keeps `left`, and reads `right` past it
    JoinKind kind = JoinKind::kInner;
  };

  /// The conditions of one join.
  struct Conditions {
    logical::Exprs keys;    ///< equalities with one argument of each side
    logical::Exprs others;  ///< that decide whether two rows match
    logical::Exprs after;   ///< that are tested on the rows of an outer join
  };

  JoinOrder(const logical::NodePtr& node, const Goal& goal, Search& search);

  /// Null: the goal's order cannot be had.
  const Tree* best() const { return best_; }
  JoinGraph& graph() { return graph_; }
  Conditions ConditionsOf(Set left, Set right, JoinKind kind) const;
  /// Whether a nested loop gives the condition to its right side, and does not test it itself.
  static bool IsLookup(const Expr& condition, const JoinGraph::Input& right);

 private:
  using Trees = std::map<Set, const Tree*>;

  const Tree* Leaf(std::size_t input, Path path);
  void AddLeaves();
  void AddFirstInputs(const Goal& goal, Trees* out);
  const Tree* Enumerate(Trees* trees);
  const Tree* JoinGreedily(const Trees& starts);
  Set NeighboursOf(Set set) const;
  /// Replaces `*best` if joining the two is possible and cheaper.
  void Consider(const Tree& left, Set right, Tree* best);
  void ConsiderHash(Tree join, const Tree& right, Tree* best) const;
  const Path* LookupOf(Set left, std::size_t input, JoinKind kind);

  Search& search_;
  JoinGraph graph_;
  std::deque<Tree> trees_;
  std::deque<Path> paths_;
  Trees whole_;  // the cheapest for all rows of each set
  std::map<std::pair<Set, std::size_t>, const Path*> lookups_;
  const Tree* best_ = nullptr;
};

}  // namespace coterie::sql
