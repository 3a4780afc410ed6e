#pragma once

#include <vector>

#include "sql/bind/scope.h"
#include "sql/state/database.h"

namespace coterie::sql {

/// How FROM is read: which index of each table, in which order tables are joined, and where each
/// condition is checked. `conditions`: of WHERE; null `from`: one row. Gives wide rows of `level`.
PlanPtr PlanFrom(const QueryLevel& level, FromItemPtr from, std::vector<ExprPtr> conditions,
                 const Database& database);

/// All of which must hold, taken apart at AND.
std::vector<ExprPtr> Conjuncts(std::vector<ExprPtr> conditions);
/// The other way round.
Condition Joined(std::vector<ExprPtr> conjuncts);

}  // namespace coterie::sql
