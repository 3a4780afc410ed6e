#pragma once

#include "runtime/task.h"
#include "sql/catalog/catalog.h"
#include "sql/error.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Fails with DuplicateKey (run/table_writer.h), and also shows a key with expressions, which it
/// computes again. `row`: all columns.
runtime::Task<SqlStatus> RefuseDuplicateKey(Execution* x, TablePtr table,
                                            const catalog::Index* index, const Row* row);

}  // namespace coterie::sql
