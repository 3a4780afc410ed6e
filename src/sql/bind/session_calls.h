#pragma once

#include <vector>

#include "sql/plan/expression.h"

namespace coterie::sql {

struct SessionState;

/// Requires: the arguments have the function's types, and the function outlives the plan.
ExprPtr MakeSessionCall(const SessionFunction& function, std::vector<ExprPtr> arguments,
                        SessionState& session);

}  // namespace coterie::sql
