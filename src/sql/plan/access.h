#pragma once

#include <optional>
#include <span>

#include "sql/estimate/estimator.h"
#include "sql/plan/path.h"
#include "sql/state/planner_options.h"

namespace coterie::sql {

/// The rows of a table for which conditions hold.
struct ScanRequest {
  const logical::Scan& scan;  ///< of a stored table
  /// Conjuncts. Their columns that are not the table's have values before the scan is opened.
  std::span<const ExprPtr> conditions;
  const Goal& goal;
  /// It is the right side of a LoopJoin, which asks for the rows of so many left rows together. The
  /// path's rows and cost are those for one of them. 1: it is not.
  double batch = 1;
  bool reverse_scans = true;  ///< whether a span may be read from its end
  /// Conjuncts that a later step tests. The scan may leave out rows that fail them.
  std::span<const ExprPtr> tested_above{};
};

/// The cheapest way to read them: the whole table, spans of an index, a union of indexes, or by
/// ctid. If the goal has an order, the cheapest way that gives at least its first key; nullopt:
/// there is none. The path refers to nothing of the request.
std::optional<Path> ChooseAccess(const ScanRequest& request, Estimator& estimator,
                                 const PlannerOptions& options);

}  // namespace coterie::sql
