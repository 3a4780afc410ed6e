#pragma once

#include <memory>
#include <string_view>

#include "sql/plan/nodes.h"
#include "sql/state/trigger_data.h"

namespace coterie::sql {

/// Requires: IsTransitionTable(*plan.table).
std::unique_ptr<Cursor> OpenTransitionTable(const SystemScan& plan, Execution& execution,
                                            const Frame& frame);

}  // namespace coterie::sql
