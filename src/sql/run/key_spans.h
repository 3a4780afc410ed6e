#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/plan/bound_spans.h"
#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Where the rows are that a scan is about, in the order in which it gives them. All outlive the
/// call. Errors: those of its bounds.
runtime::Task<SqlResult<std::vector<KeySpan>>> SpansOf(const TableScan* plan, Execution* execution,
                                                       Frame frame);

/// The same, given what the scan's Bounds::values came to. `zone`: the session's.
std::vector<KeySpan> SpansFor(const TableScan& plan, const Row& values, std::string_view zone);

/// So many rows are asked for by their keys at once: 500, or 8 MiB of them.
std::size_t RowsAtOnce(Execution& execution);

}  // namespace coterie::sql
