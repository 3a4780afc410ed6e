#pragma once

#include "sql/catalog/catalog.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

/// The rows of pg_prepared_xacts.
runtime::Task<SqlResult<Batch>> PreparedRows(const Table* table, Execution* execution);

}  // namespace coterie::sql
