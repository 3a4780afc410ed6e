#pragma once

#include <string>

#include "runtime/task.h"
#include "sql/error.h"
#include "sql/plan/plan_reads.h"

namespace coterie::sql {

class Execution;

/// A key that has the placement of all tables that the plan reads; "": they have none in common.
std::string PlacedKeyOf(const PlanReads& reads, const Execution& x);

/// Fixes the time of a snapshot that ends with its statement, before the plan runs. That takes no
/// request if the plan reads at most one key, and stays within the placement of its tables.
runtime::Task<SqlStatus> FixStatementSnapshot(const PlanReads* reads, Execution* x);

}  // namespace coterie::sql
