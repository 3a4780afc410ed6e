#pragma once

#include <optional>
#include <vector>

#include "sql/plan/access.h"
#include "sql/plan/index_match.h"
#include "sql/plan/index_order.h"
#include "sql/plan/inverted_match.h"

namespace coterie::sql::indexing {

/// What ChooseAccess was given.
struct AccessContext {
  const ScanRequest& request;
  Estimator& estimator;
  const PlannerOptions& options;
  const ColumnSet& own;  ///< the columns of the table
};

/// One way to read a table through one index. It refers to the shape and the conditions that it was
/// made from.
struct ScanChoice {
  const IndexShape* shape = nullptr;
  IndexMatch match{};
  std::optional<InvertedMatch> inverted{};  ///< then `match` has only `consumed`
  IndexOrder order{};
  logical::Exprs predicate{};  ///< of a partial index, in normal form
  /// What is left to test, as in TableScan.
  logical::Exprs entry_conditions{};
  logical::Exprs conditions{};
  bool covered = false;

  // Estimates (scan_costs.h).
  double spans = 1;
  double entries = 1;  ///< within the bounds
  double rows = 1;     ///< that pass all conditions
  double cost = 0;
  double rank = 0;  ///< the cost and what else speaks against it; the lowest is chosen

  bool is_secondary() const { return shape->index != nullptr && !shape->index->primary(); }
  bool reads_all_rows() const {
    return match.boxes.empty() && !inverted && shape->predicate == nullptr;
  }
  bool is_sequential() const { return reads_all_rows() && order.keys.empty(); }
};

/// Without estimates. Nullopt: the index lacks rows that are wanted, does not give the goal's first
/// key, or is a secondary one that helps with nothing.
std::optional<ScanChoice> ConsiderIndex(const AccessContext& context, const IndexShape& shape,
                                        const TableConditions& conditions);

}  // namespace coterie::sql::indexing
