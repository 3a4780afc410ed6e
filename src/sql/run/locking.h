#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"
#include "sql/run/lock_keys.h"
#include "sql/state/work.h"
#include "txn/options.h"

namespace coterie::sql {

/// The key of the only row that a scan by its primary key finds; nullopt: it finds none, or that
/// cannot be told at once.
std::optional<std::string> KeyFoundBy(const TableScan& scan, Execution& execution,
                                      const Frame& frame);

/// The columns of a row as its key holds them. Error: XX001.
SqlStatus ReadRow(const Table& table, std::string_view stored, std::span<Datum> out);

}  // namespace coterie::sql
