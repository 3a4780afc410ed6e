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
/// Errors: those of Parse.
SqlResult<std::vector<SqlFunctionStatement>> ParseSqlFunction(const catalog::Function& function);

/// 42P13: the last statement of a function with this result returns no rows.
SqlError NoFinalQuery(Oid result);
/// 0A000.
SqlError CallWithOutputsInSql();

/// Runs its statements in order [PG15 §38.5]. See CallRoutine.
runtime::Task<SqlResult<Datum>> CallSqlFunction(Invocation invocation);

}  // namespace coterie::sql
