#pragma once

#include <string>
#include <vector>

#include "sql/parse/parser.h"
#include "sql/run/routine.h"

namespace coterie::sql {

/// A statement of a function or procedure in language sql.
struct SqlFunctionStatement {
  std::string text;
  Parsed parsed{};
  const catalog::Bindings* bindings = nullptr;  ///< in the function; null: it has none
};
/// A large body is parsed off the reactor, and `*memory` grows by its trees. Errors: 53200, 57014,
/// those of Parse.
runtime::Task<SqlResult<std::vector<SqlFunctionStatement>>> ParseSqlFunction(
    SessionState* session, FunctionPtr function, runtime::Reservation* memory);

/// 42P13: the last statement of a function with this result returns no rows.
SqlError NoFinalQuery(Oid result);
/// 0A000.
SqlError CallWithOutputsInSql();

/// Runs its statements in order [PG15 §38.5]. See CallRoutine.
runtime::Task<SqlResult<Datum>> CallSqlFunction(Invocation invocation);

}  // namespace coterie::sql
