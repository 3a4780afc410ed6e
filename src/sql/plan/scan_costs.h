#pragma once

#include <span>

#include "sql/plan/scan_choice.h"

namespace coterie::sql::indexing {

/// Fills in the estimates of choices that were made from the same conditions.
void EstimateScans(const AccessContext& context, const TableConditions& conditions,
                   std::span<ScanChoice> choices);

/// The same for a choice that finds one row at most. The estimator is not asked, so the plan does
/// not depend on statistics or on the values of parameters.
void EstimateKeyLookup(const AccessContext& context, ScanChoice* choice);

}  // namespace coterie::sql::indexing
