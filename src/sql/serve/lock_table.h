#pragma once

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// Runs LOCK TABLE (state/locks/README.md). Errors: 25P01, 42P01, 42501, 42809, 55P03, 40001.
runtime::Task<SqlStatus> LockTable(SqlSession* session, StatementPtr statement);

}  // namespace coterie::sql
