#pragma once

#include <memory>
#include "sql/plan/nodes.h"

namespace coterie::sql {

/// Opens a system table, a sequence or a transition table.
std::unique_ptr<Cursor> OpenSystemScan(const SystemScan& plan, Execution& x, const Frame& frame);

}  // namespace coterie::sql
