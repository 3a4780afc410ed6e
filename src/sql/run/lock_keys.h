#pragma once

#include <string>
#include <vector>

#include "sql/run/execution.h"
#include "sql/state/work.h"
#include "txn/options.h"

namespace coterie::sql {

/// Work::Lock for a statement: waits as long as `lock_timeout` allows, or else for `wait_max`, and
/// ends when the statement is cancelled. Errors: 55P03, 57014, 40P01, after which the transaction
/// stays usable; 40001, 54000.
runtime::Task<SqlResult<Work::Held>> LockKeys(Execution* execution, std::vector<std::string> keys,
                                              txn::LockMode mode = txn::LockMode::kExclusive,
                                              txn::IfLocked if_locked = txn::IfLocked::kWait,
                                              Duration wait_max = std::chrono::minutes(5));

/// The same for a uniqueness check. Keys that have a value are only read, once no other transaction
/// is changing them.
runtime::Task<SqlResult<Work::Held>> LockAbsentKeys(Execution* execution,
                                                    std::vector<std::string> keys);

}  // namespace coterie::sql
