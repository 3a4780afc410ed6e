#pragma once

#include <memory>

#include "sql/plan/table_scan.h"

namespace coterie::sql {

/// The cursor of a scan that reads ranges of the table's own keys, with its filter and its columns
/// at the shards. Null: it is another kind of scan. As OpenPlan.
std::unique_ptr<Cursor> OpenStreamScan(const TableScan& plan, Execution& x, const Frame& frame);

}  // namespace coterie::sql
