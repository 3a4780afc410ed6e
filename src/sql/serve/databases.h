#pragma once

#include "sql/serve/sql_session.h"

namespace coterie::sql {

// A database is a keyspace. Both statements take effect at once, so neither runs in a transaction
// block (25001), and both need the right to administer (42501). Other errors: Database::Host.

runtime::Task<SqlStatus> CreateDatabase(SqlSession* session,
                                        const PgQuery__CreatedbStmt* statement);
runtime::Task<SqlStatus> DropDatabase(SqlSession* session, const PgQuery__DropdbStmt* statement);

}  // namespace coterie::sql
