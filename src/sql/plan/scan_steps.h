#pragma once

#include <memory>
#include <vector>

#include "sql/plan/scan_choice.h"

namespace coterie::sql::indexing {

/// The step of a choice, with the expressions of the logical plan and without places. Its
/// conditions are still lists of conjuncts. `conditions`: those that the choice was made for.
std::shared_ptr<TableScan> DraftScan(const ScanRequest& request,
                                     std::span<const ExprPtr> conditions, ScanChoice choice);

/// Sets `build` of a path that has its estimates. It makes the only scan, an IndexUnion of several,
/// or for none a step without rows.
void SetBuilder(const ScanRequest& request, std::vector<std::shared_ptr<TableScan>> drafts,
                Path* path);

}  // namespace coterie::sql::indexing
