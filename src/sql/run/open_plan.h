#pragma once

#include <memory>
#include "sql/plan/plan.h"

namespace coterie::sql {

/// Opens the cursor of a step, with the counting for EXPLAIN ANALYZE. All arguments outlive the
/// cursor, and `frame` keeps its row until the cursor is gone.
std::unique_ptr<Cursor> OpenPlan(const Plan& plan, Execution& x, const Frame& frame);

/// A step that brings its own cursor. Tests give rows to other steps with it.
struct CustomScan : PlanStep<StepKind::kCustomScan> {
  virtual std::unique_ptr<Cursor> OpenCursor(Execution& x, const Frame& frame) const = 0;
};

}  // namespace coterie::sql
