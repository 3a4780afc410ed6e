#pragma once

#include <span>

#include "runtime/task.h"
#include "sql/catalog/session_function.h"
#include "sql/state/trigger_data.h"

namespace coterie::sql {

/// set_limit of pg_trgm.
std::span<const SessionFunction> TrigramSessionFunctions();

/// tsvector_update_trigger and tsvector_update_trigger_column [PG15 §12.4.3]. Returns the new row
/// as a record.
runtime::Task<SqlResult<Datum>> UpdateTsvectorColumn(Execution* execution, const TriggerData* data);

}  // namespace coterie::sql
