#pragma once

#include <string_view>
#include <vector>

#include "sql/explain/explanation.h"

namespace coterie::sql {

/// ExplainedStep::identity of a step with that title.
std::vector<ExplainProperty> IdentityOf(const Plan& plan, std::string_view title);

}  // namespace coterie::sql
