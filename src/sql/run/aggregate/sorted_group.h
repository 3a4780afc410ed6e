#pragma once

#include <memory>

#include "sql/plan/nodes.h"

namespace coterie::sql {

/// The cursor of a Group whose rows come group by group. It holds one group, and reads no further
/// than the wanted ones need. As OpenPlan. Requires: `plan.sorted`, with keys.
std::unique_ptr<Cursor> OpenSortedGroup(const Group& plan, Execution& x, const Frame& frame);

}  // namespace coterie::sql
