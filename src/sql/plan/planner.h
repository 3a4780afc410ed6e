#pragma once

#include "sql/estimate/estimator.h"
#include "sql/logical/node.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

/// Rewrites a bound statement and chooses how to run it, as the session's settings allow. The query
/// is not changed, so it can be planned again. `ids`: Binder::column_ids(). The plan is opened with
/// an empty row. Errors: 54001, 57014, Rewriter::kNeedsFiber.
SqlResult<PlanPtr> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session,
                             Estimator& estimator);
/// The same without the values of parameters, for a plan that is used once. It needs no Fiber.
SqlResult<PlanPtr> PlanQuery(const logical::Query& query, ColumnIds ids, SessionState& session);

}  // namespace coterie::sql
