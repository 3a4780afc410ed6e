#pragma once

#include "sql/serve/commands.h"

namespace coterie::sql {

// `atomic` false: the routine may end the transaction.

/// Errors: 42704 and 0A000 for other languages than plpgsql, 42501, and those of the block.
runtime::Task<SqlResult<CommandAnswer>> RunDo(SqlSession* session, StatementPtr statement,
                                              bool atomic);
/// Returns one row if the procedure has output parameters.
runtime::Task<SqlResult<CommandAnswer>> RunCall(SqlSession* session, StatementPtr statement,
                                                Row parameters, bool atomic);

}  // namespace coterie::sql
