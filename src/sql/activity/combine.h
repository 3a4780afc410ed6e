#pragma once

#include "coterie/activity.pb.h"

namespace coterie::sql {

/// Adds the report of another reactor or node to `all`. Counters and statements with the same key
/// become one entry. Beyond the bounds of a StatementTable, the least called statements are
/// dropped.
void CombineReports(activity::Report part, activity::Report* all);

}  // namespace coterie::sql
