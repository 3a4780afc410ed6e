#pragma once

#include "runtime/task.h"
#include "sql/parse/tree.h"
#include "sql/state/actor.h"

// CREATE, ALTER and DROP ROLE, and GRANT of roles. A role with a password, a connection limit,
// LOGIN or SUPERUSER is a user of the cluster. Errors: 42501, 42704, 42710, 0LP01.

namespace coterie::sql {

// role_statements.cc
SqlStatus CreateRole(SessionState& session, const PgQuery__CreateRoleStmt& statement);
SqlStatus AlterRole(SessionState& session, const PgQuery__AlterRoleStmt& statement);
SqlStatus RenameRole(SessionState& session, const PgQuery__RenameStmt& statement);
/// Error: also 2BP01, something in a database depends on a role.
runtime::Task<SqlStatus> DropRoles(SessionState* session, const PgQuery__DropRoleStmt* statement);

// role_members.cc
SqlStatus GrantRoles(SessionState& session, const PgQuery__GrantRoleStmt& statement);
struct MembershipChange {
  std::string role;
  std::string member;
  bool is_grant = true;
  bool admin_option = false;  ///< of a REVOKE: only that is revoked
};
SqlStatus ChangeMembership(SessionState& session, const MembershipChange& change);
/// Whether CREATEROLE or the admin permission lets the current user change or use the role.
SqlStatus CheckMayManageRole(const SessionState& session, RoleId role);

// roles.cc
/// Adds the change to the transaction, unless it is refused now.
SqlStatus TryRoleChange(SessionState& session, decltype(RoleChange::make) make);

}  // namespace coterie::sql
