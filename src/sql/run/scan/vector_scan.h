#pragma once

#include <memory>

#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Requires: the plan has `nearest`.
std::unique_ptr<Cursor> OpenVectorScan(const TableScan& plan, Execution& execution,
                                       const Frame& frame);

}  // namespace coterie::sql
