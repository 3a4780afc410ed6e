#pragma once

#include <string>
#include <vector>

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// CREATE, ALTER and DROP ROLE, GRANT and REVOKE, in the cluster's own model of users (src/access):
/// who may log in is a user, who may not a role, and a grant is one of keys. What the model has no
/// words for is refused by name. Takes effect at every node once the transaction is committed;
/// answers the tag.
runtime::Task<SqlResult<std::string>> ChangeRoles(SqlSession* session, StatementPtr statement);
/// The cluster's users with the changes of the session's transaction. Requires: the node has users.
access::Users PendingUsers(SqlSession& session);
/// Error: 42704, it is PUBLIC.
SqlResult<std::string> RoleNameOf(const PgQuery__RoleSpec& role, const SessionState& session);
/// Makes all changes, or none, and has them in the audit log. Errors: those of
/// AccessControl::Change.
runtime::Task<SqlStatus> MakeRoleChanges(const SessionState* session,
                                         std::vector<RoleChange> changes);

}  // namespace coterie::sql
