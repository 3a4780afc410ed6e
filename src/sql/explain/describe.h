#pragma once

#include "sql/explain/explanation.h"
#include "sql/state/context.h"

namespace coterie::sql {

/// The steps of a statement's plan and of its subplans, with their columns named. `profile`: of an
/// execution of it; null: it has not run. Error: 54001.
SqlResult<ExplainedStep> DescribePlan(const Plan& plan, const Profile* profile, bool verbose,
                                      const Context& context);

}  // namespace coterie::sql
