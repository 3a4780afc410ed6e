#pragma once

#include <cstdint>
#include <optional>

#include "sql/plan/table_scan.h"
#include "sql/plan/write.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Deletes all rows that `scan` finds by span intents, without fetching them: a whole table with
/// its indexes, or ranges of the primary key of a table without other indexes. Returns their
/// number. nullopt: nothing is deleted, and the statement must go row by row. That is so if
/// something needs the rows, if they are fewer than `rows_min`, or if another transaction has
/// locked or changed one of them.
///
/// Requires: `scan` finds the rows of `plan`, nothing observes them (ObservesRows), and the
/// statement has written nothing. All outlive the call.
runtime::Task<SqlResult<std::optional<std::uint64_t>>> DeleteByRange(const Modify* plan,
                                                                     const TableScan* scan,
                                                                     Execution* execution,
                                                                     Frame frame,
                                                                     std::uint64_t rows_min);

}  // namespace coterie::sql
