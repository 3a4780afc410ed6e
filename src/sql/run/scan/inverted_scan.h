#pragma once

#include <memory>
#include <vector>

#include "sql/run/key_spans.h"

namespace coterie::sql {

/// Requires: the scan is inverted.
std::unique_ptr<Cursor> OpenInvertedScan(const TableScan& plan, Execution& execution,
                                         const Frame& frame);

/// As SpansFor. Requires: the scan's search is_one_key.
std::vector<KeySpan> SpansOfOneKey(const TableScan& plan, const Row& values);

}  // namespace coterie::sql
