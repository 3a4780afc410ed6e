#include "sql/define/security/grant_clause.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <bit>

#include "access/public_role.h"
#include "sql/define/security/access_changes.h"
#include "sql/state/key_grants.h"
#include "sql/state/object_rights.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

SqlResult<Privileges> ReadPrivilege(std::string_view name, Privileges valid,
                                    std::string_view word) {
  if (name == "rule") return 0;  // it no longer exists, and PostgreSQL ignores it
  const Privileges named = privilege::Named(name);
  if (named == 0) return Refuse("42601", fmt::format("unrecognized privilege type \"{}\"", name));
  if ((named & valid) != 0) return named;
  return Refuse("0LP01", fmt::format("invalid privilege type {} for {}", ToUpper(name), word));
}

/// Among the roles whose privileges the actor has, the one with the most of the wanted grant
/// options, and those options. The actor itself is preferred.
std::pair<RoleId, Privileges> BestGrantor(const Actor& actor, Privileges wanted,
                                          const GrantedObject& object, const catalog::Acl& acl) {
  const auto options_of = [&](RoleId role) {
    Privileges options = HeldBy({role}, acl, object.owner).grantable;
    if (object.of_table != nullptr)
      options |= HeldBy({role}, *object.of_table, object.owner).grantable;
    return options & wanted;
  };
  std::pair<RoleId, Privileges> best = {actor.id, options_of(actor.id)};
  for (const RoleId role : actor.roles) {
    const Privileges options = options_of(role);
    if (std::popcount(options) > std::popcount(best.second)) best = {role, options};
  }
  return best;
}

void WarnOfMissingOptions(SessionState& session, const GrantClause& clause, bool none,
                          std::string_view object) {
  session.Notice("WARNING", {.state = clause.is_grant ? "01007" : "01006",
                             .message = fmt::format(
                                 "{} privileges {} for \"{}\"", none ? "no" : "not all",
                                 clause.is_grant ? "were granted" : "could be revoked", object)});
}

/// What the grantee's own grants on the whole keyspace give it on every object of a kind.
Privileges KeptThroughKeyspace(const SessionState& session, RoleId grantee, AclKind kind) {
  const std::vector<access::Grant>* const grants = GrantsOfHolder(VisibleUsers(session), grantee);
  if (grants == nullptr) return 0;
  access::User alone;
  alone.grants = *grants;
  const access::Rights own(access::Users(), alone);
  const bool reads = own.AllowsAll(access::kRead, session.start.database);
  const bool writes = own.AllowsAll(access::kWrite, session.start.database);
  if (reads && writes && ActorOf(session, grantee)->owns_all()) return AllPrivilegesOf(kind);
  if (kind == AclKind::kSchema)
    return (reads ? privilege::kUsage : 0) | (reads && writes ? privilege::kCreate : 0);
  const Privileges changes =
      kind == AclKind::kSequence ? privilege::kUsage | privilege::kUpdate : privilege::kChanges;
  const bool has_rows =
      kind == AclKind::kTable || kind == AclKind::kColumn || kind == AclKind::kSequence;
  return has_rows ? (reads ? privilege::kSelect : 0) | (writes ? changes : 0) : 0;
}

Privileges HeldByDataRoles(const Actor& actor, AclKind kind) {
  const Privileges on_relations = (actor.roles.contains(kReadAllRole) ? privilege::kSelect : 0) |
                                  (actor.roles.contains(kWriteAllRole) ? privilege::kChanges : 0);
  return kind == AclKind::kSchema && on_relations != 0 ? privilege::kUsage : on_relations;
}

}  // namespace

SqlResult<GrantClause> ReadGrantClause(const PgQuery__GrantStmt& s, const SessionState& session,
                                       Privileges valid, std::string_view word) {
  if (s.grantor != nullptr) {
    COT_ASSIGN(const RoleId grantor, RoleIdOf(session, *s.grantor));
    if (grantor != CurrentActor(session)->id)
      return Refuse("0A000", "grantor must be current user");
  }
  GrantClause out{.is_grant = s.is_grant != 0,
                  .grant_option = s.grant_option != 0,
                  .cascade = s.behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE,
                  .all = s.n_privileges == 0};
  for (const Node* node : COT_NODES(&s, grantees)) {
    RoleId grantee = kPublicRoleId;
    if (node->role_spec->roletype != PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC) {
      COT_ASSIGN(grantee, RoleIdOf(session, *node->role_spec));
    }
    out.grantees.push_back(grantee);
  }
  for (const Node* node : COT_NODES(&s, privileges)) {
    const PgQuery__AccessPriv& one = *node->access_priv;
    if (one.n_cols == 0) {
      COT_ASSIGN(const Privileges named, ReadPrivilege(one.priv_name, valid, word));
      out.privileges |= named;
      continue;
    }
    if (s.objtype != PG_QUERY__OBJECT_TYPE__OBJECT_TABLE)
      return Refuse("0LP01", "column privileges are only valid for relations");
    Privileges named = privilege::kOfColumn;
    if (*one.priv_name != '\0') {
      COT_ASSIGN(named, ReadPrivilege(one.priv_name, privilege::kOfColumn, "column"));
    }
    out.on_columns.push_back({.privileges = named, .columns = COT_NODES(&one, cols)});
  }
  return out;
}

