#pragma once

#include <string>
#include <vector>

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// Whether it changes only the cluster's users (src/access): a statement about roles, or about the
/// owner or the privileges of a database.
bool IsRoleStatement(const Node& statement);
/// Runs such a statement, and returns its tag. The session sees the change at once, and all nodes
/// when the transaction has committed.
runtime::Task<SqlResult<std::string>> ChangeRoles(SqlSession* session, StatementPtr statement);
/// Makes all changes, or none, and has them in the audit log. Errors: those of
/// AccessControl::Change.
runtime::Task<SqlStatus> MakeRoleChanges(const SessionState* session,
                                         std::vector<RoleChange> changes);

}  // namespace coterie::sql
