#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"
#include "sql/state/work.h"
#include "txn/options.h"

namespace coterie::sql {

/// Work::Lock for a statement: waits as long as `lock_timeout` allows, or else for `patience`, and
/// ends when the statement is cancelled. Errors: 55P03, 57014, 40001, 54000.
runtime::Task<SqlResult<Work::Held>> LockKeys(Execution* execution, std::vector<std::string> keys,
                                              txn::LockMode mode = txn::LockMode::kExclusive,
                                              txn::IfLocked if_locked = txn::IfLocked::kWait,
                                              Duration patience = std::chrono::minutes(5));

/// The key of the only row that a scan by its primary key finds; nullopt: it finds none, or that
/// cannot be told at once.
std::optional<std::string> KeyFoundBy(const TableScan& scan, Execution& execution,
                                      const Frame& frame);

/// The columns of a row as its key holds them. Error: XX001.
SqlStatus ReadRow(const Table& table, std::string_view stored, std::span<Datum> out);

}  // namespace coterie::sql
