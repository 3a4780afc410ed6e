#pragma once

#include "sql/plan/nodes.h"

namespace coterie::sql {

/// The right side of a LoopJoin, which remembers the rows of `inner` by the values that it looks
/// at. Requires: `inner` is not volatile.
struct Memoize final : PlanStep<StepKind::kMemoize> {
  PlanPtr inner;
  /// Those values, as columns. Its `captures` are their places, as a SubqueryCache needs them.
  ExprPtr key;
  Places places{};          ///< that `inner` fills in
  bool first_only = false;  ///< it gives one row at most, for a semi-join or an anti-join
  COT_PLAN_STEP;
};

}  // namespace coterie::sql