SqlStatus EditAclByClause(const SessionState& session, const GrantClause& clause,
                          Privileges privileges, RoleId grantor, RoleId owner, catalog::Acl* acl) {
  const RoleSetOf roles_of = [&session](RoleId role) { return ActorOf(session, role)->roles; };
  for (const RoleId grantee : clause.grantees) {
    COT_TRY(EditAcl({.grantee = grantee,
                     .grantor = grantor,
                     .privileges = privileges,
                     .is_grant = clause.is_grant,
                     .grant_option = clause.grant_option,
                     .cascade = clause.cascade},
                    owner, roles_of, acl));
  }
  return {};
}

SqlStatus ApplyGrantClause(SessionState& session, const Actor& actor, bool as_owner,
                           const GrantClause& clause, Privileges privileges,
                           const GrantedObject& object, catalog::Acl* acl) {
  const auto [grantor, options] =
      as_owner ? std::pair(object.owner, privileges) : BestGrantor(actor, privileges, object, *acl);
  if (options == 0 && !as_owner) {
    HeldPrivileges held = HeldBy(actor.roles, *acl, object.owner);
    if (object.of_table != nullptr) held |= HeldBy(actor.roles, *object.of_table, object.owner);
    const Privileges any = held.privileges | held.grantable | HeldByDataRoles(actor, object.kind);
    if ((any & AllPrivilegesOf(object.kind)) == 0) return DenyPrivilege(object.word, object.name);
  }
  const bool lacks = options != privileges && (options == 0 || !clause.all);
  if (lacks && object.warns) WarnOfMissingOptions(session, clause, options == 0, object.name);
  return EditAclByClause(session, clause, options, grantor, object.owner, acl);
}

std::unexpected<SqlError> RefuseOverriddenRevoke(const SessionState& session, RoleId grantee,
                                                 const std::string& keyspace,
                                                 std::string_view object) {
  std::vector<std::string> named;
  if (const auto* const grants = GrantsOfHolder(VisibleUsers(session), grantee)) {
    for (const access::Grant& grant : *grants) {
      if ((grant.keyspace == keyspace || grant.keyspace == access::kEveryKeyspace) &&
          !IsSqlOnlyGrant(grant)) {
        named.push_back(
            fmt::format("{} on keyspace \"{}\"", access::AccessText(grant.access), grant.keyspace));
      }
    }
  }
  SqlError error{.state = "2BP01"};
  error.message = fmt::format("{} would keep privileges on \"{}\" through a grant on the keyspace",
                              grantee == kPublicRoleId
                                  ? "PUBLIC"
                                  : fmt::format("role \"{}\"", RoleNameOf(session, grantee)),
                              object);
  if (!named.empty()) error.detail = fmt::format("It has {}.", fmt::join(named, ", and "));
  error.hint =
      "Remove that grant with coterie user revoke, and grant the privileges that the role needs.";
  return std::unexpected(std::move(error));
}

SqlStatus CheckRevokeHasEffect(const SessionState& session, const GrantClause& clause,
                               Privileges privileges, const GrantedObject& object) {
  if (clause.is_grant || clause.grant_option) return {};
  for (const RoleId grantee : clause.grantees) {
    if (grantee != object.owner &&
        (KeptThroughKeyspace(session, grantee, object.kind) & privileges) != 0) {
      return RefuseOverriddenRevoke(session, grantee, session.start.database, object.name);
    }
  }
  return {};
}

bool IgnoreGrantWithoutAcl(const PgQuery__GrantStmt& statement, SessionState& session) {
  const bool lacks_acl = statement.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABLESPACE ||
                         statement.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_PARAMETER_ACL;
  if (!statement.is_grant || !lacks_acl) return false;
  session.Notice("WARNING",
                 {.state = "01007",
                  .message = "no privileges were granted; tablespaces and parameters have none"});
  return true;
}

}  // namespace coterie::sql
