#pragma once

#include "sql/plan/plan.h"

namespace coterie::sql {

/// The part of a step's estimated cost that comes before its first row: that of the inputs that it
/// or a step below it must read to their end.
double StartupCost(const Plan& plan);

}  // namespace coterie::sql
