#pragma once

#include "sql/serve/sql_session.h"

// CREATE TABLE AS with parameters, or with EXECUTE. The Definer gets a plain query, in which the
// parameters are constants.

namespace coterie::sql {

/// Finds the types of its parameters. Does nothing to other statements.
SqlStatus PrepareCreateTableAs(SqlSession& session, Statement* statement);

/// The statement to give to the Definer. Requires: it is a CreateTableAsStmt. Errors: 26000, 42809,
/// and those of EXECUTE's arguments.
runtime::Task<SqlResult<StatementPtr>> ResolveCreateTableAs(SqlSession* session,
                                                            StatementPtr statement, Row parameters);

}  // namespace coterie::sql
