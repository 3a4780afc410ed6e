#pragma once

#include <vector>

#include "sql/plan/expression.h"

namespace coterie::sql {

/// Adds pg_has_role and the has_..._privilege functions [PG15 §9.26].
void AddPrivilegeFunctions(std::vector<SessionFunction>* all);

}  // namespace coterie::sql
