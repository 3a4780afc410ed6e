#pragma once

#include "sql/parse/tree.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// GRANT and REVOKE before format version 11, as grants on keys (state/key_grants.h). Those cannot
/// express all of PostgreSQL's privileges, so it refuses a statement that would not have its
/// effect. Errors: 0A000, 0LP01, 2BP01, 3F000, 42P01, 42704, 42809.
SqlStatus GrantByKeys(const PgQuery__GrantStmt& statement, SessionState* session);

/// After a REVOKE ON DATABASE: whether no grantee keeps a revoked privilege through its own grants
/// on keys. Error: 2BP01.
SqlStatus CheckRevokedOnDatabases(const PgQuery__GrantStmt& statement, const SessionState& session);

}  // namespace coterie::sql
