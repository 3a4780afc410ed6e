#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/state/actor.h"

namespace coterie::sql {

/// What a GRANT or REVOKE says, apart from its objects.
struct GrantClause {
  bool is_grant = true;
  bool grant_option = false;
  bool cascade = false;
  bool all = false;           ///< ALL PRIVILEGES, without columns
  Privileges privileges = 0;  ///< that it lists without columns
  std::vector<RoleId> grantees{};
  struct OnColumns {
    Privileges privileges;
    Nodes columns;
  };
  std::vector<OnColumns> on_columns{};

  /// Its privileges on an object of that kind.
  Privileges On(AclKind kind) const {
    return all ? AllPrivilegesOf(kind) : privileges & AllPrivilegesOf(kind);
  }
};
/// `valid`: the privileges that it may list for its objects, which errors call `word`. Errors:
/// 0LP01, 42601, 42704, 0A000.
SqlResult<GrantClause> ReadGrantClause(const PgQuery__GrantStmt& statement,
                                       const SessionState& session, Privileges valid,
                                       std::string_view word);

/// An object whose ACL is edited.
struct GrantedObject {
  AclKind kind;
  RoleId owner;
  std::string_view word;
  std::string_view name;
  /// Of a column: the table's ACL, whose grant options count too.
  const catalog::Acl* of_table = nullptr;
  bool warns = true;  ///< if not all privileges can be granted or revoked
};
/// Grants or revokes those of `privileges` for which `actor` has the grant option. `as_owner`: it
/// has all, in the owner's name. Errors: 42501, and as EditAcl.
SqlStatus ApplyGrantClause(SessionState& session, const Actor& actor, bool as_owner,
                           const GrantClause& clause, Privileges privileges,
                           const GrantedObject& object, catalog::Acl* acl);
/// Without any check of the grantor.
SqlStatus EditAclByClause(const SessionState& session, const GrantClause& clause,
                          Privileges privileges, RoleId grantor, RoleId owner, catalog::Acl* acl);

/// The error of a REVOKE that would leave the grantee its privilege, through one of its own grants
/// in the keyspace: 2BP01. It names those grants.
std::unexpected<SqlError> RefuseOverriddenRevoke(const SessionState& session, RoleId grantee,
                                                 const std::string& keyspace,
                                                 std::string_view object);
/// Returns that error if a grantee of a REVOKE has such a grant on the session's keyspace. The
/// object's owner is exempt, since a dump revokes all of its privileges and grants them again.
SqlStatus CheckRevokeHasEffect(const SessionState& session, const GrantClause& clause,
                               Privileges privileges, const GrantedObject& object);

/// Whether it is a GRANT on tablespaces or parameters, which have no ACL. It then warns.
bool IgnoreGrantWithoutAcl(const PgQuery__GrantStmt& statement, SessionState& session);

}  // namespace coterie::sql
