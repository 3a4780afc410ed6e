#pragma once

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// Error: 3D000.
SqlStatus CheckDatabaseExists(const SessionState& session, const std::string& name);

// A database is a keyspace. Both statements take effect at once, so neither runs in a transaction
// block (25001), and both need the right to administer (42501). Other errors: Database::Host.

runtime::Task<SqlStatus> CreateDatabase(SqlSession* session,
                                        const PgQuery__CreatedbStmt* statement);
runtime::Task<SqlStatus> DropDatabase(SqlSession* session, const PgQuery__DropdbStmt* statement);

/// ALTER DATABASE ... OWNER TO. Errors: 3D000, 42704, 42501.
SqlStatus ChangeDatabaseOwner(SessionState& session, const PgQuery__AlterOwnerStmt& statement);
/// GRANT and REVOKE ON DATABASE, from format version 11 on. Errors: 42501, 42704, 0LP01, 0A000.
SqlStatus GrantOnDatabases(SessionState& session, const PgQuery__GrantStmt& statement);

}  // namespace coterie::sql
