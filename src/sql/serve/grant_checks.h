#pragma once

#include "sql/parse/tree.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// GRANT and REVOKE before format version 11, as grants on keys (state/key_grants.h). Those cannot
/// express all of PostgreSQL's privileges, so it refuses a statement that would not have its
/// effect. Errors: 0A000, 0LP01, 3F000, 42P01, 42704, 42809.
SqlStatus GrantByKeys(const PgQuery__GrantStmt& statement, SessionState* session);

/// After a REVOKE ON DATABASE, if a role keeps the privilege through a grant on keys.
SqlStatus WarnOfKeptPrivileges(const PgQuery__GrantStmt& statement, SessionState& session);

}  // namespace coterie::sql
