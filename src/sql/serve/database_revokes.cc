#include "sql/serve/database_revokes.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "access/public_role.h"
#include "access/rights.h"
#include "sql/define/security/access_changes.h"
#include "sql/state/key_grants.h"

namespace coterie::sql {

namespace {

/// A privilege on a table from before format version 11 is a grant on a key, which lets its holder
/// connect.
SqlStatus CheckNoImpliedConnect(const access::Users& users, const std::string& database,
                                RoleId grantee) {
  const access::Grant connect = ConnectGrant(database);
  const auto is_on_table = [&](const access::Grant& grant) {
    return grant.keyspace == database && IsSqlOnlyGrant(grant) && grant != connect &&
           grant != GuestGrant(database);
  };
  for (const access::Principal& one : AllPrincipals(users)) {
    if ((grantee != kPublicRoleId && grantee != one.id()) ||
        std::ranges::none_of(one.grants(), is_on_table) ||
        RightsOf(users, one).AllowsKey(access::kRead, database, connect.keys.begin)) {
      continue;
    }
    SqlError error{.state = "2BP01"};
    error.message = fmt::format(
        R"(role "{}" would keep CONNECT on database "{}" through its privileges on tables)",
        one.name, database);
    error.hint = "Grant CONNECT to the role first, or revoke those privileges.";
    return std::unexpected(std::move(error));
  }
  return {};
}

SqlStatus CheckRevokedOnDatabase(const std::string& database, RoleId grantee, Privileges revoked,
                                 const SessionState& session) {
  const access::Users& users = VisibleUsers(session);
  // Without the grants of its roles and of PUBLIC.
  access::User alone;
  if (const auto* const grants = GrantsOfHolder(users, grantee)) alone.grants = *grants;
  const access::Rights own(access::Users(), alone);
  if (HasAllOfDatabase(own, database))
    return RefuseOverriddenRevoke(session, grantee, database, database);
  const HeldPrivileges listed = HeldBy(
      {grantee, kPublicRoleId}, DatabaseSecurityIn(users, database).security(), AclKind::kDatabase);
  // In PostgreSQL too, it keeps the CONNECT of PUBLIC or of another grantor.
  if ((revoked & privilege::kConnect) == 0 || (listed.privileges & privilege::kConnect) != 0)
    return {};
  COT_TRY(CheckNoImpliedConnect(users, database, grantee));
  if (!own.AllowsSome(database)) return {};
  return RefuseOverriddenRevoke(session, grantee, database, database);
}

}  // namespace

SqlStatus CheckRevokedOnDatabases(const PgQuery__GrantStmt& statement, const GrantClause& clause,
                                  const SessionState& session) {
  for (const RoleId grantee : clause.grantees) {
    for (const Node* node : COT_NODES(&statement, objects)) {
      COT_TRY(CheckRevokedOnDatabase(std::string(WordOf(node)), grantee,
                                     clause.On(AclKind::kDatabase), session));
    }
  }
  return {};
}

}  // namespace coterie::sql
