#pragma once

#include "sql/define/security/grant_clause.h"
#include "sql/parse/tree.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// After a REVOKE ON DATABASE: whether no grantee keeps a revoked privilege through its own grants
/// on keys. Error: 2BP01.
SqlStatus CheckRevokedOnDatabases(const PgQuery__GrantStmt& statement, const GrantClause& clause,
                                  const SessionState& session);

}  // namespace coterie::sql
