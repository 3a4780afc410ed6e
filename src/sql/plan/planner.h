#pragma once

#include "sql/estimate/estimator.h"
#include "sql/logical/node.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

struct PlannedQuery {
  PlanPtr plan{};
  /// It was chosen for its first rows, and still reads while the client takes them.
  bool starts_early = false;
};

/// Rewrites a bound statement and chooses how to run it, as the session's settings allow. The query
/// is not changed, so it can be planned again. `ids`: Binder::column_ids(). The plan is opened with
/// an empty row. `share`: the part of the rows that is likely to be fetched. Errors: 54001, 57014,
/// Rewriter::kNeedsFiber.
SqlResult<PlannedQuery> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session,
                                  Estimator& estimator, double share);
/// The same without the values of parameters, for a plan that is used once. It needs no Fiber.
SqlResult<PlanPtr> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session);

}  // namespace coterie::sql
