#pragma once

#include <vector>

#include "sql/serve/commands.h"

namespace coterie::sql {

/// Notes the parameters of the explained statement, and whether running it writes. Errors: 42601,
/// 0A000 (a format other than text and JSON), 26000, and those of the statement.
SqlStatus PrepareExplain(SqlSession& session, Statement* statement);
/// One column, of type text or json.
SqlResult<std::vector<Column>> ColumnsOfExplain(const PgQuery__ExplainStmt& explain);
/// Plans the statement as its execution with these parameters would, and runs it if ANALYZE is on.
runtime::Task<SqlResult<CommandAnswer>> RunExplain(SqlSession* session, StatementPtr statement,
                                                   Row parameters);

}  // namespace coterie::sql
