#pragma once

#include "sql/serve/commands.h"

namespace coterie::sql {

/// ANALYZE and VACUUM. Old versions of rows go by themselves, so VACUUM only analyzes, if asked to.
runtime::Task<SqlResult<CommandAnswer>> RunVacuum(SqlSession* session, StatementPtr statement);

}  // namespace coterie::sql
