#pragma once

// PL/pgSQL [PG15 ch. 43]. Each function here may run nested statements (state/nested.h).

#include <string>

#include "sql/run/routine.h"

namespace coterie::sql {
struct TriggerData;
}

namespace coterie::sql::plpgsql {

/// For CREATE FUNCTION and CREATE PROCEDURE: checks the types of the parameters and the result, and
/// the syntax of the body if check_function_bodies is on. Errors: 0A000, 42P13, 42601 and others.
runtime::Task<SqlStatus> Validate(SessionState* session, const catalog::Function* function);

/// The body of a function or procedure: see CallRoutine.
runtime::Task<SqlResult<Datum>> Call(Invocation invocation);

/// The body of a trigger function. Returns NULL, or a record with one value for each column of the
/// table that is not dropped. The result of an AFTER or statement trigger is not checked, and is
/// NULL. `caller` and `trigger` outlive the call. Errors: 42804, 2F005, those of the body.
runtime::Task<SqlResult<Datum>> CallTrigger(Execution* caller, FunctionPtr function,
                                            const TriggerData* trigger);

/// False: the function certainly neither reads nor writes a table, nor calls currval,
/// lastval or a user's function.
bool MayUseTables(SessionState& session, const catalog::Function& function);

/// DO. `atomic` false: the block may commit and roll back.
runtime::Task<SqlStatus> RunBlock(SessionState* session, std::string source, bool atomic);

}  // namespace coterie::sql::plpgsql
