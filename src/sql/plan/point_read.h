#pragma once

#include <optional>
#include <vector>

#include "sql/plan/table_scan.h"

namespace coterie::sql {

/// A query that returns columns of the row with a given primary key, and computes nothing. It can
/// run without an Execution (run/scan/point_read.h). Its pointers are into the plan.
struct PointRead {
  const TableScan* scan = nullptr;  ///< its bounds are constants and parameters
  /// Constants, parameters, and places that the scan fills.
  const std::vector<ExprPtr>* targets = nullptr;
  const Expr* limit = nullptr;  ///< a constant or a parameter; null: none
  int width = 0;                ///< of the scan's row
};

/// Nullopt: the plan does anything else.
std::optional<PointRead> AsPointRead(const Plan& plan);

}  // namespace coterie::sql
