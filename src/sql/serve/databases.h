#pragma once

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// Error: 3D000.
SqlStatus CheckDatabaseExists(const SessionState& session, const std::string& name);
/// Error: 42501.
SqlStatus CheckOwnsDatabase(const SessionState& session, const std::string& name);

// A database is a keyspace. These statements take effect at once, so none runs in a transaction
// block (25001), and all need CREATEDB or the admin permission (42501). Other errors:
// Database::Host.

runtime::Task<SqlStatus> CreateDatabase(SqlSession* session,
                                        const PgQuery__CreatedbStmt* statement);
runtime::Task<SqlStatus> DropDatabase(SqlSession* session, const PgQuery__DropdbStmt* statement);
runtime::Task<SqlStatus> RenameDatabase(SqlSession* session, const PgQuery__RenameStmt* statement);
bool RenamesDatabase(const Node& statement);

/// IS_TEMPLATE and ALLOW_CONNECTIONS. Errors: 3D000, 42501, 22023, 0A000.
SqlStatus AlterDatabase(SessionState& session, const PgQuery__AlterDatabaseStmt& statement);
/// ALTER DATABASE ... OWNER TO. Errors: 3D000, 42704, 42501.
SqlStatus ChangeDatabaseOwner(SessionState& session, const PgQuery__AlterOwnerStmt& statement);
/// GRANT and REVOKE ON DATABASE. Errors: 42501, 42704, 0LP01, 0A000.
SqlStatus GrantOnDatabases(SessionState& session, const PgQuery__GrantStmt& statement);

}  // namespace coterie::sql
