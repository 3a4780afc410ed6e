#pragma once

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// Runs the one form of DO that schema tools use in place of IF NOT EXISTS:
///
///     BEGIN definition; ... [EXCEPTION WHEN condition [OR condition] THEN NULL;] END
///
/// Errors: those of the definitions; 0A000 for any other PL/pgSQL.
runtime::Task<SqlStatus> RunDoBlock(SqlSession* session, const PgQuery__DoStmt* statement);

}  // namespace coterie::sql
