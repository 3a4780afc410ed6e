#pragma once

#include <cstddef>
#include <vector>

#include "sql/plan/access.h"
#include "sql/plan/index_match.h"

namespace coterie::sql::indexing {

/// How much of a wanted order a scan gives.
struct IndexOrder {
  std::size_t sorted = 0;  ///< as Path::sorted
  bool reverse = false;
  /// The keys that the index sorts by. The other sorted ones are constant or decide nothing.
  std::vector<ExprPtr> keys{};
  bool total = false;  ///< no two rows are equal in the sorted keys
};

/// Spans are read in the order of their keys, so the bounds do not matter. `own`: the columns of
/// the table. `one_row`: the scan gives no more.
IndexOrder OrderOfIndex(const IndexShape& index, const TableConditions& conditions,
                        const ScanRequest& request, const ColumnSet& own, bool one_row);

}  // namespace coterie::sql::indexing
