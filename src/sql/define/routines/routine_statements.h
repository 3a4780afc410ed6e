#pragma once

#include "sql/define/statements.h"

// The CREATE statements among RoutineStatements().

namespace coterie::sql {

/// Of a function or a procedure.
runtime::Task<SqlStatus> CreateRoutine(Definer* definer, const Node* statement);
SqlStatus CreateAggregate(Definer& definer, const Node& statement);
SqlStatus CreateOperator(Definer& definer, const Node& statement);
SqlStatus CreateCast(Definer& definer, const Node& statement);

}  // namespace coterie::sql
