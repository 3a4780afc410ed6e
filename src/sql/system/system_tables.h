#pragma once

#include "sql/catalog/catalog.h"
#include "sql/plan/plan.h"

namespace coterie::sql {

/// What a table of pg_catalog has now: rows of all of its columns.
Batch SystemRows(const Table& table, Execution& execution);

}  // namespace coterie::sql
