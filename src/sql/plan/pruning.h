#pragma once

#include <cstddef>
#include <vector>

#include "sql/plan/append.h"
#include "sql/rewrite/rewriter.h"

namespace coterie::sql {

/// The tables of a tree that can have rows for a scan's conditions.
struct PrunedTree {
  struct Leaf {
    TablePtr table;
    double share = 1;  ///< about how often it is read when the scan is opened
    /// Run-time pruning looks for single keys, so the leaves' estimated rows do not add up.
    bool is_looked_up = false;
  };
  std::vector<Leaf> leaves{};  ///< as Append::members
  /// As Append::steps, with values over the ids of columns.
  std::vector<PruningStep> steps{};
  /// The root's partition key, if the leaves are disjoint ranges of it in ascending order.
  logical::Exprs ordered_by{};
};

/// Uses the conditions with constants at once, and leaves those with other values to `steps`.
/// `own`: the scan's columns. If it fails, the rewriter has the error.
PrunedTree PruneTree(const logical::Scan& scan, const logical::Exprs& conditions,
                     const ColumnSet& own, Rewriter& rewriter);

}  // namespace coterie::sql
