#pragma once

#include <string_view>
#include "sql/error.h"
#include "sql/logical/node.h"

namespace coterie::sql {

/// Whether the planner calls these functions. Tests set it before any reactor starts.
inline bool verifies_plans = false;

/// Checks that each operator has the inputs and operands of its kind, and that each column is
/// produced once, below its uses and with their type, also in subqueries. Of a very large plan it
/// checks only a part. Error: XX000, which names the `stage` that made the plan.
SqlStatus VerifyPlan(std::string_view stage, const logical::Query& query);

/// The same, and that `rule` has kept the types of the outputs and the statement's writes.
SqlStatus VerifyRewrite(std::string_view rule, const logical::Query& before,
                        const logical::Query& after);

}  // namespace coterie::sql
