#pragma once

#include <memory>

#include "sql/plan/nodes.h"

namespace coterie::sql {

/// As OpenPlan, for a join whose right side is a scan with bounds: it looks up the matches of
/// many left rows together. Null: the right side is no such scan.
std::unique_ptr<Cursor> OpenLookupJoin(const LoopJoin& plan, Execution& execution,
                                       const Frame& frame);

}  // namespace coterie::sql
